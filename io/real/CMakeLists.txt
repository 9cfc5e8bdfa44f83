# Sockets, files, clocks, threads, RPC: the only room that may touch them.
#
# reel_event_loop: the thread of a program of the real world.
set(CMAKE_FIND_LIBRARY_SUFFIXES .a ${REEL_LIBRARY_SUFFIXES})  # as io/schema does: two kinds would be two event loops
pkg_check_modules(KJ_ASYNC REQUIRED IMPORTED_TARGET kj-async)
set(CMAKE_FIND_LIBRARY_SUFFIXES ${REEL_LIBRARY_SUFFIXES})
add_library(reel_event_loop STATIC event_loop.cc)
target_link_libraries(reel_event_loop PUBLIC reel_ports PkgConfig::KJ_ASYNC Threads::Threads)

# reel_rpc: the network of a node and of its clients, over the schemas of io/schema. It runs on any KJ event loop; simulated
# clusters run it, too, so it is built wherever they are.
add_library(reel_rpc STATIC discovery.cc frame_network.cc rpc_call_messages.cc rpc_connection.cc rpc_frame.cc rpc_network.cc
                            rpc_peer_messages.cc rpc_remote.cc rpc_reply_messages.cc rpc_server.cc rpc_server_clients.cc
                            rpc_server_peers.cc transport.cc)
target_link_libraries(reel_rpc PUBLIC reel_schema reel_wire reel_event_loop)
if(NOT REEL_REAL)
  return()
endif()

# reel_real_disk: clock and disk; needs the loop and liburing, and no Cap'n Proto.
pkg_check_modules(URING REQUIRED IMPORTED_TARGET liburing)
add_library(reel_real_disk STATIC clock.cc disk.cc disk_floor.cc disk_threads.cc disk_uring.cc disk_workers.cc
            crash_image.cc flush_counter.cc recording.cc)
target_link_libraries(reel_real_disk PUBLIC reel_event_loop PRIVATE PkgConfig::URING)
reel_test(disk_test crash_image_test.cc disk_test.cc event_loop_test.cc power_loss_test.cc recording_test.cc LIBS reel_real_disk)

reel_test(rpc_test rpc_frame_test.cc rpc_hostile_test.cc rpc_peers_test.cc rpc_stream_test.cc rpc_test.cc rpc_versions_test.cc
          transport_test.cc LIBS reel_rpc reel_real_disk)
add_executable(rpc_echo rpc_echo.cc)
target_link_libraries(rpc_echo PRIVATE reel_allocator reel_rpc reel_real_disk)
add_executable(capnp_echo capnp_echo.cc)
target_link_libraries(capnp_echo PRIVATE reel_allocator reel_schema)
