// Reads all extents with live records again and again, at a limited rate, and checks blocks and live records (D19). It
// reports an extent with missing records, and the examiner then looks for them.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>

#include "background/intact_records.h"
#include "base/align.h"
#include "base/rate_limiter.h"
#include "format/record_walker.h"
#include "include/block_device.h"
#include "index/key_index.h"
#include "space/extent_map.h"
#include "write/writer.h"

namespace plogdb {

struct ScrubStats {
  uint64_t passes = 0;
  uint64_t bytes = 0;
  uint64_t records = 0;  // live and intact
};

// Not thread-safe.
class Scrubber {
 public:
  Scrubber(const VolumeWriter* writer, KeyIndex* index)
      : writer_(writer), volume_(writer->volume()), index_(index), walker_(volume_) {}

  void SetOptions(const ScrubOptions& options) {
    quiet_until_us_ = 0;
    rate_ = options.bytes_per_second;
    bytes_.SetRate(rate_);
  }

  // If an extent has live records that were not found intact, returns those that were.
  std::optional<IntactRecords> TakeDamaged() { return std::exchange(damaged_, std::nullopt); }

  // Reads at most one chunk. False when there is nothing to do before *due_us.
  bool Step(uint64_t now_us, uint64_t* due_us);
  void Stop();

  const ScrubStats& stats() const { return stats_; }

 private:
  bool BeginPass(uint64_t now_us);
  bool NextExtent();
  void ReadChunk();
  void End();

  const VolumeWriter* const writer_;
  const VolumeParts volume_;
  KeyIndex* const index_;
  RecordWalker walker_;
  AlignedBuffer buffer_;
  RateLimiter bytes_{0};
  uint64_t rate_ = 0;
  uint32_t next_extent_ = 0;
  uint32_t extent_ = kNoExtent;  // being read; merge cannot reuse it meanwhile
  uint32_t next_block_ = 0;
  uint32_t live_before_ = 0;
  uint32_t found_ = 0;
  std::optional<IntactRecords> intact_;  // of extent_
  std::optional<IntactRecords> damaged_;
  uint64_t rest_until_us_ = 0;      // after a pass, or after a slow failure
  uint64_t bytes_before_pass_ = 0;  // written to the volume before the last pass began
  uint64_t quiet_until_us_ = 0;     // if little is written, no pass begins before this time
  ScrubStats stats_;
};

}  // namespace plogdb
