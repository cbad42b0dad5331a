// Allocates memory for the entries or the cached values of one shard. Items of one size class share a page. Items have
// no header, so the caller passes the size when freeing them. If too much of a class is unused, Compact empties its
// emptiest page, so a change of sizes does not strand memory (D35). Items that exceed a page come from the heap.
#pragma once

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "index/page_pool.h"

namespace plogdb {

// Under the shard's lock.
class SlabArena {
  static constexpr size_t kUnitBytes = 8;
  static constexpr uint32_t kPageUnits = PagePool::kPageBytes / kUnitBytes;

 public:
  using Ref = uint32_t;                    // identifies an item; 0 = none
  static constexpr size_t kReadAhead = 8;  // this many bytes after an item are readable, but undefined

  // `id` names this arena as an owner of pages. The pool outlives it.
  SlabArena(PagePool* pool, uint32_t id) : pool_(pool), id_(id) {}
  ~SlabArena();
  SlabArena(const SlabArena&) = delete;
  SlabArena& operator=(const SlabArena&) = delete;

  Ref Allocate(size_t bytes);
  void Free(Ref ref, size_t bytes);
  // Returns whether an item of one length can be overwritten with one of the other length.
  static bool SameSize(size_t one, size_t other) { return CostOf(one) == CostOf(other); }
  // The memory that an item takes: its share of a page.
  static size_t CostOf(size_t bytes);

  uint8_t* At(Ref ref) {
    if (ref >= kLarge) return large_[ref - kLarge];
    return memory_[ref / kPageUnits] + size_t{ref % kPageUnits} * kUnitBytes;
  }
  const uint8_t* At(Ref ref) const { return const_cast<SlabArena*>(this)->At(ref); }

  // Empties one page of each class with too much unused memory. Calls moved(old, now) for each item after it was moved.
  // This invalidates all addresses of items.
  template <typename Moved>
  void Compact(Moved moved) {
    for (; wasteful_ != 0; wasteful_ &= wasteful_ - 1) {
      const uint32_t page = BeginClearing(static_cast<uint32_t>(std::countr_zero(wasteful_)));
      if (page == kNoPage) continue;
      for (uint32_t item = 0; item < pages_[page].items; ++item) {
        if (pages_[page].IsIdle(item)) continue;
        const Ref old = page * kPageUnits + item * pages_[page].units;
        moved(old, CopyItem(old));
      }
      FreePage(page);
    }
  }
  // Lets the pool move this page, if it is the pool's last one. References stay valid, and addresses do not.
  void MovePage(uint32_t number);

  uint64_t page_bytes() const { return page_count_ * PagePool::kPageBytes; }
  uint64_t heap_bytes() const;

 private:
  static constexpr uint32_t kSmallestUnits = 4;  // 32 bytes
  static constexpr uint32_t kLargestUnits = kPageUnits - kReadAhead / kUnitBytes;
  static constexpr size_t kClasses = 64;
  static constexpr Ref kLarge = 0x80000000;  // refs from here on are heap allocations
  static constexpr size_t kLevels = 4;
  static constexpr uint32_t kNoPage = 0;  // page 0 does not exist, so no item has the ref 0

  struct Page {
    std::array<uint64_t, kPageUnits / kSmallestUnits / 64> idle{};  // bit per item
    uint32_t next = kNoPage;                                        // in the list of its level and class
    uint32_t previous = kNoPage;
    uint32_t place = 0;  // in the pool
    uint16_t items = 0;
    uint16_t live = 0;
    uint16_t units = 0;
    uint8_t size_class = 0;
    uint8_t level = 0;

    bool IsIdle(uint32_t item) const { return (idle[item / 64] >> (item % 64) & 1) != 0; }
  };

  struct Class {
    std::array<uint32_t, kLevels> first{};  // pages with unused items, by fill level
    uint64_t items = 0;
    uint64_t live = 0;
  };

  // All lengths of which a page holds equally many items have the same class.
  struct Size {
    uint16_t units = 0;
    uint16_t cost = 0;
    uint8_t items = 0;  // in a page
    uint8_t size_class = 0;
  };
  static const std::array<Size, kLargestUnits + 1> kSizes;  // by units

  static bool IsLarge(size_t bytes) { return bytes > kLargestUnits * kUnitBytes; }
  static Size SizeOf(size_t bytes) { return kSizes[(bytes + kUnitBytes - 1) / kUnitBytes]; }

  Ref AllocateLarge(size_t bytes);
  uint32_t TakePage(Size size);
  void FreePage(uint32_t page);
  void Link(uint32_t page);
  void Unlink(uint32_t page);
  static uint8_t LevelOf(const Page& page) { return static_cast<uint8_t>(page.live * kLevels / page.items); }
  static bool InItsLevel(const Page& page) {  // equals level == LevelOf(page), without a division
    const size_t live = page.live * kLevels;
    return live >= size_t{page.level} * page.items && live < size_t{page.level + 1u} * page.items;
  }
  uint32_t BeginClearing(uint32_t size_class);
  Ref CopyItem(Ref old);

  PagePool* const pool_;
  const uint32_t id_;
  uint64_t page_count_ = 0;
  std::vector<uint8_t*> memory_;  // by page; null = returned to the pool
  std::vector<Page> pages_;
  std::vector<uint32_t> idle_pages_;  // page numbers whose memory was returned, for reuse
  std::array<Class, kClasses> classes_;
  uint64_t wasteful_ = 0;  // a bit for each class with too much idle memory
  std::vector<uint8_t*> large_;
  std::vector<uint32_t> large_idle_;
  uint64_t large_bytes_ = 0;
};

}  // namespace plogdb
