cmake_minimum_required(VERSION 3.25)
# C is enabled only because some CMake packages probe for it (libatomic in CapnProto's).
project(Reel VERSION 0.1.0 LANGUAGES C CXX)

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release)
endif()
# Release keeps debug lines (a stack trace without them helps nobody) and Reel's assertions, which are not assert().
set(CMAKE_CXX_FLAGS_RELEASE "-O2 -g1")
set(CMAKE_CXX_FLAGS_DEBUG "-O0 -g1")

option(REEL_ASAN "AddressSanitizer and UndefinedBehaviorSanitizer" OFF)
option(REEL_FUZZERS "libFuzzer targets (clang only)" OFF)
option(REEL_NO_NODE_ASSERTIONS "Compile node assertions out: only to prove that the oracles do not need them" OFF)
# The simulator, the pure rooms and their tests need neither Cap'n Proto nor liburing: planted-bug builds stay cheap.
option(REEL_REAL "Build io/real, the RPC adapters and the reel program" ON)
option(REEL_TESTS "Build the tests" ON)
set(REEL_PROFILE "" CACHE STRING "GCC only, see harness/tune: 'record' which way branches go, or 'use' what was recorded")

add_compile_options(-Wall -Wextra -Wpedantic -Wshadow -Wnon-virtual-dtor -Woverloaded-virtual -Werror
                    -fno-omit-frame-pointer -ffile-prefix-map=${CMAKE_SOURCE_DIR}/=)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # GCC 12 invents these inside std::variant and std::string at -O2.
  add_compile_options(-Wno-maybe-uninitialized -Wno-restrict -Wno-stringop-overflow -Wno-array-bounds)
  # The compiler collects no garbage below 1 GiB: a tenth less time, for a quarter more memory. The code is the same.
  add_compile_options(--param=ggc-min-heapsize=1048576)
endif()
if(REEL_ASAN)
  # What would crash anyway, or does no harm on the machines we know, takes a third of the time to compile.
  add_compile_options(-fsanitize=address,undefined -fno-sanitize-recover=all
                      -fno-sanitize=null,alignment,vptr,object-size)
  # Simulations run in the libraries; tests take longer to compile than to run.
  add_compile_options($<$<STREQUAL:$<TARGET_PROPERTY:TYPE>,STATIC_LIBRARY>:-O1>)
  add_link_options(-fsanitize=address,undefined)
endif()
if(REEL_FUZZERS)
  add_compile_options(-fsanitize=fuzzer-no-link)
endif()
if(REEL_NO_NODE_ASSERTIONS)
  add_compile_definitions(REEL_NO_NODE_ASSERTIONS)
endif()
if(REEL_PROFILE STREQUAL "record")
  add_compile_options(-fprofile-generate)
  add_link_options(-fprofile-generate)
elseif(REEL_PROFILE STREQUAL "use")
  # A step of a node runs once through more code than a processor's first cache holds: what counts is that it is short, and lies
  # together. So no loop is unrolled. Of sources that no campaign runs there is no profile.
  add_compile_options(-fprofile-use -fno-unroll-loops -fno-peel-loops -fno-tracer -fomit-frame-pointer -Wno-missing-profile)
  if(CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
    # With a profile GCC copies by `rep movsq`, which is slower than libc for the lengths that occur.
    add_compile_options(-mstringop-strategy=libcall)
  endif()
  add_link_options(-fprofile-use)
  set(CMAKE_INTERPROCEDURAL_OPTIMIZATION ON)
endif()

find_program(CCACHE ccache)
if(CCACHE)
  set(CMAKE_CXX_COMPILER_LAUNCHER ${CCACHE})
endif()
find_program(MOLD mold)
if(MOLD)
  add_link_options(-fuse-ld=mold)
endif()

# Sources of a target are compiled several at a time: what they include is read once, and that is most of the work. So
# the sources of one library, or of one test program, share their file-local names.
set(CMAKE_UNITY_BUILD ON CACHE BOOL "Compile several sources at a time")
set(CMAKE_UNITY_BUILD_BATCH_SIZE 8 CACHE STRING "How many")
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  add_compile_options(-Wno-subobject-linkage)  # it takes a source that is compiled with others for a header
endif()

include_directories(${CMAKE_SOURCE_DIR})
find_package(PkgConfig REQUIRED)
pkg_check_modules(ZSTD REQUIRED IMPORTED_TARGET GLOBAL libzstd)
find_package(Threads REQUIRED)
# The allocator of nodes and of campaigns: small messages cost an eighth less processor time with it than with
# libc's. A sanitizer brings its own.
add_library(reel_allocator INTERFACE)
if(NOT REEL_ASAN)
  find_library(TCMALLOC NAMES libtcmalloc_minimal.so.4 REQUIRED)
  target_link_libraries(reel_allocator INTERFACE ${TCMALLOC})
endif()
if(REEL_TESTS)
  find_package(GTest REQUIRED)
  include(GoogleTest)
  enable_testing()
endif()

# reel_test(NAME source... LIBS lib...): the GoogleTest binary of a room, or of a part of it that takes long; each test is a
# ctest of its own. Where sources have their own meanings of the same short names, each has a namespace named after it.
# BRUTE_FORCE: the tests' own code runs long, and is optimised under sanitizers, too.
function(reel_test name)
  if(NOT REEL_TESTS)
    return()
  endif()
  cmake_parse_arguments(ARG "BRUTE_FORCE" "TIMEOUT" "LIBS" ${ARGN})
  if(NOT ARG_TIMEOUT)
    set(ARG_TIMEOUT 300)
  endif()
  add_executable(${name} ${ARG_UNPARSED_ARGUMENTS})
  if(CMAKE_BUILD_TYPE STREQUAL "Release")
    # Sooner compiled than at -O1 with lines. What runs long lies in the libraries, and a test says its own line.
    target_compile_options(${name} PRIVATE -Og -g0)
  elseif(ARG_BRUTE_FORCE AND REEL_ASAN)
    target_compile_options(${name} PRIVATE -O1 $<$<BOOL:${REEL_FUZZERS}>:-fno-sanitize=fuzzer-no-link>)
  endif()
  target_link_libraries(${name} PRIVATE ${ARG_LIBS} GTest::gtest GTest::gtest_main Threads::Threads)
  gtest_discover_tests(${name} DISCOVERY_MODE PRE_TEST PROPERTIES TIMEOUT ${ARG_TIMEOUT})
endfunction()

add_subdirectory(io)
add_subdirectory(node)
add_subdirectory(model)
add_subdirectory(sim)
add_subdirectory(harness)
add_subdirectory(fuzz)
