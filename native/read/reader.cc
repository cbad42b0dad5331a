// Reads records from disk. TakeRecord has all checks of D16: a record that fails one is reported as corrupt, never as
// absent.
#include "read/reader.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "base/mutant.h"
#include "format/record_walker.h"

namespace plogdb {
namespace {

constexpr size_t kReadsWhileLoading = 4;

CompletionKind KindOf(ReadClass read_class) {
  return read_class == ReadClass::kBulk ? CompletionKind::kBulkRead : CompletionKind::kRead;
}

bool IsUnreadable(const VolumeParts& volume, const ReadRequest& request) {
  const uint64_t first = request.plan.place.block;
  return volume.device->FirstBad({first, first + request.blocks()}).has_value();
}

}  // namespace

Reader::Reader(const std::vector<VolumeWriter*>& writers, KeyIndex* index, CompletionQueue* completions,
               const Clock& clock)
    : index_(index), completions_(completions), clock_(clock) {
  for (const VolumeWriter* writer : writers) volumes_.emplace_back(writer);
}

void Reader::Start(uint32_t threads) {
  const std::lock_guard<std::mutex> lock(mutex_);
  most_threads_ = threads;
}

void Reader::Stop() {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    stop_ = true;
  }
  wake_.notify_all();
  for (std::thread& thread : threads_) thread.join();
  threads_.clear();
  Step();
  for (Volume& volume : volumes_) {
    while (!volume.bulk.empty()) {
      for (const ReadRequest& request : volume.bulk.Take(volume.parts.geometry, false).requests) {
        volume.parts.extents->UnpinForRead(request.plan.place.block);
        completions_->Push({.kind = CompletionKind::kBulkRead, .status = StatusCode::kClosed, .token = request.tag});
      }
    }
  }
}

void Reader::Add(std::vector<ReadRequest> requests, ReadClass read_class) {
  const std::lock_guard<std::mutex> lock(mutex_);
  for (ReadRequest& request : requests) {
    const ReadPlan& plan = request.plan;
    if (plan.found && !plan.corrupt && !plan.value.present()) {
      Volume& volume = volumes_[request.volume];
      (read_class == ReadClass::kBulk ? volume.bulk : volume.urgent).Add(std::move(request));
      continue;
    }
    const StatusCode status = !plan.found    ? StatusCode::kNotFound
                              : plan.corrupt ? StatusCode::kCorrupt
                                             : StatusCode::kOk;
    completions_->Push({.kind = KindOf(read_class), .status = status, .token = request.tag, .value = plan.value});
  }
  Recruit();
}

// A disk that stalls must not hold all threads, so a quarter of them is left to the other volumes (D42).
bool Reader::MayBegin(const Volume& volume) const {
  if (volume.urgent.empty()) return false;
  if (volume.busy_threads == 0) return true;
  if (loading_.load(std::memory_order_relaxed) && busy_threads_ >= kReadsWhileLoading) return false;
  return volumes_.size() == 1 || volume.busy_threads < most_threads_ * 3 / 4;
}

bool Reader::MayBegin() const {
  return std::ranges::any_of(volumes_, [this](const Volume& volume) { return MayBegin(volume); });
}

// What MayBegin has answered must stay true while the lock is held, because TakeUrgent relies on it.
void Reader::SetLoading(bool loading) {
  const std::lock_guard<std::mutex> lock(mutex_);
  loading_.store(loading, std::memory_order_relaxed);
}

bool Reader::IsLoadAwaited() const {
  const uint64_t now = clock_.Now();
  return loading_.load(std::memory_order_relaxed) &&
         std::ranges::any_of(volumes_, [now](const Volume& volume) { return volume.arm.HasMisses(now); });
}

// Each thread that takes a span calls the next one, so the disk's queue is as deep as the reads allow.
void Reader::Recruit() {
  if (stop_ || !MayBegin()) return;
  if (busy_threads_ < threads_.size()) return wake_.notify_one();
  if (threads_.size() < most_threads_) threads_.emplace_back([this] { Loop(); });
}

ReadSpan Reader::TakeUrgent() {
  for (;;) {
    Volume& volume = volumes_[next_volume_++ % volumes_.size()];
    if (MayBegin(volume)) return volume.urgent.Take(volume.parts.geometry, volume.arm.rotates());
  }
}

