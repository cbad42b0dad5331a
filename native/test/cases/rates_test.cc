// Rates and single rules that no other file covers: when a run is flushed, repeated reads of one record, and the limits
// of an idle merge.
#include <cinttypes>
#include <cstdio>
#include <string>
#include <vector>

#include "format/format.h"
#include "sim/recorder_device.h"
#include "test/fixture.h"
#include "test/harness.h"

namespace plogdb::test {
namespace {

CASE("a put is flushed before it is acknowledged, or never, depending on the durability option (D7)") {
  for (const Durability durability : {Durability::kFlush, Durability::kDevice, Durability::kNone}) {
    Fixture fixture;
    Recording recording;
    RecorderDeviceFactory recorder(fixture.factory.get(), &recording);
    fixture.options.device_factory = &recorder;
    fixture.options.durability = durability;
    REQUIRE(fixture.Open().ok());
    fixture.StepAll();
    for (uint64_t i = 1; i <= 5; ++i) {
      (void)recording.Take();
      CHECK(fixture.Put("key", i, i, "value") == StatusCode::kOk);
      const std::vector<RecordedCall> calls = recording.Take();
      REQUIRE(calls.size() == (durability == Durability::kFlush ? 2 : 1));
      CHECK(calls.front().kind == RecordedKind::kWrite);
      CHECK(calls.size() == 1 || calls.back().kind == RecordedKind::kFlush);
    }
    fixture.Close();
  }
}

CASE("several requests for one record need one read (D15)") {
  Opened<UncachedFixture> fixture;
  CHECK(fixture.Put("key", 1, 1, "value") == StatusCode::kOk);
  const uint64_t before = fixture.Stats().disk_reads;
  for (uint64_t tag = 1; tag <= 3; ++tag) CHECK(fixture.store->Read(AsBytes("key"), 1, tag).ok());
  fixture.StepAll();
  uint64_t answers = 0;
  for (const Completion& completion : fixture.completions) {
    answers += completion.kind == CompletionKind::kRead && AsText(completion.value.bytes()) == "value" ? 1 : 0;
  }
  CHECK(answers == 3 && fixture.Stats().disk_reads == before + 1);
}

uint32_t g_hour = 5;
uint32_t Hour(void*) { return g_hour; }

// Creates a store with many obsolete records but enough free space, so that merge is not urgent.
bool FillWithDead(Fixture* fixture) {
  fixture->options.cache_bytes = 0;
  fixture->options.merge.paused = true;
  fixture->options.local_hour = Hour;
  if (!fixture->Open().ok()) return false;
  for (uint64_t i = 0; fixture->Stats().space_level == SpaceLevel::kPlenty; ++i) {
    const std::string key = i % 4 == 0 ? "cold" + std::to_string(i) : "hot" + std::to_string(i % 16);
    if (i > 10'000 || fixture->Put(key, 0, 0, MakeValue(i, 20'000)) != StatusCode::kOk) return false;
  }
  return fixture->Stats().space_level == SpaceLevel::kSoft;
}

// Returns the bytes that merge reads in `seconds`.
uint64_t MergedIn(Fixture* fixture, uint64_t seconds) {
  const uint64_t before = fixture->Stats().merge_bytes_read;
  fixture->RunFor(seconds);
  return fixture->Stats().merge_bytes_read - before;
}

CASE("merge respects its limits and hours while no caller waits (D11)") {
  constexpr uint64_t kRate = uint64_t{1} << 20;
  for (const bool by_reads : {false, true}) {
    Fixture fixture(1, uint64_t{128} << 20);
    REQUIRE(FillWithDead(&fixture));
    CHECK(MergedIn(&fixture, 5) == 0);  // paused
    MergeOptions options;
    options.hours = 1 << 3;
    if (by_reads)
      options.operations_per_second = 1;
    else
      options.bytes_per_second = kRate;
    fixture.store->SetMerge(options);
    g_hour = 5;
    CHECK(MergedIn(&fixture, 5) == 0);
    g_hour = 3;
    fixture.clock_us += 61'000'000;  // merge checks the hour once per minute
    const uint64_t read = MergedIn(&fixture, 4);
    std::printf("     %" PRIu64 " bytes in 4 s\n", read);
    CHECK(read > 0 && read <= 5 * kRate);
  }
}

}  // namespace
}  // namespace plogdb::test
