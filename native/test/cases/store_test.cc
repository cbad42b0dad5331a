// The store on a healthy disk: what becomes visible when, reuse of space, identity and locks. What callers can rely on
// for each operation is in the contract of test/storage, which also runs on this engine.
#include <algorithm>
#include <cstring>
#include <numeric>
#include <string>
#include <vector>

#include "base/crc32c.h"
#include "base/mutant.h"
#include "format/format.h"
#include "format/record.h"
#include "format/superblock.h"
#include "test/fixture.h"
#include "test/harness.h"

namespace plogdb::test {
namespace {

CASE("a new store is reported as fresh, and a reopened one keeps its storage id") {
  Opened<Fixture> fixture;
  CHECK(fixture.report.fresh);
  const auto id = fixture.report.storage_id;
  CHECK(fixture.report.volumes[0].io_mode == IoMode::kMemory);
  REQUIRE(fixture.Open().ok());
  CHECK(!fixture.report.fresh && fixture.report.storage_id == id && fixture.report.recovered_watermark == 0);
}

CASE("the index changes only after the flush, followed by one wake-up (D5, D6)") {
  Opened<Fixture> fixture;
  fixture.wakes = 0;
  fixture.Submit({{OpKind::kPut, "a", 1, 0, 1, "x"}});
  fixture.Submit({{OpKind::kPut, "b", 1, 0, 1, "y"}});
  CHECK(fixture.store->Step(nullptr));  // written
  CHECK(fixture.Load("a").slots == 0 && fixture.wakes == 0);
  CHECK(fixture.store->Step(nullptr));  // flushed
  CHECK(fixture.Load("a").slots == 1 && fixture.Load("b").slots == 1 && fixture.wakes == 1);
  fixture.Drain();
  CHECK(fixture.completions.size() == 2 && fixture.completions[0].token == 1 && fixture.completions[1].token == 2);
  CHECK(fixture.Stats().runs == 2);  // the opening run and one for both batches
}

CASE("contract: invalid arguments and too large values are rejected without a write") {
  Opened<Fixture> fixture;
  const uint64_t runs = fixture.Stats().runs;
  CHECK(fixture.Put("", 1, 0, "x") == StatusCode::kInvalidArgument);
  CHECK(fixture.Put("a", 3, 1, "x") == StatusCode::kInvalidArgument);
  CHECK(fixture.Put("a", 1, 2, "x") == StatusCode::kInvalidArgument);
  CHECK(fixture.Put("a", 1, 0, MakeValue(1, (256 << 10) + 1)) == StatusCode::kTooLarge);
  CHECK(fixture.Put("a", 1, 0, MakeValue(1, 256 << 10)) == StatusCode::kOk);
  CHECK(fixture.Stats().runs > runs);
  CHECK(fixture.store->SubmitBatch({}, 1).code() == StatusCode::kInvalidArgument);  // tokens must increase
}

CASE("a reopened store has the same content, and deleted keys stay deleted (D13)") {
  Opened<Fixture> fixture(2);
  std::vector<std::string> keys;
  for (int i = 0; i < 40; ++i) {
    keys.push_back("key" + std::to_string(i));
    CHECK(fixture.Put(keys.back(), 1, 0, MakeValue(static_cast<uint64_t>(i), 500)) == StatusCode::kOk);
    if (i % 3 == 0) CHECK(fixture.Drop(keys.back()) == StatusCode::kOk);
    if (i % 6 == 0) CHECK(fixture.Put(keys.back(), 1, 0, "again") == StatusCode::kOk);
  }
  const std::string before = Dump(&fixture, keys);
  const uint64_t watermark = fixture.store->Watermark();
  REQUIRE(fixture.Open().ok());
  CHECK(Dump(&fixture, keys) == before);
  CHECK(fixture.report.recovered_watermark == watermark && watermark >= 60);
  CHECK(fixture.report.recovered_keys == 33);
  CHECK(fixture.Load("key3").slots == 0 && fixture.Load("key6").slots == 1);
}

bool WatermarkMoves() {
  Fixture fixture;
  if (!fixture.Open().ok()) return false;
  const uint64_t before = fixture.store->Watermark();
  return fixture.Put("a", 1, 0, "x") == StatusCode::kOk && fixture.store->Watermark() == before + 1;
}

CASE("the watermark follows the durable records (D18), and the test detects its mutant") {
  CHECK(WatermarkMoves());
  g_mutant = Mutant::kWatermarkStuck;
  CHECK(!WatermarkMoves());
}

// Overwrites fifty small keys 100,000 times, while a few rarely written keys keep extents in use. The counters must
// match those after a new opening.
CASE("overwriting small keys next to rarely written ones never fills the disk, and the counters stay correct (D10)") {
  Fixture fixture;
  fixture.options.cache_bytes = 4'000;
  REQUIRE(fixture.Open().ok());
  for (uint64_t i = 1; i <= 10'000; ++i) {
    std::vector<PutSpec> batch;
    for (uint64_t j = 0; j < 10; ++j) {
      batch.push_back(
          {OpKind::kPut, "hot" + std::to_string((i * 10 + j) % 50), i, i - 1, i, MakeValue(i, 50 + i % 90)});
    }
    if (i == 100 || i == 1'000) batch.push_back({OpKind::kPut, "cold" + std::to_string(i), 1, 1, i, "cold"});
    REQUIRE(fixture.Run(batch) == StatusCode::kOk);
  }
  const StoreStats before = fixture.Stats();
  CHECK(before.keys == 52 && before.extents_freed > 20 && before.cache_bytes <= 4'000);
  CHECK(before.live_bytes <= 102 * RecordBound(8, 140));
  REQUIRE(fixture.Open().ok());
  const StoreStats after = fixture.Stats();
  CHECK(after.live_bytes == before.live_bytes && after.keys == before.keys && after.bytes_used <= before.bytes_used);
}

// Fills the disk until writes are rejected. All accepted records must be durable, and deletions must free the space.
std::string FillDisk(uint64_t seed) {
  Fixture fixture;
  if (!fixture.Open().ok()) return "open";
  SimRandom random(seed);
  for (int i = 0; i < 5; ++i) {  // overwrites first, so that extents are reused
    for (uint64_t j = 0; j < 12; ++j) {
      const StatusCode status = fixture.Put("churn", 1 + j + static_cast<uint64_t>(i) * 20,
                                            1 + j + static_cast<uint64_t>(i) * 20, MakeValue(j, 200'000));
      if (status != StatusCode::kOk) return "churn: " + std::string(StatusCodeName(status));
    }
  }
  uint64_t taken = 0;
  StatusCode last = StatusCode::kOk;
  for (; taken < 3000 && last == StatusCode::kOk; ++taken) {
    const uint64_t token = fixture.Submit(
        {{OpKind::kPut, "k" + std::to_string(taken), 1, 0, taken, MakeValue(taken, random.Below(40'000))}});
    if (random.Chance(40)) fixture.StepAll();
    fixture.Drain();
    if (fixture.ended.count(token) > 0) last = fixture.ended[token];
  }
  fixture.StepAll();
  for (const auto& [token, status] : fixture.ended) {
    if (status == StatusCode::kFailed) return "failed";
  }
  if (last != StatusCode::kDiskFull && fixture.ended.rbegin()->second != StatusCode::kDiskFull) return "never full";
  for (uint64_t i = 0; i + 1 < taken; ++i) {  // a full store accepts deletions (D12)
    const StatusCode status = fixture.Drop("k" + std::to_string(i));
    if (status == StatusCode::kFailed) return "failed while deleting";
    if (status == StatusCode::kDiskFull) break;
  }
  const uint64_t keys = fixture.Stats().keys;
  if (!fixture.Open().ok()) return "open again";
  return fixture.Stats().keys == keys ? "" : "keys are missing";
}

CASE("a full store rejects puts before any write, and still accepts deletions (D12)") {
  for (uint64_t seed = 1; seed <= 8; ++seed) {
    CHECK_NO_VIOLATION("seed " + std::to_string(seed), FillDisk(seed));
  }
}

CASE("mutant: the test detects free space that is counted twice") {
  g_mutant = Mutant::kFreeCountedTwice;
  bool caught = false;
  for (uint64_t seed = 1; seed <= 8 && !caught; ++seed) caught = !FillDisk(seed).empty();
  CHECK(caught);
}

CASE("identity: a volume of another format is refused with both numbers, and left unchanged (D1, D9)") {
  Opened<Fixture> fixture;
  CHECK(fixture.Put("a", 1, 0, "x") == StatusCode::kOk);
  fixture.Close();
  const Geometry geometry = MakeGeometry(fixture.disk()->bytes());
  std::vector<uint8_t> block;
  for (size_t copy = 0; copy < kSuperCopies; ++copy) {
    block = fixture.disk()->ReadSectors(geometry.super_offset(copy));
    const uint16_t version = 9;
    std::memcpy(block.data() + offsetof(Superblock, version), &version, sizeof(version));
    const uint32_t crc = Crc32c(std::span(block).subspan(offsetof(Superblock, version)));
    std::memcpy(block.data() + offsetof(Superblock, crc), &crc, sizeof(crc));
    fixture.disk()->WriteSectors(geometry.super_offset(copy), block);
  }
  const Status status = fixture.Open();
  CHECK(status.code() == StatusCode::kForeign && status.message().find("has format 9") != std::string::npos);
  CHECK(fixture.disk()->ReadSectors(geometry.super_offset(kSuperCopies - 1)) == block);
}

CASE("identity: volumes open in any order (D9)") {
  Opened<UncachedFixture> fixture(3);
  const std::vector<VolumeOptions> first = fixture.options.volumes;
  const std::vector<std::string> keys = MakeKeys(20);
  for (const std::string& key : keys) CHECK(fixture.Put(key, 0, 0, key) == StatusCode::kOk);
  for (uint64_t round = 1; std::ranges::next_permutation(fixture.options.volumes, {}, &VolumeOptions::path).found;
       ++round) {
    REQUIRE(fixture.Open().ok());
    CHECK(!fixture.report.fresh && fixture.report.unknown_losses == 0);
    for (size_t i = 0; i < first.size(); ++i) CHECK(fixture.report.volumes[i].path == first[i].path);
    for (const std::string& key : keys) {
      CHECK(fixture.Holds(key, round - 1, key));
      CHECK(fixture.Put(key, round, round, key) == StatusCode::kOk);
    }
  }
  CHECK(fixture.Holds(keys[0], 5, keys[0]));
}

CASE("identity: foreign, copied, missing volumes and other nodes are refused (D9)") {
  Opened<Fixture> fixture(2);
  // Both volumes need data; otherwise, a missing one would look like an interrupted creation.
  CHECK(fixture.Put("a", 1, 0, "x") == StatusCode::kOk && fixture.Put("b", 1, 0, "x") == StatusCode::kOk);
  fixture.Close();
  const StoreOptions good = fixture.options;
  const auto refused = [&fixture, &good](StatusCode code) {
    const Status status = fixture.Open();
    fixture.options = good;
    return status.code() == code && !status.message().empty();
  };
  fixture.options.node_id = "n2";
  CHECK(refused(StatusCode::kForeign));
  fixture.options.volumes.pop_back();
  CHECK(refused(StatusCode::kForeign));
  fixture.options.volumes[1].path = "new";
  CHECK(refused(StatusCode::kForeign));
  fixture.factory->Put("copy", std::make_shared<SimDisk>(*fixture.disk(0)));
  fixture.options.volumes[1].path = "copy";
  CHECK(refused(StatusCode::kForeign));
  fixture.options.volumes[1].path = fixture.options.volumes[0].path;
  CHECK(refused(StatusCode::kLocked));
  Fixture other;
  other.options.seed = 43;
  REQUIRE(other.Open().ok());
  CHECK(other.Put("a", 1, 0, "x") == StatusCode::kOk);
  other.Close();
  fixture.factory->Put("foreign", other.disk(0));
  fixture.options.volumes[1].path = "foreign";
  CHECK(refused(StatusCode::kForeign));
  auto garbage = std::make_shared<SimDisk>(uint64_t{8} << 20);
  garbage->WriteSectors(0, std::vector<uint8_t>(kBlockBytes, 3));
  fixture.factory->Put("garbage", garbage);
  fixture.options.volumes[1].path = "garbage";
  CHECK(refused(StatusCode::kForeign));
  CHECK(fixture.Open().ok());
}

CASE("superblock: one intact copy is enough if the extents confirm it, and the others are repaired") {
  Opened<Fixture> fixture;
  CHECK(fixture.Put("a", 1, 0, "x") == StatusCode::kOk);
  fixture.Close();
  const Geometry geometry = MakeGeometry(fixture.disk()->bytes());
  const auto damage_all_but = [&](size_t intact) {
    for (size_t copy = 0; copy < kSuperCopies; ++copy) {
      if (copy != intact) fixture.disk()->FlipBits(PlaceOfCopy(geometry, copy) + 20, 1);
    }
  };
  for (size_t intact = 0; intact < kSuperCopies; ++intact) {
    damage_all_but(intact);
    REQUIRE(fixture.Open().ok());
    CHECK(fixture.Load("a").slots == 1);
    fixture.Close();
  }
  damage_all_but(kSuperCopies);
  CHECK(fixture.Open().code() == StatusCode::kCorrupt);
}

CASE("superblock: missing copies are written only when the others are durable") {
  Opened<Fixture> fixture;
  fixture.Close();
  const Geometry geometry = MakeGeometry(fixture.disk()->bytes());
  for (const size_t copy : {2, 3}) {
    fixture.disk()->WriteSectors(PlaceOfCopy(geometry, copy), std::vector<uint8_t>(kBlockBytes, 0));
  }
  Recording recording;
  RecorderDeviceFactory recorder(fixture.factory.get(), &recording);
  fixture.options.device_factory = &recorder;
  REQUIRE(fixture.Open().ok());
  const std::vector<RecordedCall> calls = recording.Take();
  REQUIRE(calls.size() > 2);
  CHECK(calls[0].kind == RecordedKind::kFlush);
  CHECK(calls[1].kind == RecordedKind::kWrite && calls[1].offset == PlaceOfCopy(geometry, 2));
  fixture.Close();
}

CASE("superblock: a single copy of another store does not make the extents its own") {
  Opened<Fixture> fixture;
  CHECK(fixture.Put("a", 1, 0, "x") == StatusCode::kOk);
  fixture.Close();
  Fixture other;
  other.options.seed = 43;
  REQUIRE(other.Open().ok());
  other.Close();
  const Geometry geometry = MakeGeometry(fixture.disk()->bytes());
  const std::vector<uint8_t> block = other.disk()->ReadSectors(PlaceOfCopy(geometry, 2));
  for (size_t copy = 0; copy < kSuperCopies; ++copy) fixture.disk()->FlipBits(PlaceOfCopy(geometry, copy) + 20, 1);
  fixture.disk()->WriteSectors(PlaceOfCopy(geometry, 2), block);
  CHECK(fixture.Open().code() == StatusCode::kCorrupt);
}

CASE("superblock: no regular pattern of damaged extents hits all copies") {
  for (uint32_t extents = 8; extents < 2000; ++extents) {
    const Geometry geometry{uint64_t{extents} << 20, uint64_t{1} << 20};
    uint64_t period = 0;
    for (size_t copy = 0; copy < kSuperCopies; ++copy) {
      period = std::gcd(period, PlaceOfCopy(geometry, copy));
      CHECK(copy == 0 || PlaceOfCopy(geometry, copy) > PlaceOfCopy(geometry, copy - 1));
    }
    CHECK(period == geometry.extent_bytes);
  }
}

CASE("superblock: copy 1 is also found where earlier versions wrote it") {
  Fixture fixture;
  fixture.options.volumes[0].bytes = uint64_t{10} << 20;  // copy 1 is in extent 4, and was in extent 3
  REQUIRE(fixture.Open().ok());
  CHECK(fixture.Put("a", 1, 0, "x") == StatusCode::kOk);
  fixture.Close();
  const Geometry geometry = MakeGeometry(fixture.disk()->bytes());
  REQUIRE(geometry.super_offset(1) != PlaceOfCopy(geometry, 1));
  const std::vector<uint8_t> block = fixture.disk()->ReadSectors(PlaceOfCopy(geometry, 1));
  fixture.disk()->WriteSectors(geometry.super_offset(1), block);
  fixture.disk()->WriteSectors(PlaceOfCopy(geometry, 1), std::vector<uint8_t>(kBlockBytes, 0));
  for (const size_t copy : {0, 2, 3}) fixture.disk()->FlipBits(PlaceOfCopy(geometry, copy) + 20, 1);
  REQUIRE(fixture.Open().ok());
  CHECK(fixture.Load("a").slots == 1);
}

CASE("idle: one checkpoint run follows the last acknowledged write within 100 ms (D17)") {
  Opened<Fixture> fixture;
  CHECK(fixture.Put("a", 1, 0, "x") == StatusCode::kOk);
  uint64_t due = 0;
  CHECK(!fixture.store->Step(&due));
  CHECK(due != UINT64_MAX && due <= fixture.clock_us + 100'000);
  const uint64_t runs = fixture.Stats().runs;
  fixture.Idle();
  CHECK(fixture.Stats().runs == runs + 1 && fixture.Stats().checkpoint_runs == 2);
  fixture.Idle();
  CHECK(fixture.Stats().runs == runs + 1);
}

}  // namespace
}  // namespace plogdb::test
