// One shard of the key index, with its table, entries, cached values, statistics and digests. An Edit unpacks an entry,
// and packs it again after the change. The caller holds the shard's lock.
#pragma once

#include <array>
#include <cstdint>
#include <cstring>
#include <functional>
#include <memory>
#include <span>
#include <string_view>

#include "index/digest.h"
#include "index/entry_codec.h"
#include "index/key_entry.h"
#include "index/key_order.h"
#include "index/key_table.h"
#include "index/name_index.h"
#include "index/slab_arena.h"
#include "index/slot_counts.h"
#include "index/value_cache.h"
#include "space/tombstone_total.h"

namespace plogdb {

// The parts of a hash, from the top: shard, tag, and bits that the index ignores.
inline constexpr unsigned kShardBits = 5;
inline constexpr unsigned kTagBits = 32;
inline constexpr unsigned kUnusedBits = 64 - kShardBits - kTagBits;
inline constexpr size_t kShards = size_t{1} << kShardBits;

inline constexpr uint32_t kShardBuckets = kDigestBuckets / kShards;

inline size_t ShardOfHash(uint64_t hash) { return hash >> (64 - kShardBits); }
inline uint32_t TagOfHash(uint64_t hash) { return static_cast<uint32_t>(hash >> kUnusedBits); }

// The hash of a record in digests (D20).
inline uint64_t DigestRecordHash(const StoredRecord& record, uint32_t digest_offset) {
  if (digest_offset == kNoDigestOffset) return uint64_t{record.payload_crc} + 1;
  uint64_t hash;
  std::memcpy(&hash, record.header.data() + digest_offset, sizeof(hash));
  return hash;
}
// The number that a key adds to the digest of its bucket.
uint64_t DigestOfEntry(const KeyEntry& entry, uint32_t digest_offset);

// What one entry adds to the statistics and digests of its shard.
struct Contribution {
  uint64_t position = 0;
  uint64_t digest = 0;
  uint8_t live = 0;
  uint8_t corrupt = 0;
  uint8_t header_class = 0;
  uint8_t uncached = 0;             // the value of the highest record
  uint32_t deadline = kNoDeadline;  // of the newest record
  uint32_t tombstone_bytes = 0;     // on disk; 0 = no tombstone
};
Contribution ContributionOf(const KeyEntry& entry, uint32_t digest_offset);
// The same for an entry with only this record.
Contribution ContributionOf(const Record& record, uint64_t hash, uint32_t digest_offset);

// A packed entry that waits to enter its shard. Its bytes follow directly.
struct LoadItem {
  uint64_t hash = 0;
  Contribution adds;
  uint32_t bytes = 0;

  // Size in the buffer of KeyLoader.
  size_t stored_bytes() const { return sizeof(LoadItem) + (size_t{bytes} + 7) / 8 * 8; }
};
static_assert(sizeof(LoadItem) == 48);
inline constexpr size_t LoadItemBound(size_t key_bytes) {
  return sizeof(LoadItem) + PackedBound(key_bytes) + kPackExcess;
}

class KeyShard {
 public:
  struct Sums {
    uint64_t live_keys = 0;
    uint64_t corrupt_keys = 0;
    uint64_t uncached_keys = 0;
    uint64_t highest_position = 0;  // never falls
    uint64_t key_bytes = 0;         // see StoreStats
    std::array<uint64_t, 256> by_class{};
    std::array<uint64_t, 4> classes_seen{};  // one bit per class; most stores use only a few
    uint64_t hits = 0;
    uint64_t misses = 0;
  };

  // An unpacked entry during a change.
  struct Edit {
    KeyEntry entry;
    uint32_t ref = 0;  // 0 = a new entry
    size_t bytes = 0;  // length of the packed entry
    size_t at = 0;     // position in the table
    Contribution before;
    Presence presence = Presence::kAbsent;  // before the change, in the index of names
  };

  // What all shards share.
  struct Shared {
    CacheBudget* budget;
    PagePool* pages;
    SlotCounts* slots;
    TombstoneTotal* tombstones;
    KeyOrder* order;
    uint32_t digest_offset;
  };

  KeyShard(const Shared& shared, uint32_t number);

  // For KeyLoader: the table grows at most once for the next `more` keys.
  void ReserveMore(size_t more) { table_.ReserveMore(more); }
  void Prefetch(uint64_t hash) const {
    table_.Prefetch(TagOfHash(hash));
    if (digests_ != nullptr) PrefetchLines(&digests_[BucketInShard(hash)]);
  }
  // Inserts a packed entry unchanged. Returns false if the tag exists already, for this key or another one.
  bool InsertAlone(const LoadItem& item, const uint8_t* packed);

  // Returns the key's packed entry, or null.
  const uint8_t* Item(std::string_view key, uint64_t hash) const;

