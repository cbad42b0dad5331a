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
                                         const Clock& clock, std::function<void()> on_idle)
    : clock_(clock), on_idle_(std::move(on_idle)), index_(index), reader_(reader) {
  for (VolumeWriter* writer : writers) volumes_.emplace_back(writer, index);
}

void BackgroundScheduler::Start() {
  threaded_ = true;
  thread_ = std::thread(
      [this] { StepUntil(stop_, clock_, &wake_event_, [this](uint64_t* due_us) { return Step(due_us); }); });
}

void BackgroundScheduler::Stop() {
  stop_ = true;
  wake_event_.Signal();
  if (thread_.joinable()) thread_.join();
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
  changed_ = true;
  Wake();
}

void BackgroundScheduler::SetScrub(const ScrubOptions& options) {
  const std::lock_guard<std::mutex> lock(mutex_);
  scrub_ = options;
  changed_ = true;
  Wake();
}

void BackgroundScheduler::LoadCache() {
  const std::lock_guard<std::mutex> lock(mutex_);
  load_wanted_ = true;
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

void BackgroundScheduler::TakeOptions(uint64_t now_us) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (std::exchange(load_wanted_, false)) {
    load_began_us_ = now_us;
    for (Volume& volume : volumes_) {
      volume.scrubber.Stop();  // it pauses during the load, and must not hold an extent meanwhile
      volume.loader.Begin();
    }
  }
  if (!std::exchange(changed_, false)) return;
  merge_now_ = merge_;
  for (Volume& volume : volumes_) {
    volume.merger.SetOptions(merge_, now_us);
    volume.scrubber.SetOptions(scrub_);
  }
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

bool BackgroundScheduler::MergeAllowed() const {
  if (merge_now_.paused) return false;
  constexpr uint32_t kAllDay = 0x00ffffff;
  if ((merge_now_.hours & kAllDay) == kAllDay) return true;
  return (merge_now_.hours >> clock_.Hour() & 1) != 0;
}

// Reads every live record of the extent, after merge or scrub did not find all of them intact. This is rare, so a walk
// over all keys is acceptable.
void BackgroundScheduler::Examine(const VolumeParts& volume, uint32_t extent) {
  std::vector<ReadRequest> suspects;
  const auto add = [&](const KeyEntry& entry, RecordPlace place, uint64_t position) {
    if (volume.geometry.extent_of(place.block) != extent) return;
    suspects.push_back(
        {.key = std::string(entry.key), .hash = entry.hash, .position = position, .volume = volume.number});
  };
  index_->ForEach([&](const KeyEntry& entry) {
    if (!volume.Has(entry.hash)) return;
    for (uint32_t i = 0; i < entry.slots; ++i) {
      if (!entry.slot[i].corrupt) add(entry, entry.slot[i].place, entry.slot[i].position);
    }
    if (entry.tombstone && !entry.tombstone_corrupt) add(entry, entry.tombstone_place, 0);
  });
  for (ReadRequest& request : suspects) {
    request.plan = index_->PlanCheck(AsBytes(request.key), request.hash, request.position, volume.extents);
    if (!request.plan.found) continue;
    reader_->Check(request);
    volume.extents->UnpinForRead(request.plan.place.block);
  }
}

// Merge must keep pace with the callers, so it has the first claim on the budget (D11).
bool BackgroundScheduler::Merge(Volume* volume, bool allowed, bool waiting, uint64_t* due_us) {
  const uint64_t now = clock_.Now();
  const uint64_t before = volume->merger.stats().bytes_read;
  const bool worked = volume->merger.Step(now, allowed, waiting, due_us);
  reader_->arm(volume->parts.number)->Charge(now, clock_.Now(), volume->merger.stats().bytes_read - before);
  return worked;
}

// Does one read for the load of the cache, for bulk work or for scrub (D31).
bool BackgroundScheduler::ReadWithinBudget(Volume* volume, uint64_t* due_us) {
  const uint32_t number = volume->parts.number;
  Arm* arm = reader_->arm(number);
  const uint64_t now = clock_.Now();
  *due_us = arm->rests_until_us();
  if (now < *due_us) return false;
  arm->BeginTurn(now);
  const bool loads = volume->loader.busy();
  if ((loads || arm->flushes_slowly()) && volume->probe.Step(clock_, arm, &buffer_)) return true;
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
    const uint64_t bytes = reader_->ServeBulk(number, &buffer_);
    arm->Charge(now, clock_.Now(), bytes);
    return true;
  }
  const uint64_t before = volume->scrubber.stats().bytes;
  const bool worked = volume->scrubber.Step(now, due_us);
  arm->Charge(now, clock_.Now(), volume->scrubber.stats().bytes - before);
  return worked || has_bulk;
}

