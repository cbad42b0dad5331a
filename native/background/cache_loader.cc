// The newest extents come first, because their values are the most likely to be read. No extent is held: a record
// counts only if the index has its LSN, also if merge has moved it meanwhile.
#include "background/cache_loader.h"

#include <algorithm>
#include <cstring>

#include "format/summary.h"

namespace plogdb {

void CacheLoader::Begin() {
  Join();
  fits_ = true;
  extents_ = volume_.extents->LiveByAge();
  all_extents_ = extents_.size();
  blocks_read_ = 0;
}

void CacheLoader::Join() {
  if (taker_.joinable()) taker_.join();
}

void CacheLoader::End() {
  Join();
  extents_.clear();
  for (AlignedBuffer& buffer : buffers_) buffer.Free();
}

void CacheLoader::Take(uint32_t first, std::span<const uint8_t> blocks) {
  for (; fits_ && !blocks.empty(); blocks = blocks.subspan(kBlockBytes)) {
    walker_.Take(first++, blocks.first(kBlockBytes),
                 [&](const ParsedRecord& record) { fits_ &= index_->Offer(record, false); });
  }
}

void CacheLoader::Step(uint64_t most_bytes, bool overlaps) {
  AlignedBuffer* buffer = &buffers_[steps_++ % buffers_.size()];
  const uint32_t extent = extents_.back();
  const uint32_t first = volume_.geometry.first_data_block(extent) + blocks_read_;
  const uint32_t left = volume_.geometry.end_block(extent) - first;
  const size_t bytes = std::min<size_t>(most_bytes, size_t{left} * kBlockBytes);
  buffer->Reserve(bytes);
  const size_t read = volume_.device->ReadAround(uint64_t{first} * kBlockBytes, buffer->first(bytes)).bytes;
  const std::span<const uint8_t> chunk = buffer->first(read);
  if (chunk.empty()) return End();  // the store is closing
  const auto blocks = static_cast<uint32_t>(read / kBlockBytes);
  Join();
  const bool was_full = !fits_;
  if (blocks_read_ == 0) walker_.Forget();
  if (overlaps) taker_ = std::thread([=, this] { Take(first, chunk); });
  if (!overlaps) Take(first, chunk);
  blocks_read_ += blocks;
  // The opening has read the summary, which follows the last record.
  const auto last = chunk.last(kBlockBytes);
  const bool has_ended = IsZero(last) || std::memcmp(last.data(), &kSummaryMagic, sizeof(kSummaryMagic)) == 0;
  if (blocks == left || has_ended) {
    extents_.pop_back();
    blocks_read_ = 0;
  }
  if (was_full || extents_.empty()) End();
}

double CacheLoader::progress() const {
  if (!busy()) return 1;
  const double part = static_cast<double>(blocks_read_) / volume_.geometry.extent_blocks();
  return (static_cast<double>(all_extents_ - extents_.size()) + part) / static_cast<double>(all_extents_);
}

}  // namespace plogdb
