// A thread that writes and flushes one run at a time. Meanwhile the writer composes the next run and applies the
// previous one to the index. The two thread switches pay off only for large runs.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <span>
#include <thread>
#include <utility>

#include "base/mutant.h"
#include "base/wake_event.h"
#include "include/block_device.h"

namespace plogdb {

// Flushes the run that was just written. An outage may have lost it, so the repetition writes it again (D44).
inline Status FlushRun(BlockDevice* device, uint64_t offset, std::span<const uint8_t> run) {
  bool is_written = true;
  const auto steps = [&] {
    const bool writes = !std::exchange(is_written, false) && !run.empty() && !MutantOn(Mutant::kRunNotRewritten);
    const Status status = writes ? device->Write(offset, run) : Status::Ok();
    return status.ok() ? device->Flush() : status;
  };
  return device->Repeatable(std::cref(steps));
}

// One thread makes all calls.
class IoThread {
 public:
  // `done` is signaled after each run.
  IoThread(BlockDevice* device, WakeEvent* done) : device_(device), done_(done), thread_([this] { Loop(); }) {}
  IoThread(const IoThread&) = delete;
  IoThread& operator=(const IoThread&) = delete;
  ~IoThread() {
    Wait();
    stop_ = true;
    work_.Signal();
    thread_.join();
  }

  // Call it only when not busy. `data` must stay unchanged while busy.
  void Start(uint64_t offset, std::span<const uint8_t> data, bool flush) {
    offset_ = offset;
    data_ = data;
    flush_ = flush;
    // Release and acquire: the fields above and the result belong to one thread at a time.
    busy_.store(true, std::memory_order_release);
    work_.Signal();
  }

  bool busy() const { return busy_.load(std::memory_order_acquire); }

  void Wait() const { busy_.wait(true, std::memory_order_acquire); }

  // Call it only when not busy.
  Status TakeResult() { return std::move(result_); }

 private:
  void Loop() {
    for (;;) {
      work_.Wait(UINT64_MAX);
      if (stop_) return;
      if (!busy()) continue;
      result_ = device_->Write(offset_, data_);
      if (result_.ok() && flush_) result_ = FlushRun(device_, offset_, data_);
      busy_.store(false, std::memory_order_release);
      busy_.notify_one();
      done_->Signal();
    }
  }

  BlockDevice* const device_;
  WakeEvent* const done_;
  WakeEvent work_;
  uint64_t offset_ = 0;
  std::span<const uint8_t> data_;
  bool flush_ = false;
  Status result_;
  std::atomic<bool> busy_{false};
  std::atomic<bool> stop_{false};  // sequentially consistent: set before the last signal
  std::thread thread_;
};

}  // namespace plogdb
