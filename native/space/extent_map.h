// The extents of one volume: their states, live records and readers, the space reserved for queued batches (D12), and
// the choice of the extent that merge empties next (D10). A sealed extent becomes free when it has neither a live
// record nor a reader. Before the writer reuses it, a durable run must name it as the next extent (D3). A "unit" is a
// part of a batch, or a group of merge's copies, that is written in one run.
#pragma once

#include <algorithm>
#include <cstdint>
#include <mutex>
#include <optional>
#include <span>
#include <unordered_map>
#include <vector>

#include "device/tracked_device.h"
#include "format/format.h"
#include "include/store.h"
#include "space/extent_use.h"
#include "space/tombstone_total.h"

namespace plogdb {

// An extent passes through these states in order, and then becomes free again. Runs are written to the open extent, and
// name the next one.
enum class ExtentState : uint8_t { kFree, kNext, kOpen, kSealed };

// The number of bytes that callers may have decided to write before they see that IsOutOfSpace has become true.
inline constexpr uint64_t kAheadBytes = uint64_t{1} << 20;

// Each class must leave some free extents to the classes after it, so that deletions and merge can always free space
// (D12).
enum class SpaceClass : uint8_t { kOrdinary = 0, kSmall = 1, kDeletions = 2, kMerge = 3 };
inline constexpr uint32_t kReservedExtents = 4;       // free extents that ordinary writes must leave
inline constexpr uint32_t kReservedForDeletions = 2;  // free extents that small values must leave
inline constexpr uint32_t kReservedForMerge = 1;      // free extents that deletions must leave

// The space that a batch takes on a volume in the worst case.
struct SpaceNeed {
  uint64_t blocks = 0;
  // A caller's unit is never split, so an extent can end with this many unused blocks.
  uint64_t largest_unit_blocks = 0;
  uint64_t directory_bytes = 0;
  uint64_t summary_bytes = 0;
  uint64_t units = 1;
  SpaceClass space_class = SpaceClass::kOrdinary;

  void Add(const SpaceNeed& more) {
    blocks += more.blocks;
    largest_unit_blocks = std::max(largest_unit_blocks, more.largest_unit_blocks);
    directory_bytes += more.directory_bytes;
    summary_bytes += more.summary_bytes;
    units += more.units;
  }
};

// The blocks of a growing file that are allocated next (D25).
struct AllocationStep {
  uint32_t extent = 0;
  uint32_t from = 0;  // first block, counted from the start of the extent
  uint32_t blocks = 0;
};

// A sealed extent for merge to empty.
struct Victim {
  uint32_t extent = kNoExtent;
  double live = 0;  // share that must be copied, 0 to 1
};

// Records that became live or dead in one extent.
struct LiveChange {
  uint32_t extent = 0;
  RecordTally records;
};

// Thread-safe.
class ExtentMap {
 public:
  // `tombstones`: the totals of the whole store, which has `volumes` volumes; null ignores tombstones. `grows`: the
  // volume is a file whose space is allocated in steps (D25). `is_replica`: the volume keeps a margin (D12), and has
  // echoes (D27).
  explicit ExtentMap(const Geometry& geometry, const TombstoneTotal* tombstones = nullptr, size_t volumes = 1,
                     bool grows = false, bool is_replica = false);

  // For recovery. `kept`: the extent contains evidence of a loss and is never freed.
  void Restore(uint32_t extent, ExtentState state, bool kept);
  void SetGeneration(uint32_t extent, uint64_t generation, uint64_t watermark);
  // Marks an extent whose contents are unknown, but may be readable again at the next opening. Until the extent is
  // reused, no tombstone can be dropped, and merge does not try to remove any (D13).
  void SetUnreadable(uint32_t extent);
  bool IsOpen(uint32_t extent) const;
  bool IsSealed(uint32_t extent, uint64_t generation) const;
  // Chooses the next extent, or returns kNoExtent if none is free. The free extent with the oldest generation comes
  // first, because its obsolete records prevent tombstones from being dropped (D13). Extents that were never written
  // come last. `present` is the next extent so far, if any. It is replaced only if it is not fully allocated and
  // another free extent is, or by `wanted`, for which IsCompleteAndFree must be true.
  uint32_t ChooseNext(uint32_t present = kNoExtent, uint32_t wanted = kNoExtent);
  // True if the extent is fully allocated and free, and is not the next one.
  bool IsCompleteAndFree(uint32_t extent) const;
  void Open(uint32_t extent);
  void Seal(uint32_t extent);
  void Keep(uint32_t extent);
  void FreeIfDead(uint32_t extent);

