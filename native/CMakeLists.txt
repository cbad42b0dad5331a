# Builds the engine and its tests without Node: cmake -S native -B build && cmake --build build && ctest --test-dir build
cmake_minimum_required(VERSION 3.20)
project(plogdb_core CXX)
set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE RelWithDebInfo)
endif()
set(SANITIZE "" CACHE STRING "address,undefined or thread")
find_package(Threads REQUIRED)
# Several sources are compiled as one. Most of the time goes into headers, so this takes only a quarter of the time.
set(CMAKE_UNITY_BUILD ON)
set(CMAKE_UNITY_BUILD_BATCH_SIZE 12)

set(ENGINE_FOLDERS base format device space index write read background recovery store)
list(TRANSFORM ENGINE_FOLDERS APPEND /*.cc OUTPUT_VARIABLE ENGINE_GLOBS)
file(GLOB CORE_SOURCES CONFIGURE_DEPENDS ${ENGINE_GLOBS} sim/*_device.cc)
file(GLOB_RECURSE TEST_SOURCES CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/test/*.cc)
list(FILTER TEST_SOURCES EXCLUDE REGEX "main\\.cc$")

add_compile_options(-Wall -Wextra -Wconversion -Werror -fno-exceptions -fno-rtti)
if(SANITIZE)
  add_compile_options(-fsanitize=${SANITIZE} -fno-omit-frame-pointer -fno-sanitize-recover=all)
  add_link_options(-fsanitize=${SANITIZE})
endif()

# The benchmarks use this library. The tests compile the engine again, with mutants.
add_library(plogdb_core STATIC ${CORE_SOURCES})
target_include_directories(plogdb_core PUBLIC .)
target_link_libraries(plogdb_core PUBLIC Threads::Threads)

# Three test programs: `run` has all test cases, `crash` is the crash explorer, and `fuzz` is the fuzzer.
set(CASE_SOURCES ${TEST_SOURCES})
list(FILTER CASE_SOURCES INCLUDE REGEX "_test\\.cc$")
list(REMOVE_ITEM TEST_SOURCES ${CASE_SOURCES})
if(SANITIZE STREQUAL "thread")  # only these files have cases with threads, and compiling the others takes long
  list(FILTER CASE_SOURCES INCLUDE REGEX "/(thread|index)_test\\.cc$")
endif()
# The decoder of native/binding does not need Node, so it is fuzzed, too.
add_library(plogdb_tested STATIC ${CORE_SOURCES} ${TEST_SOURCES} bench/hdd_replay.cc binding/batch_codec.cc binding/batch_layout.cc)
target_include_directories(plogdb_tested PUBLIC .)
target_compile_definitions(plogdb_tested PUBLIC PLOGDB_MUTANTS)
# Compiling takes longer than running the tests. These options halve that time, and stack traces keep their line numbers.
target_compile_options(plogdb_tested PUBLIC -O1 -g1)
target_link_libraries(plogdb_tested PUBLIC Threads::Threads)
add_executable(run test/main.cc ${CASE_SOURCES})
target_link_libraries(run PRIVATE plogdb_tested)
if(CMAKE_CROSSCOMPILING)  # an emulator has memory of its own
  set_source_files_properties(test/cases/cache_test.cc PROPERTIES COMPILE_DEFINITIONS PLOGDB_EMULATED)
endif()
add_executable(crash EXCLUDE_FROM_ALL test/search/crash_main.cc)
target_link_libraries(crash PRIVATE plogdb_tested)
add_executable(fuzz EXCLUDE_FROM_ALL test/fuzz/fuzz_main.cc)
target_link_libraries(fuzz PRIVATE plogdb_tested)

add_executable(deleted_names bench/deleted_names.cc)
target_link_libraries(deleted_names PRIVATE plogdb_core)
add_executable(handover bench/handover.cc)
target_link_libraries(handover PRIVATE plogdb_core)

file(GLOB HDD_SOURCES CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/bench/hdd_*.cc)
add_executable(hdd ${HDD_SOURCES})
target_link_libraries(hdd PRIVATE plogdb_core)
add_executable(on-disk EXCLUDE_FROM_ALL bench/on_disk.cc device/disk_model.cc)
target_include_directories(on-disk PRIVATE .)

enable_testing()
add_test(NAME native COMMAND run)
