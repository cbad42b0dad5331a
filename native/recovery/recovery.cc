// Threads read the extents independently and in any order, because the index decides by LSN alone (D4). Decisions that
// depend on run references wait until all extents were read.
#include "recovery/recovery.h"

#include <algorithm>
#include <functional>
#include <mutex>
#include <numeric>
#include <utility>

#include "base/assert.h"
#include "base/in_parallel.h"
#include "base/mutant.h"
#include "format/reach.h"

namespace plogdb {
namespace {

constexpr uint64_t kLsnJump = uint64_t{1} << 24;  // beyond what unfinished runs may have used
// Added to new block ids and LSNs if blocks are unreadable. Should those blocks become readable again, their content is
// older than everything written since.
constexpr uint64_t kUnreadableJump = uint64_t{1} << 36;

constexpr uint32_t kReadsAtOnce = 4;                       // for an extent that is read to its end
constexpr uint64_t kMostReservedKeys = uint64_t{1} << 22;  // 40 MiB of tables

// Returns the highest LSN up to which nothing acknowledged is missing (D18). `known` is the highest watermark of any
// run. The latest opening used only LSNs above `follow`, and the LSNs between `known` and `follow` were never used.
// `lsns` has the LSNs above `known` of all records found, in any order.
uint64_t FoundWatermark(uint64_t known, uint64_t follow, std::vector<uint64_t> lsns) {
  std::sort(lsns.begin(), lsns.end());
  uint64_t found = known;
  for (const uint64_t lsn : lsns) {
    const bool next = lsn == found + 1 || (found < follow && lsn == follow + 1);
    if (next) found = lsn;
    if (!next && lsn > found && lsn > follow) break;
  }
  return found;
}

}  // namespace

Recovery::Recovery(std::vector<VolumeParts> volumes, KeyIndex* index, const RecoveryOptions& options)
    : volumes_(std::move(volumes)),
      index_(index),
      scans_at_once_(options.threads),
      threads_(options.threads > 1 ? std::max(options.threads, static_cast<uint32_t>(volumes_.size()))
                                   : options.threads),
      generations_(volumes_),
      sink_(index, &volumes_, &generations_),
      reader_(&context_, &sink_),
      facts_(volumes_.size()) {
  PLOGDB_ASSERT(threads_ > 0, "threads");
  context_.volumes = &volumes_;
  context_.generations = &generations_;
  context_.force_scan = options.force_scan;
  context_.reads_at_once = threads_ == 1 ? 1 : kReadsAtOnce;
  for (size_t i = 0; i < volumes_.size(); ++i) {
    facts_[i].extents.resize(ExtentsWithin(volumes_[i].geometry, volumes_[i].super->reach));
    facts_[i].used_extents = UsedExtents(0);
  }
}

// Sweeps over all volumes at once, by rising address. One read has the end of an extent and the beginning of the next.
std::vector<Recovery::ExtentTask> Recovery::ListExtents() {
  std::vector<ExtentTask> tasks;
  for (uint32_t volume = 0; volume < facts_.size(); ++volume) {
    for (uint32_t extent = 0; extent < facts_[volume].extents.size(); ++extent) {
      tasks.push_back({volume, extent, {}, false});
    }
  }
  std::vector<size_t> order(tasks.size());
  std::iota(order.begin(), order.end(), 0);
  std::ranges::stable_sort(order, {}, [&](size_t i) { return tasks[i].extent; });
  std::vector<std::unique_ptr<ExtentReader>> readers;
  for (uint32_t i = 0; i < threads_; ++i) readers.push_back(std::make_unique<ExtentReader>(&context_, &sink_));
  InParallel(threads_, order.size(), [&](uint32_t thread, size_t i) {
    ExtentTask& task = tasks[order[i]];
    const bool is_last = task.extent + 1 == facts_[task.volume].extents.size();
    if (task.extent == 0) readers[thread]->ReadFirst(task.volume, 0, &task.ends);
    readers[thread]->ReadLast(task.volume, task.extent, &task.ends, is_last ? nullptr : &tasks[order[i] + 1].ends);
  });
  return tasks;
}

// The newest extent of each volume comes first, because it is read to its end and takes longest. The highest generation
// is only a guess at the newest extent; ReadOn corrects it. The others follow by falling generation. So obsolete
// records usually meet their successors in the index, and neither change it nor take memory.
std::vector<size_t> Recovery::NewestFirst(std::vector<ExtentTask>* tasks, size_t volumes) {
  std::vector<ExtentTask*> newest(volumes, nullptr);
  for (ExtentTask& task : *tasks) {
    ExtentTask*& best = newest[task.volume];
    if (task.ends.first && (best == nullptr || task.ends.first->generation > best->ends.first->generation))
      best = &task;
  }
  std::vector<size_t> order;
  for (ExtentTask* task : newest) {
    if (task == nullptr) continue;
    task->whole = true;
    order.push_back(static_cast<size_t>(task - tasks->data()));
  }
  const auto first_ones = std::ssize(order);
  for (size_t i = 0; i < tasks->size(); ++i) {
    if (!(*tasks)[i].whole) order.push_back(i);
  }
  std::ranges::stable_sort(order.begin() + first_ones, order.end(), std::greater{}, [tasks](size_t i) {
    const ExtentTask& task = (*tasks)[i];
    return std::pair(task.ends.first ? task.ends.first->generation : 0, kNoExtent - task.extent);
  });
  return order;
}

// Reserves the index tables at their final size, as if each record had a key of its own. The summaries give the number
// of records; the open extent of each volume counts like an average one. The reservation is capped, because there may
// be far fewer keys. Fit releases what is not needed.
void Recovery::ReserveKeys(const std::vector<ExtentTask>& tasks) {
  uint64_t records = 0;
  uint64_t extents = 0;
  for (const ExtentTask& task : tasks) {
    if (!task.ends.summary) continue;
    records += task.ends.summary->trailer.entries;
    ++extents;
  }
  if (extents > 0) records += records / extents * volumes_.size();
  index_->Reserve(std::min(records, kMostReservedKeys));
}

std::vector<Recovery::ExtentTask> Recovery::ReadAll() {
  std::vector<ExtentTask> tasks = ListExtents();
  ReserveKeys(tasks);
  const std::vector<size_t> order = NewestFirst(&tasks, facts_.size());
  std::vector<ExtentFinding> found(tasks.size());
  std::vector<std::unique_ptr<RecordSink>> sinks;
  std::vector<std::unique_ptr<ExtentReader>> readers;
  for (uint32_t i = 0; i < threads_; ++i) {
    sinks.push_back(std::make_unique<RecordSink>(index_, &volumes_, &generations_));
    sinks[i]->LeaveOutTombstones(GuessSweptLsns(tasks));
    readers.push_back(std::make_unique<ExtentReader>(&context_, sinks[i].get()));
  }
  // A scan takes the memory of an extent. With a thread for each of many volumes, only some may scan at a time.
  std::vector<std::mutex> turns(scans_at_once_);
  InParallel(threads_, order.size(), [&](uint32_t thread, size_t i) {
    const ExtentTask& task = tasks[order[i]];
    std::unique_lock turn(turns[task.volume % turns.size()], std::defer_lock);
    if (threads_ > scans_at_once_ && task.ends.first && !task.ends.has_own_summary()) turn.lock();
    found[order[i]] = readers[thread]->Read(task.volume, task.extent, task.ends, task.whole);
    if (turn.owns_lock()) readers[thread]->FreeBuffer();
  });
  InParallel(threads_, sinks.size(), [&](uint32_t, size_t i) { sinks[i]->Flush(); });
  for (const auto& sink : sinks) sink_.Add(*sink);
  for (size_t i = 0; i < tasks.size(); ++i) {
    if (tasks[i].ends.first || tasks[i].ends.summary) NoteUsed(tasks[i].volume, UsedExtents(tasks[i].extent));
    Take(tasks[i].volume, tasks[i].extent, std::move(found[i]));
  }
  return tasks;
}

void Recovery::NoteDurable(uint32_t volume, const RunReference& run) {
  if (run.first_id <= facts_[volume].newest_known.run.first_id) return;
  facts_[volume].newest_known = {volume, run, kNoExtent, false, 0, {}};
}

// An end mark counts like a reference in a run. So it matters only if it is newer than all that was found (D45).
void Recovery::NoteEndMarks() {
  if (MutantOn(Mutant::kEndMarkIgnored)) return;
  for (const VolumeParts& holder : volumes_) {
    for (uint32_t volume = 0; volume < volumes_.size(); ++volume) {
      const RunReference& mark = holder.super->ends[volume];
      if (mark.first_id <= kMaxBlockId) NoteDurable(volume, mark);
    }
  }
}

void Recovery::NoteUsed(uint32_t volume, uint32_t extents) {
  facts_[volume].used_extents = std::max(facts_[volume].used_extents, extents);
}

void Recovery::NoteReferenced(ReferencedRun referenced) {
  const Geometry& geometry = volumes_[referenced.volume].geometry;
  const RunReference& reference = referenced.run;
  // A run never crosses extents, so a reference to one that does is invalid.
  if (reference.first_id == 0 || reference.blocks == 0 ||
      reference.block >= geometry.extents() * geometry.extent_blocks())
    return;
  const uint32_t extent = geometry.extent_of(reference.block);
  if (reference.blocks > geometry.data_blocks() || reference.end() > geometry.end_block(extent)) return;
  NoteUsed(referenced.volume, UsedExtents(extent));
  if (extent < facts_[referenced.volume].extents.size()) referenced_.push_back(std::move(referenced));
}

void Recovery::Take(uint32_t volume, uint32_t extent, ExtentFinding finding) {
  ExtentFacts& facts = facts_[volume].extents[extent];
  static_cast<ExtentFinding&>(facts) = std::move(finding);
  const ExtentHistory& history = facts.history;
  max_id_ = std::max(max_id_, facts.max_id);
  // The record with the highest LSN may be gone: merge can have dropped a tombstone, or a deletion can have erased the
  // record. It was durable all the same.
  result_.watermark = std::max({result_.watermark, facts.max_lsn, history.watermark});
  lsns_follow_ = std::max(lsns_follow_, history.lsns_follow);
  known_watermark_ = std::max(known_watermark_, history.watermark);
  // Other bytes are no sign of use: they may be from an earlier use of the disk.
  if (facts.generation != 0 || facts.unreadable.to > 0) NoteUsed(volume, UsedExtents(extent));
  for (const NextExtent& next : history.next_extents) {
    if (next.extent < volumes_[volume].geometry.extents()) NoteUsed(volume, next.extent + 1);
    if (next.extent >= facts_[volume].extents.size()) continue;
    ExtentFacts& named = facts_[volume].extents[next.extent];
    if (next.id <= named.dead_before) continue;
    named.dead_before = next.id;
    named.named_by = extent;
  }
  NoteDurable(volume, history.newest.reference);
  if (facts.proven) {
    NoteDurable(volume, *facts.proven);
    NoteReferenced({volume, *facts.proven, kNoExtent, false, 0, {}});
  }
  for (uint32_t other = 0; other < history.newest_runs.size(); ++other) {
    if (other != volume) NoteDurable(other, history.newest_runs[other]);
  }
  if (!facts.before) return;
  ReferencedRun before = *facts.before;
  before.holder = extent;
  NoteReferenced(std::move(before));
}

uint32_t Recovery::NewestExtent(uint32_t volume) const {
  const auto& extents = facts_[volume].extents;
  uint32_t newest = kNoExtent;
  for (uint32_t extent = 0; extent < extents.size(); ++extent) {
    if (extents[extent].newest().reference.first_id == 0 || extents[extent].dead()) continue;
    const bool newer = newest == kNoExtent ||
                       extents[extent].newest().reference.first_id > extents[newest].newest().reference.first_id;
    if (newer) newest = extent;
  }
  return newest;
}

// True if a run may have been written to `extent`, which was named as a next extent. The writer opens a next extent
// only after it has sealed the extent that names it.
bool Recovery::MayBeOpened(uint32_t volume, uint32_t extent, uint32_t newest) const {
  if (newest == kNoExtent) return true;
  const ExtentFacts& facts = facts_[volume].extents[newest];
  return facts.newest().next_extent != extent || facts.newest().kind == RunKind::kSeal || facts.unfinished;
}

// Returns the extents that must be read to their end. Data can follow zeros, because a large run may have been lost in
// between.
std::vector<uint32_t> Recovery::WantedWhole(uint32_t volume) const {
  const auto& extents = facts_[volume].extents;
  const uint32_t newest = NewestExtent(volume);
  std::vector<bool> wanted(extents.size(), false);
  for (const ReferencedRun& referenced : referenced_) {
    if (referenced.volume != volume) continue;
    const uint32_t extent = volumes_[volume].geometry.extent_of(referenced.run.block);
    const ExtentFacts& facts = extents[extent];
    if (referenced.run.first_id >= facts.generation && referenced.run.end() > facts.read_end) wanted[extent] = true;
  }
  std::vector<uint32_t> list;
  for (uint32_t extent = 0; extent < extents.size(); ++extent) {
    const ExtentFacts& facts = extents[extent];
    const bool reused = facts.dead() && MayBeOpened(volume, extent, newest);
    const bool open = extent == newest && !facts.summarized;
    // An earlier opening may have left the extent without a seal because its end was unreadable.
    const bool left = extent != newest && !facts.dead() && facts.newest().reference.first_id != 0 &&
                      facts.newest().kind != RunKind::kSeal;
    if (!facts.whole && (wanted[extent] || reused || open || left)) list.push_back(extent);
  }
  return list;
}

void Recovery::ReadOn() {
  bool again = true;
  while (again) {  // each extent is read to its end at most once
    again = false;
    for (uint32_t volume = 0; volume < facts_.size(); ++volume) {
      for (const uint32_t extent : WantedWhole(volume)) {
        Take(volume, extent, reader_.Scan(volume, extent, true));
        again = true;
      }
    }
  }
  sink_.Flush();
}

void Recovery::ApplySalvaged() {
  for (uint32_t volume = 0; volume < facts_.size(); ++volume) {
    for (ExtentFacts& facts : facts_[volume].extents) {
      if (facts.dead()) continue;
      result_.unknown_losses += facts.unknown.size();
      for (const BlockRange& lost : facts.unknown) {
        result_.lost_places.push_back({volume, facts.generation, lost.from, lost.to});
      }
      if (facts.unfinished) ++result_.dropped_runs;
      for (SalvagedRecord& salvaged : facts.salvaged) {
        salvaged.record.key = salvaged.key;
        sink_.Apply(salvaged.record);
      }
    }
  }
  sink_.Flush();
}

// Returns the extent to write next. `wanted` was named by a durable run, so a write torn over its old contents is not
// mistaken for damage (D3). If `wanted` is not usable and `must` is set, returns any extent without live records. It
// then prefers an extent in which a torn write cannot be misread.
uint32_t Recovery::PickNextExtent(uint32_t volume, uint32_t wanted, bool must) const {
  const auto& extents = facts_[volume].extents;
  const auto usable = [&](uint32_t extent) {
    if (extent >= extents.size() || extents[extent].evidence) return false;
    // Damage in obsolete data is no loss: it may be the torn start of the next generation.
    return extents[extent].dead() || (!extents[extent].damaged && extents[extent].newest().reference.first_id == 0);
  };
  if (usable(wanted)) return wanted;
  for (uint32_t extent = 0; must && extent < extents.size(); ++extent) {
    if (usable(extent)) return extent;
  }
  for (uint32_t extent = 0; must && extent < extents.size(); ++extent) {
    const ExtentFacts& facts = extents[extent];
    if (!IsLive(volume, extent) && !facts.damaged && !facts.evidence) return extent;
  }
  return kNoExtent;
}

void Recovery::FindStart(uint32_t volume, WriterStart* start, RunReference* reference) {
  const auto& extents = facts_[volume].extents;
  for (const ExtentFacts& facts : extents) {
    start->untouched.push_back(!facts.touched);
    start->has_hidden |= !facts.dead() && !facts.unknown.empty();
  }
  const uint32_t newest = NewestExtent(volume);
  *reference = facts_[volume].newest_known.run;
  if (newest == kNoExtent) {  // nothing was written yet, or everything is lost
    start->next_extent = PickNextExtent(volume, kNoExtent, true);
    start->directory_complete = reference->records == 0;
    start->keep_first_extent = reference->first_id != 0;
    return;
  }
  const FoundRun& run = extents[newest].newest();
  const bool tail_lost = reference->first_id > run.reference.first_id || !extents[newest].tail.empty();
  // Nothing more is written to this generation if its end is unreadable. Otherwise new records would lie in blocks that
  // were already reported as lost.
  if (tail_lost || extents[newest].tail_unreadable || run.kind == RunKind::kSeal) {
    start->next_extent = PickNextExtent(volume, run.next_extent, true);
  } else {
    start->extent = newest;
    start->next_block = run.reference.end();
    start->generation = extents[newest].generation;
    start->next_extent = PickNextExtent(volume, run.next_extent, false);
  }
  const bool newest_found = reference->first_id == run.reference.first_id;
  start->directory_complete = newest_found || reference->records == 0;
  start->keep_first_extent = tail_lost;
  if (newest_found) {
    start->directory = extents[newest].directory;
    start->directory_entries = extents[newest].directory_entries;
  }
}

// Extents with damage get no summary, because each opening must find the damage.
void Recovery::PassSummaries(uint32_t volume, WriterStart* start) {
  auto& extents = facts_[volume].extents;
  for (uint32_t extent = 0; extent < extents.size(); ++extent) {
    ExtentFacts& facts = extents[extent];
    if (facts.summarized) ++result_.summarized_extents;
    const bool usable = facts.summary != nullptr && !facts.damaged && !facts.generation_lost && !facts.dead();
    if (!usable) continue;
    if (extent == start->extent) start->summaries.open = std::move(facts.summary);
    if (extent == start->extent || facts.newest().kind != RunKind::kSeal) continue;
    start->summaries.sealed.push_back(std::move(facts.summary));
  }
}

void Recovery::RestoreExtents(uint32_t volume, const WriterStart& start) {
  const auto& extents = facts_[volume].extents;
  for (uint32_t extent = 0; extent < extents.size(); ++extent) {
    const ExtentFacts& facts = extents[extent];
    ExtentState state = ExtentState::kFree;
    if (extent == start.extent) {
      state = ExtentState::kOpen;
    } else if (extent == start.next_extent) {
      state = ExtentState::kNext;
    } else if (facts.newest().reference.first_id != 0 || facts.damaged || facts.evidence) {
      state = ExtentState::kSealed;
    }
    ExtentMap* map = volumes_[volume].extents;
    map->Restore(extent, state, facts.kept(volumes_[volume].geometry.first_data_block(extent)));
    if (facts.generation != 0) map->SetGeneration(extent, facts.generation, facts.FirstWatermark());
    if (state == ExtentState::kOpen || state == ExtentState::kSealed) map->SetFill(extent, facts.fill);
    if (facts.generation == 0 && facts.unreadable.to > 0) map->SetUnreadable(extent);
  }
}

void Recovery::RestoreLive() {
  for (uint32_t volume = 0; volume < volumes_.size(); ++volume) {
    for (uint32_t extent = 0; extent < facts_[volume].extents.size(); ++extent) {
      const RecordTally& live = sink_.live(volume, extent);
      PLOGDB_ASSERT(live.count <= INT64_MAX && live.bytes() <= INT64_MAX, "D10: no sum is negative");
      ExtentMap* map = volumes_[volume].extents;
      if (live.count > 0) map->AddLive(LiveChange{extent, live});
      map->FreeIfDead(extent);
    }
  }
}

// Returns the lowest watermark of the first runs of all extents. Merge may have dropped tombstones with an LSN up to
// this one (D13).
uint64_t Recovery::OldestWatermark(uint32_t volume) const {
  uint64_t oldest = UINT64_MAX;
  for (const ExtentFacts& facts : facts_[volume].extents) {
    if (facts.generation != 0 && !facts.leftovers()) oldest = std::min(oldest, facts.FirstWatermark());
  }
  return oldest;
}

std::unordered_map<uint64_t, const Record*> Recovery::DamagedByLsn() const {
  std::unordered_map<uint64_t, const Record*> damaged;
  for (const VolumeFacts& volume : facts_) {
    for (const ExtentFacts& facts : volume.extents) {
      if (facts.dead() || facts.generation_lost) continue;
      for (const SalvagedRecord& salvaged : facts.salvaged) {
        if (salvaged.record.corrupt) damaged.emplace(salvaged.record.lsn, &salvaged.record);
      }
    }
  }
  return damaged;
}

// The records in a next extent are obsolete, because newer ones were durable. If such a record is current now, the
// newer one is lost, and the key becomes corrupt. The exception is a tombstone that merge may have dropped because no
// older record of its key was left (D13). Recovery drops such a tombstone again.
//
// A record also reappears if merge's copy of it is damaged. That loss is known already, and is no sign of further ones.
// The damaged copy then becomes the current record, because the next extent is about to be overwritten.
void Recovery::CondemnResurrected() {
  bool any = false;
  for (uint32_t volume = 0; volume < volumes_.size(); ++volume) {
    for (uint32_t extent = 0; extent < facts_[volume].extents.size(); ++extent) {
      const ExtentFacts& facts = facts_[volume].extents[extent];
      any |= (facts.leftovers() || facts.generation_lost) && IsLive(volume, extent);
    }
  }
  if (!any) return;
  std::vector<std::pair<std::string, Slot>> resurrected;
  std::vector<std::pair<std::string, uint64_t>> dropped;
  const auto damaged = DamagedByLsn();
  std::vector<const Record*> copies;
  std::vector<uint64_t> oldest;
  for (uint32_t volume = 0; volume < volumes_.size(); ++volume) oldest.push_back(OldestWatermark(volume));
  index_->ForEach([&](const KeyEntry& entry) {
    const uint32_t volume = VolumeOfKey(entry.hash, volumes_.size());
    const auto facts_of = [&](const RecordPlace& place) -> ExtentFacts& {
      return facts_[volume].extents[volumes_[volume].geometry.extent_of(place.block)];
    };
    if (entry.tombstone) {
      ExtentFacts& facts = facts_of(entry.tombstone_place);
      const bool droppable = !facts.generation_lost && entry.erased_below <= oldest[volume];
      if (facts.leftovers() && droppable) {
        dropped.emplace_back(entry.key, entry.erased_below);
      } else if (facts.dead() && damaged.contains(entry.erased_below)) {
        dropped.emplace_back(entry.key, entry.erased_below);
        copies.push_back(damaged.at(entry.erased_below));
      } else if (facts.leftovers() || facts.generation_lost) {
        facts.evidence = true;
        ++result_.unknown_losses;
      }
    }
    for (uint32_t i = 0; i < entry.slots; ++i) {
      ExtentFacts& facts = facts_of(entry.slot[i].place);
      // Records salvaged from the lost generation itself are no leftovers.
      const bool leftover = facts.generation_lost && !entry.slot[i].corrupt;
      if (facts.leftovers() || leftover) resurrected.emplace_back(entry.key, entry.slot[i]);
    }
  });
  for (const auto& [key, lsn] : dropped) sink_.DropTombstone(key, lsn);
  for (const auto& [key, slot] : resurrected) {
    const uint64_t hash = KeyHash(AsBytes(key));
    const uint32_t volume = VolumeOfKey(hash, volumes_.size());
    index_->MarkCorrupt(AsBytes(key), hash, slot.position, slot.lsn);
    const auto facts_of = [&](RecordPlace place) -> ExtentFacts& {
      return facts_[volume].extents[volumes_[volume].geometry.extent_of(place.block)];
    };
    const auto copy = damaged.find(slot.lsn);
    if (copy != damaged.end() && facts_of(slot.place).dead() && copy->second->key == key &&
        copy->second->position == slot.position &&
        facts_of(copy->second->place).generation > facts_of(slot.place).generation) {
      copies.push_back(copy->second);
      continue;
    }
    facts_of(slot.place).evidence = true;
    ++result_.unknown_losses;
  }
  for (const Record* copy : copies) sink_.Apply(*copy);
  sink_.Flush();
}

// A volume loses runs only from its end. So with one volume, the highest LSN found is the watermark. With several, one
// volume can lose runs that are older than the last runs of another, which leaves a gap in the LSNs. The search for a
// gap needs all records above the known watermark. These records are in the newest extents, unless one volume was idle
// while another filled an extent. In that case a gap looks the same as overwritten records, so the highest LSN found is
// reported.
uint64_t Recovery::ReportedWatermark() const {
  if (volumes_.size() == 1) return result_.watermark;
  std::vector<uint64_t> lsns;
  for (uint32_t volume = 0; volume < volumes_.size(); ++volume) {
    const uint32_t newest = NewestExtent(volume);
    for (uint32_t extent = 0; extent < facts_[volume].extents.size(); ++extent) {
      const ExtentFacts& facts = facts_[volume].extents[extent];
      std::vector<uint64_t> above;
      if (facts.summarized) above.push_back(facts.max_lsn);
      for (const SalvagedRecord& salvaged : facts.salvaged) above.push_back(salvaged.record.lsn);
      above.insert(above.end(), facts.lsns.begin(), facts.lsns.end());
      std::erase_if(above, [this](uint64_t lsn) { return lsn <= known_watermark_; });
      if (!above.empty() && (facts.summarized || extent != newest)) return result_.watermark;
      lsns.insert(lsns.end(), above.begin(), above.end());
    }
  }
  return FoundWatermark(known_watermark_, lsns_follow_, std::move(lsns));
}

void Recovery::Run(RecoveryResult* result) {
  const std::vector<ExtentTask> tasks = ReadAll();
  NoteEndMarks();
  for (const VolumeFacts& volume : facts_) NoteReferenced(volume.newest_known);
  ReadOn();
  for (uint32_t volume = 0; volume < facts_.size(); ++volume) FindRunsBefore(volume);
  ReadOn();
  for (const VolumeFacts& volume : facts_) NoteReferenced(volume.newest_known);
  FollowReferenced();
  ConfirmSweptLsns(tasks);
  ApplySalvaged();
  index_->Fit();
  CondemnResurrected();
  result_.start.resize(volumes_.size());
  result_.newest_runs.resize(volumes_.size());
  uint64_t jump = 0;
  for (uint32_t volume = 0; volume < volumes_.size(); ++volume) {
    FindStart(volume, &result_.start[volume], &result_.newest_runs[volume]);
    RestoreExtents(volume, result_.start[volume]);
    PassSummaries(volume, &result_.start[volume]);
    result_.used_extents.push_back(facts_[volume].used_extents);
    jump += 2 * volumes_[volume].geometry.extent_blocks();
    max_id_ = std::max(max_id_, result_.newest_runs[volume].first_id + result_.newest_runs[volume].blocks);
  }
  RestoreLive();
  result_.watermark = std::max(result_.watermark, sink_.max_lsn());
  // New ids and LSNs lie beyond everything that was in flight or is in unreadable blocks.
  const uint64_t unreadable = context_.unreadable ? kUnreadableJump : 0;
  result_.next_id = max_id_ + unreadable == 0 ? 1 : max_id_ + jump + unreadable;
  const uint64_t last_lsn = std::max(result_.watermark, lsns_follow_) + unreadable;
  result_.next_lsn = last_lsn == 0 ? 1 : last_lsn + kLsnJump;
  result_.watermark = ReportedWatermark();
  *result = std::move(result_);
}

}  // namespace plogdb
