// Records one session of a store: runs a script on simulated disks, and stores every write and flush with the progress
// at that time.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "sim/recorder_device.h"
#include "test/search/oracle.h"
#include "test/search/script.h"

namespace plogdb::test {

// Counted in batches of the oracle.
struct Progress {
  size_t submitted = 0;
  size_t acknowledged = 0;  // up to the newest completed batch
  // Per key of the script: its newest acknowledged batch, if small batches overtake large ones (D14). Null =
  // `acknowledged` applies to all keys.
  std::shared_ptr<const std::vector<size_t>> by_key;
  uint64_t watermark = 0;  // that peers can have received
};

struct Session {
  std::vector<RecordedCall> calls;
  std::vector<Progress> before;  // progress at the time of each call
  Progress end;
  size_t explore_from = 0;  // first call to explore; 0 includes the creation of the store
  uint64_t extents_freed = 0;
  uint64_t records_copied = 0;  // by merge
  uint64_t records_filling = 0;
  std::string failure;  // the first violation while the store was open, or empty
};

using Disks = std::vector<std::shared_ptr<SimDisk>>;

Disks CopyOf(const Disks& disks);

// Returns a fixture with the options of the script and copies of `disks`.
std::unique_ptr<Fixture> MakeFixture(const Script& script, const Disks& disks);

// Runs the script on copies of `disks`, and passes its batches to the oracle.
Session RecordSession(const Script& script, const Disks& disks, Oracle* oracle);

// Checks that all keys of a volume show the state after the same number of batches (D3, D6). Larger batches are only
// atomic per key. Returns the lowest number, or SIZE_MAX and the reason.
size_t MatchAll(const Script& script, const Oracle& oracle, Fixture* fixture, const Progress& progress, bool recovered,
                std::string* why);

}  // namespace plogdb::test