  // Unpacks the key's entry. If there is none, returns false and an empty entry with key and hash.
  bool Get(std::string_view key, uint64_t hash, Edit* out) const;

  // Like Get, but begins a change, which End must complete.
  bool Begin(std::string_view key, uint64_t hash, Edit* out);
  // Stores the changed entry, or removes it if it is empty. Releases the cached values of the records that the change
  // removed or superseded. If `fresh` is not null and the budget allows it, caches `value` for that record.
  void End(Edit* edit, Slot* fresh = nullptr, std::span<const uint8_t> value = {});

  // Evicts one value. Returns false if there is none.
  bool EvictOne();
  // See SlabArena::MovePage. Each shard has two arenas.
  static size_t ShardOf(PagePool::Owner owner) { return owner.arena / 2; }
  void MovePage(PagePool::Owner owner) { (owner.arena % 2 == 0 ? arena_ : cache_.arena()).MovePage(owner.number); }

  // For iteration: the sorted table, and the entry of one of its slots.
  const KeyTable& table() const { return table_; }
  void UnpackAt(size_t at, KeyEntry* out) const;  // also prefetches an entry ahead

  // Returns the first bucket from `bucket` on that can have a key with a deadline at or before `now`, or `end`.
  uint32_t NextDueBucket(uint32_t bucket, uint32_t end, uint32_t now) const;
  // Visits the newest record of each key in the bucket whose deadline is at or before `now`. Returns the number of keys
  // in the bucket, at least 1.
  size_t VisitDue(uint32_t bucket, uint32_t now, KeyVisitor visit, void* context);

  // Returns the first bucket from `bucket` on that can have a key without a value in these databases, or `end`.
  uint32_t NextValuelessBucket(uint32_t bucket, uint32_t end, uint16_t databases) const;
  // Visits these keys of the bucket. Returns the number of keys in the bucket, at least 1.
  size_t VisitValueless(uint32_t bucket, uint16_t databases, const std::function<void(const KeyEntry&)>& visit);

  // Adds about `*limit` further keys to `names`, and subtracts them. Changes of added keys go there too. Returns true
  // when all keys are added.
  bool IndexNames(NameIndex* names, size_t* limit);

  void Reserve(size_t keys) { table_.Reserve(keys); }
  void Fit() { table_.Fit(); }
  void PrefetchEntry(uint32_t tag) const;
  void PrefetchFrom(uint32_t tag) const;  // the first entry with this tag or a higher one
  void PrefetchValue(uint32_t tag) const;

  Sums& sums() { return sums_; }
  const Sums& sums() const { return sums_; }
  ValueCache& cache() { return cache_; }
  // The part of the pool that index_bytes and the bytes of the cache count.
  uint64_t pool_bytes() const { return arena_.page_bytes() + cache_.bytes() - cache_.count() * sizeof(CacheRef); }
  // Memory of table, entries and digests. CacheCharge covers the memory for cached values.
  uint64_t index_bytes() const;
  // `bucket` counts from the first one of this shard.
  uint64_t Digest(uint32_t bucket) const { return digests_ == nullptr ? 0 : digests_[bucket]; }

 private:
  Contribution ContributionOf(const KeyEntry& entry) const { return plogdb::ContributionOf(entry, digest_offset_); }
  static uint32_t BucketInShard(uint64_t hash) { return BucketOfHash(hash) % kShardBuckets; }

  void Count(std::string_view key, uint64_t hash, const Contribution& before, const Contribution& after);
  void NoteDeadline(uint32_t bucket, uint32_t deadline);
  void NoteValueless(uint32_t bucket, uint16_t databases);
  void Store(Edit* edit);
  // Moves entries and values to reduce unused memory, which invalidates all Edits.
  void Compact();
  // Unpacks the entry that refers to a value, and returns its slot.
  Slot* FindOwner(uint32_t lowest_tag, CacheRef value, Edit* out) const;

  const uint32_t digest_offset_;
  SlotCounts* const slots_;           // of all shards; null for stores that do not count by slot
  TombstoneTotal* const tombstones_;  // of all shards
  KeyOrder* const order_;             // of all shards
  NameIndex* names_ = nullptr;        // of all shards
  uint64_t named_below_ = 0;          // it has the keys with lower tags
  KeyTable table_;
  SlabArena arena_;
  ValueCache cache_;
  Sums sums_;
  std::unique_ptr<uint64_t[]> digests_;  // allocated with the first key
  // For each bucket, a lower bound on the deadlines of its keys. Allocated with the first deadline.
  std::unique_ptr<uint32_t[]> earliest_;
  // For each bucket, the databases that can have a key without a value there. Allocated with the first such key.
  std::unique_ptr<uint16_t[]> valueless_;
};

}  // namespace plogdb
