// Allocates memory for the entries of one shard. Items of equal size share a page, in size classes of 8 bytes. Items
// have no header, so the caller passes the size when freeing them. If an eighth of a class is unused, Compact empties
// its emptiest page, so a change of sizes does not strand memory. Items above 256 bytes come from the heap.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "index/page_pool.h"

namespace plogdb {

// Under the shard's lock.
class SlabArena {
  static constexpr size_t kUnitBytes = 8;
  static constexpr uint32_t kPageUnits = 1024;

 public:
  using Ref = uint32_t;                    // identifies an item; 0 = none
  static constexpr size_t kReadAhead = 8;  // this many bytes after an item are readable, but undefined
  static constexpr size_t kPageBytes = kPageUnits * kUnitBytes + kReadAhead;

  explicit SlabArena(PagePool* pool);  // with pages of kPageBytes
  ~SlabArena();
  SlabArena(const SlabArena&) = delete;
  SlabArena& operator=(const SlabArena&) = delete;

  Ref Allocate(size_t bytes);
  void Free(Ref ref, size_t bytes);
  // Returns whether an item of one length can be overwritten with one of the other length.
  static bool SameSize(size_t one, size_t other) {
    return UnitsOf(one) == UnitsOf(other) && UnitsOf(one) <= kLargestUnits;
  }

  uint8_t* At(Ref ref) {
    if (ref >= kLarge) return large_[ref - kLarge];
    return memory_[ref / kPageUnits] + size_t{ref % kPageUnits} * kUnitBytes;
  }
  const uint8_t* At(Ref ref) const { return const_cast<SlabArena*>(this)->At(ref); }

  // Empties one page of a class with too much unused memory. Calls moved(old, now, address) for each item after it was
  // moved. This invalidates all addresses of items.
  template <typename Moved>
  void Compact(Moved moved) {
    if (wasteful_ == 0) return;
    const uint32_t units = wasteful_;
    wasteful_ = 0;
    const Ref first = BeginClearing(units);
    if (first == 0) return;
    for (Ref old = first; old != 0; old = NextToClear(old, units)) {
      const Ref now = MoveItem(old, units);
      moved(old, now, At(now));
    }
    EndClearing(first);
  }

  // Excludes the pages, which the pool counts.
  uint64_t memory_bytes() const;

 private:
  static constexpr uint32_t kSmallestUnits = 4;  // 32 bytes
  static constexpr uint32_t kLargestUnits = 32;  // 256 bytes
  static constexpr Ref kLarge = 0x80000000;      // refs from here on are heap allocations
  static constexpr size_t kLevels = 4;
  static constexpr uint32_t kNoPage = 0;  // page 0 does not exist, so no item has the ref 0

  struct Page {
    std::array<uint64_t, kPageUnits / kSmallestUnits / 64> idle{};  // bit per item
    uint32_t next = kNoPage;                                        // in the list of its level and class
    uint32_t previous = kNoPage;
    uint16_t items = 0;
    uint16_t live = 0;
    uint8_t units = 0;
    uint8_t level = 0;
  };

  struct Class {
    std::array<uint32_t, kLevels> first{};  // pages with unused items, by fill level
    uint64_t items = 0;
    uint64_t live = 0;
  };

  static uint32_t UnitsOf(size_t bytes) {
    const auto units = static_cast<uint32_t>((bytes + kUnitBytes - 1) / kUnitBytes);
    return units < kSmallestUnits ? kSmallestUnits : units;
  }

  Ref AllocateLarge(size_t bytes);
  uint32_t TakePage(uint32_t units);
  void FreePage(uint32_t page);
  void Link(uint32_t page);
  void Unlink(uint32_t page);
  static uint8_t LevelOf(const Page& page) { return static_cast<uint8_t>(page.live * kLevels / page.items); }
  static bool InItsLevel(const Page& page) {  // equals level == LevelOf(page), without a division
    const size_t live = page.live * kLevels;
    return live >= size_t{page.level} * page.items && live < size_t{page.level + 1u} * page.items;
  }
  Ref BeginClearing(uint32_t units);
  Ref NextToClear(Ref old, uint32_t units) const;
  Ref MoveItem(Ref old, uint32_t units);
  void EndClearing(Ref first);

  PagePool* const pool_;
  std::vector<uint8_t*> memory_;  // by page; null = returned to the pool
  std::vector<Page> pages_;
  std::vector<uint32_t> idle_pages_;  // page numbers whose memory was returned, for reuse
  std::array<Class, kLargestUnits + 1> classes_;
  uint32_t wasteful_ = 0;  // a class with too much idle memory, or 0
  std::vector<uint8_t*> large_;
  std::vector<uint32_t> large_idle_;
  uint64_t large_bytes_ = 0;
};

}  // namespace plogdb
