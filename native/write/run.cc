// Operations are resolved in the order of submission, against the index and the run that is still being written.
#include "write/run.h"

#include <algorithm>
#include <unordered_map>
#include <utility>

#include "base/assert.h"
#include "base/mutant.h"

namespace plogdb {

Record RecordOf(const BatchUnit& unit, const UnitOp& op) {
  Record record{op, op.record, op.erased_below, AsText(unit.KeyOf(op))};
  record.value_bytes = static_cast<uint32_t>(op.value.size());
  return record;
}

namespace {

// Keys are the users' bytes, so the message names a key in hex digits.
std::string RefusalOf(const BatchUnit& unit, const UnitOp& op, const char* undone, uint64_t top) {
  constexpr size_t kShownKeyBytes = 64;
  constexpr char kDigits[] = "0123456789abcdef";
  std::string key;
  for (const uint8_t byte : unit.KeyOf(op).first(std::min<size_t>(op.key_bytes, kShownKeyBytes))) {
    key += kDigits[byte >> 4];
    key += kDigits[byte & 15];
  }
  return "a record at position " + std::to_string(op.position) + " would undo " + undone + " of key 0x" + key +
         ", which is at position " + std::to_string(top) +
         "; it was not written, and nothing is lost; start the node again, and report this, it is a bug";
}

class Resolver {
 public:
  Resolver(const KeyIndex& index, bool has_hidden, Run* previous, Run* run)
      : index_(index), has_hidden_(has_hidden), previous_(previous), run_(run) {}

  void Resolve(const BatchUnit& unit, UnitOp* op) {
    switch (op->kind) {
      case UnitOpKind::kUpdateHeader:
        return;
      case UnitOpKind::kDrop:
        return ResolveDrop(op, StateOf(unit, *op));
      case UnitOpKind::kPut:
        return ResolvePut(unit, op, StateOf(unit, *op));
      case UnitOpKind::kCopy:
        return ResolveCopy(unit, op);
      case UnitOpKind::kRewrite:
        return ResolveRewrite(unit, op);
    }
  }

 private:
  // The state of the key after all operations so far.
  KeyState* StateOf(const BatchUnit& unit, const UnitOp& op) {
    const std::string_view key = AsText(unit.KeyOf(op));
    KeyState* found = run_->keys.Find(key, op.hash);
    if (found != nullptr) return found;
    const bool follows = previous_ != nullptr && !MutantOn(Mutant::kAheadForgotten);
    const KeyState* before = follows ? previous_->keys.Find(key, op.hash) : nullptr;
    if (before != nullptr) return run_->keys.Add(key, op.hash, *before);
    return run_->keys.Add(key, op.hash, index_.StateOf(unit.KeyOf(op), op.hash));
  }

  void ResolveDrop(UnitOp* op, KeyState* state) {
    const bool is_late = state->top > op->through && !MutantOn(Mutant::kLateDeletionPerformed);
    op->written = state->present ? !state->tombstone_only && !is_late : has_hidden_;
    if (!op->written) return;
    *state = KeyState{true, 0, 0, true, 0};
    ++run_->records;
    state->erased_in_run = ++run_->lsns;
  }

  // The lowest retained position of a key never decreases (D5), and later records repeat the LSN of a deletion (D13).
  void ResolvePut(const BatchUnit& unit, UnitOp* op, KeyState* state) {
    if (index_.guards_votes()) Guard(unit, *op, state);
    op->lowest_retained = std::max(op->lowest_retained, state->lowest_retained);
    op->written = op->position >= op->lowest_retained;
    if (!op->written) return;
    op->erased_below = state->erased_below;
    op->erased_in_run = state->erased_in_run;
    ++run_->records;
    ++run_->lsns;
    state->present = true;
    state->tombstone_only = false;
    state->lowest_retained = op->lowest_retained;
    state->top = std::max(state->top, op->position);
  }

  void Guard(const BatchUnit& unit, const UnitOp& op, KeyState* state) {
    const Votes next = VotesOf(op.header);
    const char* undone = StepBack(state->votes, state->top, next, op.position);
    if (undone != nullptr && run_->refusal.empty()) run_->refusal = RefusalOf(unit, op, undone, state->top);
    if (op.position >= state->top) state->votes = next;
  }

  // A record is copied if it is still live in its old place.
  void ResolveCopy(const BatchUnit& unit, UnitOp* op) {
    if (MutantOn(Mutant::kMergeOverwritesNewer)) {
      op->kind = UnitOpKind::kPut;
      op->written = true;
      ++run_->lsns;
    } else {
      const Verdict verdict = index_.Judge(unit.KeyOf(*op), op->hash, op->lsn, op->from, false);
      op->written = verdict.live && !verdict.corrupt;
    }
    if (op->written) ++run_->records;
  }

