// A device that outlasts an outage of the whole disk, as in a failover of its path (D44). After a failed call it reads
// a witness: a block that is known to be good. If that fails too, the call has said nothing about its own blocks, so it
// is repeated when the disk is back. It knows nothing of extents or records.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <vector>

#include "base/clock.h"
#include "device/block_set.h"
#include "device/wrapped_device.h"

namespace plogdb {

inline constexpr uint64_t kLongestOutageUs = 5'000'000;

struct Patience {
  Clock clock{};
  bool sleeps = true;  // false in stepped mode, where pauses are only counted
  // Called once, when an outage has lasted too long, and before any call fails for that reason.
  std::function<void(const std::string& why)> on_gone{};
};

// As thread-safe as the device below.
class PatientDevice : public WrappedDevice {
 public:
  // The first witnesses are the places of the superblocks of a volume that fills the device.
  PatientDevice(std::unique_ptr<BlockDevice> below, Patience patience);

  // Offsets of blocks that have a place on the disk: a hole of a file can be read without it. No other thread may use
  // the device yet.
  void SetWitnesses(std::vector<uint64_t> offsets) { witnesses_ = std::move(offsets); }

  Status Read(uint64_t offset, std::span<uint8_t> out) override;
  Status Write(uint64_t offset, std::span<const uint8_t> data) override;
  Status Flush() override { return is_gone() ? presence() : WrappedDevice::Flush(); }
  Status Repeatable(const std::function<Status()>& steps) override { return Outlast(steps, {}); }
  Status presence() const override { return is_gone() ? gone_ : Status::Ok(); }

 private:
  bool is_gone() const { return is_gone_.load(std::memory_order_acquire); }
  template <typename Call>
  Status Outlast(const Call& call, BlockSpan failing);
  bool Answers(BlockSpan failing);
  void GiveUp(const Status& failure);

  const Patience patience_;
  std::vector<uint64_t> witnesses_;
  std::atomic<size_t> witness_{0};  // relaxed: a hint at the one to ask
  std::once_flag gives_up_;
  Status gone_;  // written before is_gone_
  std::atomic<bool> is_gone_{false};
};

}  // namespace plogdb
