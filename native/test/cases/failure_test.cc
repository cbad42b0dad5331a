// Failing disks: the nth read, write, flush or allocation fails, once or permanently, for every n that occurs (D8,
// D16, D44). The suite runs two scenarios, and `--all` forty.
#include <cinttypes>
#include <cstdio>
#include <string>
#include <vector>

#include "test/harness.h"
#include "test/search/corruption.h"
#include "test/search/failure.h"
#include "write/completion_queue.h"

namespace plogdb::test {
namespace {

// Tries every n until the scenario ends without a failure. Returns the number of failures.
uint64_t FailEvery(const Script& script, FaultKind kind, bool lasting) {
  uint64_t failed = 0;
  for (uint64_t nth = 1;; ++nth) {
    Fault fault{kind, nth, lasting, 0, 0};
    const std::string why = RunScenario(script, &fault, settings().seed + nth);
    if (!why.empty()) {
      Failed(__FILE__, __LINE__,
             "kind " + std::to_string(static_cast<int>(kind)) + (lasting ? ", lasting" : ", once") + ", n " +
                 std::to_string(nth) + ", " + std::to_string(script.volumes) + " volumes: " + why);
    }
    if (fault.hits == 0) return failed;
    ++failed;
  }
}

// Fills more than two extents, so that a short reach is extended (D38).
Script SpreadingScenario() {
  Script script;
  script.extent_bytes = kSmallExtent;
  script.keys = MakeKeys(18);
  for (const std::string& key : script.keys) {
    script.actions.push_back({ActionKind::kSubmit, 0, {{OpKind::kPut, key, 1, 1, 1, MakeValue(1, 14'000)}}});
    script.actions.push_back({ActionKind::kStepAll, 0, {}});
  }
  return script;
}

void FailAll(FaultKind kind, bool lasting) {
  const ExtentSize small(kSmallExtent);
  uint64_t failed = 0;
  const uint64_t scenarios = settings().all ? 40 : 2;
  for (uint64_t number = 0; number < scenarios; ++number) {
    failed += FailEvery(MakeScenario(number, settings().seed), kind, lasting);
  }
  if (kind == FaultKind::kWrite || kind == FaultKind::kFlush || kind == FaultKind::kOutage) {
    const ShortReach short_reach;
    failed += FailEvery(SpreadingScenario(), kind, lasting);
  }
  std::printf("     %" PRIu64 " failures\n", failed);
  CHECK(failed > 0);
}

CASE("failure: a failed write ends all writes and loses no acknowledged record (D8)") {
  FailAll(FaultKind::kWrite, false);
  FailAll(FaultKind::kWrite, true);
}
CASE("failure: a failed flush ends all writes and loses no acknowledged record (D8)") {
  FailAll(FaultKind::kFlush, false);
  FailAll(FaultKind::kFlush, true);
}
CASE("failure: no batch succeeds behind a failed one, even if another volume has made it durable (D8)") {
  CompletionQueue queue(nullptr, nullptr);
  const auto before = queue.Begin(1, 1, BatchClass::kLarge);
  const auto failed = queue.Begin(2, 1, BatchClass::kSmall);
  const auto behind = queue.Begin(3, 1, BatchClass::kSmall);
  queue.EndParts({behind}, StatusCode::kOk);
  queue.EndParts({failed}, StatusCode::kFailed);
  queue.EndParts({before}, StatusCode::kOk);
  std::vector<Completion> all;
  REQUIRE(queue.Drain(&all) == 3);
  for (const Completion& one : all) CHECK(one.status == (one.token == 1 ? StatusCode::kOk : StatusCode::kFailed));
}
CASE("failure: a single failed read has no effect") { FailAll(FaultKind::kRead, false); }
CASE("failure: permanent read errors are reported, and the store is complete after they end (D16)") {
  FailAll(FaultKind::kRead, true);
}
CASE("failure: a short outage at any call costs only time, and a power loss after it loses nothing (D44)") {
  FailAll(FaultKind::kOutage, false);
}
CASE("failure: after a long outage the store fails, reports no damage, and the next opening has all keys (D44)") {
  FailAll(FaultKind::kOutage, true);
}
CASE("failure: a failed allocation of a volume is an error, and the next opening creates it (D9)") {
  FailAll(FaultKind::kAllocation, false);
}

}  // namespace
}  // namespace plogdb::test
