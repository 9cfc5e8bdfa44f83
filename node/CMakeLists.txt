# Everything a replica decides. No clock, socket, file or thread: only io/ports.
add_library(reel_messages STATIC message.cc rare.cc)
target_link_libraries(reel_messages PUBLIC reel_ports)
add_subdirectory(raft)
add_subdirectory(journal)
add_subdirectory(log)
add_subdirectory(segments)
add_subdirectory(cluster)
add_subdirectory(client)
add_library(reel_state STATIC partition_state.cc state_snapshot.cc)
target_link_libraries(reel_state PUBLIC reel_log reel_cluster)
add_library(reel_node STATIC admission.cc archive_pace.cc catch_up.cc compactor.cc copy_filter.cc describe.cc disk_patience.cc driver.cc findings.cc gathering.cc group.cc
                      group_appends.cc group_bodies.cc group_catch_up.cc group_compaction.cc group_history.cc group_lives.cc
                      group_loading.cc group_loss.cc group_mending.cc
                      group_readers.cc group_restoring.cc group_trimming.cc leader_balance.cc mender.cc node.cc retention.cc
                      scrubber.cc signs.cc state_reader.cc commit_pause.cc peer_lives.cc device_check.cc quorum_clock.cc
                      node_retention.cc)
target_link_libraries(reel_node PUBLIC reel_raft reel_journal reel_segments reel_state)
reel_test(node_test admission_test.cc archive_pace_test.cc clock_signs_test.cc commit_pause_test.cc compactor_test.cc copy_filter_test.cc
                    describe_test.cc disk_patience_test.cc feeds_test.cc findings_test.cc gathering_test.cc group_loss_test.cc
                    group_commit_test.cc idle_partition_test.cc leader_balance_test.cc mending_test.cc partition_creation_test.cc
                    peer_lives_test.cc quorum_clock_test.cc rare_test.cc restoring_test.cc
                    retention_test.cc saving_test.cc state_machine_test.cc state_snapshot_test.cc device_check_test.cc
                    rights_test.cc partial_partition_test.cc late_appends_test.cc mending_tries_test.cc
                    alarms_test.cc catch_up_test.cc mender_test.cc LIBS reel_node)
add_executable(node_state_snapshot_benchmark state_snapshot_benchmark.cc)
target_link_libraries(node_state_snapshot_benchmark PRIVATE reel_state)
add_executable(node_partitions_benchmark partitions_benchmark.cc)
target_link_libraries(node_partitions_benchmark PRIVATE reel_node)
