// The schedule, and the statistics of merge and scrub.
#include "background/scheduler.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace plogdb {
namespace {

constexpr uint64_t kSampleUs = 1'000'000;
constexpr uint64_t kWaitingUs = 5'000;
constexpr uint64_t kLowOnSpaceUs = 100'000;
constexpr uint64_t kTrimDelayUs = 500'000;
constexpr uint64_t kHoursUs = 60'000'000;
constexpr uint64_t kFlashChunkBytes = 1 << 20;
constexpr uint64_t kPlatterChunkBytes = 16 << 20;
constexpr uint64_t kSharedChunkBytes = 4 << 20;  // delays a run by about three rotations
constexpr size_t kFirstNames = 1024;
constexpr size_t kNamesPerStep = 128;   // under the lock of a shard
constexpr uint64_t kTurnsPerScrub = 8;  // while other reads wait

}  // namespace

BackgroundScheduler::BackgroundScheduler(const std::vector<VolumeWriter*>& writers, KeyIndex* index, Reader* reader,
                                         const Clock& clock, std::function<void()> on_idle,
                                         std::function<void(uint32_t, uint64_t)> on_bad_block)
    : clock_(clock),
      on_idle_(std::move(on_idle)),
      on_bad_block_(std::move(on_bad_block)),
      index_(index),
      reader_(reader) {
  for (VolumeWriter* writer : writers) volumes_.emplace_back(writer, index, reader);
}

void BackgroundScheduler::Start() {
  threaded_ = true;
  for (Volume& volume : volumes_) {
    volume.thread = std::thread([this, &volume] {
      StepUntil(stop_, clock_, &volume.wake_event, [&](uint64_t* due_us) {
        const bool worked = StepVolume(&volume, due_us);
        return StepStore(worked, due_us);
      });
    });
  }
}

void BackgroundScheduler::Wake() {
  for (Volume& volume : volumes_) volume.wake_event.Signal();
}

void BackgroundScheduler::Stop() {
  stop_ = true;
  Wake();
  for (Volume& volume : volumes_) {
    if (volume.thread.joinable()) volume.thread.join();
  }
  if (names_thread_.joinable()) names_thread_.join();
  for (Volume& volume : volumes_) {
    volume.merger.Stop();
    volume.scrubber.Stop();
    volume.loader.End();
  }
}

void BackgroundScheduler::SetMerge(const MergeOptions& options) {
  const std::lock_guard<std::mutex> lock(mutex_);
  merge_ = options;
  for (Volume& volume : volumes_) volume.has_new_options = true;
  Wake();
}

void BackgroundScheduler::SetScrub(const ScrubOptions& options) {
  const std::lock_guard<std::mutex> lock(mutex_);
  scrub_ = options;
  for (Volume& volume : volumes_) volume.has_new_options = true;
  Wake();
}

void BackgroundScheduler::LoadCache() {
  const std::lock_guard<std::mutex> lock(mutex_);
  for (Volume& volume : volumes_) volume.is_load_wanted = true;
  load_began_us_ = clock_.Now();
  totals_.load_progress = 0;
  Wake();
}

// The first step is enough for a small store.
void BackgroundScheduler::IndexNames() {
  if (has_begun_names_ || index_->IndexNames(kFirstNames)) return;
  has_begun_names_ = true;
  if (!threaded_) return;
  names_thread_ = std::thread([this] {
    while (!stop_) {
      // Indexing slows the load of the cache down: they compete for processors and for the locks of the shards.
      const bool yields = reader_->IsLoadAwaited();
      if (yields) have_names_yielded_.store(true, std::memory_order_relaxed);
      if (!yields && index_->IndexNames(kNamesPerStep)) break;
      // Without a pause, this thread would take the lock of a shard again before a waiting one has woken up.
      std::this_thread::sleep_for(std::chrono::microseconds(yields ? kWaitingUs : 20));
    }
    Wake();
  });
}

