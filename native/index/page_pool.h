// Provides the pages for the entries and cached values of all shards, cut from chunks of 2 MiB, the size of a huge
// page. Normal pages would cost sixteen thousand faults for a million keys, and as many TLB misses later.
//
// The pool shrinks only at its end. For that, the owner of the last page moves it into an idle one (D35). So no chunk
// stays for the sake of a few pages, and no huge page is split.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <optional>
#include <vector>

namespace plogdb {

// Thread-safe.
class PagePool {
 public:
  static constexpr size_t kPageBytes = 8192;

  struct Owner {
    uint32_t arena = 0;
    uint32_t number = 0;  // of the page in that arena

    bool operator==(const Owner&) const = default;
  };
  struct Page {
    uint8_t* memory = nullptr;
    uint32_t place = 0;  // in the pool
  };

  PagePool();
  PagePool(const PagePool&) = delete;
  PagePool& operator=(const PagePool&) = delete;
  ~PagePool();

  // Announces that about this many bytes are needed soon. If the amount is large, even the first chunks use huge pages.
  void Expect(uint64_t bytes);

  Page Take(Owner owner);
  void Give(uint32_t place);

  // True if so many pages are idle that shrinking pays. Only a hint.
  bool has_surplus() const { return has_surplus_.load(std::memory_order_relaxed); }
  // Returns the idle pages at the end to the system. If other idle pages are left, returns the owner of the last page.
  std::optional<Owner> Shrink();
  // Moves the content of the last page into an idle one, if `owner` still has it. Nobody may use the page meanwhile.
  std::optional<Page> MoveLast(Owner owner);

  // The memory that the process uses, with idle pages, but without untouched parts of chunks.
  uint64_t memory_bytes() const;

 private:
  struct Chunk {
    uint8_t* memory;
    bool huge;
  };
  // Owns the idle pages. Their `number` is their position in idle_.
  static constexpr uint32_t kNobody = UINT32_MAX;

  Page PageAt(size_t place) const;
  void AddChunk();
  void ClaimIdle(uint32_t place, Owner owner);

  mutable std::mutex mutex_;  // guards all below
  std::vector<Chunk> chunks_;
  std::vector<Owner> owners_;  // by place
  std::vector<uint32_t> idle_;
  size_t touched_pages_ = 0;
  uint64_t small_chunks_;  // number of chunks with normal pages before huge ones are used
  std::atomic<bool> has_surplus_{false};
};

}  // namespace plogdb
