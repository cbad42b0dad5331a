// The arm of one volume's disk: whether it has to seek, and how much of its time background reads may take (D31).
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>

#include "write/writer.h"

namespace plogdb {

// The first four methods are thread-safe. The others belong to the background thread.
class Arm {
 public:
  explicit Arm(const VolumeWriter* writer) : writer_(writer) {}

  // A controller's cache can hide a platter from flushes, but not from reads.
  bool rotates() const { return std::max(writer_->stats().flush_us, read_us_.load(kRelaxed)) > kSeekingFlushUs; }

  void NoteMiss(uint64_t now_us) { missed_us_.store(now_us, kRelaxed); }
  void NoteRead(uint64_t began_us, uint64_t now_us, uint64_t bytes) {
    if (bytes <= kSmallReadBytes) read_us_.store((read_us_.load(kRelaxed) * 7 + (now_us - began_us)) / 8, kRelaxed);
  }
  bool HasMisses(uint64_t now_us) const { return now_us < missed_us_.load(kRelaxed) + kActiveUs; }

  // True if background reads delay callers.
  bool IsContended(uint64_t now_us) {
    const uint64_t written = writer_->stats().caller_bytes;
    if (std::exchange(caller_bytes_, written) != written) wrote_us_ = now_us;
    return (now_us < wrote_us_ + kActiveUs || HasMisses(now_us)) && rotates();
  }

  // No background read begins before this time, except those of merge.
  uint64_t rests_until_us() const { return rests_until_us_; }

  // Follows a background read with a rest of `factor` times its duration. Time in the disk's queue does not count.
  void Charge(uint64_t began_us, uint64_t now_us, uint64_t bytes, uint64_t factor = kRestFactor) {
    if (bytes == 0 || !IsContended(now_us)) return;
    const uint64_t used_us = std::min(now_us - began_us, kLongestSeekUs + bytes / kLeastBytesPerUs);
    // Merge never waits, so its debt is bounded. Otherwise it could keep all other work from the disk.
    rests_until_us_ = std::min(std::max(rests_until_us_, now_us) + factor * used_us, served_us_ + kLongestRestUs);
  }
  // Work other than merge has its turn.
  void BeginTurn(uint64_t now_us) { served_us_ = now_us; }

 private:
  static constexpr auto kRelaxed = std::memory_order_relaxed;  // all values are hints
  static constexpr uint64_t kRestFactor = 3;                   // so background reads take a quarter of the time
  static constexpr uint64_t kActiveUs = 150'000;
  static constexpr uint64_t kLongestRestUs = 250'000;
  static constexpr uint64_t kLongestSeekUs = 12'000;
  static constexpr uint64_t kLeastBytesPerUs = 100;
  static constexpr uint64_t kSmallReadBytes = 64 << 10;

  const VolumeWriter* const writer_;
  std::atomic<uint64_t> read_us_{0};  // moving average
  std::atomic<uint64_t> missed_us_{0};
  uint64_t caller_bytes_ = 0;
  uint64_t wrote_us_ = 0;
  uint64_t served_us_ = 0;
  uint64_t rests_until_us_ = 0;
};

}  // namespace plogdb
