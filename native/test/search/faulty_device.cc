// A flush fails on the simulated disk itself, so that a power loss destroys the unflushed writes.
#include "test/search/faulty_device.h"

#include <utility>

#include "device/wrapped_device.h"
#include "format/format.h"

namespace plogdb::test {
namespace {

class FaultyDevice : public WrappedDevice {
 public:
  FaultyDevice(std::unique_ptr<BlockDevice> below, std::shared_ptr<SimDisk> disk, Fault* fault)
      : WrappedDevice(std::move(below)), disk_(std::move(disk)), fault_(fault) {}

  Status Read(uint64_t offset, std::span<uint8_t> out) override {
    // Lasting read errors spare the heads of extents. Otherwise they would be an outage (D44).
    const bool is_medium = fault_->kind == FaultKind::kRead;
    const bool is_spared = is_medium && fault_->lasting && offset % MinExtentBytes() == 0;
    if (is_spared || !fault_->Hits(FaultKind::kRead)) return WrappedDevice::Read(offset, out);
    if (is_medium && fault_->clock_us != nullptr) *fault_->clock_us += DiskModelOptions{}.failed_read_us;
    return Status(StatusCode::kIoError, "injected read failure");
  }
  Status Write(uint64_t offset, std::span<const uint8_t> data) override {
    if (fault_->Hits(FaultKind::kWrite)) return Status(StatusCode::kIoError, "injected write failure");
    return WrappedDevice::Write(offset, data);
  }
  Status Flush() override {
    if (fault_->Hits(FaultKind::kFlush)) {
      disk_->SetFaults({.fail_flush_in = 1});
    }
    return WrappedDevice::Flush();
  }

 private:
  const std::shared_ptr<SimDisk> disk_;
  Fault* const fault_;
};

}  // namespace

Status FaultyFactory::Open(const std::string& path, uint64_t bytes, std::unique_ptr<BlockDevice>* out, bool* created) {
  if (below_->Find(path) == nullptr && fault_->Hits(FaultKind::kAllocation)) {
    return Status(StatusCode::kDiskFull, path + ": injected allocation failure");
  }
  std::unique_ptr<BlockDevice> device;
  Status status = below_->Open(path, bytes, &device, created);
  if (status.ok()) *out = std::make_unique<FaultyDevice>(std::move(device), below_->Find(path), fault_);
  return status;
}

}  // namespace plogdb::test