  // A record becomes live when it is durable, and dead when its replacement is durable.
  void AddLive(uint32_t block, const RecordTally& records) { AddLive(LiveChange{geometry_.extent_of(block), records}); }
  void AddLive(const LiveChange& change);
  void ReleaseLive(uint32_t block, const RecordTally& records) {
    (void)ReleaseLive(LiveChange{geometry_.extent_of(block), records});
  }
  bool ReleaseLive(const LiveChange& change);  // true when the extent became free
  // All that the present generation of the extent has got so far.
  void SetFill(uint32_t extent, const ExtentFill& fill);

  // An extent with a reader is not freed (D10).
  void PinForRead(uint32_t block);
  void UnpinForRead(uint32_t block);

  // Whatever Reserve accepts will fit, however the writer arranges it in runs (D12).
  bool Reserve(const SpaceNeed& need);
  // For optional data: reserves only if the level stays below `hard`, and never waits for merge or an allocation.
  bool ReserveSpare(const SpaceNeed& need);
  void Unreserve(const SpaceNeed& need);
  // The writer reports the free blocks of the open extent, excluding those for its summary. It also reports the size of
  // the directory that the next run must contain.
  void SetFreeBlocks(uint32_t free_blocks, uint64_t next_directory_bytes);
  // True when `need` fits, or may fit after merge has freed space.
  bool CouldFit(const SpaceNeed& need) const;
  bool IsOutOfSpace() const;
  bool IsLowOnSpace() const;
  uint64_t Headroom() const;

  // For a volume that grows: the first `blocks` of the extent are allocated.
  void SetAllocated(uint32_t extent, uint32_t blocks);
  uint32_t AllocatedBlocks(uint32_t extent) const;
  bool IsAllocated(uint32_t extent) const { return AllocatedBlocks(extent) == geometry_.extent_blocks(); }
  // Free space of the file system.
  void SetSpare(uint64_t bytes);
  // Returns the blocks to allocate next. Returns nothing if enough is allocated ahead of the writer, unless `always` is
  // set.
  std::optional<AllocationStep> NextAllocation(bool always);
  // True if some extent can be opened and written to its end.
  bool HasCompleteFree() const;
  // True when a batch waits for NextAllocation.
  bool AwaitsAllocation() const;

  // Number of extents that merge should free; 0 = none.
  uint32_t Deficit() const;
  uint32_t wanted_free() const { return wanted_free_; }
  // How far merge is behind, from 0 to 1.
  double Lag() const;
  // The extents that merge and scrub work on: all of a small volume, else those up to the highest that was ever in use.
  uint32_t active_extents() const;
  // Free space that the file system must have, so that a new volume that grows accepts writes.
  static uint64_t BytesToStart(const Geometry& geometry) {
    return uint64_t{WantedFree(geometry) + 1} * geometry.extent_bytes;
  }
  SpaceLevel Level() const;
  // Returns the extent with the best ratio of gain to cost. It counts as being read until EndVictim.
  Victim PickVictim();
  // Like PickVictim, but returns the oldest extent. Used when a store has enough space, but too many tombstones (D13).
  Victim PickOldest();
  // Like PickVictim, for an extent with a bad block. It may never become free, so the volume must be able to do without
  // the space of the copies (D43).
  Victim PickFailing(uint32_t extent);
  // True if merge has nothing to move out of the extent: it is empty, or the rest of its records cannot be moved.
  bool IsEvacuated(uint32_t extent) const;
  // True if the volume can do without the rest of the open extent.
  bool CanSpareOpenExtent() const;
  // If it can, batches no longer count on that space, and the writer must seal the extent.
  bool GiveUpOpenExtent();
  bool IsShortOfExtents() const;
  // True if tombstones hold memory that new keys need (D37).
  bool HoldsNeededMemory() const;
  // Returns how many bytes of copies merge must write now to stay on schedule (D11). Returns UINT64_MAX if there is no
  // schedule, so that no copy waits.
  uint64_t DueCopyBytes() const;
  // `stuck`: live records could not be moved. The extent is not picked again until it has fewer of them.
  void EndVictim(uint32_t extent, bool stuck);
  // True when the open extent should be sealed early: merge needs its records to free space, or free extents must be
  // reused soon, or the file system has no space for the rest of the extent.
  bool SealWanted() const;
  // Counts records that became obsolete because a key was written again or deleted, not because merge copied them.
  void NoteDead(const RecordTally& records);
  // Adjusts the superseded records per extent. A superseded record counts for the extent of the key's upper
  // record, because merge frees it by rewriting that upper record (D5).
  void ChangeSuperseded(const std::unordered_map<uint32_t, RecordTally>& changes);
  void AddSuperseded(uint32_t block, const RecordTally& record);

