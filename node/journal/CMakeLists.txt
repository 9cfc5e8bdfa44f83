# The journal and the tables beside it: formats, verdict, recovery, group commit.
add_library(reel_journal STATIC body.cc chain.cc doubt.cc file_maker.cc format.cc formatter.cc hard_state.cc inspector.cc
                                journal.cc log_replay.cc manifest.cc page_table.cc recovery.cc superblock.cc verdict.cc)
target_link_libraries(reel_journal PUBLIC reel_messages PRIVATE reel_raft)

reel_test(journal_test format_test.cc inspector_test.cc journal_test.cc recovery_test.cc tables_test.cc verdict_test.cc
          LIBS reel_journal reel_raft)
if(REEL_TESTS)
  target_compile_definitions(journal_test PRIVATE REEL_GOLDEN_DIR="${CMAKE_CURRENT_SOURCE_DIR}/golden")
endif()
reel_test(journal_crash_enumeration_test crash_enumeration_test.cc LIBS reel_journal)
