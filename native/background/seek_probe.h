// Finds out whether a disk has to seek, before callers' reads show it (D30). Each probe reads one block of a sealed
// extent, far from the one before. Nobody looks at the block, so no extent is held.
#pragma once

#include <cstdint>
#include <vector>

#include "base/align.h"
#include "base/clock.h"
#include "read/arm.h"
#include "space/extent_map.h"

namespace plogdb {

// Not thread-safe.
class SeekProbe {
 public:
  explicit SeekProbe(const VolumeParts& volume) : volume_(volume) {}

  // Returns false if it has read nothing.
  bool Step(const Clock& clock, Arm* arm, AlignedBuffer* buffer) {
    const uint64_t began_us = clock.Now();
    if (done_ == kProbes || arm->is_measured()) return false;
    if (extents_.empty() && began_us >= next_look_us_) {
      next_look_us_ = began_us + kLookUs;
      extents_ = volume_.extents->LiveByAge();
      if (!extents_.empty()) extents_.pop_back();  // the end of the newest one was never written
    }
    if (extents_.empty()) return false;
    const uint32_t turn = done_++ * kStride % kProbes;
    const uint32_t block = volume_.geometry.first_data_block(extents_[turn * extents_.size() / kProbes]) +
                           volume_.geometry.data_blocks() / kProbes * turn;
    buffer->Reserve(kBlockBytes);
    (void)volume_.device->Read(uint64_t{block} * kBlockBytes, buffer->first(kBlockBytes));
    arm->NoteRead(block, kBlockBytes, clock.Now() - began_us);
    return true;
  }

 private:
  static constexpr uint32_t kProbes = 12;
  static constexpr uint32_t kStride = 5;  // coprime to kProbes
  static constexpr uint64_t kLookUs = 1'000'000;

  const VolumeParts volume_;
  std::vector<uint32_t> extents_;
  uint32_t done_ = 0;
  uint64_t next_look_us_ = 0;
};

}  // namespace plogdb
