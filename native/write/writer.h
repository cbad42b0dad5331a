// The writer of one volume. It composes a run from the waiting units, writes and flushes it, and only then updates the
// index and completes the batches (D6). While one run is being written, it composes the next one if enough is waiting.
//
// A unit is a part of a batch, or a group of merge's copies (batch_unit.h). write_queue.h decides which units a run
// contains. run.h decides which of their operations reach the disk, and what changes in memory afterwards. The writer
// is a state machine of small steps, driven by a thread or by the caller (D22). Writers of several volumes share only
// the sequencer.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "base/align.h"
#include "base/clock.h"
#include "base/wake_event.h"
#include "include/block_device.h"
#include "index/key_index.h"
#include "space/extent_map.h"
#include "write/block_patcher.h"
#include "write/completion_queue.h"
#include "write/echo_queue.h"
#include "write/io_thread.h"
#include "write/run.h"
#include "write/sequencer.h"
#include "write/space_preparer.h"
#include "write/summary_writer.h"
#include "write/write_queue.h"

namespace plogdb {

inline constexpr uint64_t kIdleCheckpointUs = 50'000;  // after the last run with records (D17)
// From a run with records to the end mark that covers it (D45). A mark costs a rotating disk two long seeks.
inline constexpr uint64_t kEndMarkUs = 1'000'000;
inline constexpr uint64_t kSeekingEndMarkUs = 5'000'000;
// If the writer writes a run without the I/O thread, it composes the next run before the flush only if at least this
// many bytes from callers are waiting. Only crash tests use a lower value.
inline uint64_t g_ahead_bytes = kMaxRunBytes;

// Where and how writing continues.
struct WriteState {
  uint32_t extent = kNoExtent;  // the open extent; kNoExtent: the next run opens `next_extent`
  uint32_t next_block = 0;
  uint64_t generation = 0;
  uint32_t next_extent = kNoExtent;  // named by the newest run, or the first extent of a new store
  std::vector<uint8_t> directory;    // of the newest run
  uint32_t directory_entries = 0;
  bool directory_complete = true;
  bool keep_first_extent = false;  // only the opening run will have evidence of a loss, so its extent is never freed
  bool has_hidden = false;  // the volume can hold records of unknown keys, in places that are unreadable or damaged
};

// The state from which the writer starts, as found by recovery.
struct WriterStart : WriteState {
  SummaryStart summaries;
  std::vector<bool> untouched;  // by extent: nothing was ever written there
};

struct WriterStats {
  uint64_t flushes = 0;
  uint64_t runs = 0;
  uint64_t checkpoint_runs = 0;
  uint64_t records = 0;
  uint64_t bytes = 0;
  uint64_t flush_us = 0;  // write and flush, moving average
  uint64_t copied_records = 0;
  uint64_t copied_bytes = 0;
  uint64_t filling_records = 0;
  uint64_t caller_bytes = 0;  // of runs with callers' records, without merge's copies
  uint64_t zero_filled_bytes = 0;
  uint64_t summary_bytes = 0;
};

// Receives the writers' events, on any thread. Must be quick.
class WriterObserver {
 public:
  // The store accepts no writes any more (D8).
  virtual void OnWriteFailed(const std::string& why) = 0;
  // The writer has work that did not come from a caller.
  virtual void OnWriterWork(uint32_t volume) = 0;
  // `space_changed`: the volume may have more or less free space than before.
  virtual void OnRunEnded(uint32_t volume, bool space_changed) = 0;

 protected:
  ~WriterObserver() = default;
};

// What all writers of a store share. It outlives them.
struct WriterShared {
  Durability durability = Durability::kFlush;
  bool echoes = false;       // D27
  bool marks_files = false;  // D47
  Clock clock;
  KeyIndex* index = nullptr;
  Sequencer* sequencer = nullptr;
  CompletionQueue* completions = nullptr;
  WriterObserver* observer = nullptr;
};

// One thread drives the writer with Step. The methods before WriteOpeningRun are thread-safe, except StartIoThread.
class VolumeWriter {
 public:
  VolumeWriter(const WriterShared* shared, const VolumeParts& volume, WriterStart start);

  // Starts a separate thread that writes the large runs from now on. `wake_event` wakes the thread that drives the
  // writer.
  void StartIoThread(WakeEvent* wake_event) { io_thread_ = std::make_unique<IoThread>(volume_.device, wake_event); }

  // False when the store has failed.
  bool Enqueue(BatchUnit unit, bool large) { return queue_.Add(std::move(unit), large); }
  bool WaitsForLarge(const BatchUnit& unit) const { return queue_.WaitsForLarge(unit); }

