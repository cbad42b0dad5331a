// Accounting of extents and of reserved space.
#include "space/extent_map.h"

#include <algorithm>

#include "base/assert.h"
#include "base/mutant.h"
#include "format/reach.h"

namespace plogdb {
namespace {

constexpr uint32_t ReservedFor(SpaceClass space_class) {
  switch (space_class) {
    case SpaceClass::kOrdinary:
      return kReservedExtents;
    case SpaceClass::kSmall:
      return kReservedForDeletions;
    case SpaceClass::kDeletions:
      return kReservedForMerge;
    case SpaceClass::kMerge:
      return 0;
  }
  return kReservedExtents;
}

// One large unit, and `bytes` of small ones.
SpaceNeed NeedAhead(uint32_t unit_blocks, uint64_t bytes) {
  return {.blocks = unit_blocks + bytes / kBlockBytes, .largest_unit_blocks = unit_blocks, .summary_bytes = bytes / 4};
}

}  // namespace

// Merge keeps only a few extents free. More free extents would leave less dead space in the used ones, which raises the
// cost of copying. The target is one extent more than IsLowOnSpace requires, so merge can empty an extent while callers
// fill that spare one. Volumes with very few extents have no spare one, because merge would never rest.
uint32_t ExtentMap::WantedFree(const Geometry& geometry) {
  return kReservedExtents + std::min(2 + geometry.extents() / 64, geometry.extents() / 8);
}

ExtentMap::ExtentMap(const Geometry& geometry, const TombstoneTotal* tombstones, size_t volumes, bool grows,
                     bool is_replica)
    : geometry_(geometry),
      rule_(geometry, is_replica),
      tombstones_(tombstones),
      volumes_(volumes),
      grows_(grows),
      margin_bytes_(is_replica ? std::min(geometry.extent_bytes, geometry.volume_bytes / 32) : 0),
      wanted_free_(WantedFree(geometry) + (is_replica && geometry.extents() >= 2 * kLeastExtents ? 1 : 0)),
      extents_(geometry.extents()),
      active_(std::min(geometry.extents(), g_reach_rule.small_extents)),
      allocated_blocks_(grows ? 0 : geometry.volume_bytes / kBlockBytes),
      free_(geometry.extents()),
      incomplete_(grows ? geometry.extents() : 0) {
  for (Extent& extent : extents_) extent.allocated_blocks = grows ? 0 : geometry.extent_blocks();
}

void ExtentMap::Restore(uint32_t extent, ExtentState state, bool kept) {
  const std::lock_guard<std::mutex> lock(mutex_);
  Extent& it = extents_[extent];
  PLOGDB_ASSERT(it.state == ExtentState::kFree, "an extent is restored once");
  it.state = state;
  it.kept = kept;
  if (state != ExtentState::kFree) Activate(extent);
  if (state == ExtentState::kOpen || state == ExtentState::kSealed) CountFree(it, -1);
  if (state == ExtentState::kOpen) open_ = extent;
  if (state == ExtentState::kNext) next_ = extent;
  if (state == ExtentState::kOpen || state == ExtentState::kNext) ++writable_;
}

void ExtentMap::SetGeneration(uint32_t extent, uint64_t generation, uint64_t watermark) {
  const std::lock_guard<std::mutex> lock(mutex_);
  ++generations_;
  Activate(extent);
  extents_[extent].generation = generation;
  extents_[extent].watermark = watermark;
  extents_[extent].unreadable = false;
}

void ExtentMap::SetUnreadable(uint32_t extent) {
  const std::lock_guard<std::mutex> lock(mutex_);
  extents_[extent].unreadable = true;
  Activate(extent);
}

bool ExtentMap::IsOpen(uint32_t extent) const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return extents_[extent].state == ExtentState::kOpen;
}

bool ExtentMap::IsSealed(uint32_t extent, uint64_t generation) const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return extents_[extent].state == ExtentState::kSealed && extents_[extent].generation == generation;
}

