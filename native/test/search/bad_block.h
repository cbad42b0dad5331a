// Lets blocks of a store go bad, on the model of a disk whose failed reads take seconds. The store is followed until it
// has dealt with them, and the power fails after every step that wrote or flushed (D42, D43).
#pragma once

#include <cstdint>
#include <string>

#include "device/block_set.h"
#include "test/search/corruption.h"

namespace plogdb::test {

enum class Finder : uint8_t { kOpening, kScrub, kCaller };

struct BadBlockCase {
  BlockSpan blocks;
  Finder finder = Finder::kOpening;
  bool has_callers = false;  // they write meanwhile, so that extents are reused
};

struct BadBlockCounts {
  uint64_t stores = 0;
  uint64_t images = 0;
  uint64_t puts = 0;
  uint64_t corrupt_keys = 0;
  uint64_t records_moved = 0;
  uint64_t replaced = 0;  // stores that have overwritten all of their bad blocks
};

// `subject` has one volume. Returns the violation, or nothing.
std::string JudgeBadBlocks(const Subject& subject, const BadBlockCase& what, BadBlockCounts* counts);

}  // namespace plogdb::test
