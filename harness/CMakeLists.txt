# The programs: simulated clusters and campaigns, the command line, benchmarks.
find_package(CLI11 REQUIRED)
find_package(fmt REQUIRED)
find_package(nlohmann_json REQUIRED)

# What a node's disk holds before its first start.
add_library(reel_provision STATIC disk/provision.cc)
target_link_libraries(reel_provision PUBLIC reel_journal)
# What backup and restore do with a cluster and with files, real or simulated.
add_library(reel_blocking_calls STATIC process/blocking_calls.cc)
target_link_libraries(reel_blocking_calls PUBLIC reel_client reel_refusal reel_wire)
add_library(reel_sealed_files STATIC disk/sealed_files.cc disk/sealed_repair.cc)
target_link_libraries(reel_sealed_files PUBLIC reel_segments reel_refusal)
add_library(reel_backup STATIC backup/directory.cc backup/lock.cc backup/marks.cc backup/new_entries.cc backup/one_moment.cc
            backup/partition_copy.cc backup/partition_restore.cc backup/questions.cc backup/reader.cc backup/restorable.cc
            backup/run.cc backup/writer.cc)
target_link_libraries(reel_backup PUBLIC reel_blocking_calls reel_sealed_files reel_node PRIVATE fmt::fmt nlohmann_json::nlohmann_json)
# One run, whatever is done to it, and what is told of it: everything that needs no real world.
add_library(reel_simulation STATIC simulation/workloads/bank_client.cc simulation/workloads/bank_operation.cc
            simulation/byte_streams.cc process/child_process.cc simulation/workloads/client_history.cc simulation/cuts.cc
            simulation/disk_survey.cc replay/exploration.cc simulation/forgetting.cc simulation/later_version.cc
            simulation/workloads/group_admin_client.cc simulation/workloads/stream_client.cc simulation/workloads/bulk_client.cc
            simulation/workloads/group_client.cc simulation/workloads/insistent_caller.cc replay/inspection.cc
            process/last_words.cc simulation/workloads/list_client.cc simulation/workloads/lock_client.cc
            simulation/workloads/log_client.cc simulation/mischief.cc simulation/moments.cc simulation/noticed.cc
            simulation/oracles.cc simulation/workloads/overload_client.cc simulation/workloads/programs.cc
            simulation/workloads/view_client.cc simulation/workloads/query_client.cc replay/recording.cc
            simulation/rolling_upgrade.cc simulation/tokens.cc simulation/rpc_machine.cc simulation/options.cc simulation/shape.cc
            replay/shrink.cc
            simulation/simulated_machine.cc simulation/simulated_cluster.cc simulation/simulation.cc
            simulation/simulation_clients.cc simulation/simulation_liveness.cc
            simulation/simulation_rest.cc simulation/rest_watch.cc
            simulation/situations.cc replay/space_time.cc replay/step_command.cc replay/words.cc
            simulation/stopping.cc replay/time_travel.cc replay/trace_difference.cc replay/trial.cc
            replay/other_worlds.cc replay/culprit.cc simulation/traffic.cc simulation/workloads/backup_client.cc
            simulation/service_watch.cc simulation/state_contents.cc simulation/leadership_watch.cc
            simulation/simulation_canaries.cc simulation/alarm_watch.cc simulation/caller_watch.cc simulation/coordinator_watch.cc
            simulation/workloads/callback_habits.cc simulation/workloads/submit_watch.cc
            simulation/workloads/submitting_program.cc simulation/workloads/backup_watch.cc simulation/simulated_files.cc
            simulation/workloads/backup_store.cc simulation/history_watch.cc simulation/libraries.cc)
target_link_libraries(reel_simulation PUBLIC reel_provision reel_sim reel_node reel_client reel_model reel_explorer reel_checkers reel_wire
                      PRIVATE reel_backup reel_refusal reel_rpc PkgConfig::ZSTD fmt::fmt nlohmann_json::nlohmann_json Threads::Threads)
# Many runs.
set(source_digest ${CMAKE_CURRENT_BINARY_DIR}/source_digest.cc)
add_custom_target(reel_source_digest BYPRODUCTS ${source_digest} COMMENT "Taking the digest of the sources" VERBATIM
                  COMMAND ${CMAKE_COMMAND} -DROOT=${CMAKE_SOURCE_DIR} -DOUTPUT=${source_digest}
                          -P ${CMAKE_CURRENT_SOURCE_DIR}/campaign/source_digest.cmake)
