# The typed schemas, compiled. find_package(CapnProto) has no targets for what we need: pkg-config and the
# compiler.
# As archives where there are any: each message goes through thousands of their calls.
set(REEL_LIBRARY_SUFFIXES ${CMAKE_FIND_LIBRARY_SUFFIXES})
set(CMAKE_FIND_LIBRARY_SUFFIXES .a ${REEL_LIBRARY_SUFFIXES})
pkg_check_modules(CAPNP_RPC REQUIRED IMPORTED_TARGET capnp-rpc)
set(CMAKE_FIND_LIBRARY_SUFFIXES ${REEL_LIBRARY_SUFFIXES})
find_program(CAPNP_COMPILER capnp REQUIRED)
find_program(CAPNP_CXX_PLUGIN capnpc-c++ REQUIRED)

set(REEL_SCHEMAS client peers)
set(schema_sources)
foreach(schema ${REEL_SCHEMAS})
  set(source ${CMAKE_CURRENT_SOURCE_DIR}/${schema}.capnp)
  set(generated ${CMAKE_BINARY_DIR}/io/schema/${schema}.capnp)
  add_custom_command(
    OUTPUT ${generated}.h ${generated}.c++
    COMMAND ${CAPNP_COMPILER} compile -o${CAPNP_CXX_PLUGIN}:${CMAKE_BINARY_DIR}
            --src-prefix=${CMAKE_SOURCE_DIR} ${source}
    DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/client.capnp ${source}
    COMMENT "Compiling ${schema}.capnp"
    VERBATIM)
  list(APPEND schema_sources ${generated}.c++ ${generated}.h)
endforeach()

add_library(reel_schema STATIC ${schema_sources})
target_include_directories(reel_schema SYSTEM PUBLIC $<BUILD_INTERFACE:${CMAKE_BINARY_DIR}>)
target_link_libraries(reel_schema PUBLIC PkgConfig::CAPNP_RPC)
# Generated code is not ours to warn about.
target_compile_options(reel_schema PRIVATE -w)
# Its interfaces have no virtual destructors: KJ destroys objects as what they were made.
target_compile_options(reel_schema PUBLIC
  -Wno-non-virtual-dtor
  # KJ's assertion macros are statement expressions, which clang's -Wpedantic sees through system headers.
  $<$<CXX_COMPILER_ID:Clang>:-Wno-gnu-statement-expression>)
if(NOT CMAKE_CXX_COMPILER_ID STREQUAL "GNU" OR CMAKE_CXX_COMPILER_VERSION VERSION_GREATER_EQUAL 13)
  target_compile_options(reel_schema PUBLIC $<BUILD_INTERFACE:-include${CMAKE_CURRENT_SOURCE_DIR}/kj_comparison_shim.h>)
endif()
