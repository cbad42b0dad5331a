// The scripts of the crash explorer: lists of actions that depend only on number and seed. First all sequences of one
// to three operations, then longer random ones.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "test/fixture.h"

namespace plogdb::test {

inline constexpr uint64_t kOperations = 10;
inline constexpr uint64_t kSequences = 1 + kOperations * (1 + kOperations * (1 + kOperations));

enum class ActionKind : uint8_t {
  kSubmit,   // `batch`
  kStep,     // `count` times
  kStepAll,  // until no work is left
  kAdvance,  // moves the clock by `count` microseconds
  kReopen,   // closes and opens
  kMerge,    // limits merge to `count` bytes per second; 0 = paused
  kScrub,    // limits scrub in the same way
};

struct Action {
  ActionKind kind = ActionKind::kStep;
  uint64_t count = 0;
  std::vector<PutSpec> batch;
};

enum class Load : uint8_t { kSequence, kSmall, kReuse, kTwoVolumes, kNearlyFull, kUsedOnce, kFilling };
inline constexpr Load kRandomLoads[] = {Load::kSmall, Load::kReuse, Load::kTwoVolumes, Load::kNearlyFull};

struct Script {
  Load load = Load::kSequence;
  size_t volumes = 1;
  uint64_t extent_bytes = 0;
  uint64_t extents = 8;  // of each volume
  uint64_t cache_bytes = 0;
  bool zero_fill = false;
  bool echoes = false;                            // D27
  uint64_t large_value_bytes = kLargeValueBytes;  // D14
  bool may_fill_up = false;                       // batches may be rejected for lack of space
  // Every batch is atomic per volume, so whole volumes show the state after one batch, not only keys.
  bool whole_batches = true;
  std::vector<std::string> keys;
  std::vector<Action> actions;
  size_t explore_from = 0;  // first action to explore; shorter sequences cover the earlier ones

  uint64_t volume_bytes() const { return extents * extent_bytes; }
};

// Returns the sequence `index` below kSequences: first the empty one, then those of one, two and three operations.
Script MakeSequence(uint64_t index, uint64_t seed);
// Positions start after `reached`.
Script MakeRandomScript(Load load, uint64_t extent_bytes, uint64_t reached, uint64_t seed);

}  // namespace plogdb::test
