// A call is logged only after it succeeded on the device below.
#include "sim/recorder_device.h"

#include <utility>

#include "device/wrapped_device.h"

namespace plogdb {
namespace {

class RecorderDevice : public WrappedDevice {
 public:
  RecorderDevice(std::unique_ptr<BlockDevice> below, std::string path, Recording* recording)
      : WrappedDevice(std::move(below)), path_(std::move(path)), recording_(recording) {}

  Status Write(uint64_t offset, std::span<const uint8_t> data) override {
    Status status = WrappedDevice::Write(offset, data);
    if (status.ok()) recording_->Add({RecordedKind::kWrite, path_, offset, {data.begin(), data.end()}});
    return status;
  }

  Status Flush() override {
    Status status = WrappedDevice::Flush();
    if (status.ok()) recording_->Add({RecordedKind::kFlush, path_, 0, {}});
    return status;
  }

 private:
  const std::string path_;
  Recording* const recording_;
};

}  // namespace

void Recording::Add(RecordedCall call) {
  const std::lock_guard<std::mutex> lock(mutex_);
  calls_.push_back(std::move(call));
}

size_t Recording::size() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return calls_.size();
}

std::vector<RecordedCall> Recording::Take() {
  const std::lock_guard<std::mutex> lock(mutex_);
  return std::exchange(calls_, {});
}

Status RecorderDeviceFactory::Open(const std::string& path, uint64_t bytes, std::unique_ptr<BlockDevice>* out,
                                   bool* created) {
  std::unique_ptr<BlockDevice> below;
  Status status = below_->Open(path, bytes, &below, created);
  if (!status.ok()) return status;
  *out = std::make_unique<RecorderDevice>(std::move(below), path, recording_);
  return Status::Ok();
}

}  // namespace plogdb
