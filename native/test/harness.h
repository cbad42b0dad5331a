// A small test harness without exceptions or dependencies: named cases, checks that report their place, and one line of
// results.
#pragma once

#include <cstdint>
#include <string>

namespace plogdb::test {

using CaseFunction = void (*)();

struct Registration {
  Registration(const char* claim, CaseFunction function, bool slow);
};

// Records a failure of the running case.
void Failed(const char* file, int line, const std::string& what);

// Set by --workloads N, --images N (crash images), --all and --seed N.
struct Settings {
  uint64_t workloads = 50;
  uint64_t images = 30'000;
  bool all = false;  // all cases instead of samples
  uint64_t seed = 1;
};
const Settings& settings();

}  // namespace plogdb::test

#define CASE(claim) PLOGDB_TEST_CASE(claim, false, __COUNTER__)
// Takes more than five seconds under sanitizers. With --sample N, only every Nth of these runs.
#define SLOW_CASE(claim) PLOGDB_TEST_CASE(claim, true, __COUNTER__)
#define PLOGDB_TEST_CASE(claim, slow, number) PLOGDB_TEST_CASE2(claim, slow, number)
#define PLOGDB_TEST_CASE2(claim, slow, number)                                               \
  static void Case##number();                                                                \
  static const ::plogdb::test::Registration registration##number(claim, Case##number, slow); \
  static void Case##number()
#define CHECK(...)                                                                        \
  do {                                                                                    \
    if (!(__VA_ARGS__)) ::plogdb::test::Failed(__FILE__, __LINE__, "not: " #__VA_ARGS__); \
  } while (false)
#define REQUIRE(...)                                                    \
  do {                                                                  \
    if (!(__VA_ARGS__)) {                                               \
      ::plogdb::test::Failed(__FILE__, __LINE__, "not: " #__VA_ARGS__); \
      return;                                                           \
    }                                                                   \
  } while (false)
// For functions that return a violation as text, or nothing.
#define CHECK_NO_VIOLATION(where, ...)                                                                         \
  do {                                                                                                         \
    const std::string why = __VA_ARGS__;                                                                       \
    if (!why.empty()) ::plogdb::test::Failed(__FILE__, __LINE__, std::string(where).append(": ").append(why)); \
  } while (false)
