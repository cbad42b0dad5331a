// Recomputes the counters of the extent map from the index.
#include "test/search/store_probe.h"

#include <vector>

#include "store/store_impl.h"

namespace plogdb {
namespace {

struct Recount {
  RecordTally live;
  RecordTally superseded;
};

std::string Differs(size_t volume, size_t extent, const std::string& what) {
  return "volume " + std::to_string(volume) + ", extent " + std::to_string(extent) + ": " + what;
}

}  // namespace

uint32_t StoreProbe::LiveRecords(const Store& store, uint32_t volume, uint32_t extent) {
  return static_cast<const StoreImpl&>(store).volumes_[volume]->extents->LiveRecords(extent);
}

std::string StoreProbe::Describe(const ExtentMap& extents) {
  std::string text;
  for (const auto& extent : extents.extents_) {
    text += " " + std::to_string(extent.generation) + "/" + std::to_string(extent.watermark) + "/" +
            std::to_string(static_cast<int>(extent.state));
  }
  return text;
}

std::string StoreProbe::Check(const Store& store) {
  const auto& impl = static_cast<const StoreImpl&>(store);
  std::vector<std::vector<Recount>> counts;
  for (const auto& volume : impl.volumes_) counts.emplace_back(volume->geometry.extents());
  const auto add = [&](size_t volume, RecordPlace place, const RecordTally& record) {
    counts[volume][impl.volumes_[volume]->geometry.extent_of(place.block)].live += record;
  };
  uint64_t tombstones = 0;
  impl.index_.ForEach([&](const KeyEntry& entry) {
    if (entry.tombstone) ++tombstones;
    const uint32_t volume = VolumeOfKey(entry.hash, counts.size());
    for (uint32_t i = 0; i < entry.slots; ++i) {
      const Slot& slot = entry.slot[i];
      add(volume, slot.place, TallyOf(slot.head_bytes, entry.key.size(), slot.value_bytes));
    }
    const Superseded superseded = entry.superseded();
    if (superseded.exists()) {
      counts[volume][impl.volumes_[volume]->geometry.extent_of(superseded.upper.block)].superseded += superseded.tally;
    }
    if (entry.tombstone) add(volume, entry.tombstone_place, TallyOf(entry.tombstone_head_bytes, entry.key.size(), 0));
  });
  if (impl.index_.tombstones().records != tombstones) return "the number of tombstones is wrong";
  for (size_t volume = 0; volume < counts.size(); ++volume) {
    const ExtentMap& map = *impl.volumes_[volume]->extents;
    uint32_t free = 0;
    for (size_t extent = 0; extent < counts[volume].size(); ++extent) {
      const auto& account = map.extents_[extent];
      const Recount& count = counts[volume][extent];
      const bool unused = account.state == ExtentState::kFree || account.state == ExtentState::kNext;
      if (unused) ++free;
      if (unused && count.live.count > 0) return Differs(volume, extent, "free, but has current records");
      if (account.live != count.live) {
        return Differs(volume, extent,
                       "accounts of " + std::to_string(account.live.count) + " records, counted " +
                           std::to_string(count.live.count));
      }
      if (account.superseded != count.superseded) {
        return Differs(volume, extent, "another account of superseded bytes");
      }
    }
    if (map.free_ != free) return Differs(volume, 0, "the number of free extents is wrong");
  }
  return "";
}

void StoreProbe::FinishWrites(Store* store) {
  for (const auto& volume : static_cast<StoreImpl*>(store)->volumes_) volume->writer->Finish();
}

}  // namespace plogdb
