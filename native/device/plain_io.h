// Load without the engine, for `plogdb bench disk`: threads that take steps from a plan, hand them to a queue, and time
// them. The caller owns the files and does all statistics.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <memory>
#include <mutex>
#include <vector>

#include "device/plain_io_plan.h"
#include "device/plain_io_queue.h"

namespace plogdb {

struct PlainJob {
  std::vector<PlainStream> streams;
  PlainPattern pattern;
  // A stream has one thread with a queue of this depth, or so many threads with blocking queues.
  PlainQueue::Kind queue = PlainQueue::kBlocking;
  uint64_t depth = 1;
  uint64_t low_depth = 1;  // a full queue drains to this depth
  uint64_t submit_batch = 1;
  uint64_t reap_least = 1;
  uint64_t reap_most = 1;
  double run_ns = 0;   // 0 = until Stop, or the end of the plans
  int advice = -1;     // for posix_fadvise; negative = none
  int open_flags = 0;  // for regions without a descriptor
  // Every 512 bytes of a block begin with so many random ones. The others repeat the filler.
  uint64_t noise_bytes = 0;
  std::vector<uint8_t> filler;
  bool refills = false;  // all random bytes are new for each write, and not only a word in 4 KiB
  std::array<std::vector<int>, 2> ignored_errors;  // of reads and of writes; the job continues after them
  uint64_t seed = 0;
};

// One thread calls the methods.
class PlainIo {
 public:
  struct Sample {
    double kind;        // of PlainStep
    double end_ns;      // since the start
    double latency_ns;  // at a fixed rate, since the operation was due
    double bytes;
    double offset;
    double error;   // an errno, or 0
    double region;  // its position in the stream
    double stream;
    double late_ns;    // the part of the latency before the operation began
    double submit_ns;  // the next part, until a queue of the kernel had taken it; otherwise 0
    double depth;      // operations of its stream in flight when it began, with itself
    double submitted;  // operations of the call that submitted it
    double reaped;     // and of the call that returned it
  };
  // What a thread has used since the start.
  struct Usage {
    double stream;
    double user_ns;
    double system_ns;
    double switches;
    double major_faults;
    double minor_faults;
  };

  explicit PlainIo(PlainJob job);
  ~PlainIo();

  // The errno with which the kernel has refused the queues; nothing runs then. 0 = none.
  int refusal() const { return refusal_; }
  // Threads end after their operations in flight.
  void Stop() { stop_ = true; }
  bool running() const { return running_ > 0; }
  // True after a failure that has stopped all threads. It is among the samples.
  bool failed() const { return failed_; }
  // The samples since the previous call, in the order of their ends.
  std::vector<Sample> Take();
  // Empty while any thread runs.
  std::vector<Usage> Usages() const;

 private:
  struct Stream;
  class Caller;

  void AwaitStart();
  double NowNs() const;

  const PlainJob job_;
  std::vector<std::unique_ptr<Stream>> streams_;
  std::vector<std::unique_ptr<Caller>> callers_;
  int refusal_ = 0;
  std::mutex start_mutex_;
  std::condition_variable started_;
  size_t ready_ = 0;
  int64_t start_ns_ = 0;
  std::atomic<uint64_t> running_ = 0;
  std::atomic<bool> stop_ = false;
  std::atomic<bool> failed_ = false;
};

}  // namespace plogdb
