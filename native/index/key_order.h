// The live keys in byte order (D28). It exists only in memory, beside the hash table, and only if a caller asks for it.
// Keys are stored in small leaves, each without the prefix that it shares with the key before it.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "include/key_span.h"

namespace plogdb {

// Thread-safe. A caller may hold the lock of a shard.
class KeyOrder {
 public:
  // From now on, the shards report new and removed keys.
  void Enable() { enabled_.store(true, std::memory_order_relaxed); }
  // Relaxed: a thread that fills the order takes each shard's lock after Enable.
  bool enabled() const { return enabled_.load(std::memory_order_relaxed); }

  // Both may be repeated.
  void Insert(std::string_view key);
  void Erase(std::string_view key);
  // See Store::ListOrdered.
  bool List(const KeySpan& span, size_t limit, KeyList* out) const;

  uint64_t memory_bytes() const;

 private:
  // For each key: the bytes shared with the key before and the number of further bytes as varints, then those bytes.
  using Leaf = std::vector<uint8_t>;
  // A leaf has the keys from its name up to the name of the next one. The first leaf has the empty name.
  using Leaves = std::map<std::string, Leaf, std::less<>>;

  void Splice(Leaf* leaf, size_t from, size_t to, std::span<const uint8_t> bytes);
  void Split(Leaves::iterator leaf);
  void JoinWithPrevious(Leaves::iterator leaf);
  bool ListBackwards(const KeySpan& span, size_t limit, KeyList* out) const;

  std::atomic<bool> enabled_{false};
  mutable std::mutex mutex_;  // guards the rest
  Leaves leaves_{{"", {}}};
  uint64_t memory_bytes_ = 0;
  Leaf patch_;
};

}  // namespace plogdb
