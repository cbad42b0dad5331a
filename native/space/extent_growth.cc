// The part of the extent map for volumes whose space is allocated in steps (D25). It knows what is allocated and how
// much free space the file system has, and decides how far ahead of the writer to allocate.
#include <algorithm>

#include "base/assert.h"
#include "space/extent_map.h"

namespace plogdb {
namespace {

// How far ahead of the writer space is allocated: an eighth of what is in use, within these limits.
constexpr uint64_t kMinAheadBlocks = (uint64_t{2} << 20) / kBlockBytes;
constexpr uint64_t kMaxAheadBlocks = (uint64_t{32} << 20) / kBlockBytes;
constexpr uint64_t kMaxPeakBlocks = (uint64_t{128} << 20) / kBlockBytes;
constexpr uint64_t kMaxStepBlocks = (uint64_t{4} << 20) / kBlockBytes;
// If the live records would fill n extents, the file grows until kUsedPerLive * n + kUsedBesides extents are in use.
// Beyond that, merge frees dead space instead of letting the file grow. The factor keeps the cost of copying low.
constexpr uint64_t kUsedPerLive = 3;
constexpr uint64_t kUsedBesides = 2;
// A device or preallocated file follows the same rule once it uses so much, because an opening reads what was used
// (D39).
constexpr uint64_t kFreelyUsedBytes = uint64_t{4} << 30;

}  // namespace

void ExtentMap::CountFree(const Extent& extent, int change) {
  free_ = static_cast<uint32_t>(static_cast<int64_t>(free_) + change);
  if (!IsComplete(extent)) incomplete_ = change > 0 ? incomplete_ + 1 : incomplete_ - 1;
}

uint32_t ExtentMap::FindFree(bool complete) const {
  if (complete && free_ == incomplete_) return kNoExtent;
  uint32_t best = kNoExtent;
  const auto rank = [this](uint32_t at) { return extents_[at].generation == 0 ? UINT64_MAX : extents_[at].generation; };
  for (uint32_t extent = 0; extent < extents_.size(); ++extent) {
    if (extents_[extent].state != ExtentState::kFree || IsComplete(extents_[extent]) != complete) continue;
    if (best == kNoExtent || rank(extent) < rank(best)) best = extent;
    if (extent >= active_) break;  // the others have the same rank
  }
  return best;
}

uint32_t ExtentMap::ChooseNext(uint32_t present, uint32_t wanted) {
  const std::lock_guard<std::mutex> lock(mutex_);
  const bool stays = present != kNoExtent && (IsComplete(extents_[present]) || free_ == incomplete_);
  if (stays && wanted == kNoExtent) return present;
  PLOGDB_ASSERT(wanted == kNoExtent || extents_[wanted].state == ExtentState::kFree, "D3");
  uint32_t best = wanted == kNoExtent ? FindFree(true) : wanted;
  if (best == kNoExtent) best = FindFree(false);
  if (best == kNoExtent) return kNoExtent;
  if (present == kNoExtent) {
    ++writable_;
  } else {
    extents_[present].state = ExtentState::kFree;
  }
  extents_[best].state = ExtentState::kNext;
  next_ = best;
  Activate(best);
  return best;
}

bool ExtentMap::IsCompleteAndFree(uint32_t extent) const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return extents_[extent].state == ExtentState::kFree && IsComplete(extents_[extent]);
}

// Returns the number of free extents. An extent that is not fully allocated counts only if the file system has space
// for it.
uint32_t ExtentMap::FreeLocked() const {
  const uint64_t possible = std::min<uint64_t>(incomplete_, spare_bytes_ / geometry_.extent_bytes);
  return free_ - incomplete_ + static_cast<uint32_t>(possible);
}

uint64_t ExtentMap::AllocatedInOpenExtent() const {
  if (open_ == kNoExtent) return 0;
  const uint64_t missing = geometry_.extent_blocks() - extents_[open_].allocated_blocks;
  return free_blocks_ - std::min(free_blocks_, missing);
}

uint64_t ExtentMap::FreeInOpenExtent() const {
  return grows_ ? std::min(free_blocks_, AllocatedInOpenExtent() + spare_bytes_ / kBlockBytes) : free_blocks_;
}

// True if `need` and all earlier reservations fit into the allocated part of the open extent. A checkpoint and the seal
// run must fit too, each with a directory.
bool ExtentMap::FitsOpenExtent(const SpaceNeed& need) const {
  const uint64_t summaries = BlocksForStream(reserved_.summary_bytes + need.summary_bytes);
  const uint64_t blocks = reserved_.blocks + need.blocks + summaries + 2 * DirectoryBlocks(need) + 6;
  return blocks <= AllocatedInOpenExtent();
}

