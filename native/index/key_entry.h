// The unpacked entry of one key, and the rules that decide which of its records are current (D5, D13). The result does
// not depend on the order in which records are applied. The writer applies them by LSN, recovery in any order. The
// entry codec defines the packed form.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "format/record.h"

namespace plogdb {

// Identifies a value in the cache of its shard, while the shard's lock is held; 0 = none.
using CacheRef = uint32_t;
struct CachedValue {
  CacheRef ref = 0;
  uint32_t bytes = 0;
};

// A current record of a key, with its present header. The checksum is set only if digests need it (D20).
struct Slot : StoredRecord {
  bool decided = false;  // a header update declared the record below superseded (D5); not durable
  bool hidden = false;   // superseded, and without a header: only merge and scrub still see the record (D36)
  CacheRef cached = 0;

  CachedValue value() const { return {cached, value_bytes}; }
};

// A record that is no longer current: its bytes on disk are obsolete.
struct DeadRecord {
  RecordPlace place;
  RecordTally tally;
  // The record is still current: merge made two copies of it, and this is the obsolete one.
  bool twin = false;
};

// The lower of a key's two records, after a header update has declared it superseded (D5). It is still current, but no
// longer needed. Merge removes it by rewriting the upper record, which is at the place `upper`.
struct Superseded {
  RecordPlace upper;
  RecordTally tally;

  bool exists() const { return tally.count > 0; }
};

// The effect of one change on a key's superseded record.
struct SupersededChange {
  Superseded before;
  Superseded after;
};

// One change makes at most three records obsolete: both slots and a tombstone, or the new record itself.
struct DeadRecords {
  std::array<DeadRecord, 3> record;
  uint32_t count = 0;
  SupersededChange superseded;

  void Add(RecordPlace place, const RecordTally& tally, bool twin = false) { record[count++] = {place, tally, twin}; }
};

struct KeyEntry {
  KeyEntry() {}
  KeyEntry(const KeyEntry&) = default;
  KeyEntry& operator=(const KeyEntry&) = default;

  std::string_view key;
  uint64_t hash = 0;
  uint64_t erased_below = 0;  // LSN of the latest deletion (D13)
  uint32_t slots = 0;         // number of records in `slot`, which is sorted by position
  bool tombstone = false;     // a current tombstone is at tombstone_place; then there are no slots
  bool tombstone_corrupt = false;
  RecordPlace tombstone_place;
  uint32_t tombstone_head_bytes = 0;
  // Only the first `slots` elements are initialized. Every lookup unpacks an entry, so clearing unused slots would be
  // expensive.
  union {
    std::array<Slot, 2> slot;
  };

  // Cached values of removed slots. The cache must release them.
  std::array<CachedValue, 2> released{};
  uint32_t released_count = 0;

  // Returns true if the record is current afterwards; its value is not cached yet. Merge makes copies of a record with
  // the same LSN. Of two copies, an undamaged one wins over a damaged one, then the later one by `order`.
  bool Apply(const Record& record, DeadRecords* dead, const PlaceOrder* order = nullptr);

  bool empty() const { return slots == 0 && !tombstone; }
  bool corrupt() const;
  const Slot* Newest() const;        // null if there is none
  Slot* Find(uint64_t position);     // null if there is none
  uint64_t lowest_retained() const;  // of the newest record; 0 if there is none
  Superseded superseded() const {
    if (slots < 2 || !slot[1].decided) return {};
    return {slot[1].place, TallyOfSlot(slot[0])};
  }
  bool IsNeeded(const Slot& of) const { return !of.hidden && (&of != &slot[0] || !superseded().exists()); }
  RecordTally TallyOfSlot(const Slot& of) const { return TallyOf(of.head_bytes, key.size(), of.value_bytes); }
  RecordTally TallyOfTombstone() const { return TallyOf(tombstone_head_bytes, key.size(), 0); }
  StoredRecord TombstoneRecord() const {
    return {.lsn = erased_below,
            .place = tombstone_place,
            .corrupt = tombstone_corrupt,
            .head_bytes = tombstone_head_bytes};
  }

  void ReleaseTombstone(DeadRecords* dead);
  void ReleaseSlot(uint32_t index, DeadRecords* dead);
  void ReleaseValue(Slot* of);
  // Hides the record below a chosen one, if it is superseded (D36).
  void HideSuperseded();

  // For an entry made by a single record: returns that record without its value.
  Record OnlyRecord() const;

 private:
  bool ApplyDrop(const Record& record, DeadRecords* dead, const PlaceOrder* order);
  bool ApplyTwin(const Record& record, Slot* same, DeadRecords* dead, const PlaceOrder* order);
  void Erase(uint64_t below, DeadRecords* dead);
  void Insert(const Record& record);
};

}  // namespace plogdb
