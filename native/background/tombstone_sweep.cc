// A sweep visits all keys. So it waits until a part of the volume was reused since the last one, and until tombstones
// are a noticeable share of the records.
#include "background/tombstone_sweep.h"

#include "base/mutant.h"

namespace plogdb {
namespace {

constexpr uint64_t kEntriesPerStep = 4096;

}  // namespace

void DropTombstone(std::string_view key, uint64_t lsn, KeyIndex* index, ExtentMap* extents) {
  DeadRecords dead;
  if (!index->EraseTombstone(AsBytes(key), KeyHash(AsBytes(key)), lsn, &dead)) return;
  for (uint32_t i = 0; i < dead.count; ++i) extents->ReleaseLive(dead.record[i].place.block, dead.record[i].tally);
}

bool TombstoneSweep::Begin() {
  if (!volume_.extents->SweepPays(generations_)) return false;
  const uint64_t oldest = volume_.extents->OldestWatermark();
  generations_ = volume_.extents->generations();
  if (oldest <= oldest_watermark_) return false;
  oldest_watermark_ = oldest;
  cursor_ = 0;
  return true;
}

bool TombstoneSweep::Step() {
  if (cursor_ == kIterationEnd && !Begin()) return false;
  cursor_ = index_->VisitSome(cursor_, kEntriesPerStep, [this](const KeyEntry& entry) {
    const bool due = entry.erased_below <= oldest_watermark_ || MutantOn(Mutant::kSweptEarly);
    if (due && entry.tombstone && !entry.tombstone_corrupt && volume_.Has(entry.hash))
      dropped_.emplace_back(entry.key, entry.erased_below);
  });
  for (const auto& [key, lsn] : dropped_) DropTombstone(key, lsn, index_, volume_.extents);
  dropped_.clear();
  return true;
}

}  // namespace plogdb