  // Rewrites a "decided" record, which is one whose header update has superseded the record below it. The rewrite is
  // skipped if the key was written meanwhile. The record gets its present header, a new LSN, and its own position as
  // the lowest retained one.
  void ResolveRewrite(const BatchUnit& unit, UnitOp* op) {
    const std::string_view key = AsText(unit.KeyOf(*op));
    const Verdict verdict = index_.Judge(unit.KeyOf(*op), op->hash, op->lsn, op->from, false);
    const bool written_meanwhile = run_->keys.Find(key, op->hash) != nullptr ||
                                   (previous_ != nullptr && previous_->keys.Find(key, op->hash) != nullptr);
    op->written = verdict.live && verdict.decided() && !written_meanwhile;
    if (!op->written) return;
    KeyState* state = StateOf(unit, *op);
    op->replaces = op->lsn;
    op->header = verdict.slot.header;
    op->lowest_retained = op->position;
    op->erased_below = state->erased_below;
    state->lowest_retained = op->lowest_retained;
    ++run_->records;
    ++run_->lsns;
  }

  const KeyIndex& index_;
  const bool has_hidden_;
  Run* const previous_;
  Run* const run_;
};

// Changes to the extent map are collected, so that it is locked once per extent and not once per record.
class Applier {
 public:
  Applier(KeyIndex* index, const VolumeParts& volume, SummaryWriter* summaries)
      : index_(index), volume_(volume), summaries_(summaries) {}

  void Apply(const BatchUnit& unit, UnitOp* op) {
    if (op->kind == UnitOpKind::kUpdateHeader) {
      DeadRecords dead;
      index_->SetHeader(unit.KeyOf(*op), op->hash, op->position, op->header, op->decided, &dead);
      NoteDead(dead);
    } else if (op->written && op->kind == UnitOpKind::kCopy) {
      ApplyCopy(unit, *op);
    } else if (op->written) {
      ApplyOp(unit, op);
    }
  }

  // True when an extent became free.
  bool Finish() {
    bool freed = false;
    for (const LiveChange& change : released_) freed |= volume_.extents->ReleaseLive(change);
    if (!superseded_.empty()) volume_.extents->ChangeSuperseded(superseded_);
    if (died_.count > 0) volume_.extents->NoteDead(died_);
    return freed;
  }

 private:
  void ApplyCopy(const BatchUnit& unit, const UnitOp& op) {
    const auto key = unit.KeyOf(op);
    summaries_->AddRecord(RecordOf(unit, op));
    uint32_t head_bytes = op.head_bytes;
    SupersededChange change;
    const bool moved = index_->Relocate(key, op.hash, op.lsn, op.from, op.place, &head_bytes, &change);
    NoteSuperseded(change);
    Release(moved ? op.from : op.place, TallyOf(head_bytes, key.size(), op.value.size()));
  }

  void ApplyOp(const BatchUnit& unit, UnitOp* op) {
    Record record = RecordOf(unit, *op);
    record.value = std::move(op->value);
    summaries_->AddRecord(record);
    if (op->kind == UnitOpKind::kRewrite) {
      // The header may have been updated since the run was composed. That update stays, in memory only.
      const Verdict verdict = index_->Judge(unit.KeyOf(*op), op->hash, op->replaces, op->from, false);
      if (verdict.live) record.header = verdict.slot.header;
    }
    DeadRecords dead;
    // Values that merge rewrites evict no others from the cache: no caller has asked for them.
    index_->Apply(record, op->hash, op->kind != UnitOpKind::kRewrite, &dead);
    NoteDead(dead);
  }

  void NoteDead(const DeadRecords& dead) {
    NoteSuperseded(dead.superseded);
    for (uint32_t i = 0; i < dead.count; ++i) {
      Release(dead.record[i].place, dead.record[i].tally);
      died_ += dead.record[i].tally;
    }
  }

  void Release(RecordPlace place, const RecordTally& record) {
    const uint32_t extent = volume_.geometry.extent_of(place.block);
    for (LiveChange& change : released_) {
      if (change.extent != extent) continue;
      change.records += record;
      return;
    }
    released_.push_back({extent, record});
  }

  void NoteSuperseded(const SupersededChange& change) {
    const auto of = [this](const Superseded& superseded) -> RecordTally& {
      return superseded_[volume_.geometry.extent_of(superseded.upper.block)];
    };
    if (change.before.exists()) of(change.before) -= change.before.tally;
    if (change.after.exists()) of(change.after) += change.after.tally;
  }

