// Each chunk is aligned to its size and begins with its head, so a page's address gives its chunk. The first bytes of
// an idle page link to the next one.
#include "index/page_pool.h"

#include <sys/mman.h>

#include <cstdlib>
#include <cstring>
#include <utility>

#include "base/assert.h"

namespace plogdb {
namespace {

constexpr size_t kChunkBytes = size_t{2} << 20;
constexpr uint64_t kSmallChunks = 16;
constexpr size_t kSmallPageBytes = 4096;
constexpr size_t kAlignment = 16;

// The kernel aligns a mapping only to small pages. So this function maps twice the size, and unmaps everything outside
// the aligned chunk.
uint8_t* MapChunk() {
  void* const mapped = mmap(nullptr, 2 * kChunkBytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (mapped == MAP_FAILED) std::abort();
  auto* const begin = static_cast<uint8_t*>(mapped);
  const size_t before = (kChunkBytes - reinterpret_cast<uintptr_t>(begin) % kChunkBytes) % kChunkBytes;
  if (before > 0) munmap(begin, before);
  munmap(begin + before + kChunkBytes, kChunkBytes - before);
  return begin + before;
}

}  // namespace

struct alignas(kAlignment) PagePool::Chunk {
  Chunk* next = nullptr;
  Chunk* previous = nullptr;
  uint8_t* idle = nullptr;  // the page that was given back last
  size_t untouched = 0;     // offset of the first page that was never taken
  uint32_t taken = 0;
  bool huge = false;

  static Chunk* Of(uint8_t* page) {
    return reinterpret_cast<Chunk*>(reinterpret_cast<uintptr_t>(page) & ~uintptr_t{kChunkBytes - 1});
  }
  bool full(size_t stride) const { return idle == nullptr && untouched + stride > kChunkBytes; }
};

PagePool::PagePool(size_t page_bytes)
    : stride_((page_bytes + kAlignment - 1) / kAlignment * kAlignment), small_chunks_(kSmallChunks) {
  PLOGDB_ASSERT(page_bytes >= sizeof(void*) && stride_ < kChunkBytes / 2, "D15");
}

PagePool::~PagePool() {
  while (available_ != nullptr) {
    PLOGDB_ASSERT(available_->taken == 0, "D15");
    DropChunk(available_);
  }
  PLOGDB_ASSERT(chunks_ == 0, "D15");
}

void PagePool::Link(Chunk* chunk) {
  chunk->previous = nullptr;
  chunk->next = available_;
  if (available_ != nullptr) available_->previous = chunk;
  available_ = chunk;
}

void PagePool::Unlink(Chunk* chunk) {
  (chunk->previous == nullptr ? available_ : chunk->previous->next) = chunk->next;
  if (chunk->next != nullptr) chunk->next->previous = chunk->previous;
}

void PagePool::Expect(uint64_t bytes) {
  const std::lock_guard<std::mutex> lock(mutex_);
  small_chunks_ = bytes > kSmallChunks * kChunkBytes ? 0 : kSmallChunks;
}

// The first chunks use small pages. In a small store, the unused part of a huge page would exceed the bound for the
// memory per key (D15).
void PagePool::AddChunk() {
  uint8_t* const memory = MapChunk();
  const bool huge = chunks_++ >= small_chunks_;
  if (huge) (void)madvise(memory, kChunkBytes, MADV_HUGEPAGE);  // only a hint
  auto* const chunk = new (memory) Chunk;
  chunk->untouched = sizeof(Chunk);
  chunk->huge = huge;
  touched_bytes_ += huge ? kChunkBytes : sizeof(Chunk);
  Link(chunk);
}

void PagePool::DropChunk(Chunk* chunk) {
  Unlink(chunk);
  --chunks_;
  touched_bytes_ -= chunk->huge ? kChunkBytes : chunk->untouched;
  munmap(chunk, kChunkBytes);
}

uint8_t* PagePool::Take() {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (available_ == nullptr) AddChunk();
  Chunk* const chunk = available_;
  if (chunk == spare_) spare_ = nullptr;
  ++chunk->taken;
  uint8_t* page = chunk->idle;
  if (page != nullptr) {
    std::memcpy(&chunk->idle, page, sizeof(chunk->idle));
  } else {
    page = reinterpret_cast<uint8_t*>(chunk) + std::exchange(chunk->untouched, chunk->untouched + stride_);
    if (!chunk->huge) touched_bytes_ += stride_;
  }
  if (chunk->full(stride_)) Unlink(chunk);
  return page;
}

// Returns the chunk's memory to the system, except for its first small page.
void PagePool::Renew(Chunk* chunk) {
  auto* const begin = reinterpret_cast<uint8_t*>(chunk);
  (void)madvise(begin + kSmallPageBytes, kChunkBytes - kSmallPageBytes, MADV_DONTNEED);
  touched_bytes_ -= std::exchange(chunk->untouched, sizeof(Chunk)) - sizeof(Chunk);
  chunk->idle = nullptr;
}

// An unused huge chunk is unmapped only when another chunk has free pages. Otherwise one page that is taken and given
// back again and again could map a new chunk each time.
void PagePool::Give(uint8_t* page) {
  const std::lock_guard<std::mutex> lock(mutex_);
  Chunk* const chunk = Chunk::Of(page);
  PLOGDB_ASSERT(chunk->taken > 0, "D15");
  if (chunk->full(stride_)) Link(chunk);
  std::memcpy(page, &chunk->idle, sizeof(chunk->idle));
  chunk->idle = page;
  --chunk->taken;
  if (chunk->taken == 0 && chunk->huge) spare_ = chunk;
  if (chunk->taken == 0 && !chunk->huge) Renew(chunk);
  if (spare_ != nullptr && available_->next != nullptr) DropChunk(std::exchange(spare_, nullptr));
}

uint64_t PagePool::memory_bytes() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return touched_bytes_;
}

}  // namespace plogdb
