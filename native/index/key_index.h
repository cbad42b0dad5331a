// The map from keys to their current durable records, with the value cache. It has one lock per shard. The writer
// changes the index only after a flush (D6). KeyEntry has the rules for records, and KeyShard stores the entries.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <span>
#include <utility>

#include "format/run_parser.h"
#include "include/store.h"
#include "index/key_entry.h"
#include "index/key_shard.h"
#include "index/slot_counts.h"
#include "index/votes.h"
#include "space/extent_map.h"

namespace plogdb {

// The state of a key that the writer needs to compose a run.
struct KeyState {
  bool present = false;
  uint64_t lowest_retained = 0;
  uint64_t erased_below = 0;
  bool tombstone_only = false;  // and it is intact, so another deletion need not be written (D16)
  uint32_t erased_in_run = 0;   // set by the writer: 1 + index of a deletion in the run being composed
  uint64_t top = 0;             // position of the highest record, also of a damaged one
  Votes votes{};                // of that record, if the index guards votes
};

struct ReadPlan : StoredRecord {
  bool found = false;
  ValueRef value{};  // if cached; otherwise the extent is pinned until the caller unpins it after the read
};

// What the index knows about a record that merge has read. Of a key's two records, "lower" and "upper" refer to their
// positions. `slot.cached` and `upper.cached` are undefined.
struct Verdict {
  bool live = false;       // this record is current, and at this place
  bool tombstone = false;  // then `slot` has only place, LSN, head bytes and corrupt
  bool corrupt = false;    // known to be damaged, so it cannot be copied
  bool lower = false;      // the lower of two records; `upper` is the other one
  bool above = false;      // the upper of two records
  Slot slot;               // with the present header; `decided`: the record below is superseded
  Slot upper;
  ValueRef upper_value;  // if requested and cached, for a superseded record

  // True for a lower record that is no longer needed. It becomes obsolete once the upper record is durably rewritten
  // with its own position as the lowest retained position.
  bool superseded() const { return lower && upper.decided && !upper.corrupt; }
  // True for an upper record whose lower record is no longer needed.
  bool decided() const { return above && slot.decided && !corrupt; }
};

// Callbacks of the bulk load, for keys with more than one record. They run under the shard's lock.
class LoadObserver {
 public:
  virtual ~LoadObserver() = default;
  virtual const PlaceOrder* OrderOf(uint64_t hash) const = 0;
  virtual void OnDead(uint64_t hash, const DeadRecords& dead) = 0;
};

// Thread-safe.
class KeyIndex {
 public:
  explicit KeyIndex(uint64_t cache_bytes, uint32_t digest_offset = kNoDigestOffset,
                    uint64_t least_cache_bytes = UINT64_MAX);
  ~KeyIndex();

  // From now on, superseded records below chosen ones are hidden (D36). Only before the first change.
  void HideSuperseded() { hides_superseded_ = true; }

  // From now on, states of keys have their votes, and header updates only confirm entries (D40).
  void GuardVotes() { guards_votes_ = true; }
  bool guards_votes() const { return guards_votes_; }

  void Reserve(uint64_t keys);  // reserves memory for about this many keys
  void Fit();                   // frees reserved memory that was not used

  // These load a key into the processor's caches before it is used. Prefetch loads its slot in the table.
  // PrefetchEntry, called a few operations later, loads its entry. PrefetchValue then loads its newest value.
  void Prefetch(uint64_t hash) const;
  void PrefetchEntry(uint64_t hash) const;
  void PrefetchValue(uint64_t hash) const;

  // Returns true if the record is current. With `push`, its value is cached even if other values must be evicted.
  // Otherwise the value is cached only if there is free space. `order`: see KeyEntry::Apply.
  bool Apply(const Record& record, uint64_t hash, bool push, DeadRecords* dead, const PlaceOrder* order = nullptr);

  // For KeyLoader: together, these two have the effect of Apply on many records without values. PackItem writes a
  // record as an item of at most LoadItemBound bytes. It returns 0 if the caller must use Apply instead. LoadItems
  // takes consecutive items of one shard and returns their number.
  size_t PackItem(const Record& record, uint64_t hash, uint8_t* to) const;
  uint64_t LoadItems(size_t shard, std::span<const uint8_t> items, LoadObserver* observer);

  // Updates the header in memory. `decided` also declares the record below superseded, permanently.
  void SetHeader(std::span<const uint8_t> key, uint64_t hash, uint64_t position,
                 std::span<const uint8_t, kCallerHeaderBytes> header, bool decided, DeadRecords* dead = nullptr);

  // Flags the key's highest record as chosen and decided, if it has this LSN and the key is not damaged (D32).
  void MarkChosen(std::string_view key, uint64_t hash, uint64_t lsn, ExtentMap* extents);

