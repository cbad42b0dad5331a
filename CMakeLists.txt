# The addon for debuggers and editors, built by cmake-js: `npm run build -- --debug`. It has no optimization, and
# build/cmake/compile_commands.json describes it. The product is built from binding.gyp.
cmake_minimum_required(VERSION 3.20)
project(plogdb CXX)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_CXX_VISIBILITY_PRESET hidden)
add_subdirectory(native EXCLUDE_FROM_ALL)

file(GLOB BINDING_SOURCES CONFIGURE_DEPENDS native/binding/*.cc)
add_library(plogdb MODULE ${BINDING_SOURCES})
set_target_properties(plogdb PROPERTIES
  CXX_STANDARD 20 PREFIX "" SUFFIX ".node" LIBRARY_OUTPUT_DIRECTORY ${PROJECT_SOURCE_DIR}/build/Debug)
target_include_directories(plogdb SYSTEM PRIVATE ${CMAKE_JS_INC})
target_compile_options(plogdb PRIVATE -fno-exceptions -fno-rtti)
target_compile_definitions(plogdb PRIVATE
  NAPI_VERSION=8 NODE_ADDON_API_DISABLE_CPP_EXCEPTIONS NODE_API_SWALLOW_UNTHROWABLE_EXCEPTIONS)
target_link_libraries(plogdb PRIVATE plogdb_core)
