// The part of the extent map that guides merge. It computes how much space merge could free, whether merge must work,
// and which extent it empties next.
//
// A "decided" record is the upper one of a key's two records, after a header update has declared the lower one
// superseded (D5). Merge rewrites the decided record, and the lower one is then dead.
#include <algorithm>

#include "base/assert.h"
#include "space/extent_map.h"

namespace plogdb {
namespace {

// Merge picks an extent only if it frees enough space, measured as a share of one extent. kMinGain applies to copying
// live records, and kMinSuperseded to rewriting decided records.
constexpr double kMinGain = 1.0 / 32;
constexpr double kMinSuperseded = 1.0 / 8;
constexpr uint32_t kMinFreeForSuperseded = kReservedForMerge + 1;  // free extents that this rewriting must leave

// A merge that is on schedule ends when 1/16 of the open extent is still free. That leaves time for a second pass.
constexpr uint32_t kSpareShare = 16;

constexpr uint32_t kFullLagExtents = 8;

// Tombstones need memory. If they exceed both this many bytes and 1/8 of the live data, merge removes them even if
// there is enough space. Each counts with its record, and with the most that the index adds to a key (D15).
constexpr uint64_t kIndexBytesPerKey = 64;
constexpr uint64_t kMostTombstoneBytes = uint64_t{16} << 20;
constexpr uint64_t kMostTombstoneShare = 8;
// An extent is sealed early only after 1/64 of it was used, so that seals stay rare.
constexpr uint32_t kLeastUsedShare = 64;
// Unless memory is short, the index is searched for tombstones only if they are at least 1/64 of the live records, and
// at most 16 times while the active extents are reused once.
constexpr uint64_t kLeastTombstoneShare = 64;
constexpr uint64_t kSweepsPerRound = 16;

}  // namespace

bool ExtentMap::IsMovable(const Extent& extent) const {
  if (extent.state != ExtentState::kSealed || extent.kept || extent.live.count == 0) return false;
  return extent.stuck_at == 0 || extent.live.count + 1 < extent.stuck_at;
}

// Hashes spread the tombstones evenly over the volumes.
uint64_t ExtentMap::TombstoneBytes() const {
  if (tombstones_ == nullptr) return 0;
  const uint64_t count = tombstones_->records.load(std::memory_order_relaxed) / volumes_;
  const uint64_t bytes = tombstones_->bytes.load(std::memory_order_relaxed) / volumes_;
  const uint64_t head_bytes = std::min(bytes, count * sizeof(RecordHead));
  return Footprint({.count = count, .head_bytes = head_bytes, .key_bytes = bytes - head_bytes});
}

bool ExtentMap::HasTombstoneForEach(uint64_t records) const {
  const uint64_t tombstones = tombstones_->records.load(std::memory_order_relaxed) / volumes_;
  return tombstones > 0 && tombstones * records >= live_.count;
}

bool ExtentMap::AreTombstonesUrgent() const {
  const MemoryNeed need =
      tombstones_ == nullptr ? MemoryNeed::kNone : tombstones_->need.load(std::memory_order_relaxed);
  if (need == MemoryNeed::kNone) return false;
  const uint64_t share = need == MemoryNeed::kFull ? kLeastTombstoneShare : kMostTombstoneShare;
  // A tombstone keeps its key in memory, so a few with long keys can take more than many others.
  const uint64_t bytes = tombstones_->bytes.load(std::memory_order_relaxed);
  return HasTombstoneForEach(share) || bytes * share > tombstones_->all_key_bytes.load(std::memory_order_relaxed);
}

bool ExtentMap::HoldsNeededMemory() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return AreTombstonesUrgent();
}

bool ExtentMap::HasTooManyTombstones() const {
  if (AreTombstonesUrgent()) return true;
  const uint64_t most = std::min(kMostTombstoneBytes, geometry_.volume_bytes / 16);
  if (tombstones_ == nullptr) return false;
  const uint64_t bytes = tombstones_->bytes.load(std::memory_order_relaxed) +
                         tombstones_->records.load(std::memory_order_relaxed) * kIndexBytesPerKey;
  return bytes / volumes_ > std::max(most, live_bytes_ / kMostTombstoneShare);
}

// Returns the extent with the oldest generation, apart from the open and the next one. Returns kNoExtent if an extent
// is unreadable, because its generation is unknown.
uint32_t ExtentMap::OldestExtent() const {
  uint32_t oldest = kNoExtent;
  for (uint32_t extent = 0; extent < active_; ++extent) {
    const Extent& it = extents_[extent];
    if (it.unreadable) return kNoExtent;
    if (it.generation == 0 || it.state == ExtentState::kOpen || it.state == ExtentState::kNext) continue;
    if (oldest == kNoExtent || it.generation < extents_[oldest].generation) oldest = extent;
  }
  return oldest;
}

