# The consensus core and its small pure parts.
add_library(reel_raft STATIC configuration_codec.cc election.cc identity_log.cc invariants.cc log.cc normal_form.cc progress.cc quorum.cc
                             raft.cc readmission.cc repair.cc replication.cc)
target_link_libraries(reel_raft PUBLIC reel_messages)

if(REEL_TESTS)
  # A world for tests of the core; fuzz/ drives it with generated schedules.
  add_library(reel_raft_testing STATIC test_network.cc)
  target_link_libraries(reel_raft_testing PUBLIC reel_raft)
endif()
reel_test(raft_test compaction_test.cc damage_test.cc election_test.cc pause_test.cc progress_test.cc quorum_test.cc
          raft_test.cc repair_test.cc replication_test.cc
          LIBS reel_raft_testing)
