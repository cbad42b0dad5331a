// The first try of a bad block is the read of the whole range. The second one comes while the range is read again,
// block by block. Halving the range would need fewer reads, but many more of them would fail.
#include "device/tracked_device.h"

#include <algorithm>
#include <string>
#include <utility>

namespace plogdb {
namespace {

constexpr uint64_t kSlowFailureUs = 100'000;

BlockSpan BlocksOf(uint64_t offset, size_t bytes) { return {offset / kBlockBytes, (offset + bytes) / kBlockBytes}; }

}  // namespace

// Reads of the same block take turns. Otherwise each of them would try a bad block before the first has found it.
class TrackedDevice::Claim {
 public:
  Claim(TrackedDevice* device, BlockSpan wanted) : blocks(wanted), device_(device) {
    std::unique_lock<std::mutex> lock(device_->mutex_);
    const auto overlaps = [this](const Claim* other) { return other->blocks.Overlaps(blocks); };
    device_->claim_ended_.wait(lock, [&] { return std::ranges::none_of(device_->claims_, overlaps); });
    device_->claims_.push_back(this);
    if (const auto bad = device_->bad_.First(blocks)) blocks.to = bad->from;
    follows_bad = blocks.from > 0 && device_->bad_.First({blocks.from - 1, blocks.from});
  }
  ~Claim() {
    const std::lock_guard<std::mutex> lock(device_->mutex_);
    std::erase(device_->claims_, this);
    device_->claim_ended_.notify_all();
  }
  Claim(const Claim&) = delete;
  Claim& operator=(const Claim&) = delete;

  BlockSpan blocks;  // the wanted ones, up to the first that is known to be bad
  bool follows_bad = false;
  BlockSet written;  // during the read; guarded by the device's mutex

 private:
  TrackedDevice* const device_;
};

// Returns false if the block was written during the read. The failure may then concern its former content.
bool TrackedDevice::Condemn(uint64_t block, Claim* claim) {
  const BlockSpan one{block, block + 1};
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (claim->written.First(one)) {
      claim->written.Remove(one);
      return false;
    }
    bad_.Add(one);
    untaken_.Add(one);
    has_bad_blocks_.store(true, std::memory_order_relaxed);
    found_.fetch_add(1, std::memory_order_relaxed);
  }
  on_found_();
  return true;
}

// Returns the number of bytes before the first bad block. While `*searches` is false, a failure ends the read at once.
size_t TrackedDevice::ReadUntilBad(uint64_t offset, std::span<uint8_t> out, const std::atomic<bool>* searches) {
  Claim claim(this, BlocksOf(offset, out.size()));
  const size_t bytes = (claim.blocks.to - claim.blocks.from) * kBlockBytes;
  if (bytes == 0) return 0;
  size_t done = 0;
  // Bad blocks come in stretches. So a block behind a bad one is read alone, and one failure is enough.
  if (claim.follows_bad) {
    if (TryRead(offset, out.first(kBlockBytes))) done = kBlockBytes;
    if (done == 0 && (is_gone() || Condemn(claim.blocks.from, &claim))) return 0;
  }
  if (done == bytes || TryRead(offset + done, out.subspan(done, bytes - done))) return bytes;
  while (done < bytes && (searches == nullptr || searches->load(std::memory_order_relaxed))) {
    if (TryRead(offset + done, out.subspan(done, kBlockBytes))) {
      done += kBlockBytes;
    } else if (is_gone() || Condemn((offset + done) / kBlockBytes, &claim)) {
      break;
    }
  }
  return done;
}

Status TrackedDevice::Read(uint64_t offset, std::span<uint8_t> out) {
  const auto known = FirstBad(BlocksOf(offset, out.size()));
  const uint64_t end = known ? known->from * kBlockBytes : offset + ReadUntilBad(offset, out, nullptr);
  if (end == offset + out.size()) return Status::Ok();
  if (is_gone()) return presence();
  return Status(StatusCode::kIoError, "the block at offset " + std::to_string(end) + " is unreadable");
}

PartialRead TrackedDevice::ReadAround(uint64_t offset, std::span<uint8_t> out) {
  const uint64_t began_us = clock_.Now();
  const uint64_t found_before = found();
  size_t done = 0;
  while (done < out.size()) {
    done += ReadUntilBad(offset + done, out.subspan(done), &searches_);
    if (done == out.size()) break;
    if (is_gone()) {
      std::ranges::fill(out.subspan(done), kBadBlockFill);
      return {out.size(), 0};
    }
    const BlockSpan rest = BlocksOf(offset + done, out.size() - done);
    const auto bad = FirstBad(rest);
    if (!bad || bad->from != rest.from) {  // it was written meanwhile, or the search was given up
      if (searches_.load(std::memory_order_relaxed)) continue;
      break;
    }
    const size_t bytes = (bad->to - bad->from) * kBlockBytes;
    std::ranges::fill(out.subspan(done, bytes), kBadBlockFill);
    done += bytes;
    const uint64_t now_us = clock_.Now();
    if (found() != found_before && now_us - began_us >= kSlowFailureUs) return {done, now_us + (now_us - began_us)};
  }
  return {done, 0};
}

// A disk replaces a bad sector when it is written.
Status TrackedDevice::Write(uint64_t offset, std::span<const uint8_t> data) {
  Status status = WrappedDevice::Write(offset, data);
  if (!status.ok()) return status;
  const BlockSpan blocks = BlocksOf(offset, data.size());
  const std::lock_guard<std::mutex> lock(mutex_);
  for (Claim* claim : claims_) {
    if (claim->blocks.Overlaps(blocks)) claim->written.Add(blocks);
  }
  bad_.Remove(blocks);
  has_bad_blocks_.store(!bad_.empty(), std::memory_order_relaxed);
  return status;
}

std::optional<BlockSpan> TrackedDevice::FirstBad(BlockSpan within) const {
  if (!has_bad_blocks()) return std::nullopt;
  const std::lock_guard<std::mutex> lock(mutex_);
  return bad_.First(within);
}

BlockSet TrackedDevice::TakeFound() {
  if (found() == 0) return {};
  const std::lock_guard<std::mutex> lock(mutex_);
  return std::exchange(untaken_, {});
}

}  // namespace plogdb
