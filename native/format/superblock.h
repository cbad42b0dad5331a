// Identifies a volume: reads, checks, writes and repairs the four copies of its superblock (D1, D9).
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "format/format.h"
#include "include/block_device.h"

namespace plogdb {

// Returns the offset of a copy in the volume. This is Geometry::super_offset, except that copy 1 can lie in a later
// extent, so that no regular pattern of damaged extents hits all copies. Earlier versions kept copy 1 at super_offset.
uint64_t PlaceOfCopy(const Geometry& geometry, size_t copy);

// All offsets at which an opening looks for a copy.
std::vector<uint64_t> PlacesOfCopies(const Geometry& geometry, uint64_t device_bytes);

// The places of the copies, in the order in which they show that the disk is there (D44).
std::vector<uint64_t> WitnessesOf(const Geometry& geometry);

enum class VolumeContent : uint8_t { kBlank, kFormatted };

struct VolumeIdentity {
  VolumeContent content = VolumeContent::kBlank;
  // With the newest end marks and the highest reach of all copies; without a reach if one of them is damaged (D38).
  Superblock super{};
  std::array<bool, kSuperCopies> intact{};  // the copies that are in their place and agree with `super`
  bool has_data = false;                    // at least one extent has data
};

// Identifies the volume by two superblock copies that agree, or by one copy that blocks in the extents confirm. Returns
// kCorrupt if neither is the case, kForeign if the device contains other data, and kIoError if it cannot be read.
Status ReadVolumeIdentity(BlockDevice* device, const std::string& path, uint64_t configured_bytes, VolumeIdentity* out);

// The refusal of a device with other data. `content` completes "PATH contains ".
Status NotAVolume(const std::string& path, const std::string& content);

// Flushes the first two copies before it writes the others, so that an interrupted creation differs from damage.
Status WriteSuperblock(BlockDevice* device, const Superblock& super);

// Writes all copies again. One of them is enough, because an opening takes the highest reach (D38).
Status RewriteSuperblock(BlockDevice* device, const Superblock& super);

// Writes one or two copies with new end marks (D45), without a flush. One of them is enough.
Status WriteEndMarks(BlockDevice* device, const Superblock& super, size_t copies);

// Writes the copies that are not intact. A place that cannot be written stays damaged, which is no error.
Status RepairSuperblock(BlockDevice* device, const VolumeIdentity& identity);

// Enlarges a volume to `bytes`, rounded down to whole extents, or to the size of the device if that is less. A volume
// never shrinks. The extents keep their size. A crash leaves the old size or the new one (D26).
Status GrowVolume(BlockDevice* device, uint64_t bytes, Superblock* super);

// Erases superblock copies that still state the previous volume size. An interrupted growth can leave them behind.
Status EraseEarlierCopies(BlockDevice* device, const Superblock& super);

}  // namespace plogdb
