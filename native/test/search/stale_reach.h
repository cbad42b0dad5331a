// Damages the reach of a store, together with its extents (D38). An opening must then find the same records and the
// same losses as one that reads the whole volumes.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "test/search/corruption.h"

namespace plogdb::test {

// Replaces the reach in one copy of the superblock.
void SetReachOfCopy(SimDisk* disk, size_t copy, uint32_t reach);

struct ReachCounts {
  uint64_t stale = 0;   // stores whose guard has exposed the reach
  uint64_t losses = 0;  // stores that report a loss of unknown keys
};

class SpreadStore {
 public:
  // Fills about half of one or two volumes.
  explicit SpreadStore(uint64_t seed);

  // Damages a copy of the store, and opens it twice. Returns the violation, or nothing.
  std::string Judge(uint64_t seed, ReachCounts* counts) const;

 private:
  const ExtentSize small_{kSmallExtent};
  const ShortReach short_reach_;
  UncachedFixture original_;
  std::vector<std::string> keys_;
};

}  // namespace plogdb::test
