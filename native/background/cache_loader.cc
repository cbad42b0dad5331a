// The newest extents come first, because their values are the most likely to be read. No extent is held: a record
// counts only if the index has its LSN, also if merge has moved it meanwhile.
#include "background/cache_loader.h"

#include <algorithm>

namespace plogdb {

constexpr uint32_t kProbes = 8;

void CacheLoader::Begin() {
  extents_ = volume_.extents->LiveByAge();
  all_extents_ = extents_.size();
  probes_left_ = all_extents_ > 1 ? kProbes : 0;
  blocks_read_ = 0;
  walker_.Forget();
}

void CacheLoader::NextExtent() {
  extents_.pop_back();
  blocks_read_ = 0;
  walker_.Forget();
}

bool CacheLoader::Probe(AlignedBuffer* buffer) {
  if (probes_left_ == 0) return false;
  const uint32_t extent = extents_[--probes_left_ * (extents_.size() - 1) / kProbes];
  const uint32_t block =
      volume_.geometry.first_data_block(extent) + volume_.geometry.extent_blocks() / kProbes * probes_left_;
  buffer->Reserve(kBlockBytes);
  (void)volume_.device->Read(uint64_t{block} * kBlockBytes, buffer->first(kBlockBytes));
  return true;
}

uint64_t CacheLoader::Step(uint64_t most_bytes, AlignedBuffer* buffer) {
  const uint32_t extent = extents_.back();
  const uint32_t first = volume_.geometry.first_data_block(extent) + blocks_read_;
  const uint32_t left = volume_.geometry.end_block(extent) - first;
  const uint32_t blocks = std::min(static_cast<uint32_t>(most_bytes / kBlockBytes), left);
  const size_t bytes = size_t{blocks} * kBlockBytes;
  buffer->Reserve(bytes);
  const std::span<const uint8_t> chunk = buffer->first(bytes);
  const bool read = volume_.device->Read(uint64_t{first} * kBlockBytes, buffer->first(bytes)).ok();
  if (!read) walker_.Forget();
  bool fits = true;
  for (uint32_t i = 0; read && fits && i < blocks; ++i) {
    walker_.Take(first + i, chunk.subspan(size_t{i} * kBlockBytes, kBlockBytes),
                 [&](const ParsedRecord& record) { fits &= index_->Offer(record, false); });
  }
  blocks_read_ += blocks;
  const bool is_unwritten = read && std::ranges::all_of(chunk.last(kBlockBytes), [](uint8_t it) { return it == 0; });
  if (blocks == left || is_unwritten) NextExtent();
  if (!fits) extents_.clear();
  return bytes;
}

double CacheLoader::progress() const {
  if (!busy()) return 1;
  const double part = static_cast<double>(blocks_read_) / volume_.geometry.extent_blocks();
  return (static_cast<double>(all_extents_ - extents_.size()) + part) / static_cast<double>(all_extents_);
}

}  // namespace plogdb
