// Each copy of the superblock stays, misses its later writes, or is destroyed.
#include "test/search/stale_reach.h"

#include "format/superblock.h"

namespace plogdb::test {
namespace {

constexpr uint64_t kSpreadBytes = 32 * kSmallExtent;

std::string FindingsOf(Fixture* fixture, const std::vector<std::string>& keys) {
  const OpenReport& report = fixture->report;
  std::string text = std::to_string(report.recovered_watermark) + " " + std::to_string(report.unknown_losses);
  for (const LostPlace& place : report.lost_places)
    text += " " + std::to_string(place.from) + "-" + std::to_string(place.to);
  return text + "\n" + Dump(fixture, keys);
}

void RemoveReach(Fixture* fixture) {
  for (size_t i = 0; i < fixture->options.volumes.size() * kSuperCopies; ++i) {
    SetReachOfCopy(fixture->disk(i / kSuperCopies).get(), i % kSuperCopies, kWholeVolume);
  }
}

// Returns the number of copies that state `stale` now. At least two copies remain valid. A destroyed copy takes its end
// mark along (D45), so `whole` loses it too.
size_t DamageCopies(SimDisk* disk, SimDisk* whole, uint32_t stale, SimRandom* random) {
  size_t stale_copies = 0;
  size_t destroyed = 0;
  // An end mark exposes a stale reach. So the hardest case destroys the first and the last copy, which have it.
  const bool loses_end_marks = random->Chance(30);
  for (size_t copy = 0; copy < kSuperCopies; ++copy) {
    const uint64_t place = PlaceOfCopy(MakeGeometry(kSpreadBytes), copy);
    const bool has_end_mark = copy == 0 || copy == kSuperCopies - 1;
    if (loses_end_marks ? !has_end_mark : random->Chance(70)) {
      SetReachOfCopy(disk, copy, stale);
      ++stale_copies;
    } else if (loses_end_marks || (random->Chance(60) && ++destroyed <= 2)) {
      for (SimDisk* one : {disk, whole}) one->FlipBits(place + offsetof(Superblock, reach), 16);
      if (random->Chance(50)) disk->MakeUnreadable(place / kBlockBytes);
    }
  }
  return stale_copies;
}

}  // namespace

void SetReachOfCopy(SimDisk* disk, size_t copy, uint32_t reach) {
  const uint64_t place = PlaceOfCopy(MakeGeometry(disk->bytes()), copy);
  std::vector<uint8_t> block = disk->ReadSectors(place);
  Superblock super = DecodeSuperblock(block).value();
  super.reach = reach;
  EncodeSuperblock(super, block);
  disk->WriteSectors(place, block);
}

SpreadStore::SpreadStore(uint64_t seed) : original_(1 + seed % 2, kSpreadBytes), keys_(MakeKeys(100)) {
  SimRandom random(seed);
  original_.options.echoes = random.Chance(50);
  PLOGDB_ASSERT(original_.Open().ok(), "a new store opens");
  while (original_.Stats().bytes_written < original_.options.volumes.size() * kSpreadBytes / 2) {
    const std::string& key = keys_[random.Below(keys_.size())];
    const std::string value = MakeValue(seed, random.Below(12'000));
    const StatusCode done = random.Chance(10) ? original_.Drop(key) : original_.Put(key, 0, 0, value);
    PLOGDB_ASSERT(done == StatusCode::kOk, "the store has free space");
  }
  original_.Close();
}

std::string SpreadStore::Judge(uint64_t seed, ReachCounts* counts) const {
  SimRandom random(seed);
  const size_t volumes = original_.options.volumes.size();
  UncachedFixture tested(volumes, kSpreadBytes);
  UncachedFixture whole(volumes, kSpreadBytes);
  tested.CopyDisks(original_);
  whole.CopyDisks(original_);
  RemoveReach(&whole);
  const size_t volume = random.Below(volumes);
  const auto stale = static_cast<uint32_t>(4 + random.Below(14));
  const size_t stale_copies = DamageCopies(tested.disk(volume).get(), whole.disk(volume).get(), stale, &random);
  // Only the guard can expose four stale copies, so the damage is no longer than the guard then.
  const uint64_t count = random.Below(1 + (stale_copies == kSuperCopies ? g_reach_rule.guard_extents : 6));
  const uint64_t first = stale - random.Below(5);
  const std::vector<uint8_t> bytes(kSmallExtent - kBlockBytes, random.Chance(50) ? 0 : 0xa5);
  for (uint64_t extent = first; extent < first + count; ++extent) {
    for (Fixture* fixture : {&tested, &whole})
      fixture->disk(volume)->WriteSectors(extent * kSmallExtent + kBlockBytes, bytes);
  }
  for (int opening = 0; opening < 2; ++opening) {
    if (!tested.Open().ok() || !whole.Open().ok()) return "cannot open";
    if (FindingsOf(&tested, keys_) != FindingsOf(&whole, keys_))
      return "the whole volumes show other records or losses";
    if (tested.report.had_stale_reach && opening == 1) return "the reach is still stale";
    counts->stale += tested.report.had_stale_reach ? 1 : 0;
    counts->losses += opening == 0 && tested.report.unknown_losses > 0 ? 1 : 0;
    tested.Close();
    whole.Close();
    RemoveReach(&whole);
  }
  return "";
}

}  // namespace plogdb::test
