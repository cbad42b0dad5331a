// Fills the cache with the current values of one volume, in the order of the disk (D29). It evicts nothing. A record
// that fails a check stays uncached, so its first read reports the damage (D16).
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <thread>
#include <vector>

#include "base/align.h"
#include "format/record_walker.h"
#include "index/key_index.h"
#include "space/extent_map.h"

namespace plogdb {

// Not thread-safe.
class CacheLoader {
 public:
  CacheLoader(const VolumeParts& volume, KeyIndex* index) : volume_(volume), index_(index), walker_(volume_) {}

  ~CacheLoader() { Join(); }

  void Begin();
  bool busy() const { return !extents_.empty(); }
  // Reads at most `bytes`. `busy` must be true. With `overlaps`, another thread caches their values during the next
  // read, which takes about as long.
  void Step(uint64_t bytes, bool overlaps);
  // Ends the load, and frees its memory.
  void End();

  // The share of the extents that was read, from 0 to 1.
  double progress() const;

 private:
  void Take(uint32_t first, std::span<const uint8_t> blocks);
  void Join();

  const VolumeParts volume_;
  KeyIndex* const index_;
  RecordWalker walker_;
  std::vector<uint32_t> extents_;  // the last one is being read
  size_t all_extents_ = 0;
  uint32_t blocks_read_ = 0;  // of that extent
  std::array<AlignedBuffer, 2> buffers_;
  size_t steps_ = 0;
  std::thread taker_;  // owns walker_, fits_ and one buffer while it runs
  bool fits_ = true;
};

}  // namespace plogdb