  KeyIndex* const index_;
  const VolumeParts& volume_;
  SummaryWriter* const summaries_;
  std::vector<LiveChange> released_;
  std::unordered_map<uint32_t, RecordTally> superseded_;  // differences by extent
  RecordTally died_;                                      // made obsolete by newer records, not by merge's copies
};

// Loads the index entries of the operations after `at` into the processor's caches, which are much smaller than a large
// index.
void PrefetchAfter(const KeyIndex& index, const BatchUnit& unit, size_t at) {
  constexpr size_t kTableAhead = 12;
  constexpr size_t kEntryAhead = 6;
  const auto& ops = unit.ops;
  if (at == 0) {
    for (size_t i = 0; i < std::min(kTableAhead, ops.size()); ++i) index.Prefetch(ops[i].hash);
    for (size_t i = 1; i < std::min(kEntryAhead, ops.size()); ++i) index.PrefetchEntry(ops[i].hash);
  }
  if (at + kTableAhead < ops.size()) index.Prefetch(ops[at + kTableAhead].hash);
  if (at + kEntryAhead < ops.size()) index.PrefetchEntry(ops[at + kEntryAhead].hash);
}

}  // namespace

void Run::Resolve(const KeyIndex& index, bool has_hidden, Run* previous) {
  records = 0;
  lsns = 0;
  filling_records = 0;
  refusal.clear();
  size_t ops = 0;
  for (const BatchUnit& unit : units) ops += unit.ops.size();
  keys.Clear(ops);
  Resolver resolver(index, has_hidden, previous, this);
  for (BatchUnit& unit : units) {
    for (size_t i = 0; i < unit.ops.size(); ++i) {
      PrefetchAfter(index, unit, i);
      resolver.Resolve(unit, &unit.ops[i]);
    }
  }
  if (!refusal.empty()) records = 0;
}

void Run::AddFilling(BatchUnit copies, const KeyIndex& index, Run* previous) {
  BatchUnit& unit = units.emplace_back(std::move(copies));
  Resolver resolver(index, false, previous, this);
  for (UnitOp& op : unit.ops) {
    resolver.Resolve(unit, &op);
    if (op.written) ++filling_records;
  }
}

uint64_t Run::CountRecordBytes() {
  uint64_t stream_bytes = 0;
  summary_bytes = 0;
  for (const BatchUnit& unit : units) {
    summary_bytes += unit.size.summary;
    for (const UnitOp& op : unit.ops) {
      if (!op.written) continue;
      const bool erases = op.erased_below != 0 || op.erased_in_run != 0;
      stream_bytes += RecordBytes(RecordHeadBytes(op, erases), op.key_bytes, op.value.size());
    }
  }
  return stream_bytes;
}

void Run::AppendRecords(uint64_t first_lsn, std::vector<uint8_t>* directory) {
  copied_records = 0;
  copied_bytes = 0;
  uint64_t lsn = first_lsn;
  for (BatchUnit& unit : units) {
    for (UnitOp& op : unit.ops) {
      if (!op.written) continue;
      if (op.erased_in_run != 0) op.erased_below = first_lsn + op.erased_in_run - 1;
      if (op.kind != UnitOpKind::kCopy) op.lsn = lsn++;
      const Record record = RecordOf(unit, op);
      const EncodedRecordHead head = EncodeRecordHead(record);
      op.head_bytes = static_cast<uint32_t>(head.size);
      op.place = builder.Append(head, AsBytes(record.key), op.value.bytes());
      AppendDirectoryEntry(record, directory);
      if (op.kind == UnitOpKind::kPut || op.kind == UnitOpKind::kDrop) continue;
      ++copied_records;
      copied_bytes += RecordBytes(op.head_bytes, op.key_bytes, op.value.size());
    }
  }
  PLOGDB_ASSERT(lsn == first_lsn + lsns, "D18: an LSN without a record would look like a loss");
  // The next run may be resolved against these states, so they must hold the LSN of a deletion instead of its index in
  // this run.
  keys.ForEach([first_lsn](KeyState* state) {
    if (state->erased_in_run != 0) state->erased_below = first_lsn + state->erased_in_run - 1;
    state->erased_in_run = 0;
  });
}

bool Run::Apply(KeyIndex* index, const VolumeParts& volume, SummaryWriter* summaries) {
  LiveChange added;
  for (const BatchUnit& unit : units) {
    for (const UnitOp& op : unit.ops) {
      if (op.written) added.records += TallyOf(op.head_bytes, op.key_bytes, op.value.size());
    }
  }
  // Count the records as live before the index shows them, because a reader must find their extent in use.
  if (added.records.count > 0) {
    added.extent = volume.geometry.extent_of(found.reference.block);
    volume.extents->AddLive(added);
  }
  Applier applier(index, volume, summaries);
  for (BatchUnit& unit : units) {
    for (size_t i = 0; i < unit.ops.size(); ++i) {
      PrefetchAfter(*index, unit, i);
      applier.Apply(unit, &unit.ops[i]);
    }
  }
  return applier.Finish();
}

}  // namespace plogdb