// Tombstones can be dropped only after all older generations are gone (D13), even if those generations contain only
// live records. So merge empties the extents in order of age, and the space of all tombstones counts as a gain. That
// gain is divided by the number of sealed extents, and the oldest one is credited with the result.
ExtentMap::Renewal ExtentMap::FindRenewal() const {
  const uint64_t tombstones = TombstoneBytes();
  const uint32_t free = FreeLocked();
  // The copies of a full extent can take slightly more space than the extent.
  const bool fits = free > 1 || (free == 1 && free_blocks_ > geometry_.data_blocks() / 16);
  if (!fits || tombstones == 0) return {};
  uint32_t used = 0;
  uint32_t oldest = kNoExtent;
  for (uint32_t extent = 0; extent < active_; ++extent) {
    const Extent& it = extents_[extent];
    if (it.unreadable) return {};
    if (it.state != ExtentState::kSealed) continue;
    ++used;
    if (oldest == kNoExtent || it.generation < extents_[oldest].generation) oldest = extent;
  }
  if (oldest == kNoExtent || !IsMovable(extents_[oldest])) return {};
  const double gain = rule_.Share(tombstones) / used;
  return gain > kMinGain ? Renewal{oldest, gain} : Renewal{};
}

void ExtentMap::NoteDead(const RecordTally& records) {
  const std::lock_guard<std::mutex> lock(mutex_);
  NoteChange(Footprint(records));
}

void ExtentMap::ChangeSuperseded(const std::unordered_map<uint32_t, RecordTally>& changes) {
  const std::lock_guard<std::mutex> lock(mutex_);
  for (const auto& [extent, change] : changes) {
    RecordTally& superseded = extents_[extent].superseded;
    const uint64_t before = Footprint(superseded);
    superseded += change;
    PLOGDB_ASSERT(superseded.count <= INT64_MAX && superseded.bytes() <= INT64_MAX, "D5: no sum is negative");
    NoteChange(std::max(before, Footprint(superseded)) - before);
  }
}

void ExtentMap::AddSuperseded(uint32_t block, const RecordTally& record) {
  const std::lock_guard<std::mutex> lock(mutex_);
  extents_[geometry_.extent_of(block)].superseded += record;
  NoteChange(Footprint(record));
}

// Callers write so many bytes, or have made them obsolete.
void ExtentMap::NoteChange(uint64_t bytes) {
  changed_bytes_ += bytes;
  if (changed_bytes_ < geometry_.extent_bytes / 4) return;
  changed_bytes_ = 0;
  attempts_ = 0;
}

bool ExtentMap::CanReclaimLocked() const {
  if (writable_ == 0 || IsFutile()) return false;
  if (FindRenewal().extent != kNoExtent) return true;
  // A dead extent with a reader will be free soon.
  return victim_ != kNoExtent || SealWantedLocked() || std::ranges::any_of(Active(), [this](const Extent& it) {
           const bool read = it.state == ExtentState::kSealed && it.live.count == 0 && !it.kept;
           const bool supersedes = FreeLocked() > kMinFreeForSuperseded && it.state == ExtentState::kSealed &&
                                   SupersededShare(it) > kMinSuperseded;
           return read || supersedes || (IsMovable(it) && Gain(it) > kMinGain);
         });
}

// Obsolete records in free extents also prevent tombstones from being dropped. If there are too many tombstones and
// enough free space, the writer seals each extent early. It then reuses the free extents sooner, which overwrites those
// records.
bool ExtentMap::EarlySealWanted() const {
  if (IsShortLocked() || MissingForReuse() > 0 || !HasTooManyTombstones()) return false;
  const uint32_t oldest = OldestExtent();
  const bool open = std::ranges::any_of(Active(), [](const Extent& it) { return it.state == ExtentState::kOpen; });
  // Without memory, no caller fills or opens an extent. The open one may be the only one.
  const bool is_urgent = AreTombstonesUrgent();
  if (oldest == kNoExtent) return is_urgent && std::ranges::none_of(Active(), &Extent::unreadable);
  const bool is_used = open && free_blocks_ < geometry_.data_blocks() - geometry_.data_blocks() / kLeastUsedShare;
  return extents_[oldest].state != ExtentState::kSealed && (is_used || is_urgent);
}

