// The one count of what records take on the disk. It divides the payload of an extent's blocks into three parts:
//
//   live  current records, with their entries in directories, the summary and echoes (their "listing")
//   gaps  padding and unused end, as far as copies of these records would leave them again
//   dead  the rest, which merge frees
//
// The listing of a single record is not known: a summary omits what a key shares with the one before, and echoes are
// optional. So each record has an expected listing, and each extent scales that to what it really holds.
#pragma once

#include <cstdint>

#include "format/extent_fill.h"
#include "format/format.h"

namespace plogdb {

struct ExtentUse {
  uint64_t live_bytes = 0;
  uint64_t gap_bytes = 0;
  uint64_t dead_bytes = 0;
};

// What stays the same about an extent while its records die.
struct ExtentLayout {
  double listing_scale = 1;    // real bytes for each expected one
  uint32_t written_bytes = 0;  // of all records, with their listing
  uint32_t padding_bytes = 0;  // of all runs, with their heads
  // The padding, and the space between the last run and the summary, as far as merge cannot avoid them.
  uint32_t lasting_padding_bytes = 0;
  uint32_t lasting_tail_bytes = 0;
};

class SpaceRule {
 public:
  SpaceRule(const Geometry& geometry, bool echoes)
      : extent_bytes_(uint64_t{geometry.data_blocks()} * kPayloadBytes), echoes_(echoes) {}

  // The payload of an extent.
  uint64_t extent_bytes() const { return extent_bytes_; }
  double Share(uint64_t bytes) const { return static_cast<double>(bytes) / static_cast<double>(extent_bytes_); }

  ExtentLayout LayoutOf(const ExtentFill& fill) const;
  // The end of an open extent is free, so it belongs to none of the three parts.
  ExtentUse UseOf(const ExtentLayout& layout, const RecordTally& live, bool is_sealed) const;
  uint64_t Footprint(const RecordTally& records, double listing_scale) const;
  // The scale with which `records` have this footprint.
  double ScaleOf(const RecordTally& records, uint64_t footprint) const;

 private:
  uint64_t ExpectedListing(const RecordTally& records) const;

  const uint64_t extent_bytes_;
  const bool echoes_;
};

}  // namespace plogdb
