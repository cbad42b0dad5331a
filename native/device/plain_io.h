// Load without the engine, for `plogdb bench disk`: threads that call pread, pwrite and fdatasync, and time each call.
// The caller owns the file and does all statistics.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <mutex>
#include <thread>
#include <vector>

namespace plogdb {

struct PlainJob {
  int fd = -1;
  uint64_t allocate_bytes = 0;  // reserved first if the file system can, as fio does for a new file
  uint64_t block_bytes = 0;
  uint64_t blocks = 0;  // in the region of one stream
  // Equally likely sizes of an operation, from block_bytes up to the region. Empty: always block_bytes.
  std::vector<uint64_t> sizes;
  // A stream has one position and `depth` threads. Stream s starts at byte offset_bytes + s * stride_bytes.
  uint64_t offset_bytes = 0;
  uint64_t streams = 1;
  uint64_t stride_bytes = 0;
  uint64_t depth = 1;
  uint64_t operations = 0;   // per stream; 0 = until Stop
  uint64_t flush_every = 0;  // writes of a thread; 0 = never
  bool flushes_metadata = false;
  bool random = false;
  double skew = 0;  // exponent of a Zipf distribution; 0 = uniform
  double read_share = 0;
  // Per stream; 0 = as fast as possible. Latency counts from the time at which an operation was due.
  double per_second = 0;
  uint64_t seed = 0;
};

// One thread calls the methods.
class PlainIo {
 public:
  enum Kind { kRead = 0, kWrite = 1, kFlush = 2 };
  struct Sample {
    double kind;
    double end_ns;  // since the start
    double latency_ns;
  };

  explicit PlainIo(const PlainJob& job);
  ~PlainIo();

  // Threads end after their present call.
  void Stop() { stop_ = true; }
  bool running() const { return running_ > 0; }
  // The errno of a failed call, which stops all threads; 0 = none.
  int error() const { return error_; }
  // The samples since the previous call, in the order of their ends.
  std::vector<Sample> Take();

 private:
  struct Caller {
    std::mutex mutex;
    std::vector<Sample> samples;
    std::thread thread;
  };

  void Run(uint64_t number, Caller* caller);
  uint64_t ShuffledBlock(uint64_t stream, uint64_t turn) const;
  uint64_t ZipfBlock(double uniform) const;
  double WaitUntil(double due_ns) const;
  double NowNs() const;
  void Finish(Caller* caller, Kind kind, double begun_ns, int error);

  const PlainJob job_;
  const int64_t start_ns_;
  std::vector<std::atomic<uint64_t>> turns_;      // per stream
  std::vector<std::atomic<uint64_t>> positions_;  // per stream, in blocks; used with several sizes
  std::deque<Caller> callers_;
  std::atomic<uint64_t> running_;
  std::atomic<bool> stop_ = false;
  std::atomic<int> error_ = 0;
};

}  // namespace plogdb
