// The places of pages count through all chunks, in the order in which the chunks were mapped.
#include "index/page_pool.h"

#include <sys/mman.h>

#include <algorithm>
#include <cstring>

#include "base/assert.h"
#include "base/system_memory.h"

namespace plogdb {
namespace {

constexpr size_t kChunkBytes = size_t{2} << 20;
constexpr size_t kChunkPages = kChunkBytes / PagePool::kPageBytes;
constexpr uint64_t kSmallChunks = 16;
// So many pages may be idle, plus this share of all.
constexpr size_t kSparePages = 64;
constexpr size_t kSparePageShare = 256;

// The kernel aligns a mapping only to small pages. So this function maps twice the size, and keeps the highest aligned
// chunk. That one usually borders on the chunk before, and they count as one mapping, of which a process has 65,530.
uint8_t* MapChunk() {
  void* const mapped = mmap(nullptr, 2 * kChunkBytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  PLOGDB_ASSERT(mapped != MAP_FAILED, "memory");
  auto* const begin = static_cast<uint8_t*>(mapped);
  const size_t after = reinterpret_cast<uintptr_t>(begin) % kChunkBytes;
  uint8_t* const chunk = begin + kChunkBytes - after;
  munmap(begin, kChunkBytes - after);
  if (after > 0) munmap(chunk + kChunkBytes, after);
  return chunk;
}

}  // namespace

PagePool::PagePool() : small_chunks_(kSmallChunks) {}

PagePool::~PagePool() {
  for (const Chunk& chunk : chunks_) munmap(chunk.memory, kChunkBytes);
}

void PagePool::Expect(uint64_t bytes) {
  const std::lock_guard<std::mutex> lock(mutex_);
  small_chunks_ = bytes > kSmallChunks * kChunkBytes ? 0 : kSmallChunks;
}

PagePool::Page PagePool::PageAt(size_t place) const {
  return {chunks_[place / kChunkPages].memory + place % kChunkPages * kPageBytes, static_cast<uint32_t>(place)};
}

// The first chunks use small pages. In a small store, the unused part of a huge page would exceed the bound for the
// memory per key (D15).
void PagePool::AddChunk() {
  const Chunk chunk{MapChunk(), chunks_.size() >= small_chunks_};
  chunks_.push_back(chunk);
  if (!chunk.huge) return;
  (void)madvise(chunk.memory, kChunkBytes, MADV_HUGEPAGE);  // only a hint
  touched_pages_ = chunks_.size() * kChunkPages;
}

void PagePool::ClaimIdle(uint32_t place, Owner owner) {
  const uint32_t at = owners_[place].number;
  idle_[at] = idle_.back();
  owners_[idle_[at]].number = at;
  idle_.pop_back();
  owners_[place] = owner;
}

PagePool::Page PagePool::Take(Owner owner) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (!idle_.empty()) {
    const Page page = PageAt(idle_.back());
    ClaimIdle(page.place, owner);
    return page;
  }
  if (owners_.size() == chunks_.size() * kChunkPages) AddChunk();
  owners_.push_back(owner);
  touched_pages_ = std::max(touched_pages_, owners_.size());
  return PageAt(owners_.size() - 1);
}

void PagePool::Give(uint32_t place) {
  const std::lock_guard<std::mutex> lock(mutex_);
  PLOGDB_ASSERT(owners_[place].arena != kNobody, "D35");
  owners_[place] = {kNobody, static_cast<uint32_t>(idle_.size())};
  idle_.push_back(place);
  if (idle_.size() > kSparePages + owners_.size() / kSparePageShare)
    has_surplus_.store(true, std::memory_order_relaxed);
}

std::optional<PagePool::Owner> PagePool::Shrink() {
  for (;;) {  // one chunk at a time, so that writers get the lock in between
    std::unique_lock<std::mutex> lock(mutex_);
    const auto has_unused_chunk = [this] { return owners_.size() + kChunkPages <= chunks_.size() * kChunkPages; };
    while (!has_unused_chunk() && !owners_.empty() && owners_.back().arena == kNobody) {
      ClaimIdle(static_cast<uint32_t>(owners_.size() - 1), {});
      owners_.pop_back();
    }
    if (has_unused_chunk()) {
      uint8_t* const unused = chunks_.back().memory;
      chunks_.pop_back();
      touched_pages_ = chunks_.size() * kChunkPages;
      lock.unlock();
      munmap(unused, kChunkBytes);
      continue;
    }
    if (!idle_.empty()) return owners_.back();
    if (touched_pages_ > owners_.size() && !chunks_.back().huge) {
      DiscardPages(PageAt(owners_.size()).memory, (touched_pages_ - owners_.size()) * kPageBytes);
      touched_pages_ = owners_.size();
    }
    has_surplus_.store(false, std::memory_order_relaxed);
    return std::nullopt;
  }
}

std::optional<PagePool::Page> PagePool::MoveLast(Owner owner) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (idle_.empty() || owners_.back() != owner) return std::nullopt;
  const Page page = PageAt(idle_.back());
  ClaimIdle(page.place, owner);
  std::memcpy(page.memory, PageAt(owners_.size() - 1).memory, kPageBytes);
  owners_.pop_back();
  return page;
}

uint64_t PagePool::memory_bytes() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return touched_pages_ * kPageBytes + owners_.capacity() * sizeof(Owner) + idle_.capacity() * sizeof(uint32_t);
}

}  // namespace plogdb
