add_library(reel_cluster STATIC commands.cc cluster_snapshot.cc cluster_state.cc coordinator.cc)
target_link_libraries(reel_cluster PUBLIC reel_log reel_raft)
reel_test(cluster_test commands_test.cc cluster_state_test.cc coordinator_test.cc LIBS reel_cluster)
