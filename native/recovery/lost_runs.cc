// The part of recovery that finds lost runs from two kinds of evidence in other runs: their run references (D17), and
// the next extent that they name.
#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "recovery/recovery.h"

namespace plogdb {

// Marks the present generation of an extent as lost. This applies when a reference names a run of a later generation
// than all readable blocks of the extent. The data that were found there are older.
void Recovery::LoseGeneration(uint32_t first_block, uint64_t most, ExtentFacts* facts) {
  facts->generation = std::min(std::max(facts->dead_before, facts->newest().reference.first_id + 1), most);
  facts->generation_lost = true;
  facts->end = first_block;
  facts->history = ExtentHistory{};
  facts->unfinished = false;
  facts->salvaged.clear();
  facts->unknown.clear();
  facts->unread.clear();
}

// A run that another run names was durable. If it is missing, it is damaged, even if it lies after the last complete
// run.
void Recovery::FollowReferenced() {
  if (MutantOn(Mutant::kReferencesIgnored)) return;
  for (ReferencedRun& referenced : referenced_) {
    auto& extents = facts_[referenced.volume].extents;
    const Geometry& geometry = volumes_[referenced.volume].geometry;
    const uint32_t extent = geometry.extent_of(referenced.run.block);
    ExtentFacts& facts = extents[extent];
    // The run was overwritten by a later generation, or its extent is about to be reused.
    if (referenced.run.first_id < std::max(facts.generation, facts.dead_before)) continue;
    const bool newer = referenced.run.first_id > facts.newest().reference.first_id && referenced.run.block < facts.end;
    // The run that names the extent dates its lost generation. Without it, an accepted loss would look new (D46).
    if (facts.dead() && !extents[facts.named_by].dead()) extents[facts.named_by].evidence = true;
    if (facts.dead() || newer) LoseGeneration(geometry.first_data_block(extent), referenced.run.first_id, &facts);
    if (referenced.run.end() <= facts.end) continue;
    if (referenced.holder != kNoExtent) extents[referenced.holder].evidence = true;
    facts.tail.push_back(std::move(referenced));
  }
  for (uint32_t volume = 0; volume < facts_.size(); ++volume) {
    for (uint32_t extent = 0; extent < facts_[volume].extents.size(); ++extent) {
      if (!facts_[volume].extents[extent].tail.empty()) ScanTail(volume, extent);
    }
    FindUnreadableGenerations(volume);
    FindUnprovenEnds(volume);
    ExplainByEchoes(volume);
  }
}

// After a seal run, the writer continues in the extent that this run names. If that extent has no newer data, and its
// first data block is unreadable, then its whole generation may be unreadable. Without this rule, the extent would seem
// to hold only obsolete data.
void Recovery::FindUnreadableGenerations(uint32_t volume) {
  auto& extents = facts_[volume].extents;
  for (ExtentFacts& sealed : extents) {
    const FoundRun& seal = sealed.newest();
    if (sealed.dead() || seal.kind != RunKind::kSeal || seal.next_extent >= extents.size()) continue;
    ExtentFacts& facts = extents[seal.next_extent];
    const uint32_t first_block = volumes_[volume].geometry.first_data_block(seal.next_extent);
    const bool hidden = facts.unreadable.to > 0 && facts.unreadable.from == first_block;
    if (!hidden || !facts.dead() || facts.dead_before != seal.reference.first_id) continue;
    sealed.evidence = true;
    LoseGeneration(first_block, facts.dead_before + 1, &facts);
    facts.Lose(facts.unreadable);
  }
}

// If both the seal run of an extent and the reference to it are lost, nothing shows where the extent's runs ended.
void Recovery::FindUnprovenEnds(uint32_t volume) {
  const std::vector<uint32_t> order = ByGeneration(volume);
  for (size_t i = 1; i < order.size(); ++i) {
    ExtentFacts& facts = facts_[volume].extents[order[i - 1]];
    ExtentFacts& next = facts_[volume].extents[order[i]];
    if (!next.damaged || next.dead() || next.generation_lost || next.knows_before()) continue;
    if (facts.dead() || facts.newest().kind == RunKind::kSeal) continue;
    next.evidence = true;
    facts.Lose({facts.end, volumes_[volume].geometry.end_block(order[i - 1])});
  }
}

void Recovery::ScanTail(uint32_t volume, uint32_t extent) {
  ExtentFacts& facts = facts_[volume].extents[extent];
  Damage damage = reader_.ScanTail(volume, extent, facts.generation_lost ? facts.generation : 0, facts.tail);
  facts.damaged = true;
  facts.unfinished = false;
  facts.unknown.insert(facts.unknown.end(), damage.unknown.begin(), damage.unknown.end());
  facts.unread.insert(facts.unread.end(), damage.unread.begin(), damage.unread.end());
  for (SalvagedRecord& salvaged : damage.salvaged) facts.salvaged.push_back(std::move(salvaged));
}

}  // namespace plogdb
