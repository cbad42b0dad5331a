// Disks that are unreadable at one opening and readable again at a later one (D13, D16, D17): old contents come back.
#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "format/format.h"
#include "test/fixture.h"
#include "test/harness.h"

namespace plogdb::test {
namespace {

constexpr uint64_t kVolumeBytes = uint64_t{16} << 20;
constexpr uint64_t kNames = 12;

std::string NameOf(uint64_t i) { return "name" + std::to_string(i); }
std::string ColdOf(uint64_t i) { return "cold" + std::to_string(i); }

// Overwrites a few keys, until every free extent was reused several times.
void Overwrite(Fixture* fixture, uint64_t first) {
  for (uint64_t i = first; i < first + 600; ++i) {
    CHECK(fixture->Put("hot" + std::to_string(i % 5), i, i, MakeValue(i, 100'000)) == StatusCode::kOk);
    fixture->clock_us += 5'000;
  }
}

// Cold keys and two versions of each name, in several extents with obsolete ones between them, which are reused since.
void WriteHistory(Fixture* fixture) {
  for (uint64_t i = 0; i < kNames; ++i) {
    for (uint64_t version = 1; version <= 2; ++version) {
      const uint64_t n = 2 * i + version;
      CHECK(fixture->Put(NameOf(i), version, version, MakeValue(n, 3'000)) == StatusCode::kOk);
      CHECK(fixture->Put(ColdOf(n), 1, 1, MakeValue(n, 150'000)) == StatusCode::kOk);
      CHECK(fixture->Put("hot" + std::to_string(n % 5), n, n, MakeValue(n, 200'000)) == StatusCode::kOk);
    }
  }
  Overwrite(fixture, 100);
}

void SetReadable(SimDisk* disk, uint32_t extent, bool readable) {
  const Geometry geometry = MakeGeometry(kVolumeBytes);
  for (uint32_t block = extent * geometry.extent_blocks(); block < geometry.end_block(extent); ++block) {
    readable ? disk->MakeReadable(block) : disk->MakeUnreadable(block);
  }
}

SLOW_CASE("a deleted value never returns when an unreadable extent becomes readable again (D13)") {
  Opened<UncachedFixture> base(1, kVolumeBytes);
  WriteHistory(&base);
  base.Close();
  uint64_t lost = 0;
  for (uint32_t extent = 0; extent < MakeGeometry(kVolumeBytes).extents(); ++extent) {
    UncachedFixture fixture(1, kVolumeBytes);
    fixture.CopyDisks(base);
    SetReadable(fixture.disk().get(), extent, false);
    REQUIRE(fixture.Open().ok());
    std::string missing;
    for (uint64_t n = 1; n <= 2 * kNames; ++n) {
      if (fixture.Load(ColdOf(n)).slots == 0) missing += " " + ColdOf(n);
    }
    CHECK(missing.empty() || fixture.report.unknown_losses > 0);
    lost += missing.empty() ? 0 : 1;
    for (uint64_t i = 0; i < kNames; ++i) {
      CHECK(fixture.Drop(NameOf(i)) == StatusCode::kOk);
    }
    Overwrite(&fixture, 1000);
    fixture.Close();
    SetReadable(fixture.disk().get(), extent, true);
    REQUIRE(fixture.Open().ok());
    for (uint64_t i = 0; i < kNames; ++i) {
      const LoadedKey loaded = fixture.Load(NameOf(i));
      CHECK(loaded.slots == 0);
    }
  }
  CHECK(lost > 3);
}

// The extent after the unreadable one was reused, so that no run reference shows the loss.
CASE("an unreadable extent is reported, even if only the end of the one before names it (D16, D17)") {
  Opened<UncachedFixture> base(1, kVolumeBytes);
  for (uint64_t n = 1; n <= 40; ++n) {
    CHECK(base.Put(ColdOf(n), 1, 1, MakeValue(n, 100'000)) == StatusCode::kOk);
  }
  Overwrite(&base, 100);
  base.Close();
  for (uint32_t extent = 0; extent < MakeGeometry(kVolumeBytes).extents(); ++extent) {
    UncachedFixture fixture(1, kVolumeBytes);
    fixture.CopyDisks(base);
    SetReadable(fixture.disk().get(), extent, false);
    for (int opening = 0; opening < 2; ++opening) {
      REQUIRE(fixture.Open().ok());
      uint64_t missing = 0;
      for (uint64_t n = 1; n <= 40; ++n) missing += fixture.Load(ColdOf(n)).slots == 0 ? 1 : 0;
      CHECK(missing == 0 || fixture.report.unknown_losses > 0);
      Overwrite(&fixture, 1000 + 1000 * static_cast<uint64_t>(opening));
    }
    fixture.Close();
    SetReadable(fixture.disk().get(), extent, true);
    REQUIRE(fixture.Open().ok());
    for (uint64_t n = 1; n <= 40; ++n) CHECK(fixture.Load(ColdOf(n)).slots == 1 && !fixture.Load(ColdOf(n)).corrupt);
  }
}

}  // namespace
}  // namespace plogdb::test
