// A device that remembers its bad blocks. A failed read occupies a real disk for seconds, so a block gets two tries,
// and is then not read again until it was written (D42). It knows nothing of extents or records.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <vector>

#include "base/clock.h"
#include "device/block_set.h"
#include "device/wrapped_device.h"

namespace plogdb {

// Stands in for the content of a bad block. It matches no checksum, and does not look like space that was never used.
inline constexpr uint8_t kBadBlockFill = 0xff;

struct PartialRead {
  size_t bytes = 0;        // at the beginning of the buffer
  uint64_t resume_us = 0;  // after a slow failure, background work leaves the disk to others until this time
};

// The new methods are thread-safe.
class TrackedDevice : public WrappedDevice {
 public:
  // `on_found` is called for each new bad block, on the thread of the read.
  TrackedDevice(std::unique_ptr<BlockDevice> below, const Clock& clock, std::function<void()> on_found)
      : WrappedDevice(std::move(below)), clock_(clock), on_found_(std::move(on_found)) {}

  // Fails if and only if the range has a bad block, or the disk is gone. A temporary error is retried.
  Status Read(uint64_t offset, std::span<uint8_t> out) override;
  Status Write(uint64_t offset, std::span<const uint8_t> data) override;

  // Reads all but the bad blocks, which get kBadBlockFill. It ends behind a new bad block that has taken long, so one
  // call takes at most two slow tries. If the disk is gone, all blocks get that fill, but none counts as bad (D44).
  PartialRead ReadAround(uint64_t offset, std::span<uint8_t> out);
  // From now on, ReadAround also ends at a failure, without a second try. It may then deliver nothing.
  void StopSearching() { searches_.store(false, std::memory_order_relaxed); }

  bool is_gone() const { return !presence().ok(); }
  bool has_bad_blocks() const { return has_bad_blocks_.load(std::memory_order_relaxed); }
  std::optional<BlockSpan> FirstBad(BlockSpan within) const;
  // Returns the blocks that have failed since the last call.
  BlockSet TakeFound();
  // The number of blocks that have failed since the device was opened.
  uint64_t found() const { return found_.load(std::memory_order_relaxed); }

 private:
  class Claim;

  bool TryRead(uint64_t offset, std::span<uint8_t> out) { return WrappedDevice::Read(offset, out).ok(); }
  size_t ReadUntilBad(uint64_t offset, std::span<uint8_t> out, const std::atomic<bool>* searches);
  bool Condemn(uint64_t block, Claim* claim);

  const Clock clock_;
  const std::function<void()> on_found_;
  // Relaxed: hints and a count.
  std::atomic<bool> searches_{true};
  std::atomic<bool> has_bad_blocks_{false};
  std::atomic<uint64_t> found_{0};

  mutable std::mutex mutex_;  // guards all below, and is never held during I/O
  std::condition_variable claim_ended_;
  std::vector<Claim*> claims_;  // of the reads under way
  BlockSet bad_;
  BlockSet untaken_;
};

}  // namespace plogdb
