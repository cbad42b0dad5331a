// Recomputes the counters of the extent map from the index. This is the only class outside the core with access to
// private state, and it changes nothing.
#pragma once

#include <string>

#include "include/store.h"
#include "space/extent_map.h"

namespace plogdb {

class StoreProbe {
 public:
  // Returns nothing if all current records are in extents in use, and the counters of all extents match the index (D10,
  // D12). Only for stepped mode, between two steps.
  static std::string Check(const Store& store);
  // The number of current records in an extent.
  static uint32_t LiveRecords(const Store& store, uint32_t volume, uint32_t extent);
  // The generations and states of all extents.
  static std::string Describe(const ExtentMap& extents);
  // Runs only the writers, so that reads stay waiting.
  static void FinishWrites(Store* store);
};

}  // namespace plogdb
