# The doors to the world: ports (interfaces), wire (messages to bytes, pure), real (sockets, files, threads).
pkg_check_modules(XXHASH REQUIRED IMPORTED_TARGET libxxhash)
add_library(reel_ports STATIC ports/assert.cc ports/bytes.cc ports/checksum.cc
            ports/checksum_wide.cc ports/disk.cc ports/hex.cc ports/parcel.cc)
# Checksums at -O0 under ASan are fifty times slower: this file is always optimised.
set_source_files_properties(ports/checksum.cc PROPERTIES COMPILE_OPTIONS -O2)
if(CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
  set(REEL_WIDE_OPTIONS "-O2;-mavx2")
else()
  set(REEL_WIDE_OPTIONS -O2)
endif()
set_source_files_properties(ports/checksum_wide.cc PROPERTIES COMPILE_OPTIONS "${REEL_WIDE_OPTIONS}"
                                                              SKIP_UNITY_BUILD_INCLUSION ON)
# It may ask of the system what others may not (harness/checks/allowed.txt).
set_source_files_properties(ports/assert.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
target_link_libraries(reel_ports PUBLIC PkgConfig::XXHASH)
reel_test(ports_test ports/checksum_test.cc ports/hex_test.cc LIBS reel_ports)
add_subdirectory(wire)
add_subdirectory(schema)
add_subdirectory(real)
