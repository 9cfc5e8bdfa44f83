# Tests of the programs as their users meet them. They start many processes, write to a real disk, and wait much: harness/test runs
# them as soon as the target `end_to_end` is built, and compiles the other tests meanwhile.
find_package(Python3 REQUIRED COMPONENTS Interpreter)

# The library fails in place of a disk. It is loaded into programs that know nothing of it, sanitizers included.
add_library(bad_disk MODULE bad_disk_for_tests.cc)
target_link_libraries(bad_disk PRIVATE ${CMAKE_DL_LIBS})
target_compile_options(bad_disk PRIVATE -fno-sanitize=all)
target_link_options(bad_disk PRIVATE -fno-sanitize=all)

add_custom_target(end_to_end)
add_dependencies(end_to_end reel reel_facade integrity_benchmark bad_disk)

# end_to_end_test(NAME COST argument...): those that cost most begin first, so that none is left to run alone.
function(end_to_end_test name cost)
  add_test(NAME ${name} COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py --reel $<TARGET_FILE:reel> ${ARGN})
  set_tests_properties(${name} PROPERTIES LABELS real TIMEOUT 900 COST ${cost})
endfunction()

end_to_end_test(command_line 170)
end_to_end_test(bench 140)
end_to_end_test(backup 90)
end_to_end_test(durability 80)
end_to_end_test(torture 75)
end_to_end_test(bad_days 50 --bad-disk $<TARGET_FILE:bad_disk>)
# Installs what was built, and builds the examples as a project of their own.
end_to_end_test(client_library 45 --build ${CMAKE_BINARY_DIR})
