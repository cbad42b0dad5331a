// Frees extents of one volume (D10, D11). It takes the extent with the highest gain for its cost, and passes the live
// records to the writer, which copies them in the runs of the callers. The extent becomes free like any other, when no
// record in it is live. That happens only after all copies are durable.
//
// Merge reads in proportion to what callers write, within the limits of the options, or without limits when callers
// wait for space.
#pragma once

#include <cstdint>
#include <deque>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/align.h"
#include "base/rate_limiter.h"
#include "format/record_walker.h"
#include "include/block_device.h"
#include "index/key_index.h"
#include "space/extent_map.h"
#include "write/writer.h"

namespace plogdb {

struct MergeStats {
  uint64_t bytes_read = 0;
  uint64_t extents = 0;  // emptied
};

// Not thread-safe.
class Merger {
 public:
  Merger(VolumeWriter* writer, KeyIndex* index)
      : volume_(writer->volume()), index_(index), writer_(writer), walker_(volume_) {}

  void SetOptions(const MergeOptions& options, uint64_t now_us);

  // Returns an extent whose remaining records must be examined, or kNoExtent.
  uint32_t TakeDamaged() { return std::exchange(damaged_, kNoExtent); }

  // Empties the extent although that may free nothing, if it has a bad block (D43).
  void Evacuate(uint32_t extent) { failing_.insert(extent); }

  // Reads at most one chunk. `allowed`: the options permit merge now; a store that is low on space merges even if they
  // do not. `waiting`: callers wait for space. False when there is nothing to do before *due_us.
  bool Step(uint64_t now_us, bool allowed, bool waiting, uint64_t* due_us);

  // Releases the present extent.
  void Stop();

  bool busy() const { return victim_.extent != kNoExtent; }
  const MergeStats& stats() const { return stats_; }

 private:
  bool MayRead(uint64_t now_us, uint64_t* due_us);
  void UpdateCredit(uint64_t now_us);
  bool Begin(uint64_t now_us, bool waiting, uint64_t* due_us);
  Victim PickFailing(uint64_t now_us, uint64_t* due_us);
  void Start(Victim victim, bool walks);
  bool ShouldWalk() const;
  void WalkIndex();
  void TakeFromIndex(const KeyEntry& entry);
  UnitOp* Add(UnitOpKind kind, std::string_view key, uint64_t hash, const StoredRecord& record, ValueRef value);
  void ReadChunk();
  uint64_t OldestWatermark() const;
  void Take(const ParsedRecord& record);
  bool HandOver();
  void End();
  uint64_t ChunkBytes() const;

  const VolumeParts volume_;
  KeyIndex* const index_;
  VolumeWriter* const writer_;
  RecordWalker walker_;
  AlignedBuffer buffer_;

  Victim victim_;
  std::set<uint32_t> failing_;  // extents to evacuate
  bool evacuates_ = false;      // the victim was picked as one of them
  uint64_t resume_us_ = 0;      // after a slow failure
  double live_ = 0;             // live share of the latest extent
  uint32_t next_block_ = 0;
  bool second_pass_ = false;
  std::deque<BatchUnit> copies_;  // copies that the writer does not have yet
  bool walking_ = false;          // merge is walking the index to copy cached values
  uint64_t cursor_ = 0;
  uint64_t walked_cached_ = 0;
  uint64_t walked_uncached_ = 0;
  uint32_t reads_before_walk_ = 0;                            // extents to read before the cache is tried again
  std::vector<std::pair<std::string, uint64_t>> tombstones_;  // to be dropped
  RateLimiter bytes_{0};
  RateLimiter operations_{0};
  bool urgent_ = false;       // callers wait for space, or soon will
  bool seeks_ = false;        // a rotating disk
  uint64_t chunk_bytes_ = 0;  // size of the next read
  // Bytes that merge may read, earned by what callers write. Negative after an extent was emptied from the cache.
  double credit_ = 0;
  double credit_per_run_ = 0;  // recently
  uint64_t runs_ = 0;
  uint64_t callers_bytes_ = 0;
  uint64_t last_caller_us_ = 0;
  uint64_t oldest_watermark_ = 0;
  uint32_t damaged_ = kNoExtent;
  MergeStats stats_;
};

}  // namespace plogdb
