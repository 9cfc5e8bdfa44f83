add_library(reel_client STATIC appender.cc applier.cc bulk_submitter.cc call_timeout.cc calls.cc client.cc driver.cc
                        group_reader.cc membership.cc question.cc reader.cc submitter.cc)
target_link_libraries(reel_client PUBLIC reel_log)
reel_test(client_test appender_test.cc bulk_submitter_test.cc call_timeout_test.cc client_test.cc group_reader_test.cc
          question_test.cc reader_test.cc submitter_test.cc LIBS reel_client)