void BackgroundScheduler::SetWaiting(bool waiting) {
  const bool news = waiting_.exchange(waiting, std::memory_order_relaxed) != waiting;
  for (Volume& volume : volumes_) {
    if (waiting) volume.writer->SetUrgent(true);
  }
  if (news) Wake();
}

void BackgroundScheduler::TakeOptions(Volume* volume, uint64_t now_us) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (std::exchange(volume->is_load_wanted, false)) {
    volume->scrubber.Stop();  // it pauses during the load, and must not hold an extent meanwhile
    volume->loader.Begin();
    volume->published.load_progress = volume->loader.progress();
  }
  if (!std::exchange(volume->has_new_options, false)) return;
  volume->merge_options = merge_;
  volume->merger.SetOptions(merge_, now_us);
  volume->scrubber.SetOptions(scrub_);
}

// Idle memory waits a moment, because writes often need it again (D35).
bool BackgroundScheduler::Trim(uint64_t now_us, uint64_t* due_us) {
  if (trim_us_ != 0 && now_us >= trim_us_) {
    if (index_->Trim()) return true;
    trim_us_ = 0;
  }
  if (ShouldTrim()) trim_us_ = now_us + (index_->is_cache_too_large() ? 1 : kTrimDelayUs);
  if (trim_us_ != 0) *due_us = std::min(*due_us, trim_us_.load());
  return false;
}

bool BackgroundScheduler::MergeAllowed(const MergeOptions& options) const {
  if (options.paused) return false;
  constexpr uint32_t kAllDay = 0x00ffffff;
  if ((options.hours & kAllDay) == kAllDay) return true;
  return (options.hours >> clock_.Hour() & 1) != 0;
}

// Reports the blocks that any read has found bad, recovery's included, and has their extents examined.
void BackgroundScheduler::TakeBadBlocks(Volume* volume) {
  const Geometry& geometry = volume->parts.geometry;
  const BlockSet found = volume->parts.device->TakeFound();
  BlockSpan rest = kAllBlocks;
  while (const auto bad = found.First(rest)) {
    rest.from = bad->to;
    for (uint64_t block = bad->from; block < bad->to && volume->reported_bad_blocks < kReportedBadBlocks; ++block) {
      ++volume->reported_bad_blocks;
      on_bad_block_(volume->parts.number, block);
    }
    const uint64_t end = std::min<uint64_t>((bad->to - 1) / geometry.extent_blocks() + 1, geometry.extents());
    for (uint64_t extent = bad->from / geometry.extent_blocks(); extent < end; ++extent) {
      volume->examiner.AddBadBlocks(static_cast<uint32_t>(extent));
    }
  }
}

// The damaged records of an extent are reported before merge moves the others (D43).
bool BackgroundScheduler::Examine(Volume* volume) {
  TakeBadBlocks(volume);
  if (auto intact = volume->scrubber.TakeDamaged()) volume->examiner.AddAllBut(std::move(*intact));
  const uint32_t stuck = volume->merger.TakeDamaged();
  if (stuck != kNoExtent) volume->examiner.AddAllBut(IntactRecords(volume->parts.geometry, stuck));
  const bool walked = volume->examiner.Walk();
  const uint32_t examined = volume->examiner.TakeExamined();
  if (examined != kNoExtent) volume->merger.Evacuate(examined);
  return walked || examined != kNoExtent;
}

// Merge must keep pace with the callers, so it has the first claim on the budget (D11).
bool BackgroundScheduler::Merge(Volume* volume, bool allowed, uint64_t* due_us) {
  const bool waiting = waiting_.load(std::memory_order_relaxed);
  const uint64_t now = clock_.Now();
  const uint64_t before = volume->merger.stats().bytes_read;
  const bool worked = volume->merger.Step(now, allowed, waiting, due_us);
  reader_->arm(volume->parts.number)->Charge(now, clock_.Now(), volume->merger.stats().bytes_read - before);
  return worked;
}

