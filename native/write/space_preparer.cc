// The extent map decides which blocks are allocated next. The writer's position decides which blocks are filled with
// zeros.
#include "write/space_preparer.h"

#include <algorithm>
#include <cstring>
#include <utility>

namespace plogdb {
namespace {

constexpr uint64_t kZeroFillBytes = 256 << 10;  // filled in one step
constexpr uint64_t kFilledAheadBytes = uint64_t{1} << 20;
constexpr uint64_t kLookUs = 1'000'000;

}  // namespace

SpacePreparer::SpacePreparer(const VolumeParts& volume, const WritePosition& start, std::vector<bool> untouched)
    : volume_(volume), untouched_(std::move(untouched)), open_filled_bytes_(volume.geometry.extent_bytes) {
  const Geometry& geometry = volume.geometry;
  untouched_.resize(geometry.extents(), true);
  if (!volume.device->grows()) return;
  for (uint32_t extent = 0; extent < geometry.extents(); ++extent) {
    const SpaceState state = volume.device->StateOf(extent * geometry.extent_bytes, geometry.extent_bytes);
    if (state == SpaceState::kMissing && extent >= ExtentsWithin(geometry, volume.super->reach)) break;
    if (state != SpaceState::kMissing) volume.extents->SetAllocated(extent, geometry.extent_blocks());
    if (extent != start.extent) continue;
    const uint32_t used = start.next_block - extent * geometry.extent_blocks();
    // The used blocks count as allocated when the extent is reused. Without space for them, the store opens anyway.
    if (volume.device->shares_blocks())
      (void)volume.device->Allocate(extent * geometry.extent_bytes, uint64_t{used} * kBlockBytes);
    if (state == SpaceState::kMissing) volume.extents->SetAllocated(extent, used);
    if (state != SpaceState::kWritten) open_filled_bytes_ = uint64_t{used} * kBlockBytes;
  }
}

Status SpacePreparer::Allocate(uint64_t now_us, bool* changed) {
  if (!volume_.device->grows()) return Status::Ok();
  const bool looks = now_us >= look_us_;
  if (looks) {
    look_us_ = now_us + kLookUs;
    if (!blocked_) volume_.extents->SetSpare(volume_.device->SpareBytes());
  }
  if (blocked_ && !looks) return Status::Ok();
  const auto step = volume_.extents->NextAllocation(blocked_);
  if (!step) return Status::Ok();
  const uint64_t offset = step->extent * volume_.geometry.extent_bytes + uint64_t{step->from} * kBlockBytes;
  for (uint32_t blocks = step->blocks; blocks > 0; blocks /= 4) {
    const Status status = volume_.device->Allocate(offset, uint64_t{blocks} * kBlockBytes);
    if (!status.ok() && status.code() != StatusCode::kDiskFull) return status;
    if (!status.ok()) continue;
    volume_.extents->SetAllocated(step->extent, step->from + blocks);
    volume_.extents->SetSpare(volume_.device->SpareBytes());
    blocked_ = false;
    *changed = true;
    return Status::Ok();
  }
  *changed = !std::exchange(blocked_, true);
  volume_.extents->SetSpare(0);
  return Status::Ok();
}

bool SpacePreparer::Ensure(uint32_t extent, uint32_t end) {
  const uint32_t from = volume_.extents->AllocatedBlocks(extent);
  const uint32_t until = end - extent * volume_.geometry.extent_blocks();
  if (until <= from) return true;
  const uint64_t offset = extent * volume_.geometry.extent_bytes + uint64_t{from} * kBlockBytes;
  if (!volume_.device->Allocate(offset, uint64_t{until - from} * kBlockBytes).ok()) return false;
  volume_.extents->SetAllocated(extent, until);
  return true;
}

void SpacePreparer::OnOpened(uint32_t extent) {
  const bool is_partial = volume_.device->grows() && untouched_[extent] && !volume_.extents->IsAllocated(extent);
  open_filled_bytes_ = is_partial ? filled_bytes_ : volume_.geometry.extent_bytes;
  filled_bytes_ = 0;
}

// The extent counts as touched even if it was not filled completely, because another pass is not worth it.
void SpacePreparer::OnSealed(uint32_t extent) { untouched_[extent] = false; }

bool SpacePreparer::ZeroFillWanted(const WritePosition& at) const {
  return volume_.device->wants_zero_fill() && at.next_extent != kNoExtent && untouched_[at.next_extent] &&
         filled_bytes_ < uint64_t{volume_.extents->AllocatedBlocks(at.next_extent)} * kBlockBytes;
}

Status SpacePreparer::ZeroFill(const WritePosition& at, bool idle, uint64_t* bytes) {
  if (at.extent != kNoExtent && open_filled_bytes_ < volume_.geometry.extent_bytes &&
      volume_.device->wants_zero_fill()) {
    const Status status = FillOpenExtent(at, idle, bytes);
    if (!status.ok() || *bytes > 0) return status;
  }
  if (!ZeroFillWanted(at)) return Status::Ok();
  const uint64_t used =
      at.extent == kNoExtent ? 0 : uint64_t{at.next_block - at.extent * volume_.geometry.extent_blocks()} * kBlockBytes;
  if (!idle && filled_bytes_ > 2 * used) return Status::Ok();
  const uint64_t allocated = uint64_t{volume_.extents->AllocatedBlocks(at.next_extent)} * kBlockBytes;
  const uint64_t end = std::min(filled_bytes_ + kZeroFillBytes, allocated);
  const Status status = WriteZeros(at.next_extent, filled_bytes_, end, bytes);
  filled_bytes_ = end;
  if (end == volume_.geometry.extent_bytes) untouched_[at.next_extent] = false;
  return status;
}

// Fills only a little ahead of the writer, which is enough for small runs. Large runs can overtake the zeros, but the
// slower flush hardly matters for them.
Status SpacePreparer::FillOpenExtent(const WritePosition& at, bool idle, uint64_t* bytes) {
  const uint64_t used = uint64_t{at.next_block - at.extent * volume_.geometry.extent_blocks()} * kBlockBytes;
  const uint64_t allocated = uint64_t{volume_.extents->AllocatedBlocks(at.extent)} * kBlockBytes;
  const uint64_t begin = std::max(open_filled_bytes_, used);
  if (begin >= allocated || (!idle && begin > used + kFilledAheadBytes)) return Status::Ok();
  const uint64_t end = std::min(begin + kZeroFillBytes, allocated);
  open_filled_bytes_ = end;
  return WriteZeros(at.extent, begin, end, bytes);
}

Status SpacePreparer::WriteZeros(uint32_t extent, uint64_t begin, uint64_t end, uint64_t* bytes) {
  if (zeros_.data() == nullptr) {
    zeros_.Reserve(kZeroFillBytes);
    std::memset(zeros_.data(), 0, kZeroFillBytes);
  }
  begin = std::max<uint64_t>(begin, kBlockBytes);  // block 0 may be a superblock
  if (begin >= end) return Status::Ok();
  *bytes += end - begin;
  return volume_.device->Write(extent * volume_.geometry.extent_bytes + begin, zeros_.first(end - begin));
}

}  // namespace plogdb
