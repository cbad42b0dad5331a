// Volumes that grow: space allocated in steps ahead of the writer (D25), full file systems, and larger sizes at the
// next opening (D26), each with a power loss at every call.
#include <algorithm>
#include <array>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "format/format.h"
#include "format/superblock.h"
#include "test/fixture.h"
#include "test/harness.h"
#include "test/search/store_probe.h"

namespace plogdb::test {
namespace {

constexpr uint64_t kMiB = uint64_t{1} << 20;

// Few large extents, as in a large store, so that the open one is allocated in several steps.
constexpr uint64_t kLargeExtent = 4 * kMiB;

// A volume that grows on a file system with `spare` free bytes.
class GrowingFixture : public Fixture {
 public:
  GrowingFixture(uint64_t bytes, uint64_t spare) : Fixture(1, bytes) {
    auto disk = std::make_shared<SimDisk>(MakeGeometry(bytes).volume_bytes);
    disk->SetSpare(spare);
    factory->Put("disk0", std::move(disk));
    factory->set_wants_zero_fill(true);
  }
};

// Writes `names` keys in turn until a write fails. Returns the newest acknowledged position of each key.
std::map<std::string, uint64_t> WriteKeys(Fixture* fixture, uint64_t from, uint64_t count, size_t bytes,
                                          uint64_t names = 7) {
  std::map<std::string, uint64_t> known;
  for (uint64_t i = from; i < from + count; ++i) {
    const std::string key = "key" + std::to_string(i % names);
    if (fixture->Put(key, i, i, MakeValue(i, bytes + i % 3 * 1000)) != StatusCode::kOk) break;
    known[key] = i;
  }
  return known;
}

// Checks that every key has its acknowledged value or a newer one.
bool HasAll(Fixture* fixture, const std::map<std::string, uint64_t>& known, size_t bytes) {
  return std::all_of(known.begin(), known.end(), [&](const auto& entry) {
    const LoadedKey loaded = fixture->Load(entry.first);
    if (loaded.corrupt || loaded.slots == 0) return false;
    const uint64_t position = loaded.slot[loaded.slots - 1].position;
    return position >= entry.second &&
           fixture->Holds(entry.first, position, MakeValue(position, bytes + position % 3 * 1000));
  });
}

CASE("growth: an empty store takes little space, and runs only use allocated blocks (D25)") {
  const ExtentSize extents(kLargeExtent);
  Opened<GrowingFixture> fixture(64 * kMiB, 1000 * kMiB);
  fixture.Idle();
  const StoreStats empty = fixture.Stats();
  CHECK(empty.bytes_allocated <= 4 * kMiB && empty.bytes_limit == 64 * kMiB && empty.bytes_total == 64 * kMiB);
  CHECK(1000 * kMiB - fixture.disk()->spare_bytes() <= 4 * kMiB + 8 * kBlockBytes);
  const uint64_t superblocks = fixture.disk()->unallocated_writes();
  CHECK(superblocks <= kSuperCopies);
  const auto known = WriteKeys(&fixture, 1, 120, 200'000);
  fixture.Idle();
  CHECK(HasAll(&fixture, known, 200'000));
  CHECK(fixture.disk()->unallocated_writes() == superblocks);
  // 24 MB were written, but only 1.4 MB are current.
  CHECK(fixture.Stats().bytes_allocated > 4 * kMiB && fixture.Stats().bytes_allocated <= 24 * kMiB);
  CHECK(fixture.Stats().stalls <= 1);
  CHECK(StoreProbe::Check(*fixture.store).empty());
}

CASE("growth: a batch larger than what is allocated waits for the next steps (D25)") {
  const ExtentSize extents(kLargeExtent);
  Opened<GrowingFixture> fixture(64 * kMiB, 1000 * kMiB);
  std::vector<PutSpec> batch;
  for (uint64_t i = 0; i < 30; ++i) {
    batch.push_back({OpKind::kPut, "large" + std::to_string(i), 1, 1, 1, MakeValue(i, kMiB)});
  }
  CHECK(fixture.Run(batch) == StatusCode::kOk);
  CHECK(fixture.Stats().stalls == 1 && fixture.disk()->unallocated_writes() <= kSuperCopies);
}

CASE("growth: on a full file system, values are rejected until it has space, and deletions are possible (D12, D25)") {
  Opened<GrowingFixture> fixture(64 * kMiB, 24 * kMiB);
  std::map<std::string, uint64_t> known = WriteKeys(&fixture, 1, 200, 200'000, 1'000);
  CHECK(fixture.ended[fixture.last_token] == StatusCode::kDiskFull && known.size() > 60);
  CHECK(fixture.store->IsOutOfSpace() && fixture.Stats().space_level == SpaceLevel::kFull);
  CHECK(fixture.Stats().bytes_total < 30 * kMiB && fixture.Stats().bytes_limit == 64 * kMiB);
  // Another program takes the rest.
  fixture.disk()->SetSpare(0);
  fixture.clock_us += 2'000'000;
  fixture.Idle();
  CHECK(fixture.Run({{OpKind::kPut, "promise", 1, 1, 1, "small"}}) == StatusCode::kOk);
  CHECK(fixture.Drop("key1") == StatusCode::kOk);
  known.erase("key1");
  fixture.Crash(1);
  REQUIRE(fixture.Open().ok());
  CHECK(HasAll(&fixture, known, 200'000) && fixture.Load("key1").slots == 0);
  fixture.disk()->SetSpare(100 * kMiB);
  fixture.clock_us += 2'000'000;
  fixture.Idle();
  CHECK(!fixture.store->IsOutOfSpace());
  CHECK(fixture.Put("more", 1, 1, MakeValue(1, 200'000)) == StatusCode::kOk);
  CHECK(fixture.disk()->unallocated_writes() <= kSuperCopies);
}

CASE("growth: a few keys can always be overwritten on a full file system, which reuses obsolete extents (D25)") {
  Opened<GrowingFixture> fixture(64 * kMiB, 16 * kMiB);
  const auto known = WriteKeys(&fixture, 1, 400, 100'000);
  CHECK(known.size() == 7 && known.at("key1") > 390);
  CHECK(HasAll(&fixture, known, 100'000));
}

// With Durability::kDevice, the file system forgets the first write to a block unless a flush has followed an earlier
// write there.
void CutPowerWhileGrowing(Durability durability) {
  const ExtentSize extents(kLargeExtent);
  uint64_t cuts = 0;
  for (uint64_t call = 1; call < 120; call += settings().all ? 1 : 3) {
    GrowingFixture fixture(32 * kMiB, 100 * kMiB);
    fixture.options.durability = durability;
    if (durability == Durability::kDevice) fixture.disk()->ProtectCache();
    const auto power = std::make_shared<SimPower>();
    fixture.disk()->SetPower(power);
    power->Arm(call, std::array{SimPower::Cut::kBefore, SimPower::Cut::kWithin, SimPower::Cut::kAfter}[call / 3 % 3]);
    std::map<std::string, uint64_t> known;
    if (fixture.Open().ok()) known = WriteKeys(&fixture, 1, 30, 400'000);
    cuts += power->cuts();
    fixture.Crash(call);
    if (durability == Durability::kDevice) fixture.disk()->ProtectCache();
    REQUIRE(fixture.Open().ok());
    CHECK(HasAll(&fixture, known, 400'000) && fixture.report.unknown_losses == 0);
    const auto more = WriteKeys(&fixture, 1000, 5, 400'000);
    CHECK(more.size() == 5);
    fixture.Crash(call + 1);
    REQUIRE(fixture.Open().ok());
    CHECK(HasAll(&fixture, more, 400'000));
  }
  CHECK(cuts > 10);
}

CASE("growth: a power loss at any call loses no acknowledged value (D25)") { CutPowerWhileGrowing(Durability::kFlush); }

CASE("growth: a power loss loses no value without flushes either, because space is prepared for that (D7, D25)") {
  CutPowerWhileGrowing(Durability::kDevice);
}

CASE("growth: without flushes and prepared space, a power loss loses values, so the test above can fail") {
  GrowingFixture fixture(32 * kMiB, 100 * kMiB);
  fixture.options.durability = Durability::kNone;  // as kDevice, but nothing is prepared
  fixture.factory->set_wants_zero_fill(false);
  fixture.disk()->ProtectCache();
  REQUIRE(fixture.Open().ok());
  const auto known = WriteKeys(&fixture, 1, 5, 100'000);
  fixture.Crash(1);
  REQUIRE(fixture.Open().ok());
  CHECK(!HasAll(&fixture, known, 100'000));
}

// The size of the volume that a program of the first release finds: it takes the places of the copies from block 0, the
// options or the device, and wants two equal ones. 0 = none.
uint64_t SizeForFirstRelease(SimDisk* disk, uint64_t configured) {
  const auto copy_at = [disk](uint64_t place) { return DecodeSuperblock(disk->ReadSectors(place)); };
  const auto first = copy_at(0);
  for (const uint64_t bytes : {first ? first->volume_bytes : 0, configured, disk->bytes()}) {
    if (bytes < 4 * MinExtentBytes() || bytes > disk->bytes()) continue;
    std::map<uint64_t, uint32_t> votes;
    for (size_t i = 0; i < kSuperCopies; ++i) {
      const auto copy = copy_at(MakeGeometry(bytes).super_offset(i));
      if (copy && ++votes[copy->volume_bytes] >= 2) return copy->volume_bytes;
    }
  }
  return 0;
}

CASE("growth: a larger size enlarges the store, also for programs of the first release (D26)") {
  const uint64_t sizes[][2] = {{64, 1000}, {100, 300}, {192, 5000}, {4100, 5000}};
  for (const auto& [before, after] : sizes) {
    Opened<GrowingFixture> fixture(before * kMiB, 10'000 * kMiB);
    const auto known = WriteKeys(&fixture, 1, 10, 50'000);
    fixture.options.volumes[0].bytes = after * kMiB;
    REQUIRE(fixture.Open().ok());
    CHECK(fixture.report.volumes[0].bytes == MakeGeometry(before * kMiB).volume_bytes);  // only when asked to
    fixture.options.volumes[0].grows = true;
    REQUIRE(fixture.Open().ok());
    const uint64_t extent_bytes = MakeGeometry(before * kMiB).extent_bytes;
    CHECK(fixture.report.volumes[0].bytes == after * kMiB / extent_bytes * extent_bytes);
    CHECK(HasAll(&fixture, known, 50'000) && StoreProbe::Check(*fixture.store).empty());
    fixture.Close();
    CHECK(SizeForFirstRelease(fixture.disk().get(), before * kMiB) == fixture.report.volumes[0].bytes);
  }
}

CASE("growth: a power loss at any call of an enlargement leaves one of both sizes, and all data (D26)") {
  const uint64_t sizes[][2] = {{8, 9}, {8, 64}, {10, 75}};
  for (const auto& [before, after] : sizes) {
    // Calls after the growth are those of an ordinary opening, so a few of them are enough.
    for (uint64_t call = 1, grown = 0; grown < 4; ++call) {
      Opened<GrowingFixture> fixture(before * kMiB, 1000 * kMiB);
      const auto known = WriteKeys(&fixture, 1, 10, 50'000);
      fixture.Close();
      const auto power = std::make_shared<SimPower>();
      fixture.disk()->SetPower(power);
      power->Arm(call, call % 2 == 0 ? SimPower::Cut::kBefore : SimPower::Cut::kAfter);
      fixture.options.volumes[0].bytes = after * kMiB;
      fixture.options.volumes[0].grows = true;
      (void)fixture.Open();
      REQUIRE(power->cuts() == 1);
      fixture.Crash(call);
      const uint64_t found = SizeForFirstRelease(fixture.disk().get(), before * kMiB);
      fixture.options.volumes[0].grows = false;
      REQUIRE(fixture.Open().ok());
      const uint64_t bytes = fixture.report.volumes[0].bytes;
      CHECK(HasAll(&fixture, known, 50'000) && (bytes == before * kMiB || bytes == after * kMiB));
      // The new part has no data yet, so the first release may still see the earlier size.
      CHECK(found == bytes || found == before * kMiB);
      if (bytes == after * kMiB) ++grown;
      fixture.options.volumes[0].grows = true;
      REQUIRE(fixture.Open().ok());
      CHECK(HasAll(&fixture, known, 50'000) && fixture.report.volumes[0].bytes == after * kMiB);
      // Copy 0 is damaged: the others still give the new size.
      fixture.Close();
      fixture.disk()->FlipBits(40, 0xff);
      fixture.options.volumes[0].bytes = before * kMiB;
      REQUIRE(fixture.Open().ok());
      CHECK(HasAll(&fixture, known, 50'000) && fixture.report.volumes[0].bytes == after * kMiB);
    }
  }
}

CASE("growth: a store grows twice, is used to its new end, and keeps its size when a smaller one is given (D26)") {
  constexpr size_t kBytes = 199'000;  // five such values fill an extent
  GrowingFixture fixture(8 * kMiB, 1000 * kMiB);
  fixture.options.volumes[0].grows = true;
  REQUIRE(fixture.Open().ok());
  std::map<std::string, uint64_t> known;
  for (const uint64_t size : {8, 21, 40}) {
    fixture.options.volumes[0].bytes = size * kMiB;
    REQUIRE(fixture.Open().ok());
    known.merge(WriteKeys(&fixture, known.size() + 1, 1'000, kBytes, 10'000));
    CHECK(fixture.ended[fixture.last_token] == StatusCode::kDiskFull);
    CHECK(known.size() * kBytes > (size - 7) * kMiB);
  }
  fixture.options.volumes[0].bytes = 8 * kMiB;
  REQUIRE(fixture.Open().ok());
  CHECK(fixture.report.volumes[0].bytes == 40 * kMiB && HasAll(&fixture, known, kBytes));
}

CASE("growth: a full file system is no obstacle while extents are free (D25)") {
  const ExtentSize extents(kLargeExtent);
  Opened<GrowingFixture> fixture(256 * kMiB, 1000 * kMiB);
  constexpr uint64_t kKeys = 28;  // fill seven extents
  for (uint64_t i = 0; i < kKeys; ++i) {
    REQUIRE(fixture.Put("key" + std::to_string(i), 1, 1, MakeValue(i, 900'000)) == StatusCode::kOk);
  }
  REQUIRE(fixture.Put("first of the next", 1, 1, MakeValue(1, 200'000)) == StatusCode::kOk);
  fixture.disk()->SetSpare(0);
  fixture.clock_us += 2'000'000;
  fixture.Idle();
  CHECK(fixture.Put("more", 1, 1, MakeValue(1, 900'000)) == StatusCode::kDiskFull);
  for (uint64_t i = 0; i < kKeys; ++i) {
    REQUIRE(fixture.Drop("key" + std::to_string(i)) == StatusCode::kOk);
  }
  for (uint64_t i = 0; i < 10; ++i) {
    CHECK(fixture.Put("more" + std::to_string(i), 1, 1, MakeValue(i, 900'000)) == StatusCode::kOk);
  }
  CHECK(fixture.disk()->unallocated_writes() <= kSuperCopies && StoreProbe::Check(*fixture.store).empty());
}

CASE("growth: deletions overtake a replica's batch that waits for a full file system (D12, D14, D25)") {
  const ExtentSize extents(kLargeExtent);
  GrowingFixture fixture(64 * kMiB, 1000 * kMiB);
  fixture.options.digest_offset = 16;  // as a replica
  REQUIRE(fixture.Open().ok());
  for (const char* key : {"a", "b", "c"}) REQUIRE(fixture.Put(key, 1, 1, MakeValue(1, 100'000)) == StatusCode::kOk);
  std::vector<PutSpec> batch;
  for (uint64_t i = 0; i < 60; ++i) {
    batch.push_back({OpKind::kPut, "value" + std::to_string(i), 1, 1, 1, MakeValue(i, 200'000)});
  }
  // The file system was not full when the batch was accepted.
  const uint64_t waiting = fixture.Submit(batch);
  fixture.disk()->SetSpare(0);
  const uint64_t behind = fixture.Submit({{OpKind::kDrop, "a"}});
  fixture.StepAll();
  CHECK(!fixture.ended.contains(waiting) && fixture.ended[behind] == StatusCode::kOk);
  CHECK(fixture.Drop("b") == StatusCode::kOk);
  CHECK(fixture.Run({{OpKind::kPut, "promise", 1, 1, 1, "small"}}) == StatusCode::kOk);
  // A deletion of a waiting key follows it, and so does everything later on that key.
  const uint64_t drop = fixture.Submit({{OpKind::kDrop, "value7"}, {OpKind::kDrop, "c"}});
  const uint64_t put = fixture.Submit({{OpKind::kPut, "c", 2, 2, 1, "again"}});
  fixture.StepAll();
  CHECK(!fixture.ended.contains(drop) && !fixture.ended.contains(put) && fixture.Load("c").slots == 1);
  fixture.disk()->SetSpare(1000 * kMiB);
  fixture.clock_us += 2'000'000;
  fixture.completions.clear();
  fixture.Idle();
  std::vector<uint64_t> order;
  for (const Completion& completion : fixture.completions) order.push_back(completion.token);
  CHECK((order == std::vector<uint64_t>{waiting, drop, put}));
  CHECK(fixture.ended[waiting] == StatusCode::kOk && fixture.Load("value7").slots == 0);
  CHECK(fixture.Load("value8").slots == 1 && fixture.Load("c").slots == 1 && fixture.Load("a").slots == 0);
  CHECK(StoreProbe::Check(*fixture.store).empty());
}

CASE("growth: a store opens with its present size while the file system is too full for a larger one (D26)") {
  Opened<GrowingFixture> fixture(8 * kMiB, 1000 * kMiB);
  const auto known = WriteKeys(&fixture, 1, 10, 50'000);
  fixture.Close();
  fixture.options.volumes[0].bytes = 64 * kMiB;
  fixture.options.volumes[0].grows = true;
  for (const uint64_t spare : {uint64_t{0}, 1000 * kMiB}) {
    fixture.disk()->SetSpare(spare);
    REQUIRE(fixture.Open().ok());
    CHECK(fixture.report.volumes[0].bytes == (spare == 0 ? 8 : 64) * kMiB && HasAll(&fixture, known, 50'000));
    fixture.Close();
  }
}

}  // namespace
}  // namespace plogdb::test
