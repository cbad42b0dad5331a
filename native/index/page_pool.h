// Provides pages of one size for the entries of all shards, cut from chunks of 2 MiB, the size of a huge page. A
// million keys use about thirty huge pages. Normal pages would cost sixteen thousand faults during an opening, and as
// many TLB misses later.
#pragma once

#include <cstddef>
#include <cstdint>
#include <mutex>

namespace plogdb {

// Thread-safe.
class PagePool {
 public:
  // `page_bytes` is at least the size of a pointer.
  explicit PagePool(size_t page_bytes);
  PagePool(const PagePool&) = delete;
  PagePool& operator=(const PagePool&) = delete;
  ~PagePool();  // all pages must have been returned

  // Announces that about this many bytes are needed soon. If the amount is large, even the first chunks use huge pages.
  void Expect(uint64_t bytes);

  uint8_t* Take();  // never null; aligned to 16 bytes
  void Give(uint8_t* page);

  // The memory that the process uses, with idle pages, but without untouched parts of chunks.
  uint64_t memory_bytes() const;

 private:
  struct Chunk;

  void Link(Chunk* chunk);
  void Unlink(Chunk* chunk);
  void AddChunk();
  void DropChunk(Chunk* chunk);
  void Renew(Chunk* chunk);

  const size_t stride_;
  mutable std::mutex mutex_;    // guards all below
  Chunk* available_ = nullptr;  // chunks with free pages
  Chunk* spare_ = nullptr;      // a huge chunk in available_ with no page in use
  uint64_t chunks_ = 0;
  uint64_t small_chunks_;  // number of chunks with normal pages before huge ones are used
  uint64_t touched_bytes_ = 0;
};

}  // namespace plogdb
