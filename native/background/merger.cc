// An extent is emptied in two ways: by reading it, or, on a rotating disk, by walking the index for its cached values.
#include "background/merger.h"

#include <algorithm>
#include <utility>

#include "background/tombstone_sweep.h"
#include "base/assert.h"
#include "base/mutant.h"

namespace plogdb {
namespace {

constexpr uint64_t kUnitBytes = 8 << 10;  // bytes of copies that are passed to the writer together
constexpr uint64_t kChunkBytes = 256 << 10;
// On a rotating disk, a read of this size delays a waiting run by one rotation, seeks included. If callers wait for
// space, merge reads up to kMostSeekingChunkBytes at a time to save seeks.
constexpr uint64_t kSeekingChunkBytes = 384 << 10;
constexpr uint64_t kMostSeekingChunkBytes = uint64_t{8} << 20;
// Each walk visits all keys of the store for one extent. With more extents or records, reading is cheaper.
constexpr uint32_t kMaxWalkedExtents = 512;
constexpr uint64_t kMaxWalkedRecords = 1'000'000;
constexpr uint64_t kWalkEntries = 4096;    // visited in one step
constexpr uint64_t kWalkUnits = 128;       // a step also ends with so many units
constexpr uint32_t kReadsBeforeWalk = 16;  // extents to read after a walk found too many uncached values
constexpr uint64_t kIdleUs = 100'000;      // callers count as idle after this time without writes
constexpr uint64_t kPollUs = 5'000;
constexpr uint64_t kSealPollUs = 100'000;  // no event shows that the open extent can be sealed early
constexpr uint64_t kFailingPollUs = 1'000'000;

}  // namespace

void Merger::SetOptions(const MergeOptions& options, uint64_t now_us) {
  bytes_.SetRate(options.bytes_per_second);
  operations_.SetRate(options.operations_per_second);
  if (last_caller_us_ == 0) last_caller_us_ = now_us;
}

// On a rotating disk, the chunk grows with the credit (see UpdateCredit). The credit is high when callers write
// large runs. Such runs take long anyway, so a large read adds little to their time.
uint64_t Merger::ChunkBytes() const {
  // The copies of a chunk reserve space while they wait. That must not make a store with small extents low on space.
  uint64_t bytes = volume_.geometry.extent_bytes < 8 * kChunkBytes ? kChunkBytes / 2 : kChunkBytes;
  if (seeks_ && urgent_) bytes = kMostSeekingChunkBytes;
  if (seeks_ && !urgent_) {
    const auto credit = static_cast<uint64_t>(std::max(0.0, credit_)) / kBlockBytes * kBlockBytes;
    bytes = std::clamp(credit, kSeekingChunkBytes, kMostSeekingChunkBytes);
  }
  return std::min(bytes, volume_.geometry.extent_bytes / 4);
}

// Every write of a caller earns credit, which is the number of bytes that merge may read. The credit is enough to free
// the space that the write used, and up to twice that if too few extents are free. On a rotating disk, the credit has a
// low cap, because many reads in a row delay the runs.
void Merger::UpdateCredit(uint64_t now_us) {
  const WriterStats writer = writer_->stats();
  const uint64_t callers = writer.caller_bytes;
  if (callers > callers_bytes_) {
    const double wrote = static_cast<double>(callers - callers_bytes_);
    const double gain = wrote / std::max(1.0 / 16, 1 - live_) * (1 + volume_.extents->Lag());
    credit_ += gain;
    credit_per_run_ = gain / static_cast<double>(std::max<uint64_t>(1, writer.runs - runs_));
    last_caller_us_ = now_us;
  }
  callers_bytes_ = callers;
  runs_ = writer.runs;
  const double chunk = std::max(4 * credit_per_run_, static_cast<double>(kSeekingChunkBytes));
  credit_ = std::min(credit_, seeks_ ? chunk : 2 * static_cast<double>(volume_.geometry.extent_bytes));
}

bool Merger::MayRead(uint64_t now_us, uint64_t* due_us) {
  UpdateCredit(now_us);
  chunk_bytes_ = ChunkBytes();
  if (urgent_) {
    bytes_.Charge(chunk_bytes_);
    operations_.Charge(1);
    return true;
  }
  if (now_us < resume_us_) {
    *due_us = resume_us_;
    return false;
  }
  const bool idle = now_us >= last_caller_us_ + kIdleUs;
  if (!idle && credit_ < static_cast<double>(chunk_bytes_)) {
    *due_us = now_us + kPollUs;
    return false;
  }
  return operations_.Take(1, now_us, due_us) && bytes_.Take(chunk_bytes_, now_us, due_us);
}

uint64_t Merger::OldestWatermark() const {
  return MutantOn(Mutant::kTombstoneDroppedEarly) ? UINT64_MAX : volume_.extents->OldestWatermark();
}

// Copies a live record. If a header update has superseded the key's lower record, the upper ("decided") record is
// rewritten instead, which drops the lower one (D5). A tombstone is dropped when no older record of its key can be on
// the disk (D13).
void Merger::Take(const ParsedRecord& record) {
  if (record.corrupt || volume_.geometry.extent_of(record.place.block) != victim_.extent) return;
  const uint64_t hash = KeyHash(AsBytes(record.key));
  const Verdict verdict = index_->Judge(AsBytes(record.key), hash, record.lsn, record.place, true);
  if (!verdict.live || verdict.corrupt) return;
  if (verdict.tombstone && record.lsn <= oldest_watermark_) {
    DropTombstone(record.key, record.lsn, index_, volume_.extents);
    return;
  }
  if (verdict.superseded() && verdict.upper_value.present()) {
    (void)Add(UnitOpKind::kRewrite, record.key, hash, verdict.upper, verdict.upper_value);
    return;
  }
  const UnitOpKind kind = verdict.decided() ? UnitOpKind::kRewrite : UnitOpKind::kCopy;
  UnitOp* op = Add(kind, record.key, hash, verdict.slot, ValueRef::Copy(record.content));
  op->header = record.header;
  op->record = record.kind;
  op->erased_below = record.erased_below;
}

UnitOp* Merger::Add(UnitOpKind kind, std::string_view key, uint64_t hash, const StoredRecord& record, ValueRef value) {
  if (copies_.empty() || copies_.back().size.stream > kUnitBytes) copies_.emplace_back();
  BatchUnit& unit = copies_.back();
  UnitOp* op = unit.Add(kind, AsBytes(key), hash);
  static_cast<StoredRecord&>(*op) = record;
  op->from = record.place;
  if (kind == UnitOpKind::kRewrite) op->lowest_retained = record.position;
  op->payload_crc = PayloadCrc(AsBytes(key), value.bytes());
  op->value = std::move(value);
  unit.size.AddRecord(key.size(), op->value.size());
  return op;
}

// Like Take, for records whose values are cached. Runs under a lock of the index.
void Merger::TakeFromIndex(const KeyEntry& entry) {
  const auto here = [this](RecordPlace place) { return volume_.geometry.extent_of(place.block) == victim_.extent; };
  if (!volume_.Has(entry.hash)) return;
  if (entry.tombstone && here(entry.tombstone_place) && !entry.tombstone_corrupt) {
    if (entry.erased_below <= oldest_watermark_) {
      tombstones_.emplace_back(entry.key, entry.erased_below);
      return;
    }
    UnitOp* op = Add(UnitOpKind::kCopy, entry.key, entry.hash, entry.TombstoneRecord(), ValueRef::Allocate(0));
    op->record = RecordKind::kDrop;
  }
  const bool decided = entry.slots == 2 && entry.slot[1].decided && !entry.slot[1].corrupt;
  bool rewritten = false;
  for (uint32_t i = 0; i < entry.slots; ++i) {
    if (!here(entry.slot[i].place) || entry.slot[i].corrupt || rewritten) continue;
    const bool upper_serves = decided && entry.slot[1].cached != 0;
    const Slot& slot = entry.slot[upper_serves ? 1 : i];
    if (slot.cached == 0) {
      ++walked_uncached_;
      continue;
    }
    ++walked_cached_;
    rewritten = upper_serves;
    const UnitOpKind kind = upper_serves ? UnitOpKind::kRewrite : UnitOpKind::kCopy;
    Add(kind, entry.key, entry.hash, slot, index_->CopyInWalk(entry, slot))->erased_below = entry.erased_below;
  }
}

bool Merger::ShouldWalk() const {
  return seeks_ && volume_.geometry.extents() <= kMaxWalkedExtents && reads_before_walk_ == 0 &&
         volume_.extents->LiveRecords() * volume_.count <= kMaxWalkedRecords;
}

void Merger::WalkIndex() {
  oldest_watermark_ = OldestWatermark();
  // Each unit has about kUnitBytes or one large value, and holds copies of the cached values.
  for (uint64_t seen = 0; seen < kWalkEntries && cursor_ != kIterationEnd && copies_.size() < kWalkUnits;
       seen += kWalkUnits)
    cursor_ = index_->VisitSome(cursor_, kWalkUnits, [this](const KeyEntry& entry) { TakeFromIndex(entry); });
  for (const auto& [key, lsn] : tombstones_) DropTombstone(key, lsn, index_, volume_.extents);
  tombstones_.clear();
  if (cursor_ != kIterationEnd) return;
  walking_ = false;
  if (walked_uncached_ * 8 > walked_cached_) reads_before_walk_ = kReadsBeforeWalk;
  if (walked_uncached_ > 0) return;  // the extent must be read, which uses the credit
  bytes_.Charge(volume_.geometry.extent_bytes);
  credit_ = std::max(0.0, credit_) - static_cast<double>(volume_.geometry.extent_bytes);
}

void Merger::ReadChunk() {
  const uint32_t end = volume_.geometry.end_block(victim_.extent);
  const size_t bytes = std::min<size_t>(chunk_bytes_, size_t{end - next_block_} * kBlockBytes);
  buffer_.Reserve(bytes);
  oldest_watermark_ = OldestWatermark();
  const PartialRead read = volume_.device->ReadAround(uint64_t{next_block_} * kBlockBytes, buffer_.first(bytes));
  const auto blocks = static_cast<uint32_t>(read.bytes / kBlockBytes);
  resume_us_ = read.resume_us;
  stats_.bytes_read += read.bytes;
  if (credit_ > 0) credit_ = std::max(0.0, credit_ - static_cast<double>(read.bytes));
  for (uint32_t i = 0; i < blocks; ++i) {
    const auto block = std::span<const uint8_t>(buffer_.first(bytes)).subspan(size_t{i} * kBlockBytes, kBlockBytes);
    walker_.Take(next_block_ + i, block, [this](const ParsedRecord& record) { Take(record); });
  }
  next_block_ += blocks;
}

// False when the writer accepts no more copies, because space is missing or the store has failed.
bool Merger::HandOver() {
  while (!copies_.empty()) {
    BatchUnit& unit = copies_.front();
    unit.need = unit.Need(SpaceClass::kMerge);
    const SpaceNeed need = unit.need;
    if (!volume_.extents->Reserve(need)) return false;
    if (!writer_->EnqueueCopies(std::move(unit))) {
      volume_.extents->Unreserve(need);
      copies_.clear();
      return false;
    }
    copies_.pop_front();
  }
  return true;
}

// Called when all copies are durable. If records are still live, the extent is read again. What remains after that
// cannot be moved.
void Merger::End() {
  const uint32_t extent = victim_.extent;
  const bool left = volume_.extents->LiveRecords(extent) > 0;
  if (left && !second_pass_) {
    second_pass_ = true;
    next_block_ = volume_.geometry.first_data_block(extent);
    walker_.Forget();
    return;
  }
  if (left) damaged_ = extent;
  if (!left) ++stats_.extents;
  victim_ = Victim{};
  volume_.extents->EndVictim(extent, left);
}

void Merger::Stop() {
  copies_.clear();
  if (victim_.extent == kNoExtent) return;
  volume_.extents->EndVictim(std::exchange(victim_, Victim{}).extent, false);
}

// An extent stays in the list while the writer has not sealed it, or while there is no space for its records.
Victim Merger::PickFailing(uint64_t now_us, uint64_t* due_us) {
  std::erase_if(failing_, [this](uint32_t extent) {
    const BlockSpan blocks{volume_.geometry.first_data_block(extent), volume_.geometry.end_block(extent)};
    return !volume_.device->FirstBad(blocks) || volume_.extents->IsEvacuated(extent);
  });
  for (const uint32_t extent : failing_) {
    const Victim victim = volume_.extents->PickFailing(extent);
    if (victim.extent != kNoExtent) return victim;
    *due_us = now_us + kFailingPollUs;
  }
  return {};
}

bool Merger::Begin(uint64_t now_us, bool waiting, uint64_t* due_us) {
  const Victim failing = urgent_ ? Victim{} : PickFailing(now_us, due_us);
  evacuates_ = failing.extent != kNoExtent;
  if (evacuates_) {
    Start(failing, false);
    return true;
  }
  if (volume_.extents->Deficit() == 0 && !waiting) return false;
  const bool walks = ShouldWalk();
  if (walks && !MayRead(now_us, due_us)) return false;
  const bool for_space = waiting || volume_.extents->IsShortOfExtents();
  const Victim victim = for_space ? volume_.extents->PickVictim() : volume_.extents->PickOldest();
  if (victim.extent == kNoExtent) {
    if (volume_.extents->SealWanted()) writer_->RequestSeal();
    if (!for_space) *due_us = now_us + kSealPollUs;
    return false;
  }
  Start(victim, walks);
  return true;
}

void Merger::Start(Victim victim, bool walks) {
  victim_ = victim;
  live_ = victim_.live;
  if (reads_before_walk_ > 0) --reads_before_walk_;
  walker_.Forget();
  second_pass_ = false;
  walking_ = walks;
  cursor_ = 0;
  walked_cached_ = 0;
  walked_uncached_ = 0;
  next_block_ = walks ? volume_.geometry.end_block(victim_.extent) : volume_.geometry.first_data_block(victim_.extent);
}

bool Merger::Step(uint64_t now_us, bool allowed, bool waiting, uint64_t* due_us) {
  *due_us = UINT64_MAX;
  if (!copies_.empty()) {
    if (HandOver()) return true;
    // Copies that are being written may free space. If there are no such copies, merge releases the extent until more
    // space is free.
    if (writer_->copies_waiting() == 0) Stop();
    return victim_.extent == kNoExtent;
  }
  urgent_ = waiting || volume_.extents->IsLowOnSpace() || volume_.extents->Level() == SpaceLevel::kHard;
  writer_->SetUrgent(urgent_);
  seeks_ = writer_->stats().flush_us > kSeekingFlushUs;
  if (!allowed && !urgent_ && !volume_.extents->HoldsNeededMemory()) return false;
  if (busy() && evacuates_ && urgent_) {  // another extent may free more
    if (writer_->copies_waiting() > 0) return false;
    Stop();
  }
  if (victim_.extent == kNoExtent && !Begin(now_us, waiting, due_us)) return false;
  if (volume_.extents->LiveRecords(victim_.extent) == 0) {
    next_block_ = volume_.geometry.end_block(victim_.extent);
    walking_ = false;
  }
  const bool all_taken = next_block_ == volume_.geometry.end_block(victim_.extent) && !walking_;
  const uint64_t waiting_bytes = writer_->copies_waiting();
  if (all_taken || waiting_bytes > chunk_bytes_) {
    // The writer wakes merge after the run.
    if (waiting_bytes > 0) return false;
    End();
    return true;
  }
  if (walking_) {
    WalkIndex();
  } else {
    if (!MayRead(now_us, due_us)) return false;
    ReadChunk();
  }
  (void)HandOver();
  return true;
}

}  // namespace plogdb
