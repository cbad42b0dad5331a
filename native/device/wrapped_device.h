// A device that passes all calls on, for devices that change only some of them.
#pragma once

#include <memory>
#include <utility>

#include "include/block_device.h"

namespace plogdb {

class WrappedDevice : public BlockDevice {
 public:
  explicit WrappedDevice(std::unique_ptr<BlockDevice> below) : below_(std::move(below)) {}

  Status Read(uint64_t offset, std::span<uint8_t> out) override { return below_->Read(offset, out); }
  Status Write(uint64_t offset, std::span<const uint8_t> data) override { return below_->Write(offset, data); }
  Status PrepareForUnflushedWrites() override { return below_->PrepareForUnflushedWrites(); }
  Status Flush() override { return below_->Flush(); }
  Status Repeatable(const std::function<Status()>& steps) override { return below_->Repeatable(steps); }
  Status presence() const override { return below_->presence(); }
  FileOrigin* origin() override { return below_->origin(); }
  bool grows() const override { return below_->grows(); }
  Status Allocate(uint64_t offset, uint64_t bytes) override { return below_->Allocate(offset, bytes); }
  bool shares_blocks() const override { return below_->shares_blocks(); }
  SpaceState StateOf(uint64_t offset, uint64_t bytes) override { return below_->StateOf(offset, bytes); }
  uint64_t SpareBytes() const override { return below_->SpareBytes(); }
  Status Extend(uint64_t bytes) override { return below_->Extend(bytes); }
  uint64_t bytes() const override { return below_->bytes(); }
  IoMode io_mode() const override { return below_->io_mode(); }
  bool wants_zero_fill() const override { return below_->wants_zero_fill(); }

  // Releases the device below, and with it the lock. None of the methods above may be called afterwards.
  void Close() { below_.reset(); }

 private:
  std::unique_ptr<BlockDevice> below_;
};

}  // namespace plogdb
