// Wakes one thread when there is work. Signals are not counted, and signalling a running thread takes no lock. There is
// no spinning before sleeping: it raised CPU use and did not reduce latency, because the signalling thread continues
// meanwhile.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <mutex>

#include "base/clock.h"

namespace plogdb {

// Any thread may call Signal, but only one thread may call Wait.
class WakeEvent {
 public:
  void Signal() {
    // Sequentially consistent on both sides: either this call sees the sleeper, or the sleeper sees the signal.
    if (signaled_.exchange(true) || !asleep_.load()) return;
    { const std::lock_guard<std::mutex> lock(mutex_); }
    wake_.notify_one();
  }

  // Returns when Signal was called after the last Wait returned, or after `microseconds` (UINT64_MAX: no timeout).
  void Wait(uint64_t microseconds) {
    {
      std::unique_lock<std::mutex> lock(mutex_);
      asleep_.store(true);
      const auto signaled = [this] { return signaled_.load(); };
      if (microseconds == UINT64_MAX) {
        wake_.wait(lock, signaled);
      } else {
        wake_.wait_for(lock, std::chrono::microseconds(microseconds), signaled);
      }
      asleep_.store(false);
    }
    // The caller now looks for work, and sees everything that was written before this exchange. Later signals count for
    // the next Wait.
    signaled_.exchange(false);
  }

 private:
  std::atomic<bool> signaled_{false};
  std::atomic<bool> asleep_{false};
  std::mutex mutex_;  // guards only the transition to sleep
  std::condition_variable wake_;
};

// Calls step(&due_us) until `stop` is set. When `step` returns false, sleeps until `due_us` or the next signal.
template <typename Step>
void StepUntil(const std::atomic<bool>& stop, const Clock& clock, WakeEvent* wake_event, const Step& step) {
  while (!stop) {
    uint64_t due_us = UINT64_MAX;
    if (step(&due_us)) continue;
    const uint64_t now_us = clock.Now();
    if (due_us > now_us) wake_event->Wait(due_us == UINT64_MAX ? due_us : due_us - now_us);
  }
}

}  // namespace plogdb
