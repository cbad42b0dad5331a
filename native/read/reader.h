// Reads values that are not cached, in the order of their addresses. A small pool of threads serves the requests; in
// stepped mode, the caller does. Every record is checked completely (D16).
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "base/align.h"
#include "include/block_device.h"
#include "index/key_index.h"
#include "space/extent_map.h"
#include "write/completion_queue.h"

namespace plogdb {

struct ReadRequest {
  uint64_t tag = 0;
  std::string key;
  uint64_t hash = 0;
  uint64_t position = 0;
  uint32_t volume = 0;
  ReadPlan plan{};  // its extent is pinned
};

// Add can be called from any thread, Start and Stop only by the store's owner.
class Reader {
 public:
  Reader(std::vector<VolumeParts> volumes, KeyIndex* index, CompletionQueue* completions);
  ~Reader() { Stop(); }

  void Start(uint32_t threads);
  void Stop();  // serves the waiting requests, then ends the threads

  void Add(ReadRequest request);

  // For stepped mode: serves the waiting requests. Returns false if there were none.
  bool Step();

  // Reads a record only to check it, and reports damage. Callable from any thread.
  void Check(const ReadRequest& request);

  uint64_t damaged() const { return damaged_.load(std::memory_order_relaxed); }
  uint64_t disk_reads() const { return disk_reads_.load(std::memory_order_relaxed); }

 private:
  void Loop();
  std::vector<ReadRequest> Take(size_t share);
  void Serve(std::vector<ReadRequest> requests, AlignedBuffer* buffer);
  void ReportDamage(const ReadRequest& request);
  StatusCode ReadMoving(ReadRequest* request, AlignedBuffer* buffer, ValueRef* value);
  bool ReadRecord(const ReadRequest& request, AlignedBuffer* buffer, ValueRef* value);

  const std::vector<VolumeParts> volumes_;
  KeyIndex* const index_;
  CompletionQueue* const completions_;
  std::atomic<uint64_t> disk_reads_{0};  // relaxed: only counted
  std::atomic<uint64_t> damaged_{0};     // relaxed: only counted

  std::mutex mutex_;  // guards waiting_ and stop_
  std::condition_variable wake_;
  std::vector<ReadRequest> waiting_;
  bool stop_ = false;
  std::vector<std::thread> threads_;
};

}  // namespace plogdb