  uint32_t LiveRecords(uint32_t extent) const;
  uint64_t LiveRecords() const;
  // The extents with live records, the oldest first.
  std::vector<uint32_t> LiveByAge() const;
  // True when the extent has live records. Scrub then counts as a reader of the extent until EndScrub, but merge may
  // still empty the extent.
  bool BeginScrub(uint32_t extent);
  void EndScrub(uint32_t extent);

  // Returns the lowest watermark of any generation that is still on the disk. A tombstone with an LSN up to this
  // watermark can be dropped (D13).
  uint64_t OldestWatermark() const;
  // Number of generations begun since the store was opened.
  uint64_t generations() const;
  // True if it is worth visiting all keys to drop tombstones. `generations` is the value of generations() at the last
  // such visit.
  bool SweepPays(uint64_t generations) const;

  void AddStats(StoreStats* stats) const;

 private:
  friend class StoreProbe;  // lets tests check the accounts (native/test/search/store_probe.h)

  struct Extent {
    ExtentState state = ExtentState::kFree;
    bool kept = false;      // contains evidence of a loss
    uint32_t stuck_at = 0;  // 1 + number of live records that merge could not move; 0 = never stuck
    uint32_t reads = 0;
    bool scrubbed = false;  // scrub is one of the readers
    RecordTally live;
    ExtentLayout layout;
    ExtentUse use;            // follows from these two
    RecordTally superseded;   // see ChangeSuperseded
    uint64_t generation = 0;  // 0: never written, or unreadable
    bool unreadable = false;
    uint64_t watermark = 0;         // of its first run; all its records but merge's copies have higher LSNs (D13)
    uint32_t allocated_blocks = 0;  // from the start
  };

  // The oldest extent. Emptying it brings tombstones closer to their removal. `gain` is the credit for this progress,
  // as a share of an extent. It is added to the gain from the extent's own dead space.
  struct Renewal {
    uint32_t extent = kNoExtent;
    double gain = 0;
  };

