// Drops the tombstones of one volume for which no older record of the key is left on the disk (D13). The sweep walks
// the index, so it neither reads nor writes the disk. The extents of these tombstones then have less live data for
// merge to copy.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "index/key_index.h"
#include "space/extent_map.h"

namespace plogdb {

// Removes a tombstone from memory. Nothing happens if it is not current.
void DropTombstone(std::string_view key, uint64_t lsn, KeyIndex* index, ExtentMap* extents);

// Not thread-safe.
class TombstoneSweep {
 public:
  TombstoneSweep(const VolumeParts& volume, KeyIndex* index) : volume_(volume), index_(index) {}

  // Visits a few thousand keys. False when there is nothing to do.
  bool Step();

 private:
  bool Begin();

  const VolumeParts volume_;
  KeyIndex* const index_;
  uint64_t cursor_ = kIterationEnd;
  uint64_t oldest_watermark_ = 0;  // of the present or latest sweep
  uint64_t generations_ = 0;       // number of extent generations begun before that sweep
  std::vector<std::pair<std::string, uint64_t>> dropped_;
};

}  // namespace plogdb