// True if `need` and all earlier reservations fit into allocated space, however the writer arranges them in runs.
bool ExtentMap::FitsAllocated(const SpaceNeed& need) const {
  if (incomplete_ == 0 && (open_ == kNoExtent || IsComplete(extents_[open_]))) return true;
  if (FitsOpenExtent(need)) return true;
  // The extent in use must be allocated to its end. After it, the writer can choose among the fully allocated free
  // extents.
  const uint32_t in_use = open_ == kNoExtent ? next_ : open_;
  if (in_use == kNoExtent || !IsComplete(extents_[in_use])) return false;
  return FitsInto(need, free_blocks_, free_ - incomplete_);
}

// True if the file system has no space for the rest of the open extent, but a free extent is fully allocated.
bool ExtentMap::IsOpenExtentStuck() const {
  return spare_bytes_ == 0 && open_ != kNoExtent && !IsComplete(extents_[open_]) && free_ > incomplete_;
}

uint32_t ExtentMap::MissingForReuse() const {
  const uint64_t live = (live_bytes_ + rule_.extent_bytes() - 1) / rule_.extent_bytes();
  const uint64_t used = extents_.size() - free_;
  const uint64_t enough =
      std::max(kUsedPerLive * live + kUsedBesides, grows_ ? 0 : kFreelyUsedBytes / geometry_.extent_bytes);
  return used > enough ? static_cast<uint32_t>(std::min<uint64_t>(used - enough, wanted_free_)) : 0;
}

void ExtentMap::SetAllocated(uint32_t extent, uint32_t blocks) {
  const std::lock_guard<std::mutex> lock(mutex_);
  Extent& it = extents_[extent];
  PLOGDB_ASSERT(blocks >= it.allocated_blocks && blocks <= geometry_.extent_blocks(), "D25");
  const bool unused = it.state == ExtentState::kFree || it.state == ExtentState::kNext;
  if (unused && !IsComplete(it) && blocks == geometry_.extent_blocks()) --incomplete_;
  allocated_blocks_ += blocks - it.allocated_blocks;
  it.allocated_blocks = blocks;
}

uint32_t ExtentMap::AllocatedBlocks(uint32_t extent) const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return extents_[extent].allocated_blocks;
}

void ExtentMap::SetSpare(uint64_t bytes) {
  const std::lock_guard<std::mutex> lock(mutex_);
  spare_bytes_ = bytes;
}

uint64_t ExtentMap::AllocatedAhead() const {
  // Before the first extent is opened, only the next one counts.
  if (open_ == kNoExtent && next_ != kNoExtent && !IsComplete(extents_[next_])) return extents_[next_].allocated_blocks;
  const bool goes_on = open_ == kNoExtent || IsComplete(extents_[open_]);
  const uint64_t further = goes_on ? uint64_t{free_ - incomplete_} * geometry_.data_blocks() : 0;
  return AllocatedInOpenExtent() + further;
}

uint64_t ExtentMap::WantedAhead() const {
  const uint64_t all = uint64_t{geometry_.extents()} * geometry_.extent_blocks();
  const uint64_t used = uint64_t{geometry_.extents() - free_} * geometry_.extent_blocks() - free_blocks_;
  const uint64_t ahead = std::clamp(used / 8, kMinAheadBlocks, kMaxAheadBlocks);
  // The second limit matters only for the tiny volumes of simulations.
  return std::min(std::max(ahead, std::min(peak_blocks_, kMaxPeakBlocks)), all / 16);
}

std::optional<AllocationStep> ExtentMap::NextAllocation(bool always) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (awaited_ && FitsAllocated(*awaited_)) awaited_.reset();
  const uint64_t wanted = WantedAhead();
  if (!grows_ || (!always && !awaited_ && AllocatedAhead() >= wanted)) return std::nullopt;
  uint32_t extent = open_;
  if (extent == kNoExtent || IsComplete(extents_[extent])) extent = next_;
  if (extent == kNoExtent || IsComplete(extents_[extent])) extent = FindFree(false);
  if (extent == kNoExtent) return std::nullopt;
  const uint32_t from = extents_[extent].allocated_blocks;
  const uint64_t step = awaited_ ? kMaxStepBlocks : std::clamp<uint64_t>(wanted / 2, 1, kMaxStepBlocks);
  return AllocationStep{extent, from,
                        static_cast<uint32_t>(std::min<uint64_t>(step, geometry_.extent_blocks() - from))};
}

bool ExtentMap::HasCompleteFree() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return free_ > incomplete_;
}

bool ExtentMap::AwaitsAllocation() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return awaited_.has_value();
}

}  // namespace plogdb
