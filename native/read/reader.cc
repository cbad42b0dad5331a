// Reads records from disk. ReadRecord has all checks of D16: a record that fails one is reported as corrupt, never as
// absent.
#include "read/reader.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "base/mutant.h"
#include "format/run_parser.h"

namespace plogdb {

Reader::Reader(std::vector<VolumeParts> volumes, KeyIndex* index, CompletionQueue* completions)
    : volumes_(std::move(volumes)), index_(index), completions_(completions) {}

void Reader::Start(uint32_t threads) {
  for (uint32_t i = 0; i < threads; ++i) threads_.emplace_back([this] { Loop(); });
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
}

void Reader::Add(ReadRequest request) {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    waiting_.push_back(std::move(request));
  }
  wake_.notify_one();
}

// Takes the fraction 1/`share` of the waiting requests, in the order of addresses.
std::vector<ReadRequest> Reader::Take(size_t share) {
  std::vector<ReadRequest> taken;
  std::sort(waiting_.begin(), waiting_.end(), [](const ReadRequest& a, const ReadRequest& b) {
    return a.volume != b.volume ? a.volume < b.volume : a.plan.place.block < b.plan.place.block;
  });
  const size_t count = (waiting_.size() + share - 1) / share;
  const auto end = waiting_.begin() + static_cast<std::ptrdiff_t>(count);
  std::move(waiting_.begin(), end, std::back_inserter(taken));
  waiting_.erase(waiting_.begin(), end);
  return taken;
}

void Reader::Loop() {
  AlignedBuffer buffer;
  for (;;) {
    std::vector<ReadRequest> requests;
    {
      std::unique_lock<std::mutex> lock(mutex_);
      wake_.wait(lock, [this] { return stop_ || !waiting_.empty(); });
      if (waiting_.empty()) return;
      requests = Take(std::max<size_t>(1, threads_.size()));
    }
    Serve(std::move(requests), &buffer);
  }
}

bool Reader::Step() {
  std::vector<ReadRequest> requests;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    requests = Take(1);
  }
  if (requests.empty()) return false;
  AlignedBuffer buffer;
  Serve(std::move(requests), &buffer);
  return true;
}

void Reader::Serve(std::vector<ReadRequest> requests, AlignedBuffer* buffer) {
  // Several requests for the same record need one read.
  uint64_t last_lsn = 0;
  ValueRef last_value;
  StatusCode status = StatusCode::kOk;
  for (ReadRequest& request : requests) {
    const auto key = AsBytes(request.key);
    if (request.plan.lsn != last_lsn) {
      last_lsn = request.plan.lsn;
      status = ReadMoving(&request, buffer, &last_value);
      if (status == StatusCode::kOk) {
        index_->AfterRead(key, request.hash, request.position, request.plan.lsn, last_value);
      } else {
        ReportDamage(request);
      }
    }
    volumes_[request.volume].extents->UnpinForRead(request.plan.place.block);
    if (status == StatusCode::kCorrupt && MutantOn(Mutant::kCorruptReadAsAbsent)) status = StatusCode::kNotFound;
    const ValueRef value = status == StatusCode::kOk ? last_value : ValueRef();
    completions_->Push({.kind = CompletionKind::kRead, .status = status, .token = request.tag, .value = value});
  }
}

// Reads the record. If that fails, and merge has moved the record meanwhile, tries again at the new place. If the
// record was replaced meanwhile, it is not found: the key itself has no damage.
StatusCode Reader::ReadMoving(ReadRequest* request, AlignedBuffer* buffer, ValueRef* value) {
  ExtentMap* extents = volumes_[request->volume].extents;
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

// Reports each damaged record once (D19).
void Reader::ReportDamage(const ReadRequest& request) {
  const auto key = AsBytes(request.key);
  if (!index_->Judge(key, request.hash, request.plan.lsn, request.plan.place, false).live) return;
  if (!index_->MarkCorrupt(key, request.hash, request.position, request.plan.lsn)) return;
  damaged_.fetch_add(1, std::memory_order_relaxed);
  completions_->Push({.kind = CompletionKind::kDamaged,
                      .status = StatusCode::kCorrupt,
                      .token = request.position,
                      .message = request.key});
}

void Reader::Check(const ReadRequest& request) {
  AlignedBuffer buffer;
  ValueRef value;
  if (!ReadRecord(request, &buffer, &value)) ReportDamage(request);
}

bool Reader::ReadRecord(const ReadRequest& request, AlignedBuffer* buffer, ValueRef* value) {
  const ReadPlan& plan = request.plan;
  const uint64_t stream_end = plan.place.offset + RecordBytes(plan.head_bytes, request.key.size(), plan.value_bytes);
  const uint32_t blocks = BlocksForStream(stream_end);
  const size_t bytes = size_t{blocks} * kBlockBytes;
  buffer->Reserve(bytes);
  disk_reads_.fetch_add(1, std::memory_order_relaxed);
  const uint64_t offset = uint64_t{plan.place.block} * kBlockBytes;
  const VolumeParts& volume = volumes_[request.volume];
  const auto read = [&] { return volume.device->Read(offset, buffer->first(bytes)).ok(); };
  // A read error can be temporary. After a second one, the record counts as damaged.
  if (!read() && !read()) return false;
  std::vector<uint8_t> stream;
  stream.reserve(size_t{blocks} * kPayloadBytes);
  uint64_t first_id = 0;
  for (uint32_t i = 0; i < blocks; ++i) {
    const auto block = std::span<const uint8_t>(buffer->first(bytes)).subspan(size_t{i} * kBlockBytes, kBlockBytes);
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
