// Reads values that are not cached. A pool of threads serves the callers that wait, and the background threads serve
// bulk reads. In stepped mode, the caller does both. Every record is checked completely (D16).
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <mutex>
#include <thread>
#include <vector>

#include "base/align.h"
#include "base/clock.h"
#include "read/arm.h"
#include "read/read_queue.h"
#include "write/completion_queue.h"

namespace plogdb {

// Thread-safe, except that only the store's owner calls Start and Stop.
class Reader {
 public:
  Reader(const std::vector<VolumeWriter*>& writers, KeyIndex* index, CompletionQueue* completions, const Clock& clock);
  ~Reader() { Stop(); }

  // Threads are started when reads wait for them, up to this number.
  void Start(uint32_t threads);
  void Stop();  // serves the waiting callers, refuses the waiting bulk reads, and ends the threads

  void Add(std::vector<ReadRequest> requests, ReadClass read_class);

  // For stepped mode: serves the waiting callers. Returns false if there were none.
  bool Step();

  bool HasBulk(uint32_t volume);
  // Serves one span of the volume's bulk reads, and returns its size. HasBulk must be true.
  uint64_t ServeBulk(uint32_t volume, AlignedBuffer* buffer);

  // While the cache is loaded, few reads are in the disk's queue, because the load would wait behind them.
  void SetLoading(bool loading);
  // The cache is being loaded, and callers wait for values that it lacks.
  bool IsLoadAwaited() const;

  // Reports damage unless `blocks`, which begin with the record's first one, hold the intact record.
  void Check(const ReadRequest& request, std::span<const uint8_t> blocks);
  // Reports damage if a part of the record lies in a bad block, and returns whether it does.
  bool ReportIfUnreadable(const ReadRequest& request);

  Arm* arm(uint32_t volume) { return &volumes_[volume].arm; }
  uint64_t damaged() const { return damaged_.load(std::memory_order_relaxed); }
  uint64_t disk_reads() const { return disk_reads_.load(std::memory_order_relaxed); }

 private:
  struct Volume {
    explicit Volume(const VolumeWriter* writer) : parts(writer->volume()), arm(writer) {}

    const VolumeParts parts;
    Arm arm;
    ReadQueue urgent;
    ReadQueue bulk;
    size_t busy_threads = 0;
  };

  void Loop();
  bool MayBegin(const Volume& volume) const;
  bool MayBegin() const;
  void Recruit();
  ReadSpan TakeUrgent();
  void Serve(ReadSpan span, ReadClass read_class, AlignedBuffer* buffer);
  void CachePages(const VolumeParts& volume, uint32_t first, std::span<const uint8_t> blocks);
  void ReportDamage(const ReadRequest& request);
  StatusCode ReadMoving(ReadRequest* request, AlignedBuffer* buffer, ValueRef* value);
  bool ReadRecord(const ReadRequest& request, AlignedBuffer* buffer, ValueRef* value);
  size_t ReadFrom(const VolumeParts& volume, const ReadSpan& span, size_t from, AlignedBuffer* buffer);
  bool TakeRecord(const ReadRequest& request, std::span<const uint8_t> blocks, ValueRef* value) const;

  std::deque<Volume> volumes_;
  KeyIndex* const index_;
  CompletionQueue* const completions_;
  const Clock clock_;
  std::atomic<uint64_t> disk_reads_{0};  // relaxed: only counted
  std::atomic<uint64_t> damaged_{0};     // relaxed: only counted
  std::atomic<bool> loading_{false};     // changed only under `mutex_`

  std::mutex mutex_;  // guards the queues, and all below
  std::condition_variable wake_;
  size_t next_volume_ = 0;
  size_t most_threads_ = 0;
  size_t busy_threads_ = 0;
  bool stop_ = false;
  std::vector<std::thread> threads_;
};

}  // namespace plogdb
