// The value cache (D15) evicts by SIEVE (Zhang et al., 2024). Each shard has one queue in order of arrival, and a hit
// only sets a bit. To evict, a pointer called the hand moves from the oldest value towards the newest. It clears each
// set bit, and evicts the first value whose bit is already clear. So reused values survive a scan, and hits are cheap.
// All shards share one budget, which includes the overhead of each value.
#pragma once

#include <atomic>
#include <cstdint>

#include "include/heap_bytes.h"
#include "include/value_ref.h"

namespace plogdb {

inline constexpr size_t kValueRefBytes = sizeof(ValueBlock*);  // added to the key's entry for a cached value
inline constexpr uint64_t kLargestCachedShare = 8;             // a value above budget / 8 is not cached

// The memory for a cached value of `size` bytes, with its overhead.
inline uint64_t CacheCharge(size_t size) { return HeapBytes(sizeof(ValueBlock) + size) + kValueRefBytes; }

// Thread-safe.
class CacheBudget {
 public:
  CacheBudget(uint64_t limit, size_t shards) : limit_(limit), shards_(shards) {}

  // Relaxed accesses are enough, because the count protects no other memory. The shard's lock orders access to the
  // values.
  bool HasSpace(uint64_t bytes) const { return used_.load(std::memory_order_relaxed) + bytes <= limit(); }
  // Reserves memory if the limit allows it. Concurrent calls never exceed the limit.
  bool Take(uint64_t bytes) {
    const bool fits = used_.fetch_add(bytes, std::memory_order_relaxed) + bytes <= limit();
    if (!fits) Give(bytes);
    return fits;
  }
  void Give(uint64_t bytes) { used_.fetch_sub(bytes, std::memory_order_relaxed); }
  bool Admits(uint64_t bytes) const { return bytes <= limit() / kLargestCachedShare; }
  uint64_t limit() const { return limit_.load(std::memory_order_relaxed); }
  // Values above a lower limit are evicted when the next one needs space.
  void set_limit(uint64_t limit) { limit_.store(limit, std::memory_order_relaxed); }
  uint64_t used() const { return used_.load(std::memory_order_relaxed); }
  // A shard above this share evicts its own values first.
  uint64_t share() const { return limit() / shards_; }

 private:
  std::atomic<uint64_t> limit_;
  const size_t shards_;
  std::atomic<uint64_t> used_{0};
};

// The queue of one shard holds one reference to each of its values. All methods need the shard's lock.
class SieveQueue {
 public:
  explicit SieveQueue(CacheBudget* budget) : budget_(budget) {}
  ~SieveQueue();
  SieveQueue(const SieveQueue&) = delete;
  SieveQueue& operator=(const SieveQueue&) = delete;

  // Inserts a value as the newest one. The caller has reserved its memory in the budget, and the value must not be in a
  // cache.
  ValueBlock* Insert(ValueRef value, uint32_t tag);
  // Removes a value and passes the queue's reference to the caller.
  ValueRef Remove(ValueBlock* block);
  // Overwrites a cached value in place if nobody else references it and the new one has the same cost. This avoids an
  // allocation.
  static bool Overwrite(ValueBlock* block, const ValueRef& value);
  // Returns the next value to evict, or null. The caller removes it.
  ValueBlock* Victim();

  uint64_t bytes() const { return bytes_; }
  uint64_t count() const { return count_; }

 private:
  CacheBudget* const budget_;
  ValueBlock* newest_ = nullptr;
  ValueBlock* oldest_ = nullptr;
  ValueBlock* hand_ = nullptr;  // null = at the oldest
  uint64_t bytes_ = 0;
  uint64_t count_ = 0;
};

}  // namespace plogdb
