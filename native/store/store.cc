// The open store. Batches reserve space before they are queued, and wait if merge can free it (D12). One failed write
// ends all writing (D8). Opening is in store_open.cc, splitting a batch in store_split.cc.
#include "include/store.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "store/store_impl.h"

namespace plogdb {

void StoreImpl::Queue(Split* split, const std::shared_ptr<BatchState>& batch) {
  for (uint32_t volume = 0; volume < volumes_.size(); ++volume) {
    for (BatchUnit& unit : split->units[volume]) {
      unit.batch = batch;
      if (!volumes_[volume]->writer->Enqueue(std::move(unit), split->large))
        completions_.EndParts({batch}, StatusCode::kFailed);
    }
    if (!split->units[volume].empty()) OnWriterWork(volume);
  }
  completions_.EndParts({batch}, StatusCode::kOk);  // ends the extra part that SubmitBatch counted for itself
}

// A batch that shares a key with a waiting large batch must wait for that batch. So it completes in the order of the
// large ones (D14). Batches that are stalled for space need no check, because all later batches wait behind them
// anyway.
BatchClass StoreImpl::ClassOf(const Split& split) const {
  bool waits = split.large;
  for (size_t volume = 0; volume < volumes_.size() && !waits; ++volume) {
    const std::vector<BatchUnit>& units = split.units[volume];
    waits = std::any_of(units.begin(), units.end(),
                        [&](const BatchUnit& unit) { return volumes_[volume]->writer->WaitsForLarge(unit); });
  }
  return waits ? BatchClass::kLarge : BatchClass::kSmall;
}

Status StoreImpl::SubmitBatch(std::span<const BatchOp> ops, uint64_t token) {
  for (const BatchOp& op : ops) {
    Status status = CheckOp(op);
    if (!status.ok()) return status;
  }
  Split split;
  StatusCode code = SplitBatch(ops, &split);
  const std::lock_guard<std::mutex> lock(submit_mutex_);
  if (token <= last_token_) return Status(StatusCode::kInvalidArgument, "tokens must increase");
  if (state_ == StoreState::kClosed) return Status(StatusCode::kClosed, "the store is closed");
  last_token_ = token;
  if (code == StatusCode::kOk && state_ == StoreState::kFailed) code = StatusCode::kFailed;
  const bool is_next = stalled_.empty() || MayOvertake(split);
  const bool reserved = code == StatusCode::kOk && is_next && ReserveAll(&split);
  const bool waits = code == StatusCode::kOk && !reserved && MayWait(split);
  if (waits && !stuck_keys_.empty()) AddStuck(&split);
  if (code == StatusCode::kOk && !reserved && !waits) code = StatusCode::kDiskFull;
  // One extra part for this call, so that the batch cannot complete before all its units are queued.
  uint32_t parts = 1;
  for (const auto& units : split.units) parts += static_cast<uint32_t>(units.size());
  const std::shared_ptr<BatchState> batch = completions_.Begin(token, parts, ClassOf(split));
  if (waits) {
    stalled_.push_back({std::move(split), batch, options_.is_replica() && Any(&ExtentMap::AwaitsAllocation)});
    ++stalls_;
    any_stalled_ = true;
    AwaitSpace();
    return Status::Ok();
  }
  if (reserved) {
    Queue(&split, batch);
  } else {
    completions_.Reject(batch, code);
  }
  return Status::Ok();
}

uint64_t StoreImpl::Headroom() const {
  uint64_t least = any_stalled_ ? 0 : UINT64_MAX;
  for (const auto& volume : volumes_) least = std::min(least, volume->extents->Headroom());
  return least;
}

// True if merge can free the space that the batch lacks, on every volume.
bool StoreImpl::MayWait(const Split& split) const {
  for (size_t volume = 0; volume < volumes_.size(); ++volume) {
    if (split.need[volume].units == 0) continue;
    if (!volumes_[volume]->extents->CouldFit(split.need[volume])) return false;
  }
  return true;
}

// The first stalled batch waits for the writers to allocate space (D25), or else for merge to free some.
void StoreImpl::AwaitSpace() {
  if (!Any(&ExtentMap::AwaitsAllocation)) return scheduler_->SetWaiting(true);
  for (uint32_t volume = 0; volume < volumes_.size(); ++volume) OnWriterWork(volume);
}

// A replica's batch can wait until a full file system has space again. Meanwhile, small batches that write none of the
// waiting keys continue, so that deletions stay possible.
bool StoreImpl::MayOvertake(const Split& split) const {
  if (stuck_keys_.empty() || split.need[0].space_class == SpaceClass::kOrdinary) return false;
  return std::none_of(split.hashes.begin(), split.hashes.end(),
                      [this](uint64_t hash) { return stuck_keys_.contains(hash); });
}

// The batch joins the large ones, which small ones may overtake (D14).
void StoreImpl::AddStuck(Split* split) {
  split->large = true;
  stuck_keys_.insert(split->hashes.begin(), split->hashes.end());
}

void StoreImpl::ServeOvertaking() {
  std::deque<Stalled> left;
  for (Stalled& it : stalled_) {
    if (MayOvertake(it.split) && ReserveAll(&it.split)) {
      Queue(&it.split, it.batch);
      continue;
    }
    AddStuck(&it.split);
    completions_.Defer(it.batch);
    left.push_back(std::move(it));
  }
  stalled_ = std::move(left);
}

// Queues stalled batches in order while there is space. Rejects a batch if merge cannot free enough space for it.
void StoreImpl::ServeStalled() {
  const std::lock_guard<std::mutex> lock(submit_mutex_);
  stuck_keys_.clear();
  while (!stalled_.empty()) {
    Stalled& first = stalled_.front();
    StatusCode code = StatusCode::kOk;
    if (failed_) code = StatusCode::kFailed;
    if (code == StatusCode::kOk && !ReserveAll(&first.split)) {
      const bool keeps = first.must_fit && state_ != StoreState::kClosed;
      const bool can_fit = MayWait(first.split);
      if (keeps && !can_fit) ServeOvertaking();
      if (keeps || can_fit) return AwaitSpace();
      code = StatusCode::kDiskFull;
    }
    EndStalled(code);
  }
  any_stalled_ = false;
  scheduler_->SetWaiting(false);
}

void StoreImpl::EndStalled(StatusCode code) {
  Stalled first = std::move(stalled_.front());
  stalled_.pop_front();
  if (code != StatusCode::kOk) return completions_.Reject(first.batch, code);
  Queue(&first.split, first.batch);
}

void StoreImpl::OnRunEnded(uint32_t volume, bool space_changed) {
  if (scheduler_ == nullptr) return;
  if (any_stalled_) ServeStalled();
  if (space_changed || scheduler_->awaits_copies(volume) || scheduler_->ShouldTrim()) scheduler_->Wake(volume);
}

// What an opening finds, the first steps of scheduler and writers take up.
void StoreImpl::OnBadBlockFound() {
  if (scheduler_ == nullptr) return;
  scheduler_->Wake();
  for (uint32_t volume = 0; volume < volumes_.size(); ++volume) OnWriterWork(volume);
}

void StoreImpl::ReportBadBlock(uint32_t volume, uint64_t block) {
  completions_.Push({.kind = CompletionKind::kBadBlock,
                     .status = StatusCode::kCorrupt,
                     .token = block * kBlockBytes,
                     .message = volumes_[volume]->options.path});
}

void StoreImpl::LimitMemory(const MemoryLimit& limit) {
  index_.LimitMemory(limit);
  if (limit.need != MemoryNeed::kNone || scheduler_->ShouldTrim()) scheduler_->Wake();
}

// Table, entry and value of a key are three misses of the processor's caches. Each pass starts one for all keys.
void StoreImpl::LoadAll(std::span<const std::span<const uint8_t>> keys, size_t newest_values, LoadedKey* out,
                        ValueSpace* space) {
  std::array<uint64_t, 16> hashes;
  for (size_t first = 0; first < keys.size(); first += hashes.size()) {
    const size_t count = std::min(hashes.size(), keys.size() - first);
    for (size_t i = 0; i < count; ++i) {
      hashes[i] = KeyHash(keys[first + i]);
      index_.Prefetch(hashes[i]);
    }
    for (size_t i = 0; i < count; ++i) index_.PrefetchEntry(hashes[i]);
    for (size_t i = 0; i < count && first + i < newest_values; ++i) index_.PrefetchValue(hashes[i]);
    for (size_t i = 0; i < count; ++i) {
      const uint32_t values = newest_values == kAllValues ? 2 : first + i < newest_values ? 1 : 0;
      index_.Load(keys[first + i], hashes[i], &out[first + i], values, space);
    }
  }
}

Status StoreImpl::ReadAll(std::span<const ReadOp> reads, ReadClass read_class) {
  if (state_ == StoreState::kClosed) return Status(StatusCode::kClosed, "the store is closed");
  std::vector<ReadRequest> requests;
  requests.reserve(reads.size());
  for (const auto& [key, position, tag] : reads) {
    const uint64_t hash = KeyHash(key);
    const uint32_t volume = VolumeOfKey(hash, volumes_.size());
    requests.push_back({tag, std::string(AsText(key)), hash, position, volume,
                        index_.PlanRead(key, hash, position, volumes_[volume]->extents.get())});
  }
  // A caller that misses several pages at once probably reads a whole structure (D30).
  constexpr int kSeveralPages = 4;
  const auto is_page = [](const ReadRequest& request) { return request.plan.header[0] == kPageClass; };
  if (read_class == ReadClass::kUrgent && std::ranges::count_if(requests, is_page) >= kSeveralPages) {
    for (ReadRequest& request : requests) request.with_neighbours = is_page(request);
  }
  reader_->Add(std::move(requests), read_class);
  if (read_class == ReadClass::kBulk) scheduler_->Wake();
  return Status::Ok();
}

void StoreImpl::OnWriteFailed(const std::string& why) {
  if (failed_.exchange(true)) return;
  StoreState open = StoreState::kOpen;
  (void)state_.compare_exchange_strong(open, StoreState::kFailed);
  completions_.Push({.kind = CompletionKind::kFailed, .status = StatusCode::kFailed, .message = why});
  for (const auto& volume : volumes_) {
    if (volume->writer != nullptr) volume->writer->RejectAll(StatusCode::kFailed);
  }
}

void StoreImpl::OnWriterWork(uint32_t volume) {
  if (!options_.stepped) volumes_[volume]->wake_event.Signal();
}

bool StoreImpl::Step(uint64_t* due_us) {
  bool worked = reader_->Step();
  uint64_t earliest = UINT64_MAX;
  worked |= scheduler_->Step(&earliest);
  for (const auto& volume : volumes_) {
    uint64_t due = UINT64_MAX;
    worked |= volume->writer->Step(&due);
    earliest = std::min(earliest, due);
  }
  if (due_us != nullptr) *due_us = earliest;
  return worked;
}

void StoreImpl::Stats(StoreStats* out) const {
  *out = StoreStats{};
  index_.AddStats(out);
  for (const auto& volume : volumes_) {
    AddWriterStats(volume->writer->stats(), out);
    volume->extents->AddStats(out);
    out->bad_blocks += volume->device->found();
  }
  const BackgroundTotals background = scheduler_->Totals();
  out->merge_bytes_read = background.merge.bytes_read;
  out->merge_extents = background.merge.extents;
  out->merge_rate = background.merge_rate;
  out->scrub_passes = background.scrub.passes;
  out->scrub_bytes = background.scrub.bytes;
  out->scrub_records = background.scrub.records;
  out->load_progress = background.load_progress;
  out->load_seconds_left = background.load_seconds_left;
  for (uint32_t volume = 0; volume < volumes_.size(); ++volume) out->rotates |= reader_->arm(volume)->rotates();
  out->disk_reads = reader_->disk_reads();
  out->damaged_records = reader_->damaged();
  const uint64_t unused = out->bytes_usable - std::min(out->bytes_usable, out->live_bytes);
  out->seconds_to_full = background.live_growth_rate == 0 ? UINT64_MAX : unused / background.live_growth_rate;
  out->state = state_;
  const std::lock_guard<std::mutex> lock(submit_mutex_);
  out->stalled_batches = stalled_.size();
  out->stalls = stalls_;
}

void StoreImpl::AddWriterStats(const WriterStats& writer, StoreStats* out) {
  out->flushes += writer.flushes;
  out->runs += writer.runs;
  out->checkpoint_runs += writer.checkpoint_runs;
  out->records_written += writer.records;
  out->bytes_written += writer.bytes;
  out->flush_us = std::max(out->flush_us, writer.flush_us);
  out->merge_bytes_copied += writer.copied_bytes;
  out->merge_records_copied += writer.copied_records;
  out->merge_records_filling += writer.filling_records;
  out->zero_filled_bytes += writer.zero_filled_bytes;
  out->summary_bytes += writer.summary_bytes;
}

Status StoreImpl::Digests(uint32_t first, std::span<uint64_t> out) const {
  if (first > kDigestBuckets || out.size() > kDigestBuckets - first) {
    return Status(StatusCode::kInvalidArgument, "the range exceeds the 65536 digest buckets");
  }
  index_.Digests(first, out);
  return Status::Ok();
}

// Stalled batches were submitted before Close, so merge continues until they have space or nothing more can be freed.
void StoreImpl::FinishStalled() {
  while (any_stalled_) {
    ServeStalled();
    if (!options_.stepped) {
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    } else if (!Step(nullptr)) {
      return;
    }
  }
}

void StoreImpl::Close() {
  const std::lock_guard<std::mutex> closing(close_mutex_);
  if (std::exchange(closed_, true)) return;
  {
    const std::lock_guard<std::mutex> lock(submit_mutex_);
    state_ = StoreState::kClosed;
  }
  FinishStalled();
  for (const auto& volume : volumes_) volume->device->StopSearching();
  if (scheduler_ != nullptr) scheduler_->Stop();
  for (const auto& volume : volumes_) {
    if (volume->writer == nullptr) continue;
    if (volume->thread.joinable()) {
      volume->stop = true;
      volume->wake_event.Signal();
      volume->thread.join();
    }
    volume->writer->Finish();
    volume->writer->RejectAll(StatusCode::kClosed);
  }
  for (const auto& volume : volumes_) {
    if (volume->writer != nullptr) volume->writer->MarkFinalEnd();
  }
  {
    const std::lock_guard<std::mutex> lock(submit_mutex_);
    while (!stalled_.empty()) EndStalled(StatusCode::kClosed);
  }
  if (reader_ != nullptr) reader_->Stop();
  for (const auto& volume : volumes_) volume->device->Close();
}

}  // namespace plogdb