void ExtentMap::Open(uint32_t extent) {
  const std::lock_guard<std::mutex> lock(mutex_);
  Extent& it = extents_[extent];
  PLOGDB_ASSERT(it.state == ExtentState::kNext, "extent state");
  if (!MutantOn(Mutant::kFreedWhileRead)) {
    PLOGDB_ASSERT(it.live.count == 0 && it.reads == 0, "D3");
  }
  it.state = ExtentState::kOpen;
  it.stuck_at = 0;
  it.layout = {};
  Recount(&it);
  open_ = extent;
  next_ = kNoExtent;
  CountFree(it, -1);
  // All blocks but the summary's trailer are free. Without this early update, the store would be low on space until the
  // first run is durable.
  free_blocks_ = geometry_.data_blocks() - 1;
}

void ExtentMap::Seal(uint32_t extent) {
  const std::lock_guard<std::mutex> lock(mutex_);
  PLOGDB_ASSERT(extents_[extent].state == ExtentState::kOpen, "extent state");
  extents_[extent].state = ExtentState::kSealed;
  open_ = kNoExtent;
  --writable_;
  free_blocks_ = 0;
  Recount(&extents_[extent]);
  MaybeFree(&extents_[extent]);
}

void ExtentMap::Keep(uint32_t extent) {
  const std::lock_guard<std::mutex> lock(mutex_);
  extents_[extent].kept = true;
}

void ExtentMap::FreeIfDead(uint32_t extent) {
  const std::lock_guard<std::mutex> lock(mutex_);
  MaybeFree(&extents_[extent]);
}

bool ExtentMap::MaybeFree(Extent* extent) {
  const bool read = extent->reads > 0 && !MutantOn(Mutant::kFreedWhileRead);
  if (extent->state != ExtentState::kSealed || extent->live.count > 0 || read || extent->kept) return false;
  extent->state = ExtentState::kFree;
  CountFree(*extent, MutantOn(Mutant::kFreeCountedTwice) ? 2 : 1);
  ++freed_;
  return true;
}

void ExtentMap::AddLive(const LiveChange& change) {
  const std::lock_guard<std::mutex> lock(mutex_);
  Extent& extent = extents_[change.extent];
  PLOGDB_ASSERT(extent.state == ExtentState::kOpen || extent.state == ExtentState::kSealed, "D10");
  extent.live += change.records;
  live_ += change.records;
  Recount(&extent);
}

bool ExtentMap::ReleaseLive(const LiveChange& change) {
  const std::lock_guard<std::mutex> lock(mutex_);
  Extent& extent = extents_[change.extent];
  PLOGDB_ASSERT(extent.live.Contains(change.records), "D10");
  extent.live -= change.records;
  live_ -= change.records;
  Recount(&extent);
  return MaybeFree(&extent);
}

void ExtentMap::SetFill(uint32_t extent, const ExtentFill& fill) {
  const ExtentLayout layout = rule_.LayoutOf(fill);
  const std::lock_guard<std::mutex> lock(mutex_);
  extents_[extent].layout = layout;
  Recount(&extents_[extent]);
}

void ExtentMap::Recount(Extent* extent) {
  live_bytes_ -= extent->use.live_bytes;
  extent->use = rule_.UseOf(extent->layout, extent->live, extent->state == ExtentState::kSealed);
  live_bytes_ += extent->use.live_bytes;
}

// For records whose extents are not known: they are taken to be listed like the average live one.
uint64_t ExtentMap::Footprint(const RecordTally& records) const {
  return rule_.Footprint(records, rule_.ScaleOf(live_, live_bytes_));
}

void ExtentMap::PinForRead(uint32_t block) {
  const std::lock_guard<std::mutex> lock(mutex_);
  ++extents_[geometry_.extent_of(block)].reads;
}

void ExtentMap::UnpinForRead(uint32_t block) {
  const std::lock_guard<std::mutex> lock(mutex_);
  Extent& extent = extents_[geometry_.extent_of(block)];
  PLOGDB_ASSERT(extent.reads > 0, "D10");
  --extent.reads;
  MaybeFree(&extent);
}

