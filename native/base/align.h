// A growing buffer, aligned for O_DIRECT.
#pragma once

#include <sys/mman.h>

#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <span>
#include <utility>

#include "base/assert.h"
#include "base/system_memory.h"
#include "include/block_device.h"

namespace plogdb {

// Not shared between threads.
class AlignedBuffer {
 public:
  AlignedBuffer() = default;
  explicit AlignedBuffer(size_t bytes) { Reserve(bytes); }
  AlignedBuffer(const AlignedBuffer&) = delete;
  AlignedBuffer& operator=(const AlignedBuffer&) = delete;
  ~AlignedBuffer() { Free(); }

  // Ensures a capacity of `bytes`; growing discards the content. Large buffers use huge pages, because the page faults
  // for a whole extent would take longer than reading it.
  void Reserve(size_t bytes) {
    if (bytes <= capacity_) return;
    const size_t unit = bytes >= 2 * kHugePageBytes ? kHugePageBytes : kBlockBytes;
    const size_t rounded = (bytes + unit - 1) / unit * unit;
    Free();
    // Not aligned_alloc: glibc 2.36 looks for more than it returns, so a freed buffer is too small for the next one.
    allocated_ = static_cast<uint8_t*>(std::malloc(rounded + unit));
    PLOGDB_ASSERT(allocated_ != nullptr, "memory");
    data_ = allocated_ + (unit - reinterpret_cast<uintptr_t>(allocated_) % unit);
    if (unit == kHugePageBytes) (void)madvise(data_, rounded, MADV_HUGEPAGE);  // only a hint
    capacity_ = rounded;
  }

  void Free() {
    if (capacity_ >= 2 * kHugePageBytes) DiscardPages(data_, capacity_);  // smaller ones are soon used again
    std::free(std::exchange(allocated_, nullptr));
    data_ = nullptr;
    capacity_ = 0;
  }

  uint8_t* data() { return data_; }
  std::span<uint8_t> first(size_t bytes) {
    PLOGDB_ASSERT(bytes <= capacity_, "buffer bound");
    return {data_, bytes};
  }
  std::span<const uint8_t> first(size_t bytes) const {
    PLOGDB_ASSERT(bytes <= capacity_, "buffer bound");
    return {data_, bytes};
  }

 private:
  static constexpr size_t kHugePageBytes = size_t{2} << 20;

  uint8_t* allocated_ = nullptr;
  uint8_t* data_ = nullptr;
  size_t capacity_ = 0;
};

}  // namespace plogdb
