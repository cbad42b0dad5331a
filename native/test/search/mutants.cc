// Assigns to each mutant the workloads that detect it.
#include "test/search/mutants.h"

#include <cstdio>
#include <iterator>
#include <string>
#include <utility>

#include "space/extent_map.h"
#include "test/search/corruption.h"
#include "test/search/crash.h"
#include "test/search/failure.h"
#include "test/search/scattered.h"
#include "test/search/stale_reach.h"

namespace plogdb::test {
namespace {

// Uses all kinds of workloads in turn, because some mutants affect only one kind.
bool CaughtByCrashes(uint64_t number, uint64_t seed) {
  const Load load = kRandomLoads[number % std::size(kRandomLoads)];
  return !ExploreLoad(load, false, seed + 1'000 + number, {.images_per_epoch = 6}).violations.empty();
}

bool CaughtByPassing(uint64_t number, uint64_t seed) {
  return !ExploreLoad(Load::kSmall, true, seed + number, {.images_per_epoch = 6}).violations.empty();
}

bool CaughtByUsedNames(uint64_t number, uint64_t seed) {
  return !ExploreLoad(Load::kUsedOnce, false, seed + number, {.images_per_epoch = 4}).violations.empty();
}

// Each workload is one damaged store. It is created without the mutant, which only affects how damage is read.
bool CaughtByFlips(uint64_t number, uint64_t seed) {
  const ExtentSize small(kSmallExtent);
  const Mutant mutant = std::exchange(g_mutant, Mutant::kNone);
  const Subject subject = WithoutSummaries(MakeSubject(1, seed));
  g_mutant = mutant;
  const uint64_t byte = kBlockBytes + number * 3'911 % (kUsedBytes - kBlockBytes);
  LossCounts verdict;
  return !Judge(subject, Flipped(subject, byte), &verdict).empty();
}

// A block that was misdirected to a free place must be ignored.
bool CaughtByStrays(uint64_t number, uint64_t seed) {
  const ExtentSize small(kSmallExtent);
  const Mutant mutant = std::exchange(g_mutant, Mutant::kNone);
  const Subject subject = MakeSubject(1, seed);
  const auto fixture = MakeFixture(subject.script, subject.whole);
  const bool opened = fixture->Open().ok();
  g_mutant = mutant;
  const uint32_t from = static_cast<uint32_t>(1 + number % 20);
  const uint32_t to = static_cast<uint32_t>(3 * kSmallExtent / kBlockBytes + 1);
  const Disks disks = Misdirected(subject, from, to);
  return opened &&
         ReadBlockHeader(disks[0]->ReadSectors(to * kBlockBytes), {fixture->report.storage_id}, to).has_value();
}

template <FaultKind kKind, bool kLasting>
bool CaughtByFailures(uint64_t number, uint64_t seed) {
  const ExtentSize small(kSmallExtent);
  Fault fault{kKind, 1 + number, kLasting, 0, 0};
  return !RunScenario(MakeScenario(1, seed), &fault, seed + number).empty();
}

bool CaughtByLostEnds(uint64_t number, uint64_t seed) {
  const ExtentSize small(kSmallExtent);
  const Subject subject = MakeSubject(1, seed);
  LossCounts verdict;
  return !Judge(subject, WithoutEnd(subject.whole, 0, 5 + number * 7), &verdict).empty();
}

bool CaughtByOldVolumes(uint64_t number, uint64_t seed) {
  const ExtentSize small(kSmallExtent);
  return !JudgeOldVolume(MakeSubject(1, seed + number)).empty();
}

// In stepped mode, reads never overlap with steps of the writer, so this checks the extent map alone.
bool CaughtByPins(uint64_t, uint64_t) {
  const Geometry geometry = MakeGeometry(uint64_t{8} << 20);
  ExtentMap map(geometry);
  const uint32_t extent = map.ChooseNext();
  map.Open(extent);
  const uint32_t block = geometry.first_data_block(extent);
  map.AddLive(block, TallyOf(0, 0, 100));
  map.PinForRead(block);
  map.Seal(extent);
  map.ReleaseLive(block, TallyOf(0, 0, 100));
  return StatsOf(map).extents_freed != 0;
}

bool CaughtByBoundaries(uint64_t number, uint64_t seed) {
  ScatterCounts counts;
  return !ScatteredStore(12 * (seed + number) + 1).Judge(Scatter::kBoundaries, seed + number, &counts).empty();
}

bool CaughtWithShortReach(uint64_t number, uint64_t seed) {
  const ShortReach short_reach;
  return !ExploreLoad(Load::kReuse, false, seed + number, {.images_per_epoch = 12}).violations.empty();
}

bool CaughtByStaleCopies(uint64_t number, uint64_t seed) {
  ReachCounts counts;
  return !SpreadStore(2 * (seed + number)).Judge(seed + number, &counts).empty();
}

bool CaughtBehindDeletion(uint64_t, uint64_t) { return !JudgePutBehindDeletion(); }

constexpr MutantCheck kChecks[] = {
    {Mutant::kCompleteBeforeFlush, "complete_before_flush", CaughtByCrashes, 40},
    {Mutant::kTailBlockRewritten, "tail_block_rewritten", CaughtByCrashes, 40},
    {Mutant::kBlockIdNotChecked, "block_id_not_checked", CaughtByCrashes, 40},
    {Mutant::kIncompleteRunAccepted, "incomplete_run_accepted", CaughtByCrashes, 40},
    {Mutant::kRecoveryByPlace, "recovery_by_place", CaughtByCrashes, 40},
    {Mutant::kTombstoneDroppedEarly, "tombstone_dropped_early", CaughtByCrashes, 40},
    {Mutant::kSweptEarly, "swept_early", CaughtByUsedNames, 10},
    {Mutant::kNextExtentNotNamed, "next_extent_not_named", CaughtByCrashes, 40},
    {Mutant::kAheadForgotten, "ahead_forgotten", CaughtBehindDeletion, 1},
    {Mutant::kMergeOverwritesNewer, "merge_overwrites_newer", CaughtByCrashes, 60},
    {Mutant::kFreeCountedTwice, "free_counted_twice", CaughtByCrashes, 40},
    {Mutant::kObsoleteValueLoaded, "obsolete_value_loaded", CaughtByCrashes, 40},
    {Mutant::kSupersededFreedEarly, "superseded_freed_early", CaughtByCrashes, 60},
    {Mutant::kLateDeletionPerformed, "late_deletion_performed", CaughtByCrashes, 40},
    {Mutant::kLargeKeyPassed, "large_key_passed", CaughtByPassing, 20},
    {Mutant::kReferencesIgnored, "references_ignored", CaughtByFlips, 100},
    {Mutant::kEchoOmitsDeletions, "echo_omits_deletions", CaughtByBoundaries, 40},
    {Mutant::kEchoedReferenceIgnored, "echoed_reference_ignored", CaughtByBoundaries, 40},
    {Mutant::kAddressNotChecked, "address_not_checked", CaughtByStrays, 20},
    {Mutant::kFlushRetried, "flush_retried", CaughtByFailures<FaultKind::kFlush, false>, 60},
    {Mutant::kCorruptReadAsAbsent, "corrupt_read_as_absent", CaughtByFailures<FaultKind::kRead, true>, 200},
    {Mutant::kOutageTakenForDamage, "outage_taken_for_damage", CaughtByFailures<FaultKind::kOutage, false>, 20},
    {Mutant::kRunNotRewritten, "run_not_rewritten", CaughtByFailures<FaultKind::kOutage, false>, 200},
    {Mutant::kEndMarkIgnored, "end_mark_ignored", CaughtByLostEnds, 4},
    {Mutant::kEndMarkedEarly, "end_marked_early", CaughtByCrashes, 40},
    {Mutant::kLossAdmitted, "loss_admitted", CaughtByLostEnds, 4},
    {Mutant::kWatermarkStuck, "watermark_stuck", CaughtByOldVolumes, 4},
    {Mutant::kWrittenBeyondReach, "written_beyond_reach", CaughtWithShortReach, 10},
    {Mutant::kReachNotFlushed, "reach_not_flushed", CaughtWithShortReach, 40},
    {Mutant::kGuardIgnored, "guard_ignored", CaughtByStaleCopies, 100},
    {Mutant::kDamagedReachIgnored, "damaged_reach_ignored", CaughtByStaleCopies, 200},
    {Mutant::kFreedWhileRead, "freed_while_read", CaughtByPins, 1},
};

}  // namespace

std::span<const MutantCheck> MutantChecks() { return kChecks; }

uint64_t WorkloadsToKill(const MutantCheck& check, uint64_t seed) {
  uint64_t killed = 0;
  for (uint64_t number = 0; number < check.most && killed == 0; ++number) {
    g_mutant = check.mutant;
    if (check.caught(number, seed)) killed = number + 1;
    g_mutant = Mutant::kNone;
  }
  return killed;
}

int PrintMutants(uint64_t seed) {
  bool all = true;
  const char* separator = "{";
  for (const MutantCheck& check : MutantChecks()) {
    const uint64_t workloads = WorkloadsToKill(check, seed);
    const std::string value = workloads == 0 ? "null" : std::to_string(workloads);
    std::printf("%s\"%s\":%s", separator, check.name, value.c_str());
    separator = ",";
    all &= workloads > 0;
  }
  std::printf("}\n");
  return all ? 0 : 1;
}

}  // namespace plogdb::test