// Does one read for the load of the cache, for bulk work, or for scrub and what it has found (D31).
bool BackgroundScheduler::ReadWithinBudget(Volume* volume, uint64_t* due_us) {
  const uint32_t number = volume->parts.number;
  Arm* arm = reader_->arm(number);
  const uint64_t now = clock_.Now();
  *due_us = arm->rests_until_us();
  if (now < *due_us) return false;
  arm->BeginTurn(now);
  const bool loads = volume->loader.busy();
  if ((loads || arm->flushes_slowly()) && volume->probe.Step(clock_, arm, &volume->buffer)) return true;
  const bool has_bulk = reader_->HasBulk(number);
  const uint64_t turn = ++volume->turns;
  if (loads && (!has_bulk || turn % 2 == 0)) {
    // Nothing helps callers more than the end of the load, so it never rests. Runs take turns with its reads.
    const bool only_writes = arm->IsContended(now) && !arm->HasMisses(now);
    const uint64_t bytes = !arm->rotates() ? kFlashChunkBytes : only_writes ? kSharedChunkBytes : kPlatterChunkBytes;
    volume->loader.Step(bytes, arm->rotates() && threaded_);
    return true;
  }
  if (has_bulk && turn % kTurnsPerScrub != 0) {
    const uint64_t bytes = reader_->ServeBulk(number, &volume->buffer);
    arm->Charge(now, clock_.Now(), bytes);
    return true;
  }
  if (volume->examiner.busy()) {
    const uint64_t bytes = volume->examiner.Read(now, &volume->buffer, due_us);
    arm->Charge(now, clock_.Now(), bytes);
    return bytes > 0 || has_bulk;
  }
  const uint64_t before = volume->scrubber.stats().bytes;
  const bool worked = volume->scrubber.Step(now, due_us);
  arm->Charge(now, clock_.Now(), volume->scrubber.stats().bytes - before);
  return worked || has_bulk;
}

bool BackgroundScheduler::StepVolume(Volume* volume, uint64_t* due_us) {
  const uint64_t now = clock_.Now();
  TakeOptions(volume, now);
  const bool allowed = MergeAllowed(volume->merge_options);
  // The flag is set before the writer is queried, so that copies that become durable afterwards wake this thread.
  volume->awaits_copies.store(volume->merger.busy());
  // Copies can become durable after merge has decided to wait for them. The writer must still find the flag set.
  const bool had_copies = volume->writer->copies_waiting() > 0;
  bool worked = Merge(volume, allowed, due_us);
  if (volume->parts.extents->AwaitsAllocation()) volume->writer->RequestAllocation();
  const bool awaits = volume->merger.busy() && (had_copies || volume->writer->copies_waiting() > 0);
  worked |= volume->sweep.Step();
  uint64_t read_due = UINT64_MAX;
  if (!stop_) worked |= ReadWithinBudget(volume, &read_due);
  *due_us = std::min(*due_us, read_due);
  worked |= Examine(volume);
  if (!awaits) volume->awaits_copies.store(false);
  // Events that make a volume low on space, or make an extent worth merging, can come without a wake-up.
  if (!worked && volume->parts.extents->IsLowOnSpace()) *due_us = std::min(*due_us, now + kLowOnSpaceUs);
  if (!allowed && !volume->merge_options.paused) *due_us = std::min(*due_us, now + kHoursUs);
  Publish(volume);
  return worked;
}

// The work that belongs to no volume. Every thread does it, because any other may be waiting for its disk.
bool BackgroundScheduler::StepStore(bool worked, uint64_t* due_us) {
  const std::lock_guard<std::mutex> lock(store_mutex_);
  const uint64_t now = clock_.Now();
  worked |= Trim(now, due_us);
  // Some events free space without a wake-up, such as the end of a read. So stalled batches are checked periodically.
  if (waiting_.load(std::memory_order_relaxed) && !worked) {
    on_idle_();
    *due_us = std::min(*due_us, now + kWaitingUs);
  }
  Sample(now);
  return worked;
}