void Reader::Loop() {
  AlignedBuffer buffer;
  std::unique_lock<std::mutex> lock(mutex_);
  for (;;) {
    wake_.wait(lock, [this] { return stop_ || MayBegin(); });
    if (stop_) return;
    ReadSpan span = TakeUrgent();
    Volume& volume = volumes_[span.requests[0].volume];
    ++volume.busy_threads;
    ++busy_threads_;
    Recruit();
    lock.unlock();
    Serve(std::move(span), ReadClass::kUrgent, &buffer);
    lock.lock();
    --volume.busy_threads;
    --busy_threads_;
  }
}

// No thread runs, so no lock is needed.
bool Reader::Step() {
  if (!MayBegin()) return false;
  AlignedBuffer buffer;
  while (MayBegin()) Serve(TakeUrgent(), ReadClass::kUrgent, &buffer);
  return true;
}

bool Reader::HasBulk(uint32_t volume) {
  const std::lock_guard<std::mutex> lock(mutex_);
  return !volumes_[volume].bulk.empty();
}

uint64_t Reader::ServeBulk(uint32_t number, AlignedBuffer* buffer) {
  Volume& volume = volumes_[number];
  std::unique_lock<std::mutex> lock(mutex_);
  ReadSpan span = volume.bulk.Take(volume.parts.geometry, volume.arm.rotates());
  lock.unlock();
  const uint64_t bytes = span.bytes();
  Serve(std::move(span), ReadClass::kBulk, buffer);
  return bytes;
}

// A record that the common read does not deliver is read alone. So damage affects none of its neighbours.
void Reader::Serve(ReadSpan span, ReadClass read_class, AlignedBuffer* buffer) {
  Volume& volume = volumes_[span.requests[0].volume];
  const uint64_t began_us = clock_.Now();
  const bool is_common = span.requests.size() > 1 || span.with_neighbours;
  size_t ready = is_common ? ReadFrom(volume.parts, span, 0, buffer) : 0;
  if (span.with_neighbours) CachePages(volume.parts, span.first, buffer->first(ready));
  AlignedBuffer alone;
  std::vector<Completion> results;
  for (ReadRequest& request : span.requests) {
    const size_t offset = size_t{request.plan.place.block - span.first} * kBlockBytes;
    const size_t end = offset + size_t{request.blocks()} * kBlockBytes;
    // A slow failure has ended the common read.
    if (ready > 0 && end > ready && !IsUnreadable(volume.parts, request)) {
      ready = ReadFrom(volume.parts, span, std::max(ready, offset), buffer);
    }
    ValueRef value;
    StatusCode status = StatusCode::kOk;
    if (end > ready || !TakeRecord(request, buffer->first(ready).subspan(offset), &value))
      status = ReadMoving(&request, is_common ? &alone : buffer, &value);
    if (status == StatusCode::kCorrupt && volume.parts.device->is_gone()) status = StatusCode::kFailed;
    if (status != StatusCode::kOk) {
      ReportDamage(request);
    } else if (read_class == ReadClass::kUrgent) {
      index_->AfterRead(AsBytes(request.key), request.hash, request.position, request.plan.lsn, value.bytes());
    }
    volume.parts.extents->UnpinForRead(request.plan.place.block);
    if (status == StatusCode::kCorrupt && MutantOn(Mutant::kCorruptReadAsAbsent)) status = StatusCode::kNotFound;
    results.push_back({.kind = KindOf(read_class), .status = status, .token = request.tag, .value = std::move(value)});
  }
  if (read_class == ReadClass::kUrgent) volume.arm.NoteMiss(clock_.Now());
  volume.arm.NoteRead(span.first, span.bytes(), clock_.Now() - began_us);
  completions_->PushAll(std::move(results));
}

// Reads the span from byte `from` on, and returns the end of what the buffer has now. 0: it has got nothing.
size_t Reader::ReadFrom(const VolumeParts& volume, const ReadSpan& span, size_t from, AlignedBuffer* buffer) {
  buffer->Reserve(span.bytes());
  disk_reads_.fetch_add(1, std::memory_order_relaxed);
  const auto rest = buffer->first(span.bytes()).subspan(from);
  const size_t bytes = volume.device->ReadAround(uint64_t{span.first} * kBlockBytes + from, rest).bytes;
  return bytes == 0 ? 0 : from + bytes;
}

void Reader::CachePages(const VolumeParts& volume, uint32_t first, std::span<const uint8_t> blocks) {
  RecordWalker walker(volume);
  for (uint32_t i = 0; i < blocks.size() / kBlockBytes; ++i) {
    walker.Take(first + i, blocks.subspan(size_t{i} * kBlockBytes, kBlockBytes), [this](const ParsedRecord& it) {
      if (it.header[0] == kPageClass) (void)index_->Offer(it, true);
    });
  }
}