  KeyState StateOf(std::span<const uint8_t> key, uint64_t hash) const;
  // See Store::Load.
  void Load(std::span<const uint8_t> key, uint64_t hash, LoadedKey* out, uint32_t values = 2,
            ValueSpace* space = nullptr);
  // Only within a walk, for a record of the visited entry. Absent if the value is not cached.
  ValueRef CopyInWalk(const KeyEntry& entry, const Slot& slot) const {
    return shards_[ShardOfHash(entry.hash)]->shard.cache().Copy(slot.value());
  }

  // See Store::CopyNewest.
  NewestValue CopyNewest(std::span<const uint8_t> key, uint64_t hash, std::span<uint8_t> buffer);

  // Pins the record's extent in `extents` if the value must be read from disk.
  ReadPlan PlanRead(std::span<const uint8_t> key, uint64_t hash, uint64_t position, ExtentMap* extents);
  // Caches a value that was read from disk.
  void AfterRead(std::span<const uint8_t> key, uint64_t hash, uint64_t position, uint64_t lsn,
                 std::span<const uint8_t> value);
  // Caches the value of a record that was found on the disk, if the record is intact, current and not superseded. With
  // `push`, other values are evicted for it. Returns false if the cache is full.
  bool Offer(const ParsedRecord& record, bool push);
  double cache_fill() const { return static_cast<double>(budget_.used()) / static_cast<double>(budget_.limit() + 1); }
  // Takes the memory of the index from that of the cache, down to its least size (D15). Writes repeat this.
  void FitCache();
  // See Store::LimitMemory.
  void LimitMemory(const MemoryLimit& limit);
  bool is_cache_too_large() const { return budget_.used() > budget_.limit(); }
  bool has_idle_memory() const { return pages_.has_surplus(); }
  // One short step: evicts values above the limit of the cache, and returns idle memory to the system (D35). Returns
  // false when nothing is left to do.
  bool Trim();
  // Like PlanRead, but for a read that ignores the cache. Finds nothing if the record no longer exists or is known to
  // be damaged. A tombstone has the position 0.
  ReadPlan PlanCheck(std::span<const uint8_t> key, uint64_t hash, uint64_t position, ExtentMap* extents) const;
  // Marks a record as damaged, so that later reads report it (D16). A tombstone is identified by its LSN, with any
  // position. Returns false if the damage was already known.
  bool MarkCorrupt(std::span<const uint8_t> key, uint64_t hash, uint64_t position, uint64_t lsn);

  // Moves a record from `from` to merge's durable copy at `to` (D10). Returns false if the record is obsolete, damaged
  // or no longer at `from`; then the copy is obsolete. On entry, `*head_bytes` is the copy's length before its key.
  // After a move, it is the original's. The two can differ, because the header or erased_below may have changed in
  // between.
  bool Relocate(std::span<const uint8_t> key, uint64_t hash, uint64_t lsn, RecordPlace from, RecordPlace to,
                uint32_t* head_bytes, SupersededChange* change = nullptr);
  Verdict Judge(std::span<const uint8_t> key, uint64_t hash, uint64_t lsn, RecordPlace place, bool want_value) const;
  // Removes a tombstone. The caller ensures that no older record of the key is on the disk (D13). Returns false if the
  // tombstone is not current.
  bool EraseTombstone(std::span<const uint8_t> key, uint64_t hash, uint64_t lsn, DeadRecords* dead);

  // Visits entries from the cursor up to `until`, until `visit` has returned true `limit` times. Returns the next
  // cursor.
  template <typename Visit>
  uint64_t Walk(uint64_t cursor, uint64_t until, uint64_t limit, Visit visit) const {
    while (limit > 0 && cursor < until) cursor = WalkSlice(cursor, until, &limit, visit);
    return cursor;
  }

  // Visits about `limit` entries from the cursor on; 0 is the beginning. Returns the next cursor, or kIterationEnd.
  template <typename Visit>
  uint64_t VisitSome(uint64_t cursor, uint64_t limit, Visit visit) const {
    return Walk(cursor, kIterationEnd, limit, [&visit](const KeyEntry& entry) {
      visit(entry);
      return true;
    });
  }

  // Visits all entries in the order of hashes, under their shard's lock. The lock is released periodically.
  template <typename Visit>
  void ForEach(Visit visit) const {
    VisitSome(0, UINT64_MAX, visit);
  }
  // See Store::Iterate.
  uint64_t Iterate(uint64_t cursor, uint64_t until, size_t limit, KeyVisitor visit, void* context) const;
  // See Store::IterateDue.
  uint64_t IterateDue(uint64_t cursor, uint64_t until, size_t limit, uint32_t now, KeyVisitor visit, void* context);
  // See PlaceQuery::valueless_in. Examines about `limit` keys, and returns the next cursor.
  uint64_t WalkValueless(uint64_t cursor, uint64_t until, size_t limit, uint16_t databases,
                         const std::function<void(const KeyEntry&)>& visit) const;
  // See Store::Digests. The caller checks the range.
  void Digests(uint32_t first, std::span<uint64_t> out) const;

