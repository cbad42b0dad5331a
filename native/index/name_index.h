// Finds and counts the keys of a replica that may have a value (D33). The order of names is divided into leaves. A leaf
// stores no names, only four bytes of each key's hash, by which the hash table finds the key.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "format/format.h"
#include "include/names.h"
#include "include/store.h"
#include "index/key_entry.h"

namespace plogdb {

// What the records of a key say, whichever way its undecided position and its transactions end. Expiry is ignored.
enum class Presence : uint8_t { kAbsent, kDoubtful, kLive };

Presence PresenceOf(const KeyEntry& entry);
// Without the rank.
NameFacts FactsOf(const KeyEntry& entry);
// The version in the outline of the newest record (P36), or 0.
uint64_t VersionOf(const KeyEntry& entry);

inline uint32_t ShortHash(uint64_t hash) { return static_cast<uint32_t>(hash >> 32); }

// 0 for a key outside of the namespaces.
inline size_t NamespaceBytes(std::string_view key) {
  return key.size() > 2 && static_cast<uint8_t>(key[0]) == kNamespacePrefix ? 2 : 0;
}

// Thread-safe. A caller may hold the lock of a shard.
class NameIndex {
 public:
  static constexpr size_t kLeafKeys = 192;  // a leaf with more is crowded

  struct LeafCopy {
    std::string low;
    std::optional<std::string> high;
    uint64_t version = 0;
    std::vector<uint32_t> hashes;
    std::vector<uint8_t> order;  // see KeepOrder; empty if it is not known
    bool was_reached = false;    // by an earlier range, since its last change
  };

  // Makes the leaves of an empty index, from the names of one key in kKeysPerSample.
  static constexpr size_t kKeysPerSample = 24;
  void Divide(const KeyList& sample);

  void Change(std::string_view key, uint64_t hash, Presence before, Presence after);

  // A split needs names, and so the locks of other shards. Therefore the owner splits leaves after a change: it takes a
  // crowded leaf, looks its keys up, and passes them to Split. That has no effect if the leaf has changed meanwhile.
  bool has_crowded() const { return has_crowded_.load(std::memory_order_relaxed); }
  bool NextCrowded(LeafCopy* out);
  void Split(const LeafCopy& leaf, const KeyList& keys);

  // The leaf of a name. With `below`, that of the names just below it, and the name must not be empty.
  LeafCopy LeafAt(std::string_view name, bool below) const;
  // Keeps the order of a copy until the leaf changes: the indexes of its hashes, sorted by the names of their keys.
  // That has no effect if the leaf has changed meanwhile.
  void KeepOrder(const LeafCopy& leaf) const;
  bool IsCurrent(const LeafCopy& leaf) const;

  bool HasMoreLeaves(std::string_view prefix, size_t leaves) const;
  // The lowest short hashes from `from` on, each once, in the leaves that can have keys with the prefix.
  std::vector<uint32_t> Lowest(std::string_view prefix, uint32_t from, size_t count) const;

  // `database` is the prefix of all its keys.
  void Tally(std::string_view database, NameTally* out) const;

  uint64_t memory_bytes() const;

 private:
  struct Leaf {
    std::vector<uint32_t> hashes;  // sorted; one for each key
    uint64_t version = 0;
    mutable std::vector<uint8_t> order;
    mutable bool was_reached = false;
  };
  // A leaf has the keys from its name up to the name of the next one. The first leaf has the empty name.
  using Leaves = std::map<std::string, Leaf, std::less<>>;
  using Names = std::set<std::string, std::less<>>;

  static constexpr size_t kChunkSlots = 64;
  using Chunk = std::array<SlotTally, kChunkSlots>;
  using Chunks = std::array<std::unique_ptr<Chunk>, kHashSlots / kChunkSlots>;

  LeafCopy CopyOf(Leaves::const_iterator named) const;
  const Leaf* CurrentOf(const LeafCopy& leaf) const;
  void OnChanged(Leaf* leaf);
  void Insert(std::string_view key, uint32_t hash);
  void Erase(std::string_view key, uint32_t hash);
  void Assign(Leaf* leaf, std::span<const uint32_t> hashes);
  SlotTally& TallyOf(std::string_view key);
  void SetDoubtful(std::string_view key, bool doubtful, SlotTally* tally);

  std::atomic<bool> has_crowded_{false};
  mutable std::mutex mutex_;  // guards the rest
  Leaves leaves_{{"", Leaf{}}};
  Names crowded_;
  uint64_t version_ = 0;
  std::map<std::string, Chunks, std::less<>> tallies_;  // by database
  Names doubtful_;
  uint64_t doubtful_bytes_ = 0;
  uint64_t memory_bytes_ = 0;
  mutable uint64_t order_bytes_ = 0;
};

}  // namespace plogdb