uint64_t ExtentMap::DirectoryBlocks(const SpaceNeed& need) const {
  const uint64_t cap = geometry_.extent_bytes / 8;
  return BlocksForStream(std::min(cap, next_directory_bytes_ + reserved_.directory_bytes + need.directory_bytes));
}

// An extent is sealed when the next unit does not fit, together with the directory, the seal run and the summary. So at
// most `waste` blocks stay unused. They include the summary's trailer and the empty part of its last block.
bool ExtentMap::FitsInto(const SpaceNeed& need, uint64_t open_blocks, uint64_t free_extents) const {
  const uint64_t largest = std::max(reserved_.largest_unit_blocks, need.largest_unit_blocks);
  const uint64_t waste = largest + 2 * DirectoryBlocks(need) + 6;
  const auto usable = [waste](uint64_t blocks) { return blocks - std::min(blocks, waste); };
  const uint64_t summaries = BlocksForStream(reserved_.summary_bytes + need.summary_bytes);
  return reserved_.blocks + need.blocks + summaries <=
         usable(open_blocks) + free_extents * usable(geometry_.data_blocks());
}

bool ExtentMap::Fits(const SpaceNeed& need) const {
  if (writable_ == 0) return false;
  uint32_t reserved = ReservedFor(need.space_class);
  // A replica limits itself by Headroom, which counts on the extent that merge is emptying.
  if (margin_bytes_ > 0 && need.space_class == SpaceClass::kOrdinary) --reserved;
  // If other files fill the file system, promises and deletions may use all that is allocated (D25).
  if (incomplete_ > 0 && need.space_class == SpaceClass::kSmall) reserved = kReservedForMerge;
  const uint32_t free = FreeLocked();
  const bool lacks_extents = free <= reserved && need.space_class != SpaceClass::kMerge;
  if (lacks_extents) return incomplete_ > 0 && need.space_class != SpaceClass::kOrdinary && FitsOpenExtent(need);
  // Merge may use the last blocks of the open extent, because the extent that it empties comes next.
  return FitsInto(need, FreeInOpenExtent(), free - reserved);
}

bool ExtentMap::Reserve(const SpaceNeed& need) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (!Fits(need)) {
    awaited_.reset();  // merge must free space first
    return false;
  }
  if (!FitsAllocated(need)) {
    if (!awaited_ || awaited_->blocks < need.blocks) awaited_ = need;
    peak_blocks_ = std::max(peak_blocks_, 2 * (reserved_.blocks + need.blocks));
    return false;
  }
  if (need.space_class != SpaceClass::kMerge) NoteChange(need.blocks * kPayloadBytes);
  if (need.space_class == SpaceClass::kMerge) copy_blocks_ += need.blocks;
  reserved_.Add(need);
  return true;
}

bool ExtentMap::ReserveSpare(const SpaceNeed& need) {
  const std::lock_guard<std::mutex> lock(mutex_);
  for (SpaceNeed ahead : {ManyAheadNeed(), LowSpaceNeed()}) {
    ahead.Add(need);
    if (!Fits(ahead)) return false;
  }
  if (margin_bytes_ > 0 && HeadroomLocked() < margin_bytes_ + ReserveBytes() + need.blocks * kBlockBytes) return false;
  if (!FitsAllocated(need)) return false;
  reserved_.Add(need);
  return true;
}

void ExtentMap::Unreserve(const SpaceNeed& need) {
  const std::lock_guard<std::mutex> lock(mutex_);
  PLOGDB_ASSERT(reserved_.units >= need.units && reserved_.blocks >= need.blocks, "D12");
  reserved_.blocks -= need.blocks;
  if (need.space_class == SpaceClass::kMerge) copy_blocks_ -= need.blocks;
  reserved_.directory_bytes -= need.directory_bytes;
  reserved_.summary_bytes -= need.summary_bytes;
  reserved_.units -= need.units;
  if (reserved_.units == 0) reserved_.largest_unit_blocks = 0;
}

