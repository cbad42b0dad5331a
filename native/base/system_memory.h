// Returns memory to the system. A heap keeps most of what is freed, and a library must not change the settings of its
// host's allocator (D35).
#pragma once

#include <sys/mman.h>
#include <unistd.h>

#include <cstddef>
#include <cstdint>
#include <cstdlib>

namespace plogdb {

// Discards the content of all memory pages that lie wholly within these bytes. The addresses stay valid.
inline void DiscardPages(void* memory, size_t bytes) {
  static const auto page_bytes = static_cast<uintptr_t>(sysconf(_SC_PAGESIZE));
  const uintptr_t begin = (reinterpret_cast<uintptr_t>(memory) + page_bytes - 1) / page_bytes * page_bytes;
  const uintptr_t end = (reinterpret_cast<uintptr_t>(memory) + bytes) / page_bytes * page_bytes;
  if (end > begin) (void)madvise(reinterpret_cast<void*>(begin), end - begin, MADV_DONTNEED);
}

// Like free, for a large allocation that is not replaced by a similar one soon.
inline void FreeToSystem(void* memory, size_t bytes) {
  DiscardPages(memory, bytes);
  std::free(memory);
}

}  // namespace plogdb
