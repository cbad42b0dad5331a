// The steps of a run: compose, write, flush, apply, complete. Then what the writer does between runs.
#include "write/writer.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "base/assert.h"
#include "base/mutant.h"
#include "device/file_origin.h"
#include "format/reach.h"
#include "format/superblock.h"

namespace plogdb {
namespace {

constexpr uint64_t kIoThreadBytes = uint64_t{1} << 20;  // smaller runs are not worth two thread switches
constexpr uint64_t kMinAheadBytes = uint64_t{1} << 20;  // for a run composed while the I/O thread is busy

}  // namespace

VolumeWriter::VolumeWriter(const WriterShared* shared, const VolumeParts& volume, WriterStart start)
    : shared_(shared),
      volume_(volume),
      at_(std::move(start)),
      next_extent_durable_(at_.next_extent != kNoExtent),
      summaries_(volume, std::move(start.summaries)),
      preparer_(volume, Position(), std::move(start.untouched)),
      patcher_(volume) {}

WriterStats VolumeWriter::stats() const {
  const std::lock_guard<std::mutex> lock(stats_mutex_);
  return stats_;
}

uint32_t VolumeWriter::FreeBlocks() const {
  return at_.extent == kNoExtent ? 0 : volume_.geometry.end_block(at_.extent) - at_.next_block;
}

RunRequest VolumeWriter::MakeRequest() const {
  return {.free_blocks = FreeBlocks(),
          .run_head_bytes = RunHeadBytes(volume_.count, true),
          .directory_bytes = at_.directory.size(),
          .max_directory_bytes = volume_.geometry.extent_bytes / 8,
          .summaries = &summaries_,
          .composed_summary_bytes = composed_summary_bytes_,
          .now_us = Now(),
          .flush_us = stats_.flush_us,
          .due_copy_bytes = queue_.copied_bytes() > 0 ? volume_.extents->DueCopyBytes() : UINT64_MAX};
}

bool VolumeWriter::Step(uint64_t* due_us) {
  *due_us = UINT64_MAX;
  if (phase_ != Phase::kFailed && volume_.extents->AwaitsAllocation() && AllocateAhead()) return true;
  if (phase_ == Phase::kFailed) return false;
  if (phase_ == Phase::kOnIoThread) {
    // Wait for at least half the size of the present run, so that runs stay large on disks with a slow flush.
    if (ComposeAhead(std::max<uint64_t>(kMinAheadBytes, run_->bytes.size() / 2))) return true;
    if (io_thread_->busy()) return false;
    FinishRun();
    return true;
  }
  if (phase_ == Phase::kWritten) {
    if (!ComposeAhead(g_ahead_bytes)) FinishRun();
    return true;
  }
  if (IsEndMarkDue()) {
    MarkEnd(1);
    return true;
  }
  if (std::exchange(has_ahead_, false)) {
    std::swap(run_, ahead_);
    StartRun();
    return true;
  }
  if (TendBadBlocks()) return true;
  bool seal = false;
  switch (queue_.Take(MakeRequest(), &run_->units)) {
    case TakeResult::kUnits:
      ComposeUnits(run_, nullptr);
      StartRun();
      return true;
    case TakeResult::kNothing:
      // A seal request may refer to an extent that is sealed by now, so the extent map must confirm it.
      seal = seal_requested_.exchange(false, std::memory_order_relaxed) && next_extent_usable() &&
             volume_.extents->SealWanted();
      if (!seal) return Idle(due_us);
      // Without an open extent, the request is for a new generation, which only a run begins.
      if (at_.extent == kNoExtent) checkpoint_wanted_ = true;
      if (at_.extent != kNoExtent) volume_.extents->SetFreeBlocks(0, at_.directory.size());
      break;
    case TakeResult::kCopiesDelayed: {
      const bool worked = Idle(due_us);
      *due_us = std::min(*due_us, Now() + kCopyPollUs);
      return worked;
    }
    case TakeResult::kNeedsNextExtent:
      break;
  }
  if (at_.extent != kNoExtent) {
    WriteEmptyRun(RunKind::kSeal);
    return true;
  }
  (void)Succeeded(OpenNextExtent());
  return true;
}

// A rotating disk puts a mark off while runs keep coming.
void VolumeWriter::WantEndMark() {
  const uint64_t now_us = Now();
  if (end_mark_us_ == UINT64_MAX) unmarked_since_us_ = now_us;
  const uint64_t delay_us = stats_.flush_us > kSeekingFlushUs ? kSeekingEndMarkUs : kEndMarkUs;
  end_mark_us_ = std::min(unmarked_since_us_ + delay_us, now_us + kEndMarkUs);
}

void VolumeWriter::MarkEnd(size_t copies) {
  end_mark_us_ = UINT64_MAX;
  volume_.super->ends = shared_->sequencer->NewestRuns();
  RunReference& own = volume_.super->ends[volume_.number];
  if (MutantOn(Mutant::kEndMarkedEarly)) own = {own.first_id + own.blocks, own.end(), 1, 1};
  (void)Succeeded(volume_.device->Repeatable([&] {
    const Status status = WriteEndMarks(volume_.device, *volume_.super, copies);
    return status.ok() && shared_->durability == Durability::kFlush ? volume_.device->Flush() : status;
  }));
}

void VolumeWriter::AdvanceFileMark(const Run& run) {
  FileOrigin* const origin = shared_->marks_files ? volume_.device->origin() : nullptr;
  if (origin != nullptr) origin->Advance(run.found.reference.first_id);
}

void VolumeWriter::MarkFinalEnd() {
  if (phase_ == Phase::kIdle) MarkEnd(2);
}

// A bad block in the open extent has that extent sealed, so that merge can empty it. Once an extent with a bad block is
// free, it becomes the next one, and the block is overwritten (D43).
bool VolumeWriter::TendBadBlocks() {
  if (patcher_.due_us() == UINT64_MAX || Now() < patcher_.due_us()) return false;
  if (patcher_.Patch(Position())) return true;
  patcher_.Rest(Now());
  if (at_.extent == kNoExtent) return false;
  if (patcher_.HasBadRuns(Position()) && SealEarly()) return true;
  if (!keeps_next_) wanted_next_ = patcher_.FindFreeExtent();
  checkpoint_wanted_ |= wanted_next_ != kNoExtent;
  return false;
}

// The open extent needs space for its summary, which lets later openings pass the bad block by. The next one needs
// space for the batches that are waiting (D25).
bool VolumeWriter::SealEarly() {
  if (!next_extent_usable() || !volume_.extents->CanSpareOpenExtent()) return false;
  for (const uint32_t extent : {at_.extent, at_.next_extent}) {
    if (!preparer_.Ensure(extent, volume_.geometry.end_block(extent))) return false;
  }
  if (!volume_.extents->GiveUpOpenExtent()) return false;
  WriteEmptyRun(RunKind::kSeal);
  return true;
}

void VolumeWriter::ComposeUnits(Run* run, Run* previous) {
  run->Resolve(*shared_->index, at_.has_hidden, previous);
  if (run->records == 0) return;
  if (queue_.copied_bytes() > 0) FillLastBlock(run, previous);
  Compose(RunKind::kData, run);
}

// Merge's copies take the place of padding. So they cost no write, and the extent wastes less space (D11).
void VolumeWriter::FillLastBlock(Run* run, Run* previous) {
  const uint64_t stream = StreamBytes(run, shared_->sequencer->nothing_new());
  for (BatchUnit& unit : queue_.TakeFilling(MakeRequest(), run->units, stream)) {
    run->AddFilling(std::move(unit), *shared_->index, previous);
  }
}

uint64_t VolumeWriter::StreamBytes(Run* run, bool nothing_new) const {
  return RunHeadBytes(volume_.count, nothing_new) + at_.directory.size() + run->CountRecordBytes();
}

// Composes the next run while the present one is being written.
bool VolumeWriter::ComposeAhead(uint64_t least_bytes) {
  const bool possible = !has_ahead_ && run_->found.kind != RunKind::kSeal && at_.extent != kNoExtent;
  if (!possible || !queue_.HasBytes(least_bytes)) return false;
  if (queue_.Take(MakeRequest(), &ahead_->units) != TakeResult::kUnits) return false;
  has_ahead_ = true;
  ComposeUnits(ahead_, run_);
  return true;
}

Status VolumeWriter::OpenNextExtent() {
  if (!next_extent_usable()) return Status(StatusCode::kFailed, "no free extent, although space was reserved");
  const uint32_t used = UsedExtents(at_.next_extent);
  if (!Reaches(*volume_.super, used) && !MutantOn(Mutant::kWrittenBeyondReach)) {
    Status status = StateReach(volume_.device, used, volume_.super);
    if (!status.ok()) return status;
  }
  // An opening would take bad blocks behind the last run for a loss (D17).
  while (patcher_.Patch(Position())) {
  }
  volume_.extents->Open(at_.next_extent);
  at_.extent = at_.next_extent;
  at_.next_block = volume_.geometry.first_data_block(at_.extent);
  fresh_extent_ = true;
  preparer_.OnOpened(at_.extent);
  at_.next_extent = kNoExtent;
  next_extent_durable_ = false;
  keeps_next_ = false;
  return Status::Ok();
}

// Returns the number of blocks that the run gets for echoes. They take only space that no caller needs (D12, D27).
uint32_t VolumeWriter::ReserveEchoBlocks(RunKind kind, uint64_t stream_bytes, Run* run) {
  uint32_t blocks = echoes_.Select(kind, stream_bytes);
  if (blocks == 0) return 0;
  const RunRequest request = MakeRequest();
  RunSize size;
  for (const BatchUnit& unit : run->units) size = size + unit.size;
  for (; blocks > 0; blocks /= 2) {
    size.stream = stream_bytes + uint64_t{blocks} * kPayloadBytes;
    if (request.Fits(size) && volume_.extents->ReserveSpare({.blocks = blocks})) break;
  }
  run->echo_need.blocks = blocks;
  return blocks;
}

// Lays out the run in memory, directly after the previous run. Checkpoints and seals have no units.
void VolumeWriter::Compose(RunKind kind, Run* run) {
  keeps_next_ |= wanted_next_ != kNoExtent;
  const uint32_t next_extent = volume_.extents->ChooseNext(at_.next_extent, std::exchange(wanted_next_, kNoExtent));
  if (next_extent != at_.next_extent) {
    at_.next_extent = next_extent;
    next_extent_durable_ = MutantOn(Mutant::kNextExtentNotNamed) && at_.next_extent != kNoExtent;
  }
  const bool nothing_new = shared_->sequencer->nothing_new();
  const uint64_t stream = StreamBytes(run, nothing_new);
  const uint32_t echo_blocks = shared_->echoes ? ReserveEchoBlocks(kind, stream, run) : 0;
  const uint32_t blocks = BlocksForStream(stream) + echo_blocks;
  PLOGDB_ASSERT(blocks <= FreeBlocks(), "D3");
  composed_summary_bytes_ += run->summary_bytes;
  RunTicket ticket = shared_->sequencer->Begin(volume_.number, blocks, run->lsns, nothing_new);
  // The previous run may not be durable yet, but it will be durable before this run is written.
  if (last_reference_.first_id != 0) ticket.newest_runs[volume_.number] = last_reference_;
  run->first_of_generation = std::exchange(fresh_extent_, false);
  if (run->first_of_generation) at_.generation = ticket.first_id;
  run->generation = at_.generation;
  const RunReference reference = {ticket.first_id, at_.next_block, static_cast<uint16_t>(blocks),
                                  static_cast<uint16_t>(run->records > 0 ? 1 : 0)};
  RunHead head{};
  head.kind = static_cast<uint8_t>(kind);
  head.directory_entries = at_.directory_entries;
  head.flags = at_.directory_complete ? kDirectoryComplete : 0;
  head.next_extent = MutantOn(Mutant::kNextExtentNotNamed) ? kNoExtent : at_.next_extent;
  run->found = {reference,          kind,
                head.next_extent,   ticket.watermark,
                ticket.newest_runs, nothing_new ? ticket.lsns_follow : ticket.watermark};
  run->builder.Begin(head, ticket, at_.directory, stream, run->records, at_.next_block, echo_blocks);
  next_directory_.clear();
  run->AppendRecords(ticket.first_lsn, &next_directory_);
  if (shared_->echoes) {
    echoes_.Place(&run->builder);
    echoes_.Add(*run, volume_.number);
  }
  run->bytes = run->builder.Finish(volume_, at_.generation);
  const bool stepped_back =
      MutantOn(Mutant::kTailBlockRewritten) && at_.next_block > volume_.geometry.first_data_block(at_.extent);
  run->offset = uint64_t{at_.next_block - (stepped_back ? 1 : 0)} * kBlockBytes;
  last_reference_ = reference;
  at_.next_block = reference.end();
  std::swap(at_.directory, next_directory_);
  at_.directory_entries = run->records;
  at_.directory_complete = true;
  run->free_blocks_after = FreeBlocks();
  run->directory_bytes_after = at_.directory.size();
}

// Writes run_, or applies it at once if it consists of header updates and skipped operations.
void VolumeWriter::StartRun() {
  if (!run_->refusal.empty()) return (void)Succeeded(Status(StatusCode::kFailed, run_->refusal));
  if (run_->records > 0) return Write(run_);
  run_->Apply(shared_->index, volume_, &summaries_);
  EndUnits(run_, StatusCode::kOk);
  shared_->observer->OnRunEnded(volume_.number, true);
}

void VolumeWriter::Write(Run* run) {
  const bool large = run->found.kind == RunKind::kData && run->bytes.size() >= kIoThreadBytes;
  if (io_thread_ != nullptr && large) return WriteOnIoThread(run);
  run->started_us = Now();
  if (!Succeeded(volume_.device->Write(run->offset, run->bytes))) return;
  phase_ = Phase::kWritten;
  if (MutantOn(Mutant::kCompleteBeforeFlush)) EndUnits(run, StatusCode::kOk);
}

void VolumeWriter::WriteOnIoThread(Run* run) {
  run->started_us = Now();
  io_thread_->Start(run->offset, run->bytes, shared_->durability == Durability::kFlush);
  phase_ = Phase::kOnIoThread;
}

// Keeps the disk busy: the run that was composed ahead starts before the previous one is applied. Summaries and end
// marks must go first, because they need the disk between two runs.
bool VolumeWriter::StartAhead() {
  const bool possible = phase_ == Phase::kOnIoThread && has_ahead_ && ahead_->records > 0;
  if (!possible || IsEndMarkDue() || summaries_.waiting()) return false;
  has_ahead_ = false;
  std::swap(run_, ahead_);
  WriteOnIoThread(run_);
  return true;
}

void VolumeWriter::WriteEmptyRun(RunKind kind) {
  run_->records = 0;
  run_->lsns = 0;
  run_->filling_records = 0;
  Compose(kind, run_);
  Write(run_);
}

// Writes a checkpoint run. If that does not fit into the extent, writes a seal run instead, which has the same
// references. Writes neither if the file system has no space.
void VolumeWriter::WriteCheckpoint() {
  const RunRequest request = MakeRequest();
  const uint64_t stream = request.run_head_bytes + request.directory_bytes;
  const bool fits = request.Fits({stream, 0, 0});
  checkpoint_wanted_ = false;
  if (!preparer_.Ensure(at_.extent, at_.next_block + BlocksForStream(stream))) return;
  if (!fits && volume_.device->grows() && !volume_.extents->HasCompleteFree()) return;
  WriteEmptyRun(fits ? RunKind::kCheckpoint : RunKind::kSeal);
}

// Index and callers see a run only after its flush (D6).
void VolumeWriter::FinishRun() {
  Run* run = run_;
  Status status;
  if (phase_ == Phase::kOnIoThread) {
    status = io_thread_->TakeResult();
  } else if (shared_->durability == Durability::kFlush) {
    status = FlushRun(volume_.device, run->offset, run->bytes);
    if (!status.ok() && MutantOn(Mutant::kFlushRetried)) status = volume_.device->Flush();
  }
  if (!Succeeded(status)) return;
  if (run->found.next_extent == at_.next_extent || MutantOn(Mutant::kNextExtentNotNamed)) {
    next_extent_durable_ = at_.next_extent != kNoExtent;
  }
  const uint64_t now = Now();
  const bool next_started = StartAhead();
  last_run_us_ = now;
  if (run->bytes.size() >= kIoThreadBytes) fills_from_us_ = now + kIdleCheckpointUs;
  checkpoint_wanted_ = run->records > 0;
  const uint32_t extent = volume_.geometry.extent_of(run->found.reference.block);
  if (run->first_of_generation) volume_.extents->SetGeneration(extent, run->generation, run->found.watermark);
  summaries_.AddRun(run->found, run->generation);
  composed_summary_bytes_ -= run->summary_bytes;
  if (run->found.kind == RunKind::kSeal) {
    volume_.extents->Seal(extent);
    preparer_.OnSealed(extent);
    at_.extent = kNoExtent;
    run->free_blocks_after = 0;
  }
  CountRun(*run, now);
  if (run->records > 0) {
    WantEndMark();
    AdvanceFileMark(*run);
  }
  const bool freed = run->Apply(shared_->index, volume_, &summaries_);
  summaries_.ReportFill(run->records > 0 && run->records == run->copied_records);
  // Units of a run that was composed ahead are still reserved, so their blocks are not subtracted here.
  volume_.extents->SetFreeBlocks(run->free_blocks_after - std::min(run->free_blocks_after, summaries_.blocks()),
                                 run->directory_bytes_after);
  shared_->sequencer->Durable(volume_.number, run->found.reference);
  if (!next_started) phase_ = Phase::kIdle;
  EndUnits(run, StatusCode::kOk);
  (void)AllocateAhead();
  if (phase_ == Phase::kIdle) WriteSummariesInStep(*run);
  if (phase_ == Phase::kIdle) ZeroFill(false);
  // This run may have made the store low on space. Merge must learn that even if no caller waits.
  shared_->observer->OnRunEnded(volume_.number, run->first_of_generation || freed || volume_.extents->IsLowOnSpace());
}

void VolumeWriter::CountRun(const Run& run, uint64_t now) {
  const std::lock_guard<std::mutex> lock(stats_mutex_);
  const uint64_t bytes = uint64_t{run.found.reference.blocks} * kBlockBytes;
  const uint64_t took = now - run.started_us;
  if (shared_->durability == Durability::kFlush) ++stats_.flushes;
  ++stats_.runs;
  if (run.records == 0) ++stats_.checkpoint_runs;
  stats_.records += run.records;
  stats_.bytes += bytes;
  stats_.copied_records += run.copied_records;
  stats_.copied_bytes += run.copied_bytes;
  stats_.filling_records += run.filling_records;
  if (run.records > run.copied_records) stats_.caller_bytes += bytes - std::min(bytes, run.copied_bytes);
  stats_.flush_us = stats_.flush_us == 0 ? took : (stats_.flush_us * 15 + took) / 16;
}

void VolumeWriter::EndUnits(Run* run, StatusCode status) {
  run->keys.Clear(0);  // they point into the units
  if (run->echo_need.blocks > 0) volume_.extents->Unreserve(std::exchange(run->echo_need, {}));
  EndUnits(&run->units, status);
}

void VolumeWriter::EndUnits(std::vector<BatchUnit>* units, StatusCode status) {
  std::vector<std::shared_ptr<BatchState>> batches;
  batches.reserve(units->size());
  for (BatchUnit& unit : *units) {
    if (unit.writes()) volume_.extents->Unreserve(unit.need);
    if (unit.batch != nullptr) {
      batches.push_back(std::move(unit.batch));
    } else {
      queue_.EndCopies(unit);
    }
  }
  units->clear();
  if (!batches.empty()) shared_->completions->EndParts(batches, status);
}

void VolumeWriter::RejectAll(StatusCode status) {
  std::vector<BatchUnit> waiting = queue_.Close();
  EndUnits(&waiting, status);
}

// Returns false after an error, which ends all writing (D8).
bool VolumeWriter::Succeeded(const Status& status) {
  if (status.ok()) return true;
  phase_ = Phase::kFailed;
  shared_->observer->OnWriteFailed(status.message());
  EndUnits(run_, StatusCode::kFailed);
  if (std::exchange(has_ahead_, false)) EndUnits(ahead_, StatusCode::kFailed);
  shared_->observer->OnRunEnded(volume_.number, true);
  return false;
}

// Fails if the file system is so full that not even the opening run has space.
Status VolumeWriter::AllocateForOpening() {
  const uint32_t free_blocks = FreeBlocks();
  volume_.extents->SetFreeBlocks(free_blocks - std::min(free_blocks, summaries_.blocks()), at_.directory.size());
  while (AllocateAhead()) {
  }
  const uint32_t extent = at_.extent == kNoExtent ? at_.next_extent : at_.extent;
  if (extent == kNoExtent || phase_ == Phase::kFailed) return Status::Ok();
  const uint32_t begin = at_.extent == kNoExtent ? volume_.geometry.first_data_block(extent) : at_.next_block;
  const uint32_t blocks = BlocksForStream(RunHeadBytes(volume_.count, true) + at_.directory.size());
  if (preparer_.Ensure(extent, std::min(begin + blocks, volume_.geometry.end_block(extent)))) return Status::Ok();
  return Status(StatusCode::kDiskFull, "the file system is full, and the store needs a little space to open");
}

Status VolumeWriter::WriteOpeningRun() {
  // After a crash, the last runs are not marked yet.
  const uint32_t number = volume_.number;
  if (volume_.super->ends[number].first_id < shared_->sequencer->NewestRuns()[number].first_id) WantEndMark();
  const Status allocated = AllocateForOpening();
  if (!allocated.ok()) return allocated;
  if (at_.extent == kNoExtent && at_.next_extent != kNoExtent) {
    while (ZeroFill(true)) {
    }
    if (phase_ != Phase::kFailed) {
      const Status status = OpenNextExtent();
      if (!status.ok()) return status;
    }
  }
  if (at_.extent == kNoExtent && phase_ != Phase::kFailed) return Status::Ok();  // out of space: nothing can be written
  if (phase_ == Phase::kIdle) WriteCheckpoint();
  if (phase_ == Phase::kWritten) FinishRun();
  if (at_.keep_first_extent && at_.extent != kNoExtent) volume_.extents->Keep(at_.extent);
  if (Status presence = volume_.device->presence(); !presence.ok()) return presence;
  if (phase_ == Phase::kFailed) return Status(StatusCode::kIoError, "the first write to the volume failed");
  return Status::Ok();
}

void VolumeWriter::Finish() {
  uint64_t due = 0;
  while (queue_.HasCallers() || has_ahead_ || phase_ == Phase::kWritten || phase_ == Phase::kOnIoThread) {
    if (Step(&due)) continue;
    if (phase_ != Phase::kOnIoThread) break;
    io_thread_->Wait();
  }
  while (phase_ == Phase::kIdle && WriteSummary()) {
  }
  if (phase_ != Phase::kIdle || !checkpoint_wanted_) return;
  WriteCheckpoint();
  if (phase_ == Phase::kWritten) FinishRun();
}

bool VolumeWriter::Idle(uint64_t* due_us) {
  if (checkpoint_wanted_) {
    const uint64_t due = last_run_us_ + kIdleCheckpointUs;
    if (Now() >= due) {
      WriteCheckpoint();
      return true;
    }
    *due_us = due;
  }
  const bool worked =
      AllocateAhead() || (phase_ == Phase::kIdle && WriteSummary()) || (phase_ == Phase::kIdle && ZeroFill(true));
  *due_us = std::min({*due_us, preparer_.due_us(), patcher_.due_us(), end_mark_us_});
  return worked;
}

// Writes the next part of a summary. False when no summary is waiting.
bool VolumeWriter::WriteSummary() {
  if (!summaries_.waiting()) return false;
  uint64_t bytes = 0;
  if (!Succeeded(summaries_.Step(&bytes))) return false;
  const std::lock_guard<std::mutex> lock(stats_mutex_);
  stats_.summary_bytes += bytes;
  return true;
}

// Writes up to two bytes of summaries per byte of runs. So callers rarely wait for the write of a summary part, and a
// summary is complete long before the next seal.
void VolumeWriter::WriteSummariesInStep(const Run& run) {
  const uint64_t run_bytes = uint64_t{run.found.reference.blocks} * kBlockBytes;
  summary_allowance_ = summaries_.waiting() ? summary_allowance_ + 2 * run_bytes : 0;
  for (; summaries_.waiting() && summary_allowance_ >= kSummaryStepBytes; summary_allowance_ -= kSummaryStepBytes) {
    if (!WriteSummary()) return;
  }
}

// Can run while the I/O thread writes. Returns whether anything changed.
bool VolumeWriter::AllocateAhead() {
  bool changed = false;
  if (!Succeeded(preparer_.Allocate(Now(), &changed))) return false;
  // On a full file system, the open extent may lack space while others have it.
  if (volume_.extents->AwaitsAllocation() && volume_.extents->SealWanted())
    seal_requested_.store(true, std::memory_order_relaxed);
  if (changed) shared_->observer->OnRunEnded(volume_.number, true);
  return changed;
}

// Zeros make small flushes faster. Large runs gain nothing from them, and would wait for their writes and seeks.
bool VolumeWriter::ZeroFill(bool idle) {
  if (fills_from_us_ != 0 && Now() < fills_from_us_) return false;
  fills_from_us_ = 0;
  uint64_t bytes = 0;
  if (!Succeeded(preparer_.ZeroFill(Position(), idle, &bytes))) return false;
  if (bytes == 0) return false;
  const std::lock_guard<std::mutex> lock(stats_mutex_);
  stats_.zero_filled_bytes += bytes;
  return true;
}

}  // namespace plogdb
