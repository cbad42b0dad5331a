// The arm of one volume's disk: whether it has to seek, and how much of its time background reads may take (D31).
#pragma once

#include <algorithm>
#include <atomic>
#include <bit>
#include <cstdint>

#include "write/writer.h"

namespace plogdb {

// The methods up to HasMisses are thread-safe. The others belong to the volume's background thread.
class Arm {
 public:
  explicit Arm(const VolumeWriter* writer) : writer_(writer) {}

  // Reads decide: a controller's cache can hide a platter from flushes, and flash can flush as slowly as a platter.
  // Until enough reads were seen, the flushes are the best guess.
  bool rotates() const {
    if (!is_measured()) return flushes_slowly();
    const uint32_t reads = far_reads_.load(kRelaxed);
    const int seen = std::bit_width(reads) - 1;
    return 2 * (std::popcount(reads) - 1) > seen;
  }
  bool is_measured() const { return far_reads_.load(kRelaxed) >> kEnoughReads != 0; }
  bool flushes_slowly() const { return writer_->stats().flush_us > kSeekingFlushUs; }

  void NoteMiss(uint64_t now_us) { missed_us_.store(now_us, kRelaxed); }
  // Only a small read far from the one before says something: a platter serves its neighbourhood as quickly as flash.
  void NoteRead(uint32_t block, uint64_t bytes, uint64_t used_us) {
    const uint32_t last = last_block_.exchange(block, kRelaxed);
    if (bytes > kSmallReadBytes || std::max(block, last) - std::min(block, last) < kFarBlocks) return;
    const uint32_t reads = far_reads_.load(kRelaxed) << 1 | (used_us > kSeekUs ? 1 : 0);
    constexpr uint32_t kFull = 1u << kKeptReads;
    far_reads_.store(reads < kFull ? reads : kFull | reads % kFull, kRelaxed);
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

  // Follows a background read with a rest. Time in the disk's queue does not count.
  void Charge(uint64_t began_us, uint64_t now_us, uint64_t bytes) {
    if (bytes == 0 || !IsContended(now_us)) return;
    const uint64_t used_us = std::min(now_us - began_us, kLongestSeekUs + bytes / kLeastBytesPerUs);
    // Merge never waits, so its debt is bounded. Otherwise it could keep all other work from the disk.
    rests_until_us_ = std::min(std::max(rests_until_us_, now_us) + kRestFactor * used_us, served_us_ + kLongestRestUs);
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
  static constexpr uint32_t kFarBlocks = 256;
  static constexpr uint64_t kSeekUs = 2'000;
  static constexpr unsigned kEnoughReads = 7;
  static constexpr unsigned kKeptReads = 30;

  const VolumeWriter* const writer_;
  // Below a leading 1, a bit for each of the latest far reads: 1 = slow. The majority counts, so a stall does not.
  std::atomic<uint32_t> far_reads_{1};
  std::atomic<uint32_t> last_block_{0};
  std::atomic<uint64_t> missed_us_{0};
  uint64_t caller_bytes_ = 0;
  uint64_t wrote_us_ = 0;
  uint64_t served_us_ = 0;
  uint64_t rests_until_us_ = 0;
};

}  // namespace plogdb