  static uint32_t WantedFree(const Geometry& geometry);
  std::span<const Extent> Active() const { return std::span(extents_).first(active_); }
  void Activate(uint32_t extent) { active_ = std::max(active_, extent + 1); }
  void CountFree(const Extent& extent, int change);
  bool IsComplete(const Extent& extent) const { return extent.allocated_blocks == geometry_.extent_blocks(); }
  uint32_t FreeLocked() const;
  uint64_t FreeInOpenExtent() const;
  uint64_t AllocatedInOpenExtent() const;
  bool FitsOpenExtent(const SpaceNeed& need) const;
  bool FitsAllocated(const SpaceNeed& need) const;
  bool IsOpenExtentStuck() const;
  uint64_t AllocatedAhead() const;
  uint64_t WantedAhead() const;
  uint64_t DirectoryBlocks(const SpaceNeed& need) const;
  bool FitsInto(const SpaceNeed& need, uint64_t open_blocks, uint64_t free_extents) const;
  uint32_t FindFree(bool complete) const;
  uint32_t MissingForReuse() const;
  bool MaybeFree(Extent* extent);
  uint64_t TombstoneBytes() const;
  bool HasTombstoneForEach(uint64_t records) const;
  bool AreTombstonesUrgent() const;
  bool HasTooManyTombstones() const;
  uint32_t OldestExtent() const;
  Renewal FindRenewal() const;
  void NoteChange(uint64_t bytes);
  void Recount(Extent* extent);
  uint64_t Footprint(const RecordTally& records) const;
  bool Fits(const SpaceNeed& need) const;
  SpaceNeed LowSpaceNeed() const;
  SpaceNeed ManyAheadNeed() const;
  bool FitsManyAhead() const;
  uint64_t HeadroomWith(uint64_t open_blocks) const;
  uint64_t HeadroomLocked() const;
  uint64_t ReserveBytes() const;
  uint32_t WantedFreeLocked() const;
  bool HoldsReserve(const Extent& open) const;
  bool IsLowOnSpaceLocked() const;
  bool IsOutOfSpaceLocked() const;
  uint64_t DeadBytesLocked() const;
  double LiveShare(const Extent& extent) const { return std::min(1.0, rule_.Share(extent.use.live_bytes)); }
  // The share of an extent that is freed by copying its live records.
  double Gain(const Extent& extent) const { return rule_.Share(extent.use.dead_bytes); }
  bool IsMovable(const Extent& extent) const;
  static bool IsRead(const Extent& extent) { return extent.reads > (extent.scrubbed ? 1u : 0u); }
  double SupersededShare(const Extent& extent) const;
  bool IsShortLocked() const { return FreeLocked() < WantedFreeLocked() || !FitsManyAhead() || IsLowOnSpaceLocked(); }
  Victim BeginVictim(uint32_t extent);
  bool FitsWithoutOpenExtent() const;
  bool CanMergeWait() const;
  bool EarlySealWanted() const;
  bool SealWantedLocked() const;
  bool CanReclaimLocked() const;
  // Tombstones can take two rounds over all extents: one that allows to drop them, and one that frees their space.
  bool IsFutile() const { return attempts_ > 2 * extents_.size(); }

  const Geometry geometry_;
  const SpaceRule rule_;
  const TombstoneTotal* const tombstones_;
  const size_t volumes_;
  const bool grows_;
  const uint64_t margin_bytes_;  // of a replica, for the values that are under way when it becomes low on space
  const uint32_t wanted_free_;
  mutable std::mutex mutex_;  // guards all below
  std::vector<Extent> extents_;
  uint32_t active_;  // all extents from this one on are free, and were never written
  uint64_t allocated_blocks_;
  uint32_t free_ = 0;        // in state kFree or kNext
  uint32_t incomplete_ = 0;  // extents in free_ that are not fully allocated
  uint32_t open_ = kNoExtent;
  uint32_t next_ = kNoExtent;
  uint64_t spare_bytes_ = UINT64_MAX;
  std::optional<SpaceNeed> awaited_;  // a reservation that was refused only because too little is allocated
  uint64_t peak_blocks_ = 0;          // blocks to allocate ahead: twice the peak of the callers' reservations
  uint32_t writable_ = 0;             // in state kOpen or kNext; without one, no run can name a next extent any more
  uint32_t victim_ = kNoExtent;       // the extent that merge is emptying
  uint64_t victim_bytes_ = 0;         // footprint of its live records when merge began
  uint64_t generations_ = 0;
  // Merge picks extents by their dead bytes, and so comes to rest by itself. But it can fail to empty them, or to drop
  // tombstones. `attempts_` counts the extents that it has worked on since callers last changed much (see IsFutile).
  uint64_t attempts_ = 0;
  uint64_t changed_bytes_ = 0;
  uint64_t freed_ = 0;
  RecordTally live_;
  uint64_t live_bytes_ = 0;  // the footprint of live_
  uint64_t free_blocks_ = 0;
  uint64_t next_directory_bytes_ = 0;
  SpaceNeed reserved_{.units = 0};
  uint64_t copy_blocks_ = 0;  // the part of reserved_ that is for merge's copies
};

// A volume, for the parts of the engine that work on it.
struct VolumeParts : VolumePlace {
  TrackedDevice* device = nullptr;
  ExtentMap* extents = nullptr;
  Superblock* super = nullptr;  // after the opening, only for the thread that drives the writer

  bool Has(uint64_t key_hash) const { return VolumeOfKey(key_hash, count) == number; }
};

}  // namespace plogdb
