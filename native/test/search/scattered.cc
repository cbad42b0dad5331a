// The patterns of damage, and the comparison with the newest operation on each key.
#include "test/search/scattered.h"

#include <algorithm>
#include <vector>

#include "test/search/store_probe.h"

namespace plogdb::test {
namespace {

constexpr uint64_t kScatteredKeys = 2'000;
constexpr uint64_t kBlocksPerExtent = kMinExtentBytes / kBlockBytes;

// Spares the heads of extents: a store without superblocks is refused as a whole.
void Overwrite(SimDisk* disk, uint64_t first, uint64_t blocks, SimRandom* random) {
  const std::vector<uint8_t> bytes(kBlockBytes, random->Chance(50) ? 0 : 0xa5);
  for (uint64_t block = first; block < std::min(first + blocks, disk->bytes() / kBlockBytes); ++block) {
    if (block % kBlocksPerExtent != 0) disk->WriteSectors(block * kBlockBytes, bytes);
  }
}

void DamageDisk(Scatter scatter, SimDisk* disk, SimRandom* random) {
  constexpr uint64_t kStretch = 64 << 10;
  const uint64_t blocks = disk->bytes() / kBlockBytes;
  switch (scatter) {
    case Scatter::kBits:
      for (uint64_t at = random->Below(3) * kStretch; at < disk->bytes(); at += 3 * kStretch) {
        disk->FlipBits(at + random->Below(kStretch), 4);
      }
      return;
    case Scatter::kBursts:
      for (uint64_t at = 0; at < blocks; at += kBlocksPerExtent) {
        const uint64_t first = at + random->Below(kBlocksPerExtent);
        Overwrite(disk, first, 1 + random->Below(16), random);
      }
      return;
    case Scatter::kBoundaries:
      for (uint64_t at = kBlocksPerExtent; at < blocks; at += kBlocksPerExtent) {
        const uint64_t before = random->Below(24);
        Overwrite(disk, at - before, before + random->Below(8), random);
      }
      return;
    case Scatter::kHeavy:
      for (uint64_t i = 0; i < blocks / 10; ++i) Overwrite(disk, random->Below(blocks), 1, random);
      const uint64_t first = random->Below(blocks);
      Overwrite(disk, first, random->Below(2 * kBlocksPerExtent), random);
  }
}

}  // namespace

ScatteredStore::ScatteredStore(uint64_t seed) {
  SimRandom random(seed);
  constexpr uint64_t kBatches[] = {1, 8, 64, 600};
  const uint64_t most_ops = kBatches[seed % 4];
  const uint64_t most_bytes = random.Chance(50) ? 200 : 2'000;
  const uint64_t total = ((seed / 4 % 3 == 2 ? 20 : 2) << 20) + random.Below(1 << 20);
  PLOGDB_ASSERT(original_.Open().ok(), "a new store opens");
  while (original_.Stats().bytes_written < total) {
    std::vector<PutSpec> batch(1 + random.Below(most_ops));
    for (PutSpec& op : batch) {
      const std::string key = "key" + std::to_string(random.Below(kScatteredKeys));
      const uint64_t position = newest_[key].position + 1;
      const uint64_t bytes = random.Chance(5) ? 0 : random.Below(most_bytes);
      op = {OpKind::kPut, key, position, position, random.Next(), MakeValue(random.Next(), bytes)};
      if (random.Chance(8)) op = {OpKind::kDrop, key};
      newest_[key] = op;
    }
    PLOGDB_ASSERT(original_.Run(batch) == StatusCode::kOk, "the store has free space");
    if (random.Chance(3)) original_.Idle();
  }
  watermark_ = original_.store->Watermark();
  original_.Close();
}

std::string ScatteredStore::Compare(Fixture* fixture, uint64_t* corrupt) const {
  for (const auto& [key, op] : newest_) {
    const bool right =
        op.kind == OpKind::kDrop ? fixture->Load(key).slots == 0 : fixture->Holds(key, op.position, op.value);
    fixture->completions.clear();
    if (fixture->Load(key).corrupt) {
      ++*corrupt;
    } else if (!right) {
      return key + " is neither right nor reported";
    }
  }
  return "";
}

std::string ScatteredStore::Judge(Scatter scatter, uint64_t seed, ScatterCounts* counts) const {
  SimRandom random(seed);
  ReplicaFixture fixture;
  fixture.CopyDisks(original_);
  DamageDisk(scatter, fixture.disk().get(), &random);
  ++counts->stores;
  for (int opening = 0; opening < 2; ++opening) {
    const Status status = fixture.Open();
    if (!status.ok()) return "cannot open: " + status.message();
    std::string why = StoreProbe::Check(*fixture.store);
    if (!why.empty()) return why;
    if (fixture.report.unknown_losses > 0 || fixture.report.recovered_watermark < watermark_) {
      ++counts->unknown;
      return "";
    }
    uint64_t corrupt = 0;
    why = Compare(&fixture, &corrupt);
    if (!why.empty()) return "opening " + std::to_string(opening) + ": " + why;
    if (opening == 0) counts->corrupt_keys += corrupt;
    fixture.Close();
  }
  return "";
}

}  // namespace plogdb::test
