// A new reach costs four seeks and two flushes, so it lies an eighth ahead of use.
#include "format/reach.h"

#include <algorithm>

#include "format/superblock.h"

namespace plogdb {

uint32_t ReachFor(const Geometry& geometry, uint32_t used) {
  const ReachRule& rule = g_reach_rule;
  const uint32_t reach = used + std::clamp(used / 8, rule.least_step, rule.most_step) + rule.guard_extents;
  return geometry.extents() > std::max(reach, rule.small_extents) ? reach : kWholeVolume;
}

bool Reaches(const Superblock& super, uint32_t used) {
  return super.reach == kWholeVolume || used + g_reach_rule.guard_extents <= super.reach;
}

Status StateReach(BlockDevice* device, uint32_t used, Superblock* super) {
  const uint32_t reach = ReachFor(GeometryOf(*super), used);
  if (reach == super->reach) return Status::Ok();
  super->reach = reach;
  return RewriteSuperblock(device, *super);
}

}  // namespace plogdb
