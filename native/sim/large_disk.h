// A mechanical disk of any size for stepped stores, in virtual time. Only written blocks take memory. It has no faults.
#pragma once

#include <array>
#include <cstring>
#include <memory>
#include <unordered_map>

#include "device/disk_model.h"
#include "include/block_device.h"

namespace plogdb {

// Every path leads to the one disk, which must outlive its stores. Not thread-safe.
class LargeDisk : public DeviceFactory {
 public:
  explicit LargeDisk(const DiskModelOptions& options) : model_(options) {}

  Status Open(const std::string& /*path*/, uint64_t /*bytes*/, std::unique_ptr<BlockDevice>* out,
              bool* created) override {
    *created = false;
    *out = std::make_unique<Device>(this);
    return Status::Ok();
  }
  DiskModel& model() { return model_; }

 private:
  class Device : public BlockDevice {
   public:
    explicit Device(LargeDisk* disk) : disk_(disk) {}

    Status Read(uint64_t offset, std::span<uint8_t> out) override {
      disk_->model_.Read(offset, out.size());
      for (size_t at = 0; at < out.size(); at += kBlockBytes) {
        const auto found = disk_->blocks_.find(offset + at);
        if (found == disk_->blocks_.end()) {
          std::memset(&out[at], 0, kBlockBytes);
        } else {
          std::memcpy(&out[at], found->second.data(), kBlockBytes);
        }
      }
      return Status::Ok();
    }
    Status Write(uint64_t offset, std::span<const uint8_t> data) override {
      disk_->model_.Write(offset, data.size());
      for (size_t at = 0; at < data.size(); at += kBlockBytes) {
        std::memcpy(disk_->blocks_[offset + at].data(), &data[at], kBlockBytes);
      }
      return Status::Ok();
    }
    Status Flush() override {
      disk_->model_.Flush();
      return Status::Ok();
    }
    uint64_t bytes() const override { return disk_->model_.options().disk_bytes; }
    IoMode io_mode() const override { return IoMode::kMemory; }
    bool wants_zero_fill() const override { return false; }

   private:
    LargeDisk* const disk_;
  };

  DiskModel model_;
  std::unordered_map<uint64_t, std::array<uint8_t, kBlockBytes>> blocks_;
};

}  // namespace plogdb
