// The tombstones that a store keeps (D13). The index counts them. The extent maps use the totals to estimate how much
// space merge can free.
#pragma once

#include <atomic>
#include <cstdint>

#include "include/store.h"

namespace plogdb {

// Relaxed: the values guide merge, and nothing else depends on them.
struct TombstoneTotal {
  std::atomic<uint64_t> records{0};
  std::atomic<uint64_t> bytes{0};
  std::atomic<MemoryNeed> need{MemoryNeed::kNone};  // D37
  std::atomic<uint64_t> all_key_bytes{UINT64_MAX};  // the memory of all keys when `need` was set

  // Sizes of one key's tombstone before and after a change; 0 = no tombstone.
  void Change(uint64_t before, uint64_t after) {
    if (before == after) return;
    records.fetch_add(uint64_t{after != 0} - uint64_t{before != 0}, std::memory_order_relaxed);
    bytes.fetch_add(after - before, std::memory_order_relaxed);
  }
};

}  // namespace plogdb
