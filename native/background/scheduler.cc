// The schedule, and the statistics of merge and scrub.
#include "background/scheduler.h"

#include <algorithm>
#include <utility>

namespace plogdb {
namespace {

constexpr uint64_t kSampleUs = 1'000'000;
constexpr uint64_t kWaitingUs = 5'000;
constexpr uint64_t kLowOnSpaceUs = 100'000;
constexpr uint64_t kHoursUs = 60'000'000;

}  // namespace

BackgroundScheduler::BackgroundScheduler(const std::vector<VolumeWriter*>& writers, KeyIndex* index, Reader* reader,
                                         const Clock& clock, std::function<void()> on_idle)
    : clock_(clock), on_idle_(std::move(on_idle)), index_(index), reader_(reader) {
  for (VolumeWriter* writer : writers) volumes_.emplace_back(writer, index);
}

void BackgroundScheduler::Start() {
  thread_ = std::thread(
      [this] { StepUntil(stop_, clock_, &wake_event_, [this](uint64_t* due_us) { return Step(due_us); }); });
}

void BackgroundScheduler::Stop() {
  stop_ = true;
  wake_event_.Signal();
  if (thread_.joinable()) thread_.join();
  for (Volume& volume : volumes_) {
    volume.merger.Stop();
    volume.scrubber.Stop();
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

void BackgroundScheduler::SetWaiting(bool waiting) {
  const bool news = waiting_.exchange(waiting, std::memory_order_relaxed) != waiting;
  for (Volume& volume : volumes_) {
    if (waiting) volume.writer->SetUrgent(true);
  }
  if (news) Wake();
}

void BackgroundScheduler::TakeOptions(uint64_t now_us) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (!std::exchange(changed_, false)) return;
  merge_now_ = merge_;
  for (Volume& volume : volumes_) {
    volume.merger.SetOptions(merge_, now_us);
    volume.scrubber.SetOptions(scrub_);
  }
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

bool BackgroundScheduler::Step(uint64_t* due_us) {
  const uint64_t now = clock_.Now();
  TakeOptions(now);
  const bool allowed = MergeAllowed();
  const bool waiting = waiting_.load(std::memory_order_relaxed);
  bool worked = false;
  bool awaits = false;
  *due_us = UINT64_MAX;
  // The flag is set before the writers are queried, so that copies that become durable afterwards wake this thread.
  awaits_copies_.store(
      std::any_of(volumes_.begin(), volumes_.end(), [](const Volume& it) { return it.merger.busy(); }));
  for (Volume& volume : volumes_) {
    uint64_t due = UINT64_MAX;
    // Copies can become durable after merge has decided to wait for them. The writer must still find the flag set.
    const bool had_copies = volume.writer->copies_waiting() > 0;
    worked |= volume.merger.Step(now, allowed, waiting, &due);
    *due_us = std::min(*due_us, due);
    if (volume.parts.extents->AwaitsAllocation()) volume.writer->RequestAllocation();
    awaits |= volume.merger.busy() && (had_copies || volume.writer->copies_waiting() > 0);
    worked |= volume.sweep.Step();
    worked |= volume.scrubber.Step(now, &due);
    *due_us = std::min(*due_us, due);
    for (const uint32_t extent : {volume.merger.TakeDamaged(), volume.scrubber.TakeDamaged()}) {
      if (extent != kNoExtent) Examine(volume.parts, extent);
    }
  }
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
  const std::lock_guard<std::mutex> lock(mutex_);
  totals_ = totals;
}

BackgroundTotals BackgroundScheduler::Totals() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return totals_;
}

}  // namespace plogdb
