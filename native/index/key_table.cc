// Growth, and the shifts that keep slots sorted and close to their buckets.
#include "index/key_table.h"

#include <sys/mman.h>

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <utility>

#include "base/assert.h"
#include "base/system_memory.h"
#include "include/heap_bytes.h"

namespace plogdb {
namespace {

constexpr uint32_t kFirstBuckets = 16;
constexpr uint32_t kOverflow = 64;
// At most 4 of 5 buckets are used, and the table grows by a quarter.
constexpr uint64_t BucketsFor(uint64_t count) { return count + count / 4 + 1; }

// Faults in the table's memory pages with one system call, instead of one page fault each. Every page is needed soon,
// because tags are spread evenly. Fit frees unused memory later.
void Populate([[maybe_unused]] TableSlot* slots, [[maybe_unused]] size_t count) {
#ifdef MADV_POPULATE_WRITE  // since Linux 5.14; without it, pages fault in one by one
  constexpr uintptr_t kPageBytes = 4096;
  constexpr uintptr_t kLeastBytes = 32 * kPageBytes;
  const uintptr_t begin = (reinterpret_cast<uintptr_t>(slots) + kPageBytes - 1) / kPageBytes * kPageBytes;
  const uintptr_t end = reinterpret_cast<uintptr_t>(slots + count) / kPageBytes * kPageBytes;
  if (end >= begin + kLeastBytes) (void)madvise(reinterpret_cast<void*>(begin), end - begin, MADV_POPULATE_WRITE);
#endif
}

}  // namespace

KeyTable::KeyTable() { Rebuild(kFirstBuckets, kFirstBuckets); }

KeyTable::~KeyTable() { FreeToSystem(slots_, end() * sizeof(TableSlot)); }

uint64_t KeyTable::memory_bytes() const { return HeapBytes(Capacity() * sizeof(TableSlot)); }

// Restore and repair insert keys in the order of their hashes, so for a while all keys follow each other without a gap.
// Bisection is right although there are empty slots: behind one, all tags have a later bucket, and so are higher.
size_t KeyTable::FindFar(size_t from, uint32_t tag) const {
  const auto is_before = [tag](TableSlot slot) { return IsBefore(slot, tag); };
  return static_cast<size_t>(std::partition_point(slots_ + from, slots_ + end(), is_before) - slots_);
}

// One pass in order moves each slot to its bucket, or directly after the previous slot.
void KeyTable::Rebuild(uint32_t buckets, uint32_t overflow) {
  TableSlot* const old = slots_;
  const size_t old_end = old == nullptr ? 0 : end();
  buckets_ = buckets;
  overflow_ = overflow;
  for (bool fits = false; !fits;) {
    slots_ = static_cast<TableSlot*>(std::calloc(Capacity(), sizeof(TableSlot)));
    if (slots_ == nullptr) std::abort();
    Populate(slots_, Capacity());
    size_t next = 0;
    fits = true;
    for (size_t from = 0; from < old_end && fits; ++from) {
      if (old[from].ref == 0) continue;
      next = std::max(next, Home(old[from].tag));
      fits = next < end();
      if (fits) slots_[next++] = old[from];
    }
    if (fits) break;
    FreeToSystem(slots_, end() * sizeof(TableSlot));  // too many equal tags at the end
    overflow_ *= 2;
  }
  FreeToSystem(old, old_end * sizeof(TableSlot));
  published_slots_.store(slots_, std::memory_order_relaxed);
  published_buckets_.store(buckets_, std::memory_order_relaxed);
}

void KeyTable::Reserve(size_t count) {
  const uint64_t wanted = BucketsFor(count);
  PLOGDB_ASSERT(wanted < UINT32_MAX, "D15");
  if (wanted > buckets_) Rebuild(static_cast<uint32_t>(wanted), std::max(overflow_, kOverflow));
}

void KeyTable::Fit() {
  const uint64_t wanted = std::max<uint64_t>(kFirstBuckets, BucketsFor(count_ + count_ / 8));
  if (wanted + wanted / 4 >= buckets_) return;
  const auto buckets = static_cast<uint32_t>(wanted);
  Rebuild(buckets, std::min(kOverflow, buckets));
}

// Frees the slot `at` by moving it and all directly following slots by one. Returns false if there is no free slot up
// to the end.
bool KeyTable::Shift(size_t at) {
  size_t gap = at;
  while (gap < end() && slots_[gap].ref != 0) ++gap;
  if (gap == end()) return false;
  TableSlot carried{};  // a loop instead of memmove, because usually only a few slots move
  for (; at <= gap; ++at) std::swap(carried, slots_[at]);
  return true;
}

void KeyTable::ReserveMore(size_t more) {
  if (BucketsFor(count_ + more) <= buckets_) return;
  const uint64_t wanted = std::max(BucketsFor(count_ + more), uint64_t{buckets_} + buckets_ / 4);
  PLOGDB_ASSERT(wanted < UINT32_MAX, "D15");
  Rebuild(static_cast<uint32_t>(wanted), std::max(overflow_, std::min(kOverflow, buckets_)));
}

void KeyTable::Insert(uint32_t tag, uint32_t ref) {
  ReserveMore(1);
  InsertAt(Find(tag), tag, ref);
}

void KeyTable::InsertAt(size_t at, uint32_t tag, uint32_t ref) {
  PLOGDB_ASSERT(count_ < buckets_, "D15");
  while (!Shift(at)) {
    Rebuild(buckets_, overflow_ * 2);
    at = Find(tag);
  }
  slots_[at] = {tag, ref};
  ++count_;
}

void KeyTable::Erase(size_t at) {
  PLOGDB_ASSERT(slots_[at].ref != 0, "D15");
  size_t last = at;
  while (slots_[last + 1].ref != 0 && Home(slots_[last + 1].tag) <= last) ++last;
  std::memmove(slots_ + at, slots_ + at + 1, (last - at) * sizeof(TableSlot));
  slots_[last] = TableSlot{};
  --count_;
  if (buckets_ > kFirstBuckets && count_ < buckets_ / 4) {
    Rebuild(std::max(kFirstBuckets, buckets_ / 2), std::max(kFirstBuckets, overflow_ / 2));
  }
}

}  // namespace plogdb
