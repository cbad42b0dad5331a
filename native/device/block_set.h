// A set of block numbers, stored as ranges. So a disk that fails as a whole takes little memory.
#pragma once

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <map>
#include <optional>

namespace plogdb {

struct BlockSpan {
  uint64_t from = 0;
  uint64_t to = 0;  // one past the last block

  bool Overlaps(BlockSpan other) const { return from < other.to && other.from < to; }
};

// Not thread-safe.
class BlockSet {
 public:
  bool empty() const { return ranges_.empty(); }

  // Returns the first blocks of `within` that are in the set and follow each other.
  std::optional<BlockSpan> First(BlockSpan within) const {
    auto at = ranges_.upper_bound(within.from);
    if (at != ranges_.begin() && std::prev(at)->second > within.from) --at;
    if (at == ranges_.end() || std::max(at->first, within.from) >= within.to) return std::nullopt;
    return BlockSpan{std::max(at->first, within.from), std::min(at->second, within.to)};
  }

  void Add(BlockSpan blocks) {
    auto at = ranges_.upper_bound(blocks.from);
    if (at != ranges_.begin() && std::prev(at)->second >= blocks.from) --at;
    for (; at != ranges_.end() && at->first <= blocks.to; at = ranges_.erase(at)) {
      blocks = {std::min(blocks.from, at->first), std::max(blocks.to, at->second)};
    }
    ranges_.emplace(blocks.from, blocks.to);
  }

  void Remove(BlockSpan blocks) {
    while (const auto found = First(blocks)) {
      const auto at = std::prev(ranges_.upper_bound(found->from));
      const BlockSpan whole{at->first, at->second};
      ranges_.erase(at);
      if (whole.from < found->from) ranges_.emplace(whole.from, found->from);
      if (found->to < whole.to) ranges_.emplace(found->to, whole.to);
    }
  }

 private:
  std::map<uint64_t, uint64_t> ranges_;  // from -> to; they neither overlap nor touch
};

inline constexpr BlockSpan kAllBlocks{0, UINT64_MAX};

}  // namespace plogdb
