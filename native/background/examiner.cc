// An extent is held only during a read. A suspect that has been moved or replaced since the walk is left out.
#include "background/examiner.h"

#include <algorithm>
#include <functional>

namespace plogdb {
namespace {

constexpr uint64_t kExaminedEntries = 4096;  // in one step of the walk
constexpr uint32_t kExaminedBlocks = 256;    // the suspects of one read begin within so many blocks

}  // namespace

void Examiner::AddBadBlocks(uint32_t extent) {
  // The walk of the first job may have passed the records of the new block.
  const auto waiting = jobs_.begin() + (cursor_ == 0 ? 0 : 1);
  if (std::find_if(waiting, jobs_.end(), [&](const Job& job) { return job.extent == extent; }) != jobs_.end()) return;
  jobs_.push_back({extent, std::nullopt});
}

// Runs under a lock of the index.
void Examiner::Note(const KeyEntry& entry, const StoredRecord& record, std::vector<Suspect>* unreadable) {
  const Job& job = jobs_.front();
  const RecordPlace place = record.place;
  if (record.corrupt || volume_.geometry.extent_of(place.block) != job.extent) return;
  const uint64_t bytes = RecordBytes(record.head_bytes, entry.key.size(), record.value_bytes);
  const bool is_unreadable =
      volume_.device->FirstBad({place.block, place.block + BlocksForStream(place.offset + bytes)}).has_value();
  if (!is_unreadable && (!job.intact || job.intact->Has(place))) return;
  (is_unreadable ? unreadable : &suspects_)->push_back({std::string(entry.key), entry.hash, record.position, place});
}

std::optional<ReadRequest> Examiner::Pin(const Suspect& suspect) const {
  const ReadPlan plan = index_->PlanCheck(AsBytes(suspect.key), suspect.hash, suspect.position, volume_.extents);
  if (!plan.found) return std::nullopt;
  if (plan.place == suspect.place)
    return ReadRequest{0, suspect.key, suspect.hash, suspect.position, volume_.number, plan};
  volume_.extents->UnpinForRead(plan.place.block);
  return std::nullopt;
}

bool Examiner::Walk() {
  if (jobs_.empty() || cursor_ == kIterationEnd) return false;
  if (volume_.extents->LiveRecords(jobs_.front().extent) == 0) {
    cursor_ = kIterationEnd;
    suspects_.clear();
    return true;
  }
  std::vector<Suspect> unreadable;
  cursor_ = index_->VisitSome(cursor_, kExaminedEntries, [&](const KeyEntry& entry) {
    if (!volume_.Has(entry.hash)) return;
    for (uint32_t i = 0; i < entry.slots; ++i) Note(entry, entry.slot[i], &unreadable);
    if (entry.tombstone) Note(entry, entry.TombstoneRecord(), &unreadable);
  });
  for (const Suspect& suspect : unreadable) {
    const auto request = Pin(suspect);
    if (!request) continue;
    (void)reader_->ReportIfUnreadable(*request);
    volume_.extents->UnpinForRead(suspect.place.block);
  }
  if (cursor_ == kIterationEnd) {
    std::ranges::sort(suspects_, std::greater{}, [](const Suspect& it) { return it.place.block; });
  }
  return true;
}

uint64_t Examiner::Read(uint64_t now_us, AlignedBuffer* buffer, uint64_t* due_us) {
  *due_us = UINT64_MAX;
  if (cursor_ != kIterationEnd || suspects_.empty()) return 0;
  if (now_us < resume_us_) {
    *due_us = resume_us_;
    return 0;
  }
  const uint32_t first = suspects_.back().place.block;
  ReadSpan span{first, first + 1, false, {}};
  for (; !suspects_.empty() && suspects_.back().place.block - first < kExaminedBlocks; suspects_.pop_back()) {
    auto request = Pin(suspects_.back());
    if (!request) continue;
    span.end = std::max(span.end, request->plan.place.block + request->blocks());
    span.requests.push_back(std::move(*request));
  }
  if (span.requests.empty()) return span.bytes();
  buffer->Reserve(span.bytes());
  const PartialRead read = volume_.device->ReadAround(uint64_t{first} * kBlockBytes, buffer->first(span.bytes()));
  resume_us_ = read.resume_us;
  for (auto request = span.requests.rbegin(); request != span.requests.rend(); ++request) {
    const RecordPlace place = request->plan.place;
    const size_t offset = size_t{place.block - first} * kBlockBytes;
    if (offset + size_t{request->blocks()} * kBlockBytes <= read.bytes) {
      reader_->Check(*request, buffer->first(read.bytes).subspan(offset));
    } else if (!reader_->ReportIfUnreadable(*request)) {
      suspects_.push_back({request->key, request->hash, request->position, place});
    }
    volume_.extents->UnpinForRead(place.block);
  }
  return span.bytes();
}

uint32_t Examiner::TakeExamined() {
  if (cursor_ != kIterationEnd || !suspects_.empty()) return kNoExtent;
  const uint32_t extent = jobs_.front().extent;
  jobs_.pop_front();
  cursor_ = 0;
  suspects_.shrink_to_fit();
  return extent;
}

}  // namespace plogdb