// True if the reserve is running out, and only obsolete records in the open extent can restore it.
bool ExtentMap::HoldsReserve(const Extent& open) const {
  if (ReserveBytes() == 0 || victim_ != kNoExtent || HeadroomLocked() > margin_bytes_ + margin_bytes_ / 4) return false;
  if (Gain(open) <= 2 * kMinGain) return false;
  return std::ranges::none_of(Active(), [this](const Extent& it) { return IsMovable(it) && Gain(it) > kMinGain; });
}

// Sealing wastes the rest of the open extent, so it happens only if callers have to wait.
bool ExtentMap::SealWantedLocked() const {
  if (IsOpenExtentStuck()) return true;
  if (FreeLocked() <= kMinFreeForSuperseded || !IsLowOnSpaceLocked()) return false;
  return std::ranges::any_of(Active(), [this](const Extent& it) {
    return it.state == ExtentState::kOpen && (SupersededShare(it) > kMinSuperseded || HoldsReserve(it));
  });
}

bool ExtentMap::SealWanted() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return !IsFutile() && free_ > incomplete_ && (SealWantedLocked() || EarlySealWanted());
}

// Returns the number of bytes that merge could free.
uint64_t ExtentMap::DeadBytesLocked() const {
  uint64_t dead = FindRenewal().extent == kNoExtent ? 0 : TombstoneBytes();
  for (const Extent& extent : Active()) {
    if (!extent.kept) dead += Footprint(extent.superseded);
    if (extent.state != ExtentState::kSealed || extent.kept) continue;
    dead += extent.use.dead_bytes;
  }
  return dead;
}

uint32_t ExtentMap::Deficit() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  // If callers may have to wait soon, merge works while it can free a whole extent, regardless of the number of free
  // extents.
  const bool tight = !FitsManyAhead() || IsLowOnSpaceLocked();
  const bool worth = tight ? DeadBytesLocked() >= geometry_.extent_bytes : HasTooManyTombstones();
  const uint32_t least = worth ? 1 : 0;
  const uint32_t free = FreeLocked();
  return std::max({least, std::max(free, WantedFreeLocked()) - free, MissingForReuse()});
}

double ExtentMap::Lag() const {
  const double deficit = Deficit();
  const std::lock_guard<std::mutex> lock(mutex_);
  // A large volume wants many free extents, but merge must not fall behind by as many (D39).
  const double spread = static_cast<double>(MissingForReuse()) / kFullLagExtents;
  return std::min(1.0, std::max(deficit / wanted_free_, spread));
}

// Rewriting the decided records of this extent frees space in other extents. Returns how much, as a share of one
// extent.
double ExtentMap::SupersededShare(const Extent& extent) const {
  if (extent.kept || extent.stuck_at != 0) return 0;
  return rule_.Share(Footprint(extent.superseded));
}

// The cost-benefit rule of log-structured file systems (Rosenblum and Ousterhout, 1992): gain times age, divided by the
// cost of reading the extent and writing its live records. Age is the number of extents opened since.
Victim ExtentMap::PickVictim() {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (writable_ == 0 || IsFutile()) return {};
  uint64_t newest = 1;
  for (const Extent& extent : Active()) newest = std::max(newest, extent.generation);
  Victim best;
  const Renewal renewal = FindRenewal();
  double best_score = -1;
  double most_gain = 0;
  for (uint32_t extent = 0; extent < active_; ++extent) {
    const Extent& it = extents_[extent];
    const double gain = Gain(it) + (extent == renewal.extent ? renewal.gain : 0);
    if (!IsMovable(it) || gain <= kMinGain || IsRead(it)) continue;
    const double live = LiveShare(it);
    const double age = 1 + static_cast<double>(newest - it.generation) / geometry_.extent_blocks();
    const double score = gain * age / (1 + live);
    most_gain = std::max(most_gain, gain);
    if (score <= best_score) continue;
    best_score = score;
    best = {extent, live};
  }
  // Rewriting decided records frees space only in a second step, and many superseded records would soon die without it.
  // So rewriting is considered only if callers have to wait, or if there is no other gain. The rewritten records may
  // need slightly more than one free extent.
  double most = best.extent == kNoExtent ? kMinSuperseded : std::max(kMinSuperseded, 4 * most_gain);
  const bool may_pay = FreeLocked() > kMinFreeForSuperseded && (best.extent == kNoExtent || IsLowOnSpaceLocked());
  for (uint32_t extent = 0; may_pay && extent < active_; ++extent) {
    const Extent& it = extents_[extent];
    const double share = SupersededShare(it);
    if (it.state != ExtentState::kSealed || IsRead(it) || share <= most) continue;
    most = share;
    best = {extent, LiveShare(it)};
  }
  return best.extent == kNoExtent ? best : BeginVictim(best.extent);
}

