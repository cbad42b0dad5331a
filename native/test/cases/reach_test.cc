// Large volumes: an opening costs what was used, and misses nothing (D38, D39).
#include <cinttypes>
#include <cstdio>
#include <string>

#include "format/superblock.h"
#include "sim/large_disk.h"
#include "space/extent_map.h"
#include "test/harness.h"
#include "test/search/crash.h"
#include "test/search/stale_reach.h"

namespace plogdb::test {
namespace {

class LargeStore {
 public:
  LargeStore(uint64_t disk_bytes, uint64_t bytes) : disk({.disk_bytes = disk_bytes}), fixture(1, bytes) {
    fixture.options.device_factory = &disk;
    fixture.options.volumes[0].grows = true;
  }
  uint64_t ReadsToOpen() {
    fixture.Close();
    const uint64_t before = disk.model().stats().reads;
    PLOGDB_ASSERT(fixture.Open().ok(), "the store opens");
    return disk.model().stats().reads - before;
  }

  LargeDisk disk;
  UncachedFixture fixture;
};

uint32_t StatedReach(Fixture* fixture) { return DecodeSuperblock(fixture->disk()->ReadSectors(0)).value().reach; }

void PutLargeValues(Fixture* fixture, size_t count) {
  for (const std::string& key : MakeKeys(count))
    REQUIRE(fixture->Put(key, 0, 0, MakeValue(1, 20'000)) == StatusCode::kOk);
}

CASE("reach: a disk of 24 TB opens with as many reads as one of 8 GiB (D38)") {
  constexpr uint64_t kDisk = 24'000'000'000'000;
  LargeStore small(uint64_t{8} << 30, uint64_t{8} << 30);
  LargeStore large(kDisk, kDisk);
  for (LargeStore* one : {&small, &large}) {
    CHECK(one->ReadsToOpen() < 200);
    REQUIRE(one->fixture.Put("key", 0, 0, "value") == StatusCode::kOk);
  }
  CHECK(large.ReadsToOpen() == small.ReadsToOpen());
  CHECK(large.fixture.Holds("key", 0, "value") && large.fixture.report.volumes[0].bytes == kLargestVolumeBytes);
}

CASE("reach: the extents that growth adds are not read (D26, D38)") {
  LargeStore store(uint64_t{64} << 30, 16 << 20);
  (void)store.ReadsToOpen();
  REQUIRE(store.fixture.Put("key", 0, 0, "value") == StatusCode::kOk);
  store.fixture.options.volumes[0].bytes = uint64_t{64} << 30;
  for (int opening = 0; opening < 2; ++opening) CHECK(store.ReadsToOpen() < 120);
  CHECK(store.fixture.Holds("key", 0, "value") && store.fixture.report.volumes[0].bytes == uint64_t{64} << 30);
}

CASE("reach: merge keeps the used part of a large device in proportion to the live data (D39)") {
  const Geometry geometry = MakeGeometry(uint64_t{1} << 40);
  for (const uint64_t share : {2u, 10u}) {
    ExtentMap map(geometry);
    for (uint32_t used = 1; used <= 80; ++used) {
      const uint32_t extent = map.ChooseNext();
      map.Open(extent);
      map.AddLive(LiveChange{extent, TallyOf(0, 0, geometry.extent_bytes / share)});
      CHECK((map.Deficit() > 0) == (share == 10 && used > 64));
      map.Seal(extent);
    }
    (void)map.ChooseNext();
    CHECK(map.Lag() == (share == 10 ? 1 : 0) && map.active_extents() == 81);
  }
}

CASE("reach: the records of an earlier store on the disk are ignored, and do not extend the reach (D2, D38)") {
  const ExtentSize small(kSmallExtent);
  const ShortReach short_reach;
  Opened<UncachedFixture> earlier;
  PutLargeValues(&earlier, 200);
  earlier.Close();
  UncachedFixture fixture;
  fixture.options.seed = 43;
  REQUIRE(fixture.Open().ok());
  fixture.Close();
  for (uint64_t at = kSmallExtent + kBlockBytes; at < fixture.disk()->bytes(); at += kSmallExtent) {
    fixture.disk()->WriteSectors(at, earlier.disk()->ReadSectors(at, kSmallExtent - kBlockBytes));
  }
  for (const size_t keys : {0u, 50u}) {
    REQUIRE(fixture.Open().ok());
    PutLargeValues(&fixture, keys);
    fixture.Crash(keys);
    SetReachOfCopy(fixture.disk().get(), 2, kWholeVolume);
    REQUIRE(fixture.Open().ok());
    CHECK(fixture.report.recovered_keys == keys && fixture.report.unknown_losses == 0);
    CHECK(StatedReach(&fixture) != kWholeVolume && StatedReach(&fixture) < 20);
  }
}

CASE("reach: a bad block in an extent that was never used does not extend it (D38, D43)") {
  const ExtentSize small(kSmallExtent);
  const ShortReach short_reach;
  Opened<UncachedFixture> fixture;
  fixture.Close();
  fixture.disk()->MakeUnreadable(40 * kSmallExtent / kBlockBytes - 1);
  for (size_t copy = 0; copy < kSuperCopies; ++copy) SetReachOfCopy(fixture.disk().get(), copy, kWholeVolume);
  REQUIRE(fixture.Open().ok());
  PutLargeValues(&fixture, 30);
  REQUIRE(fixture.Stats().bad_blocks == 1);
  CHECK(StatedReach(&fixture) != kWholeVolume && StatedReach(&fixture) < 20);
}

CASE("reach: a power loss at any call of an opening that corrects the reach hides nothing (D38)") {
  const ExtentSize small(kSmallExtent);
  const ShortReach short_reach;
  Opened<UncachedFixture> written(size_t{1}, 16 * kSmallExtent);
  PutLargeValues(&written, 30);
  written.Close();
  for (const uint32_t wrong : {kWholeVolume, 4u}) {
    for (size_t copy = 0; copy < kSuperCopies; ++copy) SetReachOfCopy(written.disk().get(), copy, wrong);
    bool has_opened = false;
    for (uint64_t call = 1; !has_opened; ++call) {
      UncachedFixture fixture(1, (wrong == kWholeVolume ? 24 : 16) * kSmallExtent);
      fixture.options.volumes[0].grows = true;
      fixture.CopyDisks(written);
      const auto power = std::make_shared<SimPower>();
      power->Arm(call, SimPower::Cut::kWithin);
      fixture.disk()->SetPower(power);
      has_opened = fixture.Open().ok() && !power->off();
      fixture.Crash(settings().seed + call);
      REQUIRE(fixture.Open().ok());
      CHECK(fixture.report.recovered_keys == 30 && fixture.report.unknown_losses + fixture.report.corrupt_keys == 0);
      CHECK(StatedReach(&fixture) > 4);
    }
  }
}

CASE("reach: after a power loss at any flush, it covers all runs (D38)") {
  const ShortReach short_reach;
  const CrashOutcome outcome = ExploreLoad(Load::kReuse, false, settings().seed, {.images_per_epoch = 4});
  for (const std::string& violation : outcome.violations) Failed(__FILE__, __LINE__, violation);
}

CASE("reach: stale and damaged copies hide neither a record nor a loss (D17, D38)") {
  ReachCounts counts;
  for (uint64_t seed = settings().seed; seed < settings().seed + (settings().all ? 200 : 2); ++seed) {
    const SpreadStore store(seed);
    for (uint64_t i = 0; i < 30; ++i)
      CHECK_NO_VIOLATION("--seed " + std::to_string(seed), store.Judge(30 * seed + i, &counts));
  }
  std::printf("     %" PRIu64 " stores with a stale reach, %" PRIu64 " with losses\n", counts.stale, counts.losses);
  CHECK(counts.stale > 0 && counts.losses > 0);
}

}  // namespace
}  // namespace plogdb::test
