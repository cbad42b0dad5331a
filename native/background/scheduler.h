// Runs merge, scrub, bulk reads and the load of the cache, and decides when each of them may work. Each volume has a
// thread for that, so a disk that stalls holds up no other (D42). In stepped mode, the caller calls Step instead (D22).
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <mutex>
#include <thread>
#include <vector>

#include "background/cache_loader.h"
#include "background/examiner.h"
#include "background/merger.h"
#include "background/scrubber.h"
#include "background/seek_probe.h"
#include "background/tombstone_sweep.h"
#include "base/clock.h"
#include "base/wake_event.h"
#include "read/reader.h"

namespace plogdb {

struct BackgroundTotals {
  MergeStats merge;
  ScrubStats scrub;
  uint64_t merge_rate = 0;        // bytes per second, read and copied, moving average
  uint64_t live_growth_rate = 0;  // bytes per second, moving average
  double load_progress = 1;
  double load_seconds_left = 0;
};

// Thread-safe, except for Start, Stop, IndexNames and Step. Callers use Step only in stepped mode.
class BackgroundScheduler {
 public:
  // `on_idle` is called when batches wait for space and merge has nothing to do. `on_bad_block` gets volume and number
  // of the first kReportedBadBlocks of each volume.
  BackgroundScheduler(const std::vector<VolumeWriter*>& writers, KeyIndex* index, Reader* reader, const Clock& clock,
                      std::function<void()> on_idle, std::function<void(uint32_t, uint64_t)> on_bad_block);
  ~BackgroundScheduler() { Stop(); }

  void Start();
  void Stop();

  void SetMerge(const MergeOptions& options);
  void SetScrub(const ScrubOptions& options);
  void LoadCache();
  // Builds the index of names, on a thread of its own, because the load waits for the disk meanwhile (D33).
  void IndexNames();
  // Sets whether batches wait for space on any volume.
  void SetWaiting(bool waiting);
  // There may be work: copies are durable, or the free space has changed.
  void Wake(uint32_t volume) { volumes_[volume].wake_event.Signal(); }
  void Wake();
  // True while merge waits for its copies to become durable.
  bool awaits_copies(uint32_t volume) const { return volumes_[volume].awaits_copies.load(std::memory_order_relaxed); }

  // True if the index has memory to return, and no step is due for that.
  bool ShouldTrim() const {
    return index_->is_cache_too_large() || (index_->has_idle_memory() && trim_us_.load() == 0);
  }

  // One step of every merger and scrubber. False when there is nothing to do before *due_us.
  bool Step(uint64_t* due_us);

  BackgroundTotals Totals() const;

 private:
  struct Volume {
    Volume(VolumeWriter* of, KeyIndex* index, Reader* reader)
        : parts(of->volume()),
          writer(of),
          merger(of, index),
          sweep(parts, index),
          scrubber(of, index),
          examiner(parts, index, reader),
          loader(parts, index),
          probe(parts) {}

    const VolumeParts parts;
    VolumeWriter* const writer;
    WakeEvent wake_event;
    std::atomic<bool> awaits_copies{false};
    std::thread thread;

    // Guarded by the scheduler's mutex_.
    bool has_new_options = true;
    bool is_load_wanted = false;
    BackgroundTotals published;  // without the rates

    // These belong to the volume's thread.
    Merger merger;
    TombstoneSweep sweep;
    Scrubber scrubber;
    Examiner examiner;
    CacheLoader loader;
    SeekProbe probe;
    MergeOptions merge_options;
    AlignedBuffer buffer;
    uint64_t turns = 0;
    uint64_t reported_bad_blocks = 0;
  };

  bool StepVolume(Volume* volume, uint64_t* due_us);
  bool StepStore(bool worked, uint64_t* due_us);
  void TakeOptions(Volume* volume, uint64_t now_us);
  bool Trim(uint64_t now_us, uint64_t* due_us);
  bool MergeAllowed(const MergeOptions& options) const;
  bool Merge(Volume* volume, bool allowed, uint64_t* due_us);
  bool ReadWithinBudget(Volume* volume, uint64_t* due_us);
  void TakeBadBlocks(Volume* volume);
  bool Examine(Volume* volume);
  void Publish(Volume* volume);
  void SampleLoad(uint64_t now_us, double progress, BackgroundTotals* totals);
  void Sample(uint64_t now_us);

  const Clock clock_;
  const std::function<void()> on_idle_;
  const std::function<void(uint32_t, uint64_t)> on_bad_block_;
  std::deque<Volume> volumes_;
  KeyIndex* const index_;
  Reader* const reader_;

  std::atomic<uint64_t> trim_us_{0};  // when idle memory is returned; 0 = there is none

  // Relaxed: hints.
  std::atomic<bool> waiting_{false};
  std::atomic<bool> have_names_yielded_{false};

  mutable std::mutex mutex_;  // guards all below
  MergeOptions merge_;
  ScrubOptions scrub_;
  uint64_t load_began_us_ = 0;
  BackgroundTotals totals_;

  std::atomic<bool> stop_{false};  // sequentially consistent: set before the last signal
  bool threaded_ = false;
  std::atomic<bool> has_begun_names_{false};
  std::thread names_thread_;

  std::mutex store_mutex_;  // one thread at a time trims and samples; guards all below, and comes before mutex_
  uint64_t sampled_us_ = 0;
  uint64_t sampled_work_ = 0;
  uint64_t sampled_live_ = 0;
};

}  // namespace plogdb