bool BackgroundScheduler::Step(uint64_t* due_us) {
  const uint64_t now = clock_.Now();
  TakeOptions(now);
  const bool allowed = MergeAllowed();
  const bool waiting = waiting_.load(std::memory_order_relaxed);
  bool worked = !threaded_ && has_begun_names_ && index_->names_progress() < 1;
  if (worked) index_->IndexNames(kFirstNames);
  bool awaits = false;
  *due_us = UINT64_MAX;
  // The flag is set before the writers are queried, so that copies that become durable afterwards wake this thread.
  awaits_copies_.store(
      std::any_of(volumes_.begin(), volumes_.end(), [](const Volume& it) { return it.merger.busy(); }));
  for (Volume& volume : volumes_) {
    uint64_t due = UINT64_MAX;
    // Copies can become durable after merge has decided to wait for them. The writer must still find the flag set.
    const bool had_copies = volume.writer->copies_waiting() > 0;
    worked |= Merge(&volume, allowed, waiting, &due);
    *due_us = std::min(*due_us, due);
    if (volume.parts.extents->AwaitsAllocation()) volume.writer->RequestAllocation();
    awaits |= volume.merger.busy() && (had_copies || volume.writer->copies_waiting() > 0);
    worked |= volume.sweep.Step();
    worked |= ReadWithinBudget(&volume, &due);
    *due_us = std::min(*due_us, due);
    for (const uint32_t extent : {volume.merger.TakeDamaged(), volume.scrubber.TakeDamaged()}) {
      if (extent != kNoExtent) Examine(volume.parts, extent);
    }
  }
  worked |= Trim(now, due_us);
  // Some events free space without a wake-up, such as the end of a read. So stalled batches are checked periodically.
  if (waiting && !worked) {
    on_idle_();
    *due_us = std::min(*due_us, now + kWaitingUs);
  }
  // Events that make a store low on space, or make an extent worth merging, can also come without a wake-up.
  const bool low_on_space =
      std::any_of(volumes_.begin(), volumes_.end(), [](const Volume& it) { return it.parts.extents->IsLowOnSpace(); });
  if (low_on_space && !worked) *due_us = std::min(*due_us, now + kLowOnSpaceUs);
  if (!awaits) awaits_copies_.store(false);
  if (!allowed && !merge_now_.paused) *due_us = std::min(*due_us, now + kHoursUs);
  Sample(now);
  return worked;
}

// The load ends when the names are indexed, and all extents were read or the cache is full.
void BackgroundScheduler::SampleLoad(uint64_t now_us, BackgroundTotals* totals) {
  double progress = 1;
  for (const Volume& volume : volumes_) progress = std::min(progress, volume.loader.progress());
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
  totals->load_seconds_left = static_cast<double>(now_us - load_began_us_) / 1e6 * (1 - progress) / progress;
}

void BackgroundScheduler::Sample(uint64_t now_us) {
  BackgroundTotals totals;
  totals.merge_rate = totals_.merge_rate;  // no lock: only this thread changes the two rates
  totals.live_growth_rate = totals_.live_growth_rate;
  for (const Volume& volume : volumes_) {
    const MergeStats& merge = volume.merger.stats();
    totals.merge.bytes_read += merge.bytes_read;
    totals.merge.extents += merge.extents;
    const ScrubStats& scrub = volume.scrubber.stats();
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
  SampleLoad(now_us, &totals);
  const std::lock_guard<std::mutex> lock(mutex_);
  if (load_wanted_) totals.load_progress = 0;
  totals_ = totals;
}

BackgroundTotals BackgroundScheduler::Totals() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return totals_;
}

}  // namespace plogdb