void ExtentMap::SetFreeBlocks(uint32_t free_blocks, uint64_t next_directory_bytes) {
  const std::lock_guard<std::mutex> lock(mutex_);
  free_blocks_ = free_blocks;
  next_directory_bytes_ = next_directory_bytes;
}

SpaceNeed ExtentMap::ManyAheadNeed() const {
  const uint64_t bytes = std::min(kAheadBytes, geometry_.volume_bytes / kLeastExtents);  // less in simulations
  return NeedAhead(geometry_.data_blocks() / 4, bytes);
}

bool ExtentMap::FitsManyAhead() const { return Fits(ManyAheadNeed()); }

// Becomes true early, before any batch is rejected, because callers query it before they submit. What they have already
// decided to write must still fit, at once or after merge. That can be the largest record and a batch of small ones.
bool ExtentMap::IsOutOfSpace() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return IsOutOfSpaceLocked();
}

bool ExtentMap::IsOutOfSpaceLocked() const {
  SpaceNeed with_margin = LowSpaceNeed();
  with_margin.blocks += std::min(geometry_.extent_bytes, geometry_.volume_bytes / 64) / 2 / kBlockBytes;
  return (!FitsManyAhead() || !Fits(with_margin) || IsLowOnSpaceLocked()) && !CanReclaimLocked();
}

// Two of the largest records of one key plus 1/16 of an extent. A store without this space is low on space.
SpaceNeed ExtentMap::LowSpaceNeed() const {
  return NeedAhead(geometry_.data_blocks() / 2, geometry_.extent_bytes / 16);
}

// The space until only the reserved extents, the next one and LowSpaceNeed are left.
uint64_t ExtentMap::HeadroomWith(uint64_t open_blocks) const {
  const uint64_t extent = geometry_.data_blocks();
  const uint64_t free = open_blocks + FreeLocked() * extent;
  const uint64_t kept = (kReservedExtents + 1) * extent + LowSpaceNeed().blocks + reserved_.blocks - copy_blocks_;
  return (free - std::min(free, kept)) * kBlockBytes;
}

// What merge has copied counts as free, because its source will be. Otherwise each merge would use up the margin.
uint64_t ExtentMap::HeadroomLocked() const {
  if (!Fits(LowSpaceNeed())) return 0;
  if (victim_ == kNoExtent) return HeadroomWith(FreeInOpenExtent());
  const Extent& victim = extents_[victim_];
  const uint64_t copied = victim_bytes_ - std::min(victim_bytes_, victim.use.live_bytes);
  return HeadroomWith(FreeInOpenExtent() + copied / kPayloadBytes);
}

uint64_t ExtentMap::Headroom() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return HeadroomLocked();
}

// A replica keeps this above its margin, for writes that free space (D12). Once they have turned 1/32 of the used space
// into obsolete records, some extent is worth a merge, however evenly these records are spread.
uint64_t ExtentMap::ReserveBytes() const {
  if (margin_bytes_ == 0 || extents_.size() < 2 * kLeastExtents) return 0;
  return std::max<uint64_t>(margin_bytes_, (extents_.size() - free_) * geometry_.extent_bytes / 32);
}

uint32_t ExtentMap::WantedFreeLocked() const {
  return wanted_free_ + static_cast<uint32_t>(ReserveBytes() / geometry_.extent_bytes);
}

bool ExtentMap::IsLowOnSpaceLocked() const {
  return margin_bytes_ > 0 ? HeadroomLocked() < margin_bytes_ + ReserveBytes() : !Fits(LowSpaceNeed());
}

bool ExtentMap::IsLowOnSpace() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return IsLowOnSpaceLocked();
}

bool ExtentMap::CouldFit(const SpaceNeed& need) const {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (Fits(need)) return true;
  // No merge can help a batch that is larger than the volume.
  const uint64_t reachable = extents_.size() - free_ + FreeLocked();
  const uint64_t usable = (reachable - std::min<uint64_t>(reachable, kReservedExtents)) * geometry_.data_blocks();
  return CanReclaimLocked() && need.blocks < usable;
}

