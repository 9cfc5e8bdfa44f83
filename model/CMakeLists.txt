# What "correct" means. Two targets, because there are two independent judges: reel_model watches a run from inside
# (the notes of nodes); reel_checkers judges client histories alone and knows nothing of nodes.
add_library(reel_model STATIC backup_oracle.cc bank_oracle.cc consensus_oracle.cc feed_oracle.cc lock_oracle.cc log_oracle.cc
                              overload_oracle.cc raft_specification.cc reader_group_oracle.cc retry_oracle.cc
                              state_machine_oracle.cc time_oracle.cc)
target_link_libraries(reel_model PUBLIC reel_messages)

add_library(reel_checkers STATIC dependencies.cc dependency_graph.cc frontier.cc idle.cc isolation.cc key_value.cc linearizability.cc
                                 order_search.cc order_witness.cc sequential.cc transactions.cc witness.cc)
target_link_libraries(reel_checkers PUBLIC reel_ports)
reel_test(checkers_test idle_test.cc key_value_test.cc linearizability_test.cc order_search_test.cc transactions_test.cc
          witness_test.cc BRUTE_FORCE LIBS reel_checkers)
reel_test(oracles_test backup_oracle_test.cc bank_oracle_test.cc consensus_oracle_test.cc feed_oracle_test.cc lock_oracle_test.cc
          log_oracle_test.cc overload_oracle_test.cc raft_specification_test.cc reader_group_oracle_test.cc retry_oracle_test.cc
          state_machine_oracle_test.cc time_oracle_test.cc LIBS reel_model)
# Every interleaving of small clusters of the production core.
add_library(reel_explorer STATIC explorer/bounds.cc explorer/dead_ends.cc explorer/explorer.cc explorer/judge.cc explorer/known_states.cc explorer/lasting_search.cc
                                 explorer/liveness.cc explorer/message_sets.cc explorer/obligation.cc explorer/own_moves.cc explorer/playback.cc explorer/reactions.cc explorer/replica.cc
                                 explorer/step_rules.cc explorer/steps.cc explorer/visited.cc explorer/voters.cc explorer/world.cc)
target_link_libraries(reel_explorer PUBLIC reel_raft)
reel_test(explorer_test explorer/explorer_test.cc explorer/liveness_test.cc explorer/voters_test.cc LIBS reel_explorer)
