// Overwrites bad blocks, so that the disk replaces their sectors (D43). It writes only where a run could be written:
// behind the last run of the open extent, and in the next extent. Recovery expects any bytes there.
#pragma once

#include <cstdint>
#include <optional>

#include "device/tracked_device.h"
#include "space/extent_map.h"
#include "write/space_preparer.h"

namespace plogdb {

// For the thread that drives the writer, between two runs.
class BlockPatcher {
 public:
  explicit BlockPatcher(const VolumeParts& volume) : volume_(volume) {}

  // When the writer should look at the bad blocks again. No event shows that their extent has become free.
  uint64_t due_us() const { return volume_.device->has_bad_blocks() ? look_us_ : UINT64_MAX; }
  void Rest(uint64_t now_us);

  // Overwrites some blocks. Returns false if there are none left.
  bool Patch(const WritePosition& at);
  // True if runs of the open extent have a bad block.
  bool HasBadRuns(const WritePosition& at) const;
  // Returns a free extent with blocks to patch, which should become the next one, or kNoExtent.
  uint32_t FindFreeExtent() const;

 private:
  std::optional<BlockSpan> FirstUnpatched(uint32_t extent, uint32_t from) const;

  const VolumeParts volume_;
  BlockSet patched_;  // if one of them fails again, a second patch would only cause a third failure
  uint64_t look_us_ = 0;
};

}  // namespace plogdb
