// The cached values of one shard. They lie in an arena that moves them, so they leave it only as copies (D35). A value
// of more than about 1 KiB is a chain of pieces. So values of all lengths need only a few sizes of items.
//
// Eviction follows SIEVE (Zhang et al., 2024). The values form a queue in order of arrival, and a hit only sets a bit.
// To evict, a pointer called the hand moves from the oldest value towards the newest. It clears each set bit, and
// evicts the first value whose bit is already clear. So reused values survive a scan, and hits are cheap (D15).
#pragma once

#include <cstdint>
#include <span>

#include "base/prefetch.h"
#include "include/value_ref.h"
#include "index/cache_budget.h"
#include "index/key_entry.h"
#include "index/slab_arena.h"

namespace plogdb {

// The memory for a cached value of `size` bytes, with its overhead, and with its reference in the key's entry.
uint64_t CacheCharge(size_t size);

// All methods need the shard's lock.
class ValueCache {
 public:
  // A value stores its key's tag without these lowest bits.
  static constexpr uint32_t kLostTagBits = 7;

  ValueCache(CacheBudget* budget, PagePool* pages, uint32_t arena) : budget_(budget), arena_(pages, arena) {}

  // Inserts a value as the newest one. Returns 0 if the budget has no space for it.
  CacheRef Insert(std::span<const uint8_t> value, uint32_t tag);
  void Remove(CachedValue value);
  // Replaces a value in its place, if the new one needs the same pieces.
  bool Overwrite(CachedValue old, std::span<const uint8_t> value);

  void CopyTo(CachedValue value, uint8_t* to) const;
  ValueRef Copy(CachedValue value) const;  // absent if the value is not cached
  void NoteHit(CacheRef ref);
  void Prefetch(CacheRef ref) const { PrefetchLines(arena_.At(ref), 4); }

  // Returns the next value to evict, or 0. The caller removes it.
  CacheRef Victim();
  uint32_t LowestTagOf(CacheRef ref) const;

  // Moves values to reduce unused memory. Calls moved(old, now) for each one that has got another reference.
  template <typename Moved>
  void Compact(Moved moved) {
    arena_.Compact([&](CacheRef old, CacheRef now) {
      if (Relink(old, now)) moved(old, now);
    });
  }

  SlabArena& arena() { return arena_; }
  const SlabArena& arena() const { return arena_; }
  uint64_t bytes() const { return bytes_; }
  uint64_t count() const { return count_; }

 private:
  uint32_t* Words(CacheRef piece) const {
    return reinterpret_cast<uint32_t*>(const_cast<uint8_t*>(arena_.At(piece)));  // items are aligned to 8 bytes
  }
  CacheRef& NextOf(CacheRef piece) const;
  CacheRef& LinkFromNewer(CacheRef ref);
  CacheRef& LinkFromOlder(CacheRef ref);
  template <typename Visit>
  void ForEachPiece(CachedValue value, Visit visit) const;
  // Corrects the links to a piece that has moved. Returns true for the first piece of a value.
  bool Relink(CacheRef old, CacheRef now);

  CacheBudget* const budget_;
  SlabArena arena_;
  CacheRef newest_ = 0;
  CacheRef oldest_ = 0;
  CacheRef hand_ = 0;  // 0 = at the oldest
  uint64_t bytes_ = 0;
  uint64_t count_ = 0;
};

}  // namespace plogdb
