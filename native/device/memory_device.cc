// Written blocks are in a hash table. All other blocks come from the device below, or are zeros.
#include "device/memory_device.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <cstring>
#include <mutex>
#include <thread>
#include <unordered_map>
#include <utility>
#include <vector>

#include "device/direct_device.h"
#include "device/disk_model.h"
#include "format/format.h"

namespace plogdb {
namespace {

class MemoryDevice : public BlockDevice {
 public:
  // `below` can be null.
  MemoryDevice(uint64_t bytes, std::unique_ptr<BlockDevice> below) : bytes_(bytes), below_(std::move(below)) {}

  Status Read(uint64_t offset, std::span<uint8_t> out) override {
    if (below_ == nullptr) {
      std::fill(out.begin(), out.end(), 0);
    } else if (Status status = below_->Read(offset, out); !status.ok()) {
      return status;
    }
    const std::lock_guard lock(mutex_);
    for (size_t at = 0; at < out.size(); at += kBlockBytes) {
      const auto found = written_.find(offset + at);
      if (found != written_.end()) std::memcpy(&out[at], found->second.data(), kBlockBytes);
    }
    return Status::Ok();
  }

  Status Write(uint64_t offset, std::span<const uint8_t> data) override {
    const std::lock_guard lock(mutex_);
    for (size_t at = 0; at < data.size(); at += kBlockBytes) {
      std::memcpy(written_[offset + at].data(), &data[at], kBlockBytes);
    }
    return Status::Ok();
  }

  Status Flush() override { return Status::Ok(); }
  bool grows() const override { return below_ != nullptr && below_->grows(); }
  SpaceState StateOf(uint64_t offset, uint64_t bytes) override {
    return below_ == nullptr ? SpaceState::kWritten : below_->StateOf(offset, bytes);
  }
  uint64_t bytes() const override { return bytes_; }
  IoMode io_mode() const override { return IoMode::kMemory; }
  bool wants_zero_fill() const override { return false; }

 private:
  const uint64_t bytes_;
  const std::unique_ptr<BlockDevice> below_;
  std::mutex mutex_;
  std::unordered_map<uint64_t, std::array<uint8_t, kBlockBytes>> written_;
};

// Serves commands in the order of their arrival. The model's clock follows the real one.
class SimulatedHardDisk : public MemoryDevice {
 public:
  explicit SimulatedHardDisk(uint64_t bytes)
      : MemoryDevice(bytes, nullptr),
        placement_(DiskPlacement::Over(bytes, MakeGeometry(bytes).extent_bytes, model_.options().disk_bytes, kShare)) {}

  Status Read(uint64_t offset, std::span<uint8_t> out) override {
    const Time end = Transfer(offset, out.size(), false);
    return ReturnAt(end, MemoryDevice::Read(offset, out));
  }

  Status Write(uint64_t offset, std::span<const uint8_t> data) override {
    const Time end = Transfer(offset, data.size(), true);
    return ReturnAt(end, MemoryDevice::Write(offset, data));
  }

  Status Flush() override {
    return ReturnAt(EndOf([this] { model_.Flush(); }), Status::Ok());
  }

 private:
  using Time = std::chrono::steady_clock::time_point;
  static constexpr double kShare = 0.25;  // of the platter, over which the extents are spread

  static Status ReturnAt(Time end, Status status) {
    std::this_thread::sleep_until(end);
    return status;
  }

  template <typename Command>
  Time EndOf(Command command) {
    const std::lock_guard lock(model_mutex_);
    const std::chrono::nanoseconds now = std::chrono::steady_clock::now() - start_;
    model_.AdvanceTo(std::max(model_.now_ns(), static_cast<uint64_t>(now.count())));
    command();
    return start_ + std::chrono::nanoseconds(model_.now_ns());
  }

  Time Transfer(uint64_t offset, uint64_t bytes, bool write) {
    std::vector<DiskCommand> commands;
    placement_.Map(offset, bytes, write, &commands);
    return EndOf([&] { model_.Run(commands); });
  }

  std::mutex model_mutex_;
  DiskModel model_{DiskModelOptions{}};
  const DiskPlacement placement_;
  const Time start_ = std::chrono::steady_clock::now();
};

class CopyOnWriteFactory : public DeviceFactory {
  Status Open(const std::string& path, uint64_t /*bytes*/, std::unique_ptr<BlockDevice>* out, bool* created) override {
    *created = false;
    std::unique_ptr<BlockDevice> below;
    Status status = OpenForReading(path, &below);
    if (!status.ok()) return status;
    const uint64_t bytes = below->bytes();
    *out = std::make_unique<MemoryDevice>(bytes, std::move(below));
    return Status::Ok();
  }
};

class HardDiskFactory : public DeviceFactory {
  Status Open(const std::string& /*path*/, uint64_t bytes, std::unique_ptr<BlockDevice>* out, bool* created) override {
    *created = true;
    *out = std::make_unique<SimulatedHardDisk>(bytes);
    return Status::Ok();
  }
};

}  // namespace

DeviceFactory* CopyOnWriteDevices() {
  static auto* const factory = new CopyOnWriteFactory;
  return factory;
}

DeviceFactory* SimulatedHardDisks() {
  static auto* const factory = new HardDiskFactory;
  return factory;
}

}  // namespace plogdb
