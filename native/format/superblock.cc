// Two equal copies of the superblock identify a volume, or one copy that the extents confirm. After an interrupted
// creation, the places of the last two copies are still zero.
#include "format/superblock.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <numeric>
#include <optional>

#include "base/align.h"
#include "base/mutant.h"
#include "format/reach.h"

namespace plogdb {
namespace {

// To confirm a superblock, IsConfirmed searches the first kBlocksSearched data blocks of each extent for a valid block.
// It stops after kConfirmations extents that have one.
constexpr uint32_t kBlocksSearched = 8;
constexpr uint32_t kConfirmations = 8;
// On a device without a superblock, LooksUsed reads so many extents, and then samples at growing distances.
constexpr uint32_t kExtentsSearched = 64;
// Releases up to 0.7.0 know no reach, and write beyond it. But they take this copy for damaged, because its variant
// differs. So they replace it with one that states no reach, before they write anything else (D38).
constexpr uint16_t kVariantCopy = 2;

struct Copies {
  std::array<std::optional<Superblock>, kSuperCopies> copy;
  std::array<bool, kSuperCopies> zero{};
  std::array<bool, kSuperCopies> in_place{};
};

// The reach and all behind it change while the volume is in use.
bool Agree(Superblock a, Superblock b) {
  a.copy = b.copy = 0;
  a.crc = b.crc = 0;
  a.variant = b.variant = 0;
  return std::memcmp(&a, &b, offsetof(Superblock, reach)) == 0;
}

void TakeNewerNotes(const Superblock& copy, Superblock* super) {
  for (size_t i = 0; i < copy.ends.size(); ++i) {
    if (copy.ends[i].first_id > super->ends[i].first_id) super->ends[i] = copy.ends[i];
  }
  if (copy.times_copied < super->times_copied || (copy.file_id == 0 && !copy.file.is_known())) return;
  super->times_copied = copy.times_copied;
  super->file_id = copy.file_id;
  super->file = copy.file;
  super->mark = copy.mark;
  super->file_system = copy.file_system;
}

// An unreadable copy counts as damaged.
std::optional<Superblock> ReadCopyAt(BlockDevice* device, uint64_t place) {
  AlignedBuffer block(kBlockBytes);
  if (!device->Read(place, block.first(kBlockBytes)).ok()) return std::nullopt;
  return DecodeSuperblock(block.first(kBlockBytes));
}

Copies ReadCopies(BlockDevice* device, const Geometry& geometry) {
  Copies copies;
  AlignedBuffer buffer(kBlockBytes);
  const auto block = buffer.first(kBlockBytes);
  for (size_t i = 0; i < kSuperCopies; ++i) {
    if (!device->Read(PlaceOfCopy(geometry, i), block).ok()) continue;
    copies.copy[i] = DecodeSuperblock(block);
    copies.zero[i] = IsZero(block);
    copies.in_place[i] = copies.copy[i].has_value();
  }
  const uint64_t earlier = geometry.super_offset(1);
  const bool moved = !copies.copy[1] && earlier != PlaceOfCopy(geometry, 1);
  if (moved && device->Read(earlier, block).ok()) {
    copies.copy[1] = DecodeSuperblock(block);
    copies.zero[1] = copies.zero[1] && IsZero(block);
  }
  return copies;
}

// True if extents have blocks of the superblock's volume, and none of another store.
bool IsConfirmed(BlockDevice* device, const Geometry& geometry, const Superblock& super) {
  if (super.volume_bytes != geometry.volume_bytes || super.extent_bytes != geometry.extent_bytes) return false;
  AlignedBuffer buffer(kBlockBytes);
  const auto block = buffer.first(kBlockBytes);
  uint32_t confirmations = 0;
  for (uint32_t extent = 0; extent < geometry.extents() && confirmations < kConfirmations; ++extent) {
    const uint32_t first = geometry.first_data_block(extent);
    for (uint32_t number = first; number < first + kBlocksSearched; ++number) {
      if (!device->Read(uint64_t{number} * kBlockBytes, block).ok()) continue;
      BlockHeader header;
      std::memcpy(&header, block.data(), sizeof(header));
      if (!ReadBlockHeader(block, {header.store_id, header.volume}, number)) continue;
      if (header.store_id != super.store_id || header.volume != super.volume) return false;
      ++confirmations;
      break;
    }
  }
  return confirmations > 0;
}

// Returns the copy that agrees with the most other copies, or null if no two copies agree.
const Superblock* Vote(const Copies& copies) {
  const Superblock* best = nullptr;
  uint32_t most = 1;
  for (const auto& candidate : copies.copy) {
    if (!candidate) continue;
    uint32_t votes = 0;
    for (const auto& other : copies.copy) votes += other && Agree(*candidate, *other) ? 1 : 0;
    if (votes <= most) continue;
    most = votes;
    best = &*candidate;
  }
  return best;
}

// Unreadable blocks count as data. So formatting never overwrites them, and a formatted volume still opens.
// A volume uses its extents from the first one on.
bool LooksUsed(BlockDevice* device, const Geometry& geometry, const VolumeIdentity& identity) {
  const bool is_formatted = identity.content == VolumeContent::kFormatted;
  const uint32_t searched = is_formatted ? ExtentsWithin(geometry, identity.super.reach) : kExtentsSearched;
  AlignedBuffer block(kBlockBytes);
  for (uint32_t extent = 0; extent < geometry.extents(); extent += extent < searched ? 1 : 1 + extent / 8) {
    const uint64_t offset = uint64_t{geometry.first_data_block(extent)} * kBlockBytes;
    if (!device->Read(offset, block.first(kBlockBytes)).ok()) return true;
    uint32_t magic;
    std::memcpy(&magic, block.data(), sizeof(magic));
    if (magic == kBlockMagic) return true;
  }
  return false;
}

// A copy that is not intact may have stated any reach.
uint32_t HighestReach(const Copies& copies, const VolumeIdentity& identity) {
  uint32_t highest = 0;
  for (size_t i = 0; i < kSuperCopies; ++i) {
    if (!identity.intact[i] && MutantOn(Mutant::kDamagedReachIgnored)) continue;
    if (!identity.intact[i] || copies.copy[i]->reach == kWholeVolume) return kWholeVolume;
    highest = std::max(highest, copies.copy[i]->reach);
  }
  return highest;
}

// Reads the copies at the places that `geometry` implies, and returns them. Fills `*out` if they identify a volume.
Copies TryGeometry(BlockDevice* device, const Geometry& geometry, VolumeIdentity* out) {
  *out = VolumeIdentity{};
  const Copies copies = ReadCopies(device, geometry);
  const Superblock* super = Vote(copies);
  for (const auto& candidate : copies.copy) {
    if (super == nullptr && candidate && IsConfirmed(device, geometry, *candidate)) super = &*candidate;
  }
  if (super == nullptr) return copies;
  out->content = VolumeContent::kFormatted;
  out->super = *super;
  for (size_t i = 0; i < kSuperCopies; ++i) {
    out->intact[i] = copies.in_place[i] && Agree(*copies.copy[i], *super);
    if (out->intact[i]) TakeNewerNotes(*copies.copy[i], &out->super);
  }
  out->super.reach = HighestReach(copies, *out);
  for (size_t i = 0; i < kSuperCopies; ++i) {
    // Copies with a lower reach are repaired. Without any reach, recovery finds a new one for all copies.
    if (out->super.reach != kWholeVolume) out->intact[i] = out->intact[i] && copies.copy[i]->reach == out->super.reach;
  }
  return copies;
}

Status WriteCopyAt(BlockDevice* device, uint64_t place, Superblock super, uint16_t copy) {
  AlignedBuffer block(kBlockBytes);
  super.magic = kSuperMagic;
  super.version = kFormatVersion;
  super.block_bytes = kBlockBytes;
  super.copy = copy;
  super.variant = copy == kVariantCopy && super.reach != kWholeVolume ? 2 : 1;
  EncodeSuperblock(super, block.first(kBlockBytes));
  return device->Write(place, block.first(kBlockBytes));
}

Status WriteCopy(BlockDevice* device, const Superblock& super, uint16_t copy) {
  return WriteCopyAt(device, PlaceOfCopy({super.volume_bytes, super.extent_bytes}, copy), super, copy);
}

// A grown volume has an extra copy at this place. Versions without support for growth compute the places of the copies
// from the size of the device, so they find the extra copy and copy 0. The extra copy also gives the volume's size when
// copy 0 is damaged (D26).
uint64_t PlaceOfExtraCopy(uint64_t device_bytes) { return MakeGeometry(device_bytes).super_offset(kSuperCopies - 1); }

bool IsFreePlace(uint64_t place, uint64_t volume_bytes, uint64_t extent_bytes) {
  return place >= volume_bytes || place % extent_bytes == 0;  // after the last extent, or the head of one
}

// Returns the file size for a volume, padded until the extra copy has a place outside the data blocks. Space after the
// volume costs nothing, as it is never written.
uint64_t FileBytesFor(uint64_t volume_bytes, uint64_t extent_bytes) {
  uint64_t bytes = volume_bytes;
  while (!IsFreePlace(PlaceOfExtraCopy(bytes), volume_bytes, extent_bytes)) bytes += MinExtentBytes();
  return bytes;
}

bool IsPlaceOf(const Superblock& super, uint64_t place, uint64_t device_bytes) {
  const Geometry geometry{super.volume_bytes, super.extent_bytes};
  for (size_t i = 0; i < kSuperCopies; ++i) {
    if (place == PlaceOfCopy(geometry, i)) return true;
  }
  return place == PlaceOfExtraCopy(device_bytes);
}

// Leaves the block alone if it holds anything but an earlier superblock of this volume.
Status EraseCopy(BlockDevice* device, uint64_t place, const Superblock& super) {
  const auto found = ReadCopyAt(device, place);
  if (!found || found->store_id != super.store_id || found->volume_bytes >= super.volume_bytes) return Status::Ok();
  AlignedBuffer zeros(kBlockBytes);
  std::memset(zeros.data(), 0, kBlockBytes);
  return device->Write(place, zeros.first(kBlockBytes));
}

}  // namespace

uint64_t PlaceOfCopy(const Geometry& geometry, size_t copy) {
  const uint32_t last = geometry.extents() - 1;
  uint32_t extent = static_cast<uint32_t>(geometry.super_offset(copy) / geometry.extent_bytes);
  while (copy == 1 && std::gcd(extent, last) > 1) ++extent;
  return uint64_t{extent} * geometry.extent_bytes;
}

// Damage among the runs is least likely to reach the last copy.
std::vector<uint64_t> WitnessesOf(const Geometry& geometry) {
  std::vector<uint64_t> places;
  for (size_t i = kSuperCopies; i-- > 0;) places.push_back(PlaceOfCopy(geometry, i));
  return places;
}

std::vector<uint64_t> PlacesOfCopies(const Geometry& geometry, uint64_t device_bytes) {
  std::vector<uint64_t> places;
  for (size_t i = 0; i < kSuperCopies; ++i) places.push_back(PlaceOfCopy(geometry, i));
  places.push_back(geometry.super_offset(1));
  places.push_back(PlaceOfExtraCopy(device_bytes));
  return places;
}

Status ReadVolumeIdentity(BlockDevice* device, const std::string& path, uint64_t configured_bytes,
                          VolumeIdentity* out) {
  if (device->bytes() < kBlockBytes) return NotAVolume(path, "data");
  // The first copy gives the size of the volume. Without it, the sizes in the options and of the device are tried.
  const auto first = ReadCopyAt(device, 0);
  const auto extra =
      device->bytes() < MinExtentBytes() * 4 ? std::nullopt : ReadCopyAt(device, PlaceOfExtraCopy(device->bytes()));
  const auto geometry_of = [](const std::optional<Superblock>& super) {
    return super ? Geometry{super->volume_bytes, super->extent_bytes} : Geometry{};
  };
  const std::array<Geometry, 4> geometries = {geometry_of(first), geometry_of(extra), MakeGeometry(configured_bytes),
                                              MakeGeometry(std::min(device->bytes(), kLargestVolumeBytes))};
  AlignedBuffer block(kBlockBytes);
  bool any_copy = false;
  for (const Geometry& geometry : geometries) {
    if (geometry.volume_bytes < MinExtentBytes() * 4 || geometry.volume_bytes > device->bytes()) continue;
    const Copies copies = TryGeometry(device, geometry, out);
    for (const auto& copy : copies.copy) any_copy |= copy.has_value();
    out->has_data = LooksUsed(device, geometry, *out);
    if (out->content == VolumeContent::kFormatted) return device->presence();
    // Formatting never overwrites other data in block 0, except the torn copy of an interrupted creation.
    uint64_t magic = 0;
    if (device->Read(0, block.first(kBlockBytes)).ok()) std::memcpy(&magic, block.data(), sizeof(magic));
    const bool interrupted = first || copies.copy[1] || copies.zero[0] || magic == kSuperMagic;
    if (interrupted && copies.zero[2] && copies.zero[3] && !out->has_data) return Status::Ok();
  }
  if (Status read = device->Read(0, block.first(kBlockBytes)); !read.ok()) {
    if (Status presence = device->presence(); !presence.ok()) return presence;
    return Status(StatusCode::kIoError, path + ": its superblock cannot be read (" + read.message() +
                                            "); nothing was changed. Check the disk and its connection");
  }
  const uint16_t format = FormatOfSuperblock(block.first(kBlockBytes));
  if (format != kFormatVersion) {
    return Status(StatusCode::kForeign, path + " has format " + std::to_string(format) +
                                            ", and this version reads format " + std::to_string(kFormatVersion) +
                                            "; nothing was changed");
  }
  if (any_copy || out->has_data) {
    return Status(StatusCode::kCorrupt, path + ": the volume is damaged: no copy of its superblock is usable");
  }
  return NotAVolume(path, "data");
}

Status NotAVolume(const std::string& path, const std::string& content) {
  return Status(StatusCode::kForeign,
                path + " contains " + content +
                    ", but is not a plogdb volume; nothing was changed. Check the path, or erase "
                    "the data first: plogdb erase or blkdiscard --zeroout does that for a device");
}

Status WriteSuperblock(BlockDevice* device, const Superblock& super) {
  return device->Repeatable([&] {
    for (uint16_t i = 0; i < kSuperCopies; ++i) {
      Status status = WriteCopy(device, super, i);
      if (status.ok() && i % 2 == 1) status = device->Flush();
      if (!status.ok()) return status;
    }
    return Status::Ok();
  });
}

// A power loss can destroy the blocks that are being written. The other two copies then identify the volume.
Status RewriteSuperblock(BlockDevice* device, const Superblock& super) {
  Status written;
  for (uint16_t pair = 0; pair < kSuperCopies; pair += 2) {
    const Status flushed = device->Repeatable([&] {
      for (const uint16_t i : {pair, static_cast<uint16_t>(pair + 1)}) {
        const Status status = WriteCopy(device, super, i);
        if (i == 0 || status.ok()) written = status;
      }
      return MutantOn(Mutant::kReachNotFlushed) ? Status::Ok() : device->Flush();
    });
    if (!flushed.ok()) return flushed;
  }
  return written;
}

// Copy 0 lies before all runs, so it outlives a file that has lost its end.
Status WriteEndMarks(BlockDevice* device, const Superblock& super, size_t copies) {
  constexpr uint16_t kOrder[kSuperCopies] = {0, 3, 1, 2};
  Status status;
  size_t written = 0;
  for (size_t i = 0; i < kSuperCopies && written < copies; ++i) {
    status = WriteCopy(device, super, kOrder[i]);
    if (status.ok()) ++written;
  }
  return written > 0 ? Status::Ok() : status;
}

Status RepairSuperblock(BlockDevice* device, const VolumeIdentity& identity) {
  if (std::all_of(identity.intact.begin(), identity.intact.end(), [](bool intact) { return intact; })) {
    return Status::Ok();
  }
  // A killed process can have left the intact copies in the device's cache. They must be durable first: a power loss
  // that leaves only one of the new copies would make a store without data unusable.
  const Status status = device->Flush();
  if (!status.ok()) return status;
  return device->Repeatable([&] {
    bool changed = false;
    for (uint16_t i = 0; i < kSuperCopies; ++i) {
      if (!identity.intact[i]) changed |= WriteCopy(device, identity.super, i).ok();
    }
    return changed ? device->Flush() : Status::Ok();
  });
}

Status GrowVolume(BlockDevice* device, uint64_t bytes, Superblock* super) {
  const uint64_t extent_bytes = super->extent_bytes;
  uint64_t extents = std::min(std::min(bytes, kLargestVolumeBytes) / extent_bytes, kMostExtents);
  const uint64_t before = device->bytes();
  if (extents * extent_bytes <= super->volume_bytes) return Status::Ok();
  // On a full file system, the store opens with its present size rather than not at all.
  if (device->SpareBytes() < kMinExtentBytes) return Status::Ok();
  Status status = device->Extend(FileBytesFor(extents * extent_bytes, extent_bytes));
  if (!status.ok()) return status;
  const uint64_t extra = PlaceOfExtraCopy(device->bytes());
  extents = std::min(extents, device->bytes() / extent_bytes);
  if (!IsFreePlace(extra, extents * extent_bytes, extent_bytes)) extents = extra / extent_bytes;
  if (extents * extent_bytes <= super->volume_bytes) return Status::Ok();
  Superblock larger = *super;
  larger.volume_bytes = extents * extent_bytes;
  larger.extents_before = static_cast<uint32_t>(super->volume_bytes / extent_bytes);
  if (larger.reach == kWholeVolume) larger.reach = ReachFor(GeometryOf(larger), UsedExtents(larger.extents_before - 1));
  // The write of copy 0 commits the new size. Until that write is durable, enough copies with the earlier size are
  // left.
  for (uint16_t copy = 1; copy < kSuperCopies && status.ok(); ++copy) status = WriteCopy(device, larger, copy);
  if (status.ok()) status = WriteCopyAt(device, extra, larger, kSuperCopies - 1);
  if (status.ok()) status = device->Flush();
  if (status.ok()) status = WriteCopy(device, larger, 0);
  if (status.ok()) status = device->Flush();
  if (!status.ok()) return status;
  const uint64_t earlier_extra = PlaceOfExtraCopy(before);
  if (super->extents_before != 0 && !IsPlaceOf(larger, earlier_extra, device->bytes())) {
    status = EraseCopy(device, earlier_extra, larger);
  }
  *super = larger;
  return status.ok() ? EraseEarlierCopies(device, larger) : status;
}

// If copies with the earlier size stayed and copy 0 were damaged, they could outvote the present copies.
Status EraseEarlierCopies(BlockDevice* device, const Superblock& super) {
  if (super.extents_before == 0) return Status::Ok();
  const Geometry earlier{super.extents_before * super.extent_bytes, super.extent_bytes};
  return device->Repeatable([&] {
    for (size_t i = 1; i < kSuperCopies; ++i) {
      for (const uint64_t place : {PlaceOfCopy(earlier, i), earlier.super_offset(i)}) {
        if (IsPlaceOf(super, place, device->bytes())) continue;
        Status status = EraseCopy(device, place, super);
        if (!status.ok()) return status;
      }
    }
    return device->Flush();
  });
}

}  // namespace plogdb