bool BackgroundScheduler::Step(uint64_t* due_us) {
  bool worked = has_begun_names_ && index_->names_progress() < 1;
  if (worked) index_->IndexNames(kFirstNames);
  *due_us = UINT64_MAX;
  for (Volume& volume : volumes_) {
    uint64_t due = UINT64_MAX;
    worked |= StepVolume(&volume, &due);
    *due_us = std::min(*due_us, due);
  }
  return StepStore(worked, due_us);
}

void BackgroundScheduler::Publish(Volume* volume) {
  const std::lock_guard<std::mutex> lock(mutex_);
  volume->published.merge = volume->merger.stats();
  volume->published.scrub = volume->scrubber.stats();
  volume->published.load_progress = volume->loader.progress();
}

// The load ends when the names are indexed, and all extents were read or the cache is full. `progress`: of the slowest
// volume.
void BackgroundScheduler::SampleLoad(uint64_t now_us, double progress, BackgroundTotals* totals) {
  reader_->SetLoading(progress < 1);
  if (progress < 1) progress = std::min(std::max(progress, index_->cache_fill()), 0.999);
  if (has_begun_names_) {
    const double names = index_->names_progress();
    const bool take_turns = have_names_yielded_.load(std::memory_order_relaxed);
    progress = take_turns ? (progress + names) / 2 : std::min(progress, names);
  }
  if (progress == 1) return;
  progress = std::max(progress, 1e-6);
  totals->load_progress = progress;
  totals->load_seconds_left =
      static_cast<double>(now_us - std::min(now_us, load_began_us_)) / 1e6 * (1 - progress) / progress;
}

void BackgroundScheduler::Sample(uint64_t now_us) {
  const std::lock_guard<std::mutex> lock(mutex_);
  BackgroundTotals totals;
  totals.merge_rate = totals_.merge_rate;
  totals.live_growth_rate = totals_.live_growth_rate;
  double progress = 1;
  for (const Volume& volume : volumes_) {
    progress = std::min(progress, volume.published.load_progress);
    const MergeStats& merge = volume.published.merge;
    totals.merge.bytes_read += merge.bytes_read;
    totals.merge.extents += merge.extents;
    const ScrubStats& scrub = volume.published.scrub;
    totals.scrub.passes += scrub.passes;
    totals.scrub.bytes += scrub.bytes;
    totals.scrub.records += scrub.records;
  }
  if (now_us >= sampled_us_ + kSampleUs) {
    StoreStats space;
    uint64_t work = totals.merge.bytes_read;
    for (const Volume& volume : volumes_) {
      volume.parts.extents->AddStats(&space);
      work += volume.writer->stats().copied_bytes;
    }
    const double seconds = static_cast<double>(now_us - sampled_us_) / 1e6;
    const auto smooth = [&](uint64_t old, uint64_t grown) {
      return static_cast<uint64_t>((3 * static_cast<double>(old) + static_cast<double>(grown) / seconds) / 4);
    };
    if (sampled_us_ != 0) {
      totals.merge_rate = smooth(totals.merge_rate, work - sampled_work_);
      totals.live_growth_rate =
          smooth(totals.live_growth_rate, space.live_bytes - std::min(space.live_bytes, sampled_live_));
    }
    sampled_us_ = now_us;
    sampled_work_ = work;
    sampled_live_ = space.live_bytes;
  }
  SampleLoad(now_us, progress, &totals);
  if (std::ranges::any_of(volumes_, &Volume::is_load_wanted)) totals.load_progress = 0;
  totals_ = totals;
}

BackgroundTotals BackgroundScheduler::Totals() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return totals_;
}

}  // namespace plogdb
