// Nothing depends on a patch. So it needs no flush, and its failure leaves the block bad and the store open.
#include "write/block_patcher.h"

#include <algorithm>

#include "base/align.h"
#include "format/reach.h"

namespace plogdb {
namespace {

constexpr uint64_t kPatchBlocks = 64;  // in one step
constexpr uint64_t kPatchLookUs = 1'000'000;

}  // namespace

void BlockPatcher::Rest(uint64_t now_us) { look_us_ = now_us + kPatchLookUs; }

std::optional<BlockSpan> BlockPatcher::FirstUnpatched(uint32_t extent, uint32_t from) const {
  const uint64_t head = uint64_t{extent} * volume_.geometry.extent_blocks();
  BlockSpan rest{from, head + volume_.extents->AllocatedBlocks(extent)};
  while (const auto bad = volume_.device->FirstBad(rest)) {
    const auto patched = patched_.First(*bad);
    if (!patched) return bad;
    if (patched->from > bad->from) return BlockSpan{bad->from, patched->from};
    rest.from = patched->to;
  }
  return std::nullopt;
}

bool BlockPatcher::Patch(const WritePosition& at) {
  if (!volume_.device->has_bad_blocks()) return false;
  std::optional<BlockSpan> blocks;
  if (at.extent != kNoExtent) blocks = FirstUnpatched(at.extent, at.next_block);
  if (!blocks && at.next_extent != kNoExtent) {
    blocks = FirstUnpatched(at.next_extent, volume_.geometry.first_data_block(at.next_extent));
  }
  if (!blocks) return false;
  blocks->to = std::min(blocks->to, blocks->from + kPatchBlocks);
  patched_.Add(*blocks);
  const size_t bytes = (blocks->to - blocks->from) * kBlockBytes;
  AlignedBuffer fill(bytes);
  std::ranges::fill(fill.first(bytes), kBadBlockFill);
  (void)volume_.device->Write(blocks->from * kBlockBytes, fill.first(bytes));
  return true;
}

bool BlockPatcher::HasBadRuns(const WritePosition& at) const {
  return volume_.device->FirstBad({volume_.geometry.first_data_block(at.extent), at.next_block}).has_value();
}

uint32_t BlockPatcher::FindFreeExtent() const {
  const Geometry& geometry = volume_.geometry;
  BlockSpan rest{0, geometry.end_block(geometry.extents() - 1)};
  while (const auto bad = volume_.device->FirstBad(rest)) {
    const uint32_t extent = geometry.extent_of(static_cast<uint32_t>(bad->from));
    if (!Reaches(*volume_.super, UsedExtents(extent))) break;  // it would make every opening read further (D38)
    if (volume_.extents->IsCompleteAndFree(extent) && FirstUnpatched(extent, geometry.first_data_block(extent))) {
      return extent;
    }
    rest.from = geometry.end_block(extent);
  }
  return kNoExtent;
}

}  // namespace plogdb