Victim ExtentMap::PickOldest() {
  const std::lock_guard<std::mutex> lock(mutex_);
  const uint32_t oldest = OldestExtent();
  const bool possible =
      writable_ > 0 && oldest != kNoExtent && IsMovable(extents_[oldest]) && !IsRead(extents_[oldest]);
  return possible ? BeginVictim(oldest) : Victim{};
}

// Dead space counts only where it is worth a merge.
Victim ExtentMap::PickFailing(uint32_t extent) {
  const std::lock_guard<std::mutex> lock(mutex_);
  const Extent& failing = extents_[extent];
  if (writable_ == 0 || failing.state != ExtentState::kSealed) return {};
  double available = FreeLocked() + static_cast<double>(FreeInOpenExtent()) / geometry_.extent_blocks();
  for (const Extent& it : Active()) {
    if (&it != &failing && IsMovable(it) && Gain(it) > kMinGain) available += Gain(it);
  }
  return available >= WantedFreeLocked() + LiveShare(failing) ? BeginVictim(extent) : Victim{};
}

bool ExtentMap::IsEvacuated(uint32_t extent) const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return extents_[extent].live.count == 0 || extents_[extent].stuck_at != 0;
}

// True if the space level stays below `hard` even when the open extent is full.
bool ExtentMap::FitsWithoutOpenExtent() const {
  const uint32_t free = FreeLocked();
  if (free < kReservedExtents || HeadroomWith(0) < margin_bytes_ + ReserveBytes()) return false;
  return FitsInto(LowSpaceNeed(), 0, free - kReservedExtents) && FitsInto(ManyAheadNeed(), 0, free - kReservedExtents);
}

bool ExtentMap::CanSpareOpenExtent() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return FitsWithoutOpenExtent();
}

// What is reserved already must fit into extents that are fully allocated (D25).
bool ExtentMap::GiveUpOpenExtent() {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (!FitsWithoutOpenExtent() || !FitsInto({}, 0, free_ - incomplete_)) return false;
  free_blocks_ = 0;
  return true;
}

Victim ExtentMap::BeginVictim(uint32_t extent) {
  ++extents_[extent].reads;
  victim_ = extent;
  victim_bytes_ = extents_[extent].use.live_bytes;
  return {extent, LiveShare(extents_[extent])};
}

bool ExtentMap::IsShortOfExtents() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return IsShortLocked() || MissingForReuse() > 0;
}

// Merge can wait if only one free extent is missing, and if it does not work to keep a growing file small. Space that
// waiting copies have reserved counts as used.
bool ExtentMap::CanMergeWait() const {
  return FreeLocked() + 1 == WantedFreeLocked() && MissingForReuse() == 0 && FitsWithoutOpenExtent();
}

// The schedule empties the extent evenly while the open one fills. So almost every run finds copies for its padding.
uint64_t ExtentMap::DueCopyBytes() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  const uint64_t spare = geometry_.data_blocks() / kSpareShare;
  if (victim_ == kNoExtent || free_blocks_ <= spare || !CanMergeWait()) return UINT64_MAX;
  const uint64_t may_remain = victim_bytes_ * (free_blocks_ - spare) / (geometry_.data_blocks() - spare);
  const uint64_t live = extents_[victim_].use.live_bytes;
  return live - std::min(live, may_remain);
}

void ExtentMap::EndVictim(uint32_t extent, bool stuck) {
  const std::lock_guard<std::mutex> lock(mutex_);
  Extent& it = extents_[extent];
  PLOGDB_ASSERT(it.reads > 0 && victim_ == extent, "D10");
  --it.reads;
  victim_ = kNoExtent;
  ++attempts_;
  if (stuck) it.stuck_at = static_cast<uint32_t>(it.live.count) + 1;
  MaybeFree(&it);
}

bool ExtentMap::SweepPays(uint64_t generations) const {
  if (tombstones_ == nullptr) return false;
  const std::lock_guard<std::mutex> lock(mutex_);
  if (AreTombstonesUrgent()) return generations_ > generations;
  const bool lacks_space = FreeLocked() <= kReservedForDeletions;
  const uint64_t least = lacks_space ? 1 : std::max<uint64_t>(1, active_ / kSweepsPerRound);
  return generations_ >= generations + least && HasTombstoneForEach(kLeastTombstoneShare);
}

}  // namespace plogdb