  // Merge's copies share runs with callers' records, or get runs of their own when no caller writes. False when the
  // store has failed.
  bool EnqueueCopies(BatchUnit unit) {
    if (!queue_.AddCopies(std::move(unit))) return false;
    Wake();
    return true;
  }
  // Bytes of copies that are not durable yet.
  uint64_t copies_waiting() const { return queue_.copied_bytes(); }
  // `urgent`: callers wait for the space that merge frees, so copies are written without delay.
  void SetUrgent(bool urgent) {
    if (queue_.SetUrgent(urgent)) Wake();
  }
  // Asks the writer to seal the open extent as soon as nothing else is waiting, so that merge can work on its records.
  void RequestSeal() {
    seal_requested_.store(true, std::memory_order_relaxed);
    Wake();
  }

  // Wakes the writer to allocate space, because merge's copies wait for it (D25).
  void RequestAllocation() const { Wake(); }

  // Ends all waiting units with `status` and accepts no more.
  void RejectAll(StatusCode status);

  WriterStats stats() const;
  const VolumeParts& volume() const { return volume_; }

  // Writes and flushes the opening run: the first run after recovery, with references to the runs that recovery found.
  // A store without free space has no such run.
  Status WriteOpeningRun();

  // Does one step. Returns false if there is nothing to do before *due_us. A time of UINT64_MAX means that the writer
  // has no work until something is queued or the I/O thread is done.
  bool Step(uint64_t* due_us);

  // Writes everything that is queued, and a checkpoint.
  void Finish();
  // When all writers have finished: marks the last run of every volume (D45).
  void MarkFinalEnd();

 private:
  enum class Phase : uint8_t { kIdle, kWritten, kOnIoThread, kFailed };

  void Wake() const { shared_->observer->OnWriterWork(volume_.number); }
  uint64_t Now() const { return shared_->clock.Now(); }
  uint32_t FreeBlocks() const;
  RunRequest MakeRequest() const;
  bool next_extent_usable() const { return at_.next_extent != kNoExtent && next_extent_durable_; }

  bool ComposeAhead(uint64_t least_bytes);
  Status OpenNextExtent();
  void Compose(RunKind kind, Run* run);
  uint32_t ReserveEchoBlocks(RunKind kind, uint64_t stream_bytes, Run* run);
  void ComposeUnits(Run* run, Run* previous);
  void FillLastBlock(Run* run, Run* previous);
  uint64_t StreamBytes(Run* run, bool nothing_new) const;
  void StartRun();
  void Write(Run* run);
  void WriteOnIoThread(Run* run);
  bool StartAhead();
  void WriteEmptyRun(RunKind kind);
  void WriteCheckpoint();
  Status AllocateForOpening();
  void FinishRun();
  void CountRun(const Run& run, uint64_t now);
  void EndUnits(Run* run, StatusCode status);
  void EndUnits(std::vector<BatchUnit>* units, StatusCode status);
  bool Succeeded(const Status& status);

  void WantEndMark();
  bool IsEndMarkDue() const { return end_mark_us_ != UINT64_MAX && Now() >= end_mark_us_; }
  void MarkEnd(size_t copies);
  void AdvanceFileMark(const Run& run);

  bool TendBadBlocks();
  bool SealEarly();

  bool Idle(uint64_t* due_us);
  WritePosition Position() const {
    return {at_.extent, at_.next_block, next_extent_usable() ? at_.next_extent : kNoExtent};
  }
  bool AllocateAhead();
  bool ZeroFill(bool idle);
  bool WriteSummary();
  void WriteSummariesInStep(const Run& run);

  const WriterShared* const shared_;
  const VolumeParts volume_;

  WriteQueue queue_;
  std::atomic<bool> seal_requested_{false};  // relaxed: a hint
  mutable std::mutex stats_mutex_;
  WriterStats stats_;  // written by the driving thread only

  // The rest belongs to the driving thread.
  Phase phase_ = Phase::kIdle;
  std::unique_ptr<IoThread> io_thread_;
  std::array<Run, 2> runs_;
  Run* run_ = &runs_[0];    // being written, or the next one
  Run* ahead_ = &runs_[1];  // composed while run_ is being written
  bool has_ahead_ = false;

  WriteState at_;                // after the newest composed run
  bool next_extent_durable_;     // a durable run names at_.next_extent
  bool fresh_extent_ = false;    // the next run is the first one of its generation
  RunReference last_reference_;  // to the newest composed run, if any since the store was opened
  std::vector<uint8_t> next_directory_;
  EchoQueue echoes_;

  SummaryWriter summaries_;
  uint64_t composed_summary_bytes_ = 0;  // of runs that are not durable yet
  uint64_t summary_allowance_ = 0;       // bytes of summaries that may be written between runs
  SpacePreparer preparer_;
  BlockPatcher patcher_;
  uint32_t wanted_next_ = kNoExtent;  // a free extent with bad blocks, which the next run names as the next extent
  bool keeps_next_ = false;           // the next extent was chosen that way
  bool checkpoint_wanted_ = false;
  uint64_t last_run_us_ = 0;
  uint64_t fills_from_us_ = 0;  // zero-filling rests until then; 0 = it does not
  uint64_t unmarked_since_us_ = 0;
  uint64_t end_mark_us_ = UINT64_MAX;  // when the next end mark is due
};

}  // namespace plogdb
