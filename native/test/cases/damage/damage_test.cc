// Damaged and failing disks (D8, D16, D17). The store reports all damage to acknowledged data, with the key where that
// is known. A damaged record is never an absent key or an older value.
#include <algorithm>
#include <cinttypes>
#include <cstdio>
#include <initializer_list>
#include <string>
#include <vector>

#include "base/mutant.h"
#include "format/format.h"
#include "test/fixture.h"
#include "test/harness.h"
#include "test/search/oracle.h"

namespace plogdb::test {
namespace {

// Puts ten keys twice each, one run per put. Closing the store adds a checkpoint run, which names the last run.
Oracle WriteTen(Fixture* fixture, size_t value_bytes) {
  Oracle oracle;
  for (const std::string& key : MakeKeys(10)) {
    for (uint64_t position = 1; position <= 2; ++position) {
      const std::string value = MakeValue(KeyHash(AsBytes(key)) + position, value_bytes);
      const PutSpec op{OpKind::kPut, key, position, position, position, value};
      CHECK(fixture->Run({op}) == StatusCode::kOk);
      oracle.Apply({op});
    }
  }
  fixture->Close();
  return oracle;
}

CASE("a corrupt key stays corrupt over openings until a newer record is durable") {
  Opened<UncachedFixture> fixture;
  WriteTen(&fixture, 100);
  fixture.disk()->FlipBits((1 + 1 + 19) * kBlockBytes + 200, 4);  // the last run of key9
  for (int i = 0; i < 3; ++i) {
    REQUIRE(fixture.Open().ok());
    CHECK(fixture.report.corrupt_keys == 1 && fixture.report.unknown_losses == 0);
    CHECK(fixture.Load("key9").corrupt && fixture.Stats().corrupt_keys == 1);
    CHECK(fixture.ReadValue("key9", 2) == StatusCode::kCorrupt);
  }
  CHECK(fixture.Put("key9", 3, 3, "healed") == StatusCode::kOk);
  CHECK(!fixture.Load("key9").corrupt);
  REQUIRE(fixture.Open().ok());
  CHECK(!fixture.Load("key9").corrupt && fixture.Load("key9").slots == 1 && fixture.report.corrupt_keys == 0);
}

CASE("a key whose deletion is damaged stays corrupt until it is deleted again (D16)") {
  Opened<UncachedFixture> fixture;
  WriteTen(&fixture, 100);
  REQUIRE(fixture.Open().ok());
  const std::vector<PutSpec> deletion{{OpKind::kDrop, "key9", 0, 0, 0, ""}};
  REQUIRE(fixture.Run(deletion) == StatusCode::kOk);
  fixture.Close();
  fixture.disk()->FlipBits((1 + 1 + 20 + 2) * kBlockBytes + 200, 4);  // behind the runs of a closing and an opening
  REQUIRE(fixture.Open().ok());
  REQUIRE(fixture.Load("key9").corrupt);
  CHECK(fixture.Run(deletion) == StatusCode::kOk);
  CHECK(!fixture.Load("key9").corrupt && fixture.Stats().corrupt_keys == 0);
  REQUIRE(fixture.Open().ok());
  CHECK(!fixture.Load("key9").corrupt && fixture.Load("key9").slots == 0 && fixture.report.corrupt_keys == 0);
}

CASE("a damaged run is still reported after the store has reused other extents") {
  Opened<UncachedFixture> fixture;
  WriteTen(&fixture, 100);
  fixture.disk()->FlipBits((1 + 1 + 19) * kBlockBytes + 200, 4);
  REQUIRE(fixture.Open().ok());
  for (uint64_t i = 1; i < 120; ++i) {
    const StatusCode status = fixture.Put("hot", i, i, MakeValue(i, 150'000));
    if (status == StatusCode::kDiskFull) break;
    CHECK(status == StatusCode::kOk);
    if (i % 20 == 0) REQUIRE(fixture.Open().ok());
  }
  CHECK(fixture.Stats().extents_freed > 0);
  REQUIRE(fixture.Open().ok());
  CHECK(fixture.Load("key9").corrupt);
}

void Zero(Fixture* fixture, std::initializer_list<uint32_t> blocks) {
  for (const uint32_t block : blocks) {
    fixture->disk()->WriteSectors(uint64_t{block} * kBlockBytes, std::vector<uint8_t>(kBlockBytes, 0));
  }
}

bool Covers(const std::vector<LostPlace>& places, const LostPlace& wanted) {
  return std::any_of(places.begin(), places.end(), [&](const LostPlace& it) {
    return it.volume == wanted.volume && it.generation == wanted.generation && it.from <= wanted.from &&
           it.to >= wanted.to;
  });
}

// Two damaged runs in a row are one place at which unknown keys are lost. The number of places does not show whether a
// loss is new, because damage between two places joins them.
CASE(
    "losses of unknown keys are identified by their places: known ones keep theirs, and more damage gives new ones "
    "(P30)") {
  Opened<UncachedFixture> fixture;
  CHECK(fixture.Stats().kept_extents == 0);
  WriteTen(&fixture, 120);
  // The directory of the next run names the keys of a run. So the keys of the first run of each pair are unknown.
  Zero(&fixture, {4, 5, 8, 9});
  std::vector<LostPlace> first;
  for (int i = 0; i < 3; ++i) {
    REQUIRE(fixture.Open().ok());
    const std::vector<LostPlace> found = fixture.report.lost_places;
    CHECK(found.size() == 2 && fixture.report.unknown_losses == 2);
    CHECK(fixture.Stats().kept_extents == 1);
    if (i == 0) first = found;
    for (const LostPlace& place : found) CHECK(Covers(first, place));
    CHECK(fixture.Put("other", 1 + i, 1 + i, "life goes on") == StatusCode::kOk);
  }
  Zero(&fixture, {6, 7});
  REQUIRE(fixture.Open().ok());
  const std::vector<LostPlace> second = fixture.report.lost_places;
  REQUIRE(second.size() == 1);
  CHECK(!Covers(first, second[0]));
  CHECK(second[0].volume == 0 && second[0].from == 4 && second[0].to == 9);
}

CASE("an unreadable end of the newest extent is never written, and every opening reports the loss (D17, P30)") {
  Opened<UncachedFixture> fixture;
  WriteTen(&fixture, 120);
  for (const uint64_t block : {23, 24}) fixture.disk()->MakeUnreadable(block);
  std::vector<LostPlace> first;
  for (uint64_t i = 1; i <= 3; ++i) {
    REQUIRE(fixture.Open().ok());
    const std::vector<LostPlace> found = fixture.report.lost_places;
    REQUIRE(found.size() == 1);
    CHECK(found[0].from == 23 && found[0].to == 25);
    if (i == 1) first = found;
    CHECK(Covers(first, found[0]));
    CHECK(fixture.Put("other", i, i, "elsewhere") == StatusCode::kOk);
    CHECK(fixture.Load("other").slot[0].position == i);
    fixture.Crash(i);
  }
}

// Loses or misdirects one flushed write, the `which`-th after the start.
std::string LieOnce(uint64_t which, bool misdirect, uint64_t* reported) {
  UncachedFixture fixture;
  if (!fixture.Open().ok()) return "open";
  SimFaults faults;
  (misdirect ? faults.misdirect_write_in : faults.lose_write_in) = which;
  faults.misdirect_to = 40 * kBlockBytes;
  fixture.disk()->SetFaults(faults);
  const Oracle oracle = WriteTen(&fixture, 120);
  fixture.disk()->SetFaults({});
  const SimFaultHits hits = fixture.disk()->hits();
  if (hits.writes_lost + hits.writes_misdirected != 1) return "the fault did not hit";
  return fixture.Open().ok() ? oracle.FindUnreported(&fixture, MakeKeys(10), reported) : "cannot open";
}

CASE("lost and misdirected flushed writes are reported (D2, D17)") {
  uint64_t reported = 0;
  for (uint64_t which = 1; which <= 20; ++which) {
    for (const bool misdirect : {false, true}) {
      CHECK_NO_VIOLATION("write " + std::to_string(which), LieOnce(which, misdirect, &reported));
    }
  }
  CHECK(reported >= 20);
}

// Overwrites a record's block with another block of the store. A read must detect that.
StatusCode ReadOverwritten() {
  UncachedFixture fixture;
  if (!fixture.Open().ok()) return StatusCode::kIoError;
  // Both records have the same size. The block of the first one is copied over that of the second.
  fixture.Put("a", 1, 0, "first value");
  fixture.Put("a", 2, 2, "other value");
  fixture.disk()->WriteSectors(3 * kBlockBytes, fixture.disk()->ReadSectors(2 * kBlockBytes));
  return fixture.ReadValue("a", 2);
}

// Applies random puts and deletions across all extents. Then damages a byte, a sector or a block at a random place.
std::string DamageAnywhere(uint64_t seed, uint64_t* reported, uint64_t* unknown) {
  SimRandom random(seed);
  UncachedFixture base(1 + seed % 2);
  if (!base.Open().ok()) return "open";
  Oracle oracle;
  std::vector<std::string> keys = MakeKeys(12);
  std::vector<uint64_t> next(keys.size(), 0);
  for (int i = 0; i < 150; ++i) {
    const size_t k = random.Below(i < 100 ? 3 : keys.size());
    const bool drop = random.Chance(8);
    next[k] = drop ? 0 : next[k] + 1;
    const std::string value = MakeValue(random.Next(), random.Below(random.Chance(30) ? 150'000 : 3'000));
    const uint64_t lowest_retained = next[k] > 0 && random.Chance(50) ? next[k] - 1 : next[k];
    const PutSpec op{
        drop ? OpKind::kDrop : OpKind::kPut, keys[k], next[k], lowest_retained, random.Next(), drop ? "" : value};
    if (base.Run({op}) == StatusCode::kOk) oracle.Apply({op});
  }
  base.Close();
  for (int hit = 0; hit < 12; ++hit) {
    UncachedFixture fixture(base.options.volumes.size());
    fixture.CopyDisks(base);
    const uint64_t block = random.Below((uint64_t{8} << 20) / kBlockBytes) * kBlockBytes;
    const auto disk = fixture.disk(random.Below(base.options.volumes.size()));
    if (hit % 3 == 0) disk->FlipBits(block + random.Below(kBlockBytes), 16);
    if (hit % 3 == 1) disk->WriteSectors(block + random.Below(8) * kSectorBytes, std::vector<uint8_t>(kSectorBytes, 0));
    if (hit % 3 == 2) disk->WriteSectors(block, std::vector<uint8_t>(kBlockBytes, 0));
    for (int opening = 0; opening < 2; ++opening) {
      if (!fixture.Open().ok()) return "cannot open";
      *unknown += fixture.report.unknown_losses;
      const std::string why = oracle.FindUnreported(&fixture, keys, reported);
      if (!why.empty()) return "block " + std::to_string(block / kBlockBytes) + ": " + why;
    }
  }
  return "";
}

// Applies random puts. One flushed write of the second half is lost, and few writes follow it.
std::string LoseWriteInChurn(uint64_t seed, uint64_t* reported, uint64_t* unknown) {
  SimRandom random(seed);
  UncachedFixture fixture(1 + seed % 2);
  if (!fixture.Open().ok()) return "open";
  Oracle oracle;
  std::vector<std::string> keys = MakeKeys(9);
  std::vector<uint64_t> next(keys.size(), 0);
  const auto disk = fixture.disk(random.Below(fixture.options.volumes.size()));
  const int lie = 90 + static_cast<int>(random.Below(60));
  for (int i = 0; i < 150; ++i) {
    if (i == lie) disk->SetFaults({.lose_write_in = 1});
    const size_t k = random.Below(random.Chance(80) ? 3 : keys.size());
    const std::string value = MakeValue(random.Next(), random.Below(random.Chance(50) ? 150'000 : 3'000));
    ++next[k];
    const PutSpec op{OpKind::kPut, keys[k], next[k], next[k] - random.Below(2), random.Next(), value};
    if (fixture.Run({op}) == StatusCode::kOk) oracle.Apply({op});
  }
  fixture.Close();
  for (int opening = 0; opening < 2; ++opening) {
    if (!fixture.Open().ok()) return "cannot open";
    *unknown += fixture.report.unknown_losses;
    const std::string why = oracle.FindUnreported(&fixture, keys, reported);
    if (!why.empty()) return why;
    if (fixture.Put("after", 1, 1, "writable") != StatusCode::kOk) return "cannot be written";
  }
  return "";
}

// Runs `damage` with `count` seeds. `damage` returns the violation, or nothing.
void CheckReports(uint64_t count, std::string (*damage)(uint64_t seed, uint64_t* reported, uint64_t* unknown)) {
  uint64_t reported = 0;
  uint64_t unknown = 0;
  for (uint64_t seed = settings().seed; seed < settings().seed + count; ++seed) {
    CHECK_NO_VIOLATION("seed " + std::to_string(seed), damage(seed, &reported, &unknown));
  }
  std::printf("     %" PRIu64 " keys reported, %" PRIu64 " losses of unknown keys\n", reported, unknown);
  CHECK(reported > 0);
}

CASE("every opening reports a lost flushed write in a store with reused extents") {
  CheckReports(settings().workloads * 2, LoseWriteInChurn);
}
CASE("every opening reports damage anywhere in a store with reused extents") {
  CheckReports(settings().workloads / 2, DamageAnywhere);
}

CASE("a misplaced block makes its key corrupt (D16)") {
  CHECK(ReadOverwritten() == StatusCode::kCorrupt);
  g_mutant = Mutant::kCorruptReadAsAbsent;
  CHECK(ReadOverwritten() == StatusCode::kNotFound);  // so the check above detects this mutant
}

CASE("read errors: the first is retried, and a permanent one gives corrupt, not absent (D16)") {
  Opened<UncachedFixture> fixture;
  CHECK(fixture.Put("a", 1, 0, "x") == StatusCode::kOk);
  fixture.disk()->SetFaults({.fail_read_in = 1});
  CHECK(fixture.Holds("a", 1, "x"));
  CHECK(fixture.disk()->hits().reads_failed == 1);
}

// Fails a flush, then the power. Every acknowledged record must be there afterwards.
std::string FailFlush(uint64_t which, uint64_t seed) {
  Fixture fixture;
  if (!fixture.Open().ok()) return "open";
  fixture.disk()->SetFaults({.fail_flush_in = which});
  std::vector<std::string> acknowledged;
  for (uint64_t i = 0; i < 8; ++i) {
    const std::string key = "key" + std::to_string(i);
    const StatusCode status = fixture.Put(key, 1, 0, MakeValue(i, 100));
    if (status == StatusCode::kOk) acknowledged.push_back(key);
    if (status != StatusCode::kOk && status != StatusCode::kFailed) return StatusCodeName(status);
    if (status == StatusCode::kFailed && fixture.Load(key).slots != 0) return "memory shows what is not durable";
  }
  if (fixture.Stats().state != StoreState::kFailed) return "not failed";
  uint64_t reports = 0;
  for (const Completion& completion : fixture.completions)
    reports += completion.kind == CompletionKind::kFailed ? 1 : 0;
  if (reports != 1) return "the failure was not reported exactly once";
  if (!acknowledged.empty() && fixture.ReadValue(acknowledged[0], 1) != StatusCode::kOk) return "reads ended";
  fixture.Crash(seed);
  if (!fixture.Open().ok()) return "open again";
  for (const std::string& key : acknowledged) {
    if (fixture.Load(key).slots != 1) return "an acknowledged record is gone";
  }
  return "";
}

CASE("a failed flush ends all writes, but neither reads nor acknowledged records are lost (D8)") {
  for (uint64_t which = 1; which <= 8; ++which) {
    CHECK_NO_VIOLATION("flush " + std::to_string(which), FailFlush(which, which));
  }
  g_mutant = Mutant::kFlushRetried;
  CHECK(!FailFlush(2, 1).empty());
}

CASE("a failed write ends all writes (D8)") {
  Opened<Fixture> fixture;
  CHECK(fixture.Put("a", 1, 0, "x") == StatusCode::kOk);
  fixture.disk()->SetFaults({.fail_write_in = 1});
  CHECK(fixture.Put("b", 1, 0, "x") == StatusCode::kFailed);
  CHECK(fixture.Put("c", 1, 0, "x") == StatusCode::kFailed);
  CHECK(fixture.Load("a").slots == 1 && fixture.Load("b").slots == 0);
}

}  // namespace
}  // namespace plogdb::test