  // See Store::BuildOrder.
  bool BuildOrder(size_t limit);
  const KeyOrder& order() const { return order_; }

  // Adds about `limit` further keys to the index of names, and returns true when it has all. Writes keep the added keys
  // current (D33). For one thread at a time.
  bool IndexNames(size_t limit);
  double names_progress() const { return static_cast<double>(named_shards_) / kShards; }
  // See the methods of Store.
  void ListNames(const NameQuery& query, NamePage* out) const;
  bool RangeNames(const NameRangeQuery& query, NameRange* out) const;
  bool TallyNames(std::string_view database, NameTally* out) const;

  // See Store::CountLive.
  void CountLive(uint8_t database, std::span<uint32_t, kHashSlots> out) const { slots_.Copy(database, out); }

  void AddStats(StoreStats* stats) const;

  const TombstoneTotal& tombstones() const { return tombstones_; }

 private:
  struct LockedShard {
    LockedShard(const KeyShard::Shared& shared, uint32_t number) : shard(shared, number) {}
    std::mutex mutex;  // guards shard
    KeyShard shard;
  };

  // A shard, locked while this object exists.
  class Locked {
   public:
    explicit Locked(LockedShard& of) : lock_(of.mutex), shard_(of.shard) {}
    KeyShard& operator*() const { return shard_; }
    KeyShard* operator->() const { return &shard_; }

   private:
    const std::lock_guard<std::mutex> lock_;
    KeyShard& shard_;
  };

  static constexpr uint64_t kWalkSlice = 128;  // entries visited before the lock is released

  Locked Lock(uint64_t hash) const { return Locked(*shards_[ShardOfHash(hash)]); }
  void EvictFor(uint64_t hash, size_t value_bytes);
  void EvictInTurn(uint64_t charge, uint64_t most_values);
  bool SampleNames(size_t limit);
  void SplitNames();  // the caller holds no lock
  template <typename Visit>
  void VisitLeaf(const NameIndex::LeafCopy& leaf, Visit visit) const;
  template <typename Visit>
  void VisitHash(const NameIndex::LeafCopy& leaf, uint32_t hash, Visit visit) const;
  void SortLeaf(NameIndex::LeafCopy* leaf) const;
  void NarrowLeaf(std::string_view from, bool reverse, size_t keys, NameIndex::LeafCopy* leaf) const;
  void PrefetchNames(std::span<const uint32_t> hashes) const;
  static void LoadAnother(KeyShard* shard, uint64_t hash, const uint8_t* packed, LoadObserver* observer);

  template <typename Visit>
  uint64_t WalkSlice(uint64_t cursor, uint64_t until, uint64_t* limit, Visit& visit) const {
    const size_t number = ShardOfHash(cursor);
    const Locked shard(*shards_[number]);
    const KeyTable& table = shard->table();
    size_t at = table.NextFrom(table.Find(TagOfHash(cursor)));
    for (uint64_t visited = 0; at < table.end(); ++visited) {
      const uint32_t tag = table.Tag(at);
      const uint64_t place = uint64_t{number} << (64 - kShardBits) | uint64_t{tag} << kUnusedBits;
      if (*limit == 0 || visited >= kWalkSlice || place >= until) return place;
      for (; table.Has(at, tag); ++at) {  // equal tags are visited together, because a cursor cannot separate them
        KeyEntry entry;
        shard->UnpackAt(at, &entry);
        if (visit(std::as_const(entry)) && *limit > 0) --*limit;
      }
      at = table.NextFrom(at);
    }
    return number + 1 == kShards ? kIterationEnd : uint64_t{number + 1} << (64 - kShardBits);
  }

  const uint32_t digest_offset_;
  const uint64_t most_cache_bytes_;
  const uint64_t least_cache_bytes_;
  bool hides_superseded_ = false;
  bool guards_votes_ = false;
  std::atomic<uint64_t> most_total_bytes_{UINT64_MAX};
  std::atomic<uint32_t> values_seen_{0};
  CacheBudget budget_;
  PagePool pages_;  // outlives the shards, as do the counts
  SlotCounts slots_;
  TombstoneTotal tombstones_;
  KeyOrder order_;
  uint64_t order_cursor_ = 0;  // the keys with lower hashes are in order_
  NameIndex names_;
  KeyList sample_;  // of names, from which names_ gets its first leaves
  uint64_t sample_cursor_ = 0;
  uint64_t sampled_ = 0;
  std::atomic<size_t> named_shards_{0};  // names_ has all keys of the shards below
  std::mutex split_mutex_;
  std::array<std::unique_ptr<LockedShard>, kShards> shards_;
  std::atomic<uint32_t> next_to_evict_{0};  // relaxed: shards may take turns in any order
};

}  // namespace plogdb