set_source_files_properties(${source_digest} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
add_library(reel_campaign STATIC campaign/campaign.cc campaign/campaign_file.cc campaign/campaign_report.cc
                                 campaign/determinism.cc campaign/run_record.cc campaign/search.cc campaign/workers.cc
                                 ${source_digest})
target_link_libraries(reel_campaign PUBLIC reel_simulation PRIVATE fmt::fmt nlohmann_json::nlohmann_json Threads::Threads)
add_library(reel_refusal STATIC process/durable_file.cc process/interruption.cc process/progress.cc process/real_files.cc
            process/refusal.cc process/streams.cc process/whole_file.cc)
target_link_libraries(reel_refusal PUBLIC reel_ports)
add_library(reel_simulation_commands STATIC command/command.cc command/explore.cc command/shrink.cc command/sim.cc
                                            command/simulation_flags.cc command/trace.cc command/output_file.cc
                                            command/screen.cc process/huge_pages.cc command/bench_sim.cc
                                            bench/process.cc bench/sim_costs.cc)
target_link_libraries(reel_simulation_commands PUBLIC reel_campaign reel_refusal CLI11::CLI11 fmt::fmt
                      PRIVATE nlohmann_json::nlohmann_json)
# Histories of any system, and their judges.
add_library(reel_history STATIC history/contradiction.cc history/events.cc history/form.cc history/judge.cc
                                history/minimal_core.cc history/object_history.cc history/object_part.cc history/rules.cc
                                history/transaction_history.cc history/value_names.cc)
target_link_libraries(reel_history PUBLIC reel_checkers PRIVATE Threads::Threads)
reel_test(harness_history_test history/events_test.cc history/judge_test.cc LIBS reel_history)
add_executable(reel-sim simulator_main.cc)
target_link_libraries(reel-sim PRIVATE reel_allocator reel_simulation_commands)
reel_test(harness_simulation_test campaign/campaign_test.cc simulation/workloads/client_history_test.cc
          command/simulation_flags_test.cc simulation/cuts_test.cc simulation/disk_survey_test.cc replay/exploration_test.cc
          simulation/libraries_test.cc simulation/noticed_test.cc disk/provision_test.cc simulation/shape_test.cc replay/shrink_test.cc
          simulation/simulation_test.cc simulation/situations_test.cc replay/space_time_test.cc replay/time_travel_test.cc
          replay/trace_difference_test.cc replay/other_worlds_test.cc replay/culprit_test.cc
          simulation/workloads/backup_watch_test.cc campaign/search_test.cc LIBS reel_simulation_commands)
reel_test(harness_refinement_test replay/refinement_test.cc LIBS reel_simulation)
reel_test(harness_one_moment_test backup/one_moment_test.cc backup/one_moment.cc BRUTE_FORCE LIBS reel_messages)
reel_test(harness_backup_test backup/new_entries_test.cc backup/partition_copy_test.cc LIBS reel_simulation)
reel_test(harness_files_test backup/directory_test.cc conformance/files_test.cc process/whole_file_test.cc LIBS reel_simulation)
reel_test(simulated_ports_test conformance/disk_conformance_test.cc conformance/port_contract.cc
                               conformance/simulated_ports_test.cc LIBS reel_sim reel_wire)
# For users' own tests.
add_library(reel_testing STATIC testing/cluster.cc)
target_link_libraries(reel_testing PUBLIC reel_simulation)
reel_test(harness_scenarios_test scenarios/clocks_test.cc scenarios/damaged_history_test.cc scenarios/elections_test.cc
                                 scenarios/failing_disks_test.cc scenarios/history_test.cc
                                 scenarios/incomplete_history_test.cc scenarios/retention_test.cc
                                 scenarios/reads_and_disks_test.cc scenarios/replication_test.cc
                                 scenarios/thin_links_test.cc scenarios/transactions_test.cc scenarios/gray_failures_test.cc
                                 scenarios/partial_partitions_test.cc scenarios/denied_files_test.cc LIBS reel_testing)
reel_test(testing_cluster_test testing/cluster_test.cc testing/state_machine_test.cc LIBS reel_testing)
if(REEL_TESTS)
  add_test(NAME golden_traces COMMAND ${CMAKE_SOURCE_DIR}/harness/checks/replay_traces $<TARGET_FILE:reel-sim>)
  set_tests_properties(golden_traces PROPERTIES TIMEOUT 300)
endif()

if(REEL_REAL)
  # The simulated rooms' code in the real world: nodes, clients, and the program `reel`.
  add_library(reel_node_config STATIC real/node_config.cc process/random_bits.cc)
  target_link_libraries(reel_node_config PUBLIC reel_refusal reel_node)
  add_library(reel_real_node STATIC real/cluster_survey.cc real/node_recorder.cc real/real_client.cc real/real_node.cc
              real/thrown.cc disk/forgotten.cc disk/shadow_disk.cc)
  target_link_libraries(reel_real_node PUBLIC reel_client reel_node_config reel_provision reel_rpc reel_real_disk
                                       PRIVATE fmt::fmt)
  add_library(reel_real_programs STATIC real/cluster_directory.cc real/insistent_call.cc real/metrics.cc disk/rehearsal.cc
              command/session_text.cc)
  target_link_libraries(reel_real_programs PUBLIC reel_blocking_calls reel_real_node reel_simulation_commands)
  # The client library as programs use it: its public headers are below client/reel.
  add_library(reel_facade STATIC client/async_client.cc client/client.cc)
  target_include_directories(reel_facade PUBLIC $<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}/client>
                                                $<INSTALL_INTERFACE:include>)
  target_link_libraries(reel_facade PUBLIC reel_client reel_node_config reel_rpc reel_real_disk)
  add_library(reel_bench STATIC bench/catch_up_watch.cc bench/cluster_status.cc bench/contention_load.cc bench/feed_load.cc
                                bench/floor_node.cc bench/histogram.cc bench/history_workload.cc bench/interval.cc
                                bench/journal_bodies.cc bench/load.cc bench/local_cluster.cc bench/machine.cc bench/mend_client.cc
                                bench/open_load.cc bench/session_load.cc bench/stretch.cc)
  target_link_libraries(reel_bench PUBLIC reel_real_programs reel_history PRIVATE reel_journal_files)
  add_executable(reel main.cc command/admin.cc command/admin_backup.cc command/admin_group.cc command/admin_partition.cc
                 command/admin_restore.cc command/admin_retention.cc command/append.cc command/bench.cc
                 command/bench_catch_up.cc command/bench_check.cc command/bench_contention.cc command/bench_feed.cc
                 command/bench_history.cc command/bench_mend.cc command/bench_overload.cc command/bench_sessions.cc
                 command/check.cc command/disk.cc command/disk_dump.cc command/disk_repair.cc command/disk_verify.cc
                 command/feed.cc command/feed_group.cc command/feed_output.cc command/lookup.cc command/node.cc
                 command/node_readmit.cc command/resolve.cc command/status.cc command/submit.cc command/up.cc)
  target_link_libraries(reel PRIVATE reel_allocator reel_backup reel_serving reel_submission_line reel_history reel_bench reel_real_programs nlohmann_json::nlohmann_json)
  set_target_properties(reel PROPERTIES UNITY_BUILD_BATCH_SIZE 16)  # each unit compiles CLI11 and JSON anew
  # Its nodes call it in place of io::checksum(span) and of liburing.
  set(checksum_symbol _ZN4reel2io8checksumESt4spanIKSt4byteLm18446744073709551615EE)
  add_executable(integrity_benchmark bench/integrity_benchmark.cc)
  target_compile_definitions(integrity_benchmark PRIVATE REEL_CHECKSUM_SYMBOL="${checksum_symbol}")
  target_link_options(integrity_benchmark PRIVATE LINKER:--wrap=${checksum_symbol} LINKER:--wrap=io_uring_submit)
  target_link_libraries(integrity_benchmark PRIVATE reel_allocator reel_serving reel_bench nlohmann_json::nlohmann_json)
  add_library(reel_journal_files STATIC disk/journal_files.cc disk/lost_entries.cc disk/stored_transactions.cc)
  target_link_libraries(reel_journal_files PUBLIC reel_sealed_files reel_real_node)
  # Nodes in programs of their own; the public header is below serving/reel.
  add_library(reel_serving STATIC process/background_log.cc serving/readmission.cc serving/serve_node.cc serving/node.cc)
  target_include_directories(reel_serving PUBLIC $<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}/serving>
                                                 $<INSTALL_INTERFACE:include/reel-node>)
  target_link_libraries(reel_serving PUBLIC reel_journal_files PRIVATE fmt::fmt)
  include(client/install.cmake)
  add_library(reel_submission_line STATIC command/submission_line.cc)
  target_link_libraries(reel_submission_line PUBLIC reel_log reel_refusal PRIVATE nlohmann_json::nlohmann_json)
  reel_test(harness_real_test backup/late_beginning_test.cc bench/histogram_test.cc client/client_test.cc
            disk/journal_files_test.cc real/metrics_test.cc real/node_config_test.cc disk/sealed_files_test.cc
            command/session_text_test.cc command/submission_line_test.cc process/background_log_test.cc
            LIBS reel_backup reel_bench reel_facade reel_serving reel_submission_line)
  # One list of rules for each port, on the simulated and on the real world.
  reel_test(real_ports_test conformance/port_contract.cc conformance/real_ports_test.cc LIBS reel_rpc reel_real_disk reel_wire)

  if(REEL_TESTS)
    add_subdirectory(end_to_end)
  endif()
endif()
