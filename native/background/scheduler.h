// Runs merge, scrub, bulk reads and the load of the cache for all volumes, on its own thread, or in stepped mode when
// the caller calls Step (D22). It decides when each of them may work.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <mutex>
#include <thread>
#include <vector>

#include "background/cache_loader.h"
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
  // `on_idle` is called when batches wait for space and merge has nothing to do.
  BackgroundScheduler(const std::vector<VolumeWriter*>& writers, KeyIndex* index, Reader* reader, const Clock& clock,
                      std::function<void()> on_idle);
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
  // Merge may have work: copies are durable, or the free space has changed.
  void Wake() { wake_event_.Signal(); }
  // True while merge waits for its copies to become durable.
  bool awaits_copies() const { return awaits_copies_.load(std::memory_order_relaxed); }

  // True if the index has memory to return, and no step is due for that.
  bool ShouldTrim() const {
    return index_->is_cache_too_large() || (index_->has_idle_memory() && trim_us_.load() == 0);
  }

  // One step of every merger and scrubber. False when there is nothing to do before *due_us.
  bool Step(uint64_t* due_us);

  BackgroundTotals Totals() const;

 private:
  struct Volume {
    Volume(VolumeWriter* of, KeyIndex* index)
        : parts(of->volume()),
          writer(of),
          merger(of, index),
          sweep(parts, index),
          scrubber(of, index),
          loader(parts, index),
          probe(parts) {}

    const VolumeParts parts;
    VolumeWriter* const writer;
    Merger merger;
    TombstoneSweep sweep;
    Scrubber scrubber;
    CacheLoader loader;
    SeekProbe probe;
    uint64_t turns = 0;
  };

  void TakeOptions(uint64_t now_us);
  bool Trim(uint64_t now_us, uint64_t* due_us);
  bool MergeAllowed() const;
  bool Merge(Volume* volume, bool allowed, bool waiting, uint64_t* due_us);
  bool ReadWithinBudget(Volume* volume, uint64_t* due_us);
  void SampleLoad(uint64_t now_us, BackgroundTotals* totals);
  void Examine(const VolumeParts& volume, uint32_t extent);
  void Sample(uint64_t now_us);

  const Clock clock_;
  const std::function<void()> on_idle_;
  std::deque<Volume> volumes_;
  KeyIndex* const index_;
  Reader* const reader_;

  std::atomic<uint64_t> trim_us_{0};  // when idle memory is returned; 0 = there is none

  // Relaxed: hints.
  std::atomic<bool> waiting_{false};
  std::atomic<bool> awaits_copies_{false};
  std::atomic<bool> have_names_yielded_{false};

  mutable std::mutex mutex_;  // guards all below
  MergeOptions merge_;
  ScrubOptions scrub_;
  bool changed_ = true;
  bool load_wanted_ = false;
  BackgroundTotals totals_;

  WakeEvent wake_event_;
  std::atomic<bool> stop_{false};  // sequentially consistent: set before the last signal
  bool threaded_ = false;
  std::thread thread_;
  std::atomic<bool> has_begun_names_{false};
  std::thread names_thread_;

  // These belong to the driving thread.
  MergeOptions merge_now_;
  AlignedBuffer buffer_;
  uint64_t load_began_us_ = 0;
  uint64_t sampled_us_ = 0;
  uint64_t sampled_work_ = 0;
  uint64_t sampled_live_ = 0;
};

}  // namespace plogdb