SpaceLevel ExtentMap::Level() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (IsOutOfSpaceLocked()) return SpaceLevel::kFull;
  if (!FitsManyAhead() || IsLowOnSpaceLocked()) return SpaceLevel::kHard;
  return FreeLocked() < WantedFreeLocked() ? SpaceLevel::kSoft : SpaceLevel::kPlenty;
}

uint32_t ExtentMap::LiveRecords(uint32_t extent) const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return static_cast<uint32_t>(extents_[extent].live.count);
}

uint64_t ExtentMap::LiveRecords() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return live_.count;
}

std::vector<uint32_t> ExtentMap::LiveByAge() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  std::vector<uint32_t> live;
  for (uint32_t extent = 0; extent < active_; ++extent) {
    if (extents_[extent].live.count > 0) live.push_back(extent);
  }
  std::ranges::sort(live, {}, [this](uint32_t extent) { return std::pair(extents_[extent].generation, extent); });
  return live;
}

bool ExtentMap::BeginScrub(uint32_t extent) {
  const std::lock_guard<std::mutex> lock(mutex_);
  Extent& it = extents_[extent];
  if (it.live.count == 0 || (it.state != ExtentState::kSealed && it.state != ExtentState::kOpen)) return false;
  ++it.reads;
  it.scrubbed = true;
  return true;
}

void ExtentMap::EndScrub(uint32_t extent) {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    extents_[extent].scrubbed = false;
  }
  UnpinForRead(geometry_.first_data_block(extent));
}

uint64_t ExtentMap::OldestWatermark() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  uint64_t oldest = UINT64_MAX;
  for (const Extent& extent : Active()) {
    if (extent.unreadable) return 0;
    // The watermark of a first generation is unknown until its first run is durable.
    if (extent.generation == 0 && extent.state == ExtentState::kOpen) return 0;
    if (extent.generation != 0) oldest = std::min(oldest, extent.watermark);
  }
  return oldest;
}

uint32_t ExtentMap::active_extents() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return active_;
}

uint64_t ExtentMap::generations() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return generations_;
}

void ExtentMap::AddStats(StoreStats* stats) const {
  stats->space_level = std::max(stats->space_level, Level());
  const std::lock_guard<std::mutex> lock(mutex_);
  const uint64_t used = extents_.size() - free_;
  const uint64_t reachable = used + FreeLocked();
  stats->bytes_used += used * geometry_.extent_bytes;
  stats->bytes_total += reachable * geometry_.extent_bytes;
  stats->bytes_limit += geometry_.volume_bytes;
  stats->free_extents += FreeLocked();
  stats->total_extents += reachable;
  stats->extents_freed += freed_;
  stats->bytes_allocated += allocated_blocks_ * kBlockBytes;
  uint64_t gap_bytes = 0;
  RecordTally superseded;
  for (const Extent& extent : Active()) {
    if (extent.kept) ++stats->kept_extents;
    if (extent.kept || extent.state == ExtentState::kFree || extent.state == ExtentState::kNext) continue;
    gap_bytes += extent.use.gap_bytes;
    superseded += extent.superseded;
    stats->dead_bytes += extent.use.dead_bytes;
  }
  // A superseded record keeps its extent in use, but only until merge needs the space (D36).
  const uint64_t superseded_bytes = std::min(live_bytes_, Footprint(superseded));
  stats->live_bytes += live_bytes_ - superseded_bytes;
  stats->dead_bytes += superseded_bytes;
  const uint64_t unreserved = (reachable - std::min<uint64_t>(reachable, kReservedExtents)) * rule_.extent_bytes();
  // Small values can also fill a part of the reserved extents.
  stats->bytes_usable += std::max(unreserved - std::min(unreserved, gap_bytes), live_bytes_ - superseded_bytes);
}

}  // namespace plogdb
