// The reach of a volume is the number of extents, from the first one on, that an opening reads (D38). The superblock
// states it. Its last extents are a guard that no run uses or names, so a sign of use there exposes a stale reach.
#pragma once

#include <cstdint>

#include "format/format.h"
#include "include/block_device.h"

namespace plogdb {

struct ReachRule {
  uint32_t small_extents = 64;  // a volume with no more extents states no reach, and is read whole
  uint32_t guard_extents = 4;
  uint32_t least_step = 8;
  uint32_t most_step = 64;
};
// Tests use lower values, and change them only while no store is open. The product never changes them.
inline ReachRule g_reach_rule;

// The extents that are in use when `open` is the highest one with runs: these runs name one more.
constexpr uint32_t UsedExtents(uint32_t open) { return open + 2; }

// The value of Superblock::reach for a volume of which so many extents are in use.
uint32_t ReachFor(const Geometry& geometry, uint32_t used);

// True if the first `used` extents lie below the guard.
bool Reaches(const Superblock& super, uint32_t used);

// Makes a reach for `used` extents durable. No other write or flush may be under way.
Status StateReach(BlockDevice* device, uint32_t used, Superblock* super);

}  // namespace plogdb
