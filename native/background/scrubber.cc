// Compares the live records found in an extent with the number that the extent map has.
#include "background/scrubber.h"

#include <algorithm>

namespace plogdb {
namespace {

constexpr uint64_t kScrubChunkBytes = 256 << 10;
// Pause between two passes, so that a small store is not read continuously.
constexpr uint64_t kRestUs = 10'000'000;
// A quiet volume gets a pass only at this interval. It is quiet if the last pass found all records intact, and less
// than kQuietBytes were written since that pass began.
constexpr uint64_t kQuietUs = 600'000'000;
constexpr uint64_t kQuietBytes = 1 << 20;

}  // namespace

// False if no pass is due.
bool Scrubber::BeginPass(uint64_t now_us) {
  const uint64_t written = writer_->stats().bytes;
  if (written - bytes_before_pass_ < kQuietBytes && now_us < quiet_until_us_) return false;
  bytes_before_pass_ = written;
  quiet_until_us_ = now_us + kQuietUs;
  return true;
}

bool Scrubber::NextExtent() {
  while (next_extent_ < volume_.extents->active_extents()) {
    const uint32_t extent = next_extent_++;
    if (!volume_.extents->BeginScrub(extent)) continue;
    extent_ = extent;
    next_block_ = volume_.geometry.first_data_block(extent);
    live_before_ = volume_.extents->LiveRecords(extent);
    found_ = 0;
    intact_.emplace(volume_.geometry, extent);
    walker_.Forget();
    return true;
  }
  next_extent_ = 0;
  ++stats_.passes;
  return false;
}

void Scrubber::ReadChunk() {
  const uint32_t left = volume_.geometry.end_block(extent_) - next_block_;
  const size_t bytes = std::min<size_t>(kScrubChunkBytes, size_t{left} * kBlockBytes);
  buffer_.Reserve(bytes);
  const PartialRead read = volume_.device->ReadAround(uint64_t{next_block_} * kBlockBytes, buffer_.first(bytes));
  const auto blocks = static_cast<uint32_t>(read.bytes / kBlockBytes);
  stats_.bytes += read.bytes;
  rest_until_us_ = read.resume_us;
  for (uint32_t i = 0; i < blocks; ++i) {
    const auto block = std::span<const uint8_t>(buffer_.first(bytes)).subspan(size_t{i} * kBlockBytes, kBlockBytes);
    // An invalid block may be one that is just being written. If it held live records, End notices that they are
    // missing.
    walker_.Take(next_block_ + i, block, [this](const ParsedRecord& record) {
      const auto key = AsBytes(record.key);
      if (record.corrupt || !index_->Judge(key, KeyHash(key), record.lsn, record.place, false).live) return;
      intact_->Add(record.place);
      ++found_;
      ++stats_.records;
    });
  }
  next_block_ += blocks;
}

// Too few intact records mean damage. If records were added meanwhile, the next pass decides.
void Scrubber::End() {
  const uint32_t live_now = volume_.extents->LiveRecords(extent_);
  const bool grew = live_now > live_before_ || (volume_.extents->IsOpen(extent_) && live_now != live_before_);
  if (found_ < live_now && !grew) damaged_ = std::move(intact_);
  if (found_ < live_now) quiet_until_us_ = 0;
  Stop();
}

void Scrubber::Stop() {
  if (extent_ != kNoExtent) volume_.extents->EndScrub(extent_);
  extent_ = kNoExtent;
  intact_.reset();
}

bool Scrubber::Step(uint64_t now_us, uint64_t* due_us) {
  *due_us = UINT64_MAX;
  if (rate_ == 0) {
    Stop();
    return false;
  }
  // Merge has emptied the extent. A slow scrub would block its reuse for minutes.
  if (extent_ != kNoExtent && volume_.extents->LiveRecords(extent_) == 0) Stop();
  if (now_us < rest_until_us_) {
    *due_us = rest_until_us_;
    return false;
  }
  if (extent_ == kNoExtent) {
    const bool is_due = next_extent_ > 0 || BeginPass(now_us);
    if (!is_due || !NextExtent()) {
      rest_until_us_ = now_us + kRestUs;
      *due_us = rest_until_us_;
      return false;
    }
  }
  if (next_block_ == volume_.geometry.end_block(extent_)) {
    End();
    return true;
  }
  if (!bytes_.Take(kScrubChunkBytes, now_us, due_us)) return false;
  ReadChunk();
  return true;
}

}  // namespace plogdb
