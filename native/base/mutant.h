// Mutants are deliberate bugs that the crash tests must detect, because a checker that cannot fail proves nothing. They
// exist only in builds with PLOGDB_MUTANTS. Elsewhere MutantOn is constant false, and the compiler removes the
// branches.
#pragma once

#include <cstdint>

namespace plogdb {

enum class Mutant : uint8_t {
  kNone,
  kCompleteBeforeFlush,     // D5, D6
  kTailBlockRewritten,      // D3
  kBlockIdNotChecked,       // D2
  kAddressNotChecked,       // D2
  kIncompleteRunAccepted,   // D3
  kRecoveryByPlace,         // D4
  kReferencesIgnored,       // D17
  kCorruptReadAsAbsent,     // D16
  kTombstoneDroppedEarly,   // D13
  kWatermarkStuck,          // D18
  kFlushRetried,            // D8
  kFreedWhileRead,          // D10
  kFreeCountedTwice,        // D12
  kMergeOverwritesNewer,    // D10
  kSummaryNotChecked,       // D17
  kAheadForgotten,          // D5: a run ignores the changes of the preceding one that is still being written
  kLargeKeyPassed,          // D14: a small batch overtakes a large one with the same key
  kNextExtentNotNamed,      // D3: an extent is reused before a durable run names it as the next one
  kSweptEarly,              // D13: a sweep drops tombstones that older records on the disk still need
  kEchoOmitsDeletions,      // D27
  kEchoedReferenceIgnored,  // D27
  kObsoleteValueLoaded,     // D29
  kSupersededFreedEarly,    // D36: its space is reused before the record above was rewritten
  kWrittenBeyondReach,      // D38
  kReachNotFlushed,         // D38
  kGuardIgnored,            // D38: a stale reach is trusted
  kDamagedReachIgnored,     // D38: the remaining copies of the superblock are trusted
  kLateDeletionPerformed,   // D41
  kOutageTakenForDamage,    // D44
  kRunNotRewritten,         // D44: after an outage, only the flush is repeated
  kEndMarkIgnored,          // D45
  kEndMarkedEarly,          // D45: it names a run that is not durable yet
  kLossAdmitted,            // D46
};

#ifdef PLOGDB_MUTANTS
inline Mutant g_mutant = Mutant::kNone;  // tests set it only while no store is open
inline bool MutantOn(Mutant mutant) { return g_mutant == mutant; }
#else
constexpr bool MutantOn(Mutant) { return false; }
#endif

}  // namespace plogdb