// Reads the record. If that fails, and merge has moved the record meanwhile, tries again at the new place. If the
// record was replaced meanwhile, it is not found: the key itself has no damage.
StatusCode Reader::ReadMoving(ReadRequest* request, AlignedBuffer* buffer, ValueRef* value) {
  ExtentMap* extents = volumes_[request->volume].parts.extents;
  const auto key = AsBytes(request->key);
  constexpr int kTries = 3;
  for (int tries = 1; !ReadRecord(*request, buffer, value); ++tries) {
    const ReadPlan& plan = request->plan;
    if (tries == kTries || index_->Judge(key, request->hash, plan.lsn, plan.place, false).live)
      return StatusCode::kCorrupt;
    ReadPlan moved = index_->PlanRead(key, request->hash, request->position, extents);
    if (!moved.found || moved.lsn != plan.lsn) {
      if (moved.found && !moved.corrupt && !moved.value.present()) extents->UnpinForRead(moved.place.block);
      return StatusCode::kNotFound;
    }
    if (moved.corrupt) return StatusCode::kCorrupt;
    if (moved.value.present()) {
      *value = std::move(moved.value);
      break;
    }
    extents->UnpinForRead(plan.place.block);
    request->plan = std::move(moved);
  }
  return StatusCode::kOk;
}

// Reports each damaged record once (D19). A disk that is gone says nothing about its records (D44).
void Reader::ReportDamage(const ReadRequest& request) {
  if (volumes_[request.volume].parts.device->is_gone()) return;
  const auto key = AsBytes(request.key);
  if (!index_->Judge(key, request.hash, request.plan.lsn, request.plan.place, false).live) return;
  if (!index_->MarkCorrupt(key, request.hash, request.position, request.plan.lsn)) return;
  damaged_.fetch_add(1, std::memory_order_relaxed);
  completions_->Push({.kind = CompletionKind::kDamaged,
                      .status = StatusCode::kCorrupt,
                      .token = request.position,
                      .message = request.key});
}

void Reader::Check(const ReadRequest& request, std::span<const uint8_t> blocks) {
  ValueRef value;
  if (!TakeRecord(request, blocks, &value)) ReportDamage(request);
}

bool Reader::ReportIfUnreadable(const ReadRequest& request) {
  const bool is_unreadable = IsUnreadable(volumes_[request.volume].parts, request);
  if (is_unreadable) ReportDamage(request);
  return is_unreadable;
}

bool Reader::ReadRecord(const ReadRequest& request, AlignedBuffer* buffer, ValueRef* value) {
  const size_t bytes = size_t{request.blocks()} * kBlockBytes;
  buffer->Reserve(bytes);
  disk_reads_.fetch_add(1, std::memory_order_relaxed);
  const uint64_t offset = uint64_t{request.plan.place.block} * kBlockBytes;
  return volumes_[request.volume].parts.device->Read(offset, buffer->first(bytes)).ok() &&
         TakeRecord(request, buffer->first(bytes), value);
}

// `bytes` begin with the first block of the record.
bool Reader::TakeRecord(const ReadRequest& request, std::span<const uint8_t> bytes, ValueRef* value) const {
  const ReadPlan& plan = request.plan;
  const uint32_t blocks = request.blocks();
  const VolumeParts& volume = volumes_[request.volume].parts;
  std::vector<uint8_t> stream;
  stream.reserve(size_t{blocks} * kPayloadBytes);
  uint64_t first_id = 0;
  for (uint32_t i = 0; i < blocks; ++i) {
    const auto block = bytes.subspan(size_t{i} * kBlockBytes, kBlockBytes);
    const auto header = ReadBlockHeader(block, volume, plan.place.block + i);
    if (!header || (i > 0 && header->block_id != first_id + i)) return false;
    if (i == 0) first_id = header->block_id;
    const auto payload = block.subspan(sizeof(BlockHeader), header->payload_bytes);
    stream.insert(stream.end(), payload.begin(), payload.end());
  }
  const auto record = ParseRecord(stream, plan.place.offset);
  const bool good = record && !record->corrupt && record->key == request.key && record->lsn == plan.lsn &&
                    record->position == request.position && record->value_bytes == plan.value_bytes;
  if (!good) return false;
  *value = ValueRef::Copy(record->content);
  return true;
}

}  // namespace plogdb
