// Prepares the space ahead of the writer. In a file that grows, it allocates that space in steps (D25). Then it fills
// it with zeros, because the first write to a block changes file system metadata, which makes the flush slower (D1).
#pragma once

#include <cstdint>
#include <vector>

#include "base/align.h"
#include "format/format.h"
#include "include/block_device.h"
#include "space/extent_map.h"

namespace plogdb {

// Where the writer is.
struct WritePosition {
  uint32_t extent = kNoExtent;  // the open one
  uint32_t next_block = 0;
  uint32_t next_extent = kNoExtent;  // named by a durable run
};

// Not thread-safe.
class SpacePreparer {
 public:
  // `untouched`: by extent within the reach, true if nothing was ever written there.
  SpacePreparer(const VolumeParts& volume, const WritePosition& start, std::vector<bool> untouched);

  // Allocates the next step if too little is allocated ahead of the writer. Sets `*changed` if batches that wait for
  // space must be checked again: they may fit now, or the file system has become full. A full file system is no error:
  // later calls try again, once a second.
  Status Allocate(uint64_t now_us, bool* changed);
  // Returns the time at which Allocate must be called again, even if nothing is written until then.
  uint64_t due_us() const { return volume_.device->grows() ? look_us_ : UINT64_MAX; }
  // Allocates the blocks up to `end` for a run without reserved space. False: the file system is full.
  bool Ensure(uint32_t extent, uint32_t end);

  // True if the next extent still lacks zeros.
  bool ZeroFillWanted(const WritePosition& at) const;
  // Writes the next portion of zeros, if one is due, and adds its length to `*bytes`. When `idle`, the pace is
  // unlimited. Otherwise filling advances about twice as fast as the writer uses the open extent.
  Status ZeroFill(const WritePosition& at, bool idle, uint64_t* bytes);

  void OnOpened(uint32_t extent);
  void OnSealed(uint32_t extent);

 private:
  Status WriteZeros(uint32_t extent, uint64_t begin, uint64_t end, uint64_t* bytes);
  Status FillOpenExtent(const WritePosition& at, bool idle, uint64_t* bytes);

  const VolumeParts volume_;
  std::vector<bool> untouched_;
  uint64_t filled_bytes_ = 0;  // zero-filled bytes of the next extent
  // Zero-filled bytes of the open extent. Relevant only if the extent was opened before it was fully allocated.
  uint64_t open_filled_bytes_;
  AlignedBuffer zeros_;
  bool blocked_ = false;  // the file system was full at the latest attempt
  uint64_t look_us_ = 0;  // time of the next check of the file system's free space
};

}  // namespace plogdb
