// The memory that the cached values of all shards may take together, with the overhead of each value (D15).
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>

namespace plogdb {

inline constexpr uint64_t kLargestCachedShare = 8;  // a value above budget / 8 is not cached

// Thread-safe.
class CacheBudget {
 public:
  CacheBudget(uint64_t limit, size_t shards) : limit_(limit), shards_(shards) {}

  // Relaxed accesses are enough, because the count protects no other memory. The shard's lock orders access to the
  // values.
  bool HasSpace(uint64_t bytes) const { return used_.load(std::memory_order_relaxed) + bytes <= limit(); }
  // Reserves memory if the limit allows it. Concurrent calls never exceed the limit.
  bool Take(uint64_t bytes) {
    for (uint64_t before = used(); before + bytes <= limit();) {
      if (used_.compare_exchange_weak(before, before + bytes, std::memory_order_relaxed)) return true;
    }
    return false;
  }
  void Give(uint64_t bytes) { used_.fetch_sub(bytes, std::memory_order_relaxed); }
  bool Admits(uint64_t bytes) const { return bytes <= limit() / kLargestCachedShare; }
  uint64_t limit() const { return limit_.load(std::memory_order_relaxed); }
  // The caller evicts the values above a lower limit.
  void set_limit(uint64_t limit) { limit_.store(limit, std::memory_order_relaxed); }
  uint64_t used() const { return used_.load(std::memory_order_relaxed); }
  // A shard above this share evicts its own values first.
  uint64_t share() const { return limit() / shards_; }

 private:
  std::atomic<uint64_t> limit_;
  const size_t shards_;
  std::atomic<uint64_t> used_{0};
};

}  // namespace plogdb
