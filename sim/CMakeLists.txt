# The seeded world: any io::Host in it, with time, network, disks and faults on command.
find_package(Boost REQUIRED COMPONENTS context)

add_library(reel_sim STATIC decisions.cc disk.cc disk_faults.cc disk_sites.cc disk_words.cc event.cc fault.cc fault_amnesia.cc fault_chronic.cc fault_clock.cc fault_disk.cc fault_kind.cc fault_plan.cc fault_sites.cc fault_tokens.cc fault_version.cc fiber.cc ledger.cc leak_guard.cc
            network.cc priorities.cc trace.cc world.cc)
target_link_libraries(reel_sim PUBLIC reel_ports reel_wire PRIVATE PkgConfig::ZSTD Boost::context ${CMAKE_DL_LIBS})

# They may ask of the system what others may not (harness/checks/allowed.txt), so their objects hold nothing else.
set_source_files_properties(fiber.cc leak_guard.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

add_executable(sim_world_benchmark world_benchmark.cc)
target_link_libraries(sim_world_benchmark PRIVATE reel_sim)

reel_test(sim_test decisions_test.cc disk_test.cc event_test.cc fault_disk_test.cc fault_sites_test.cc fault_test.cc fiber_test.cc network_test.cc trace_test.cc world_test.cc
          LIBS reel_sim)
