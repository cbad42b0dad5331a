// New items go to the fullest pages, so that the emptiest ones become free without moving items.
#include "index/slab_arena.h"

#include <algorithm>
#include <cstdlib>
#include <cstring>

#include "base/assert.h"
#include "base/system_memory.h"
#include "include/heap_bytes.h"

namespace plogdb {
namespace {

constexpr uint64_t kIdleShare = 32;      // this share of a class plus one page may be unused
constexpr size_t kLargeStepBytes = 512;  // so that most changes of a large item leave it in its place

bool IsWasteful(uint64_t items, uint64_t live, uint64_t page_items) {
  return items - live > items / kIdleShare + page_items;
}

uint8_t* HeapAllocate(size_t bytes) {
  auto* memory = static_cast<uint8_t*>(std::malloc(bytes));
  if (memory == nullptr) std::abort();
  return memory;
}

}  // namespace

constinit const std::array<SlabArena::Size, SlabArena::kLargestUnits + 1> SlabArena::kSizes = [] {
  std::array<Size, kLargestUnits + 1> sizes;
  uint8_t size_class = 0;
  for (uint32_t units = 0; units <= kLargestUnits; ++units) {
    const uint32_t items = kLargestUnits / std::max(units, kSmallestUnits);
    if (units > 0 && items != sizes[units - 1].items) ++size_class;
    sizes[units] = {static_cast<uint16_t>(kLargestUnits / items), static_cast<uint16_t>(PagePool::kPageBytes / items),
                    static_cast<uint8_t>(items), size_class};
  }
  if (size_class >= kClasses) std::abort();  // fails the compilation
  return sizes;
}();

size_t SlabArena::CostOf(size_t bytes) {
  return IsLarge(bytes) ? ((bytes + kReadAhead) / kLargeStepBytes + 1) * kLargeStepBytes : SizeOf(bytes).cost;
}

SlabArena::~SlabArena() {
  for (uint8_t* item : large_) std::free(item);
}

uint64_t SlabArena::heap_bytes() const {
  return large_bytes_ + HeapBytes(memory_.capacity() * sizeof(memory_[0])) +
         HeapBytes(pages_.capacity() * sizeof(pages_[0])) + HeapBytes(idle_pages_.capacity() * sizeof(idle_pages_[0])) +
         HeapBytes(large_.capacity() * sizeof(large_[0])) + HeapBytes(large_idle_.capacity() * sizeof(large_idle_[0]));
}

SlabArena::Ref SlabArena::AllocateLarge(size_t bytes) {
  if (large_idle_.empty()) {
    large_idle_.push_back(static_cast<uint32_t>(large_.size()));
    large_.push_back(nullptr);
  }
  const uint32_t index = large_idle_.back();
  large_idle_.pop_back();
  large_[index] = HeapAllocate(CostOf(bytes));
  large_bytes_ += CostOf(bytes);
  return kLarge + index;
}

uint32_t SlabArena::TakePage(Size size) {
  if (memory_.empty()) {  // page 0 does not exist
    memory_.push_back(nullptr);
    pages_.emplace_back();
  }
  if (idle_pages_.empty()) {
    PLOGDB_ASSERT(memory_.size() < kLarge / kPageUnits, "D15");
    idle_pages_.push_back(static_cast<uint32_t>(memory_.size()));
    memory_.push_back(nullptr);
    pages_.emplace_back();
  }
  const uint32_t number = idle_pages_.back();
  idle_pages_.pop_back();
  const PagePool::Page taken = pool_->Take({id_, number});
  ++page_count_;
  memory_[number] = taken.memory;
  Page& page = pages_[number];
  page = {.place = taken.place, .items = size.items, .units = size.units, .size_class = size.size_class};
  for (uint32_t item = 0; item < page.items; ++item) page.idle[item / 64] |= uint64_t{1} << (item % 64);
  classes_[size.size_class].items += page.items;
  Link(number);
  return number;
}

void SlabArena::FreePage(uint32_t number) {
  Page& page = pages_[number];
  classes_[page.size_class].items -= page.items;
  classes_[page.size_class].live -= page.live;
  page.units = 0;
  pool_->Give(page.place);
  --page_count_;
  memory_[number] = nullptr;
  idle_pages_.push_back(number);
}

void SlabArena::Link(uint32_t number) {
  Page& page = pages_[number];
  page.level = LevelOf(page);
  uint32_t& first = classes_[page.size_class].first[page.level];
  page.previous = kNoPage;
  page.next = first;
  if (first != kNoPage) pages_[first].previous = number;
  first = number;
}

void SlabArena::Unlink(uint32_t number) {
  const Page& page = pages_[number];
  (page.previous == kNoPage ? classes_[page.size_class].first[page.level] : pages_[page.previous].next) = page.next;
  if (page.next != kNoPage) pages_[page.next].previous = page.previous;
}

SlabArena::Ref SlabArena::Allocate(size_t bytes) {
  if (IsLarge(bytes)) return AllocateLarge(bytes);
  const Size size = SizeOf(bytes);
  Class& in = classes_[size.size_class];
  uint32_t number = kNoPage;
  for (size_t level = kLevels; level-- > 0 && number == kNoPage;) number = in.first[level];
  if (number == kNoPage) number = TakePage(size);
  Page& page = pages_[number];
  size_t word = 0;
  while (page.idle[word] == 0) ++word;
  const auto bit = static_cast<uint32_t>(std::countr_zero(page.idle[word]));
  page.idle[word] &= page.idle[word] - 1;
  ++in.live;
  if (page.live + 1 == page.items) {
    Unlink(number);
    ++page.live;
  } else {
    ++page.live;
    if (!InItsLevel(page)) {
      Unlink(number);
      Link(number);
    }
  }
  return number * kPageUnits + (static_cast<uint32_t>(word) * 64 + bit) * size.units;
}

void SlabArena::Free(Ref ref, size_t bytes) {
  if (ref >= kLarge) {
    large_bytes_ -= CostOf(bytes);
    FreeToSystem(large_[ref - kLarge], CostOf(bytes));
    large_[ref - kLarge] = nullptr;
    large_idle_.push_back(ref - kLarge);
    return;
  }
  const uint32_t units = SizeOf(bytes).units;
  const uint32_t number = ref / kPageUnits;
  Page& page = pages_[number];
  PLOGDB_ASSERT(page.units == units && page.live > 0, "D15");
  const uint32_t item = ref % kPageUnits / units;
  PLOGDB_ASSERT(!page.IsIdle(item), "D15");
  const bool was_full = page.live == page.items;
  page.idle[item / 64] |= uint64_t{1} << (item % 64);
  --page.live;
  Class& in = classes_[page.size_class];
  --in.live;
  if (was_full || page.live == 0 || !InItsLevel(page)) {
    if (!was_full) Unlink(number);
    page.live == 0 ? FreePage(number) : Link(number);
  }
  if (IsWasteful(in.items, in.live, page.items)) wasteful_ |= uint64_t{1} << page.size_class;
}

uint32_t SlabArena::BeginClearing(uint32_t size_class) {
  const Class& in = classes_[size_class];
  uint32_t number = kNoPage;
  for (size_t level = 0; level < kLevels && number == kNoPage; ++level) number = in.first[level];
  if (number == kNoPage || !IsWasteful(in.items, in.live, pages_[number].items)) return kNoPage;
  Unlink(number);  // so that no item is moved into it
  return number;
}

SlabArena::Ref SlabArena::CopyItem(Ref old) {
  const size_t bytes = pages_[old / kPageUnits].units * kUnitBytes;
  const Ref now = Allocate(bytes);
  std::memcpy(At(now), At(old), bytes);
  return now;
}

void SlabArena::MovePage(uint32_t number) {
  const auto moved = pool_->MoveLast({id_, number});
  if (!moved) return;
  memory_[number] = moved->memory;
  pages_[number].place = moved->place;
}

}  // namespace plogdb
