// Changes of entries, statistics, digests and eviction.
#include "index/key_shard.h"

#include <algorithm>
#include <cstring>

#include "base/assert.h"
#include "include/heap_bytes.h"

namespace plogdb {
static_assert(kEntryReadAhead <= SlabArena::kReadAhead);

namespace {

// The most memory that a key needs until it is deleted. An opening finds two records with whole headers (D36).
uint64_t MostBytesOf(std::string_view key, const Contribution& entry) {
  constexpr size_t kTwoRecordsBytes = 124;
  constexpr size_t kTombstoneBytes = 15;
  constexpr size_t kTableBytes = 12;
  constexpr size_t kNameBytes = 6;
  const size_t front = kEntryKeyOffset + key.size();
  if (entry.live != 0) return SlabArena::CostOf(front + kTwoRecordsBytes) + kTableBytes + kNameBytes;
  return entry.tombstone_bytes == 0 ? 0 : SlabArena::CostOf(front + kTombstoneBytes) + kTableBytes;
}

// The tags of a bucket begin with its number in the shard.
constexpr unsigned kTagShift = kTagBits - (16 - kShardBits);

// The bit of the key's database if a record of this class has no value, or 0. src/base/key.ts has the first characters.
uint16_t ValuelessBit(std::string_view key, uint8_t header_class) {
  constexpr uint8_t kDatabaseZero = 'u';
  constexpr uint8_t kDatabases = 16;
  if (header_class == kLiveClass || key.empty()) return 0;
  const auto first = static_cast<uint8_t>(key[NamespaceBytes(key)]);
  if (first == kDatabaseZero) return 1;
  return static_cast<uint16_t>(first > 0 && first < kDatabases ? 1U << first : 0U);
}

}  // namespace

uint64_t DigestOfEntry(const KeyEntry& entry, uint32_t digest_offset) {
  for (uint32_t i = entry.slots; i-- > 0;) {
    const Slot& slot = entry.slot[i];
    const uint64_t hash = DigestRecordHash(slot, digest_offset);
    if (hash != 0) return DigestOfRecord(entry.hash, slot.position, hash);
  }
  return 0;
}

Contribution ContributionOf(const KeyEntry& entry, uint32_t digest_offset) {
  Contribution out;
  out.corrupt = entry.corrupt() ? 1 : 0;
  if (entry.tombstone) out.tombstone_bytes = static_cast<uint32_t>(entry.TallyOfTombstone().bytes());
  const Slot* newest = entry.Newest();
  if (newest == nullptr) return out;
  out.live = 1;
  out.position = entry.slot[entry.slots - 1].position;
  out.uncached = entry.slot[entry.slots - 1].cached == 0 ? 1 : 0;
  out.header_class = newest->header[0];
  out.deadline = DeadlineOf(newest->header.data());
  out.digest = DigestOfEntry(entry, digest_offset);
  return out;
}

Contribution ContributionOf(const Record& record, uint64_t hash, uint32_t digest_offset) {
  Contribution out;
  out.corrupt = record.corrupt ? 1 : 0;
  if (record.kind == RecordKind::kDrop) {
    out.tombstone_bytes = static_cast<uint32_t>(RecordBytes(record));
    return out;
  }
  out.live = 1;
  out.position = record.position;
  out.uncached = 1;
  out.header_class = record.header[0];
  out.deadline = DeadlineOf(record.header.data());
  const uint64_t record_hash = DigestRecordHash(record, digest_offset);
  if (record_hash != 0) out.digest = DigestOfRecord(hash, record.position, record_hash);
  return out;
}

KeyShard::KeyShard(const Shared& shared, uint32_t number)
    : digest_offset_(shared.digest_offset),
      slots_(digest_offset_ == kNoDigestOffset ? nullptr : shared.slots),
      tombstones_(shared.tombstones),
      order_(shared.order),
      arena_(shared.pages, 2 * number),
      cache_(shared.budget, shared.pages, 2 * number + 1) {}

const uint8_t* KeyShard::Item(std::string_view key, uint64_t hash) const {
  const uint32_t tag = TagOfHash(hash);
  for (size_t at = table_.Find(tag); table_.Has(at, tag); ++at) {
    const uint8_t* item = arena_.At(table_.Ref(at));
    if (KeyOfItem(item) == key) return item;
  }
  return nullptr;
}

bool KeyShard::Get(std::string_view key, uint64_t hash, Edit* out) const {
  const uint32_t tag = TagOfHash(hash);
  for (size_t at = table_.Find(tag); table_.Has(at, tag); ++at) {
    const uint32_t ref = table_.Ref(at);
    const uint8_t* item = arena_.At(ref);
    if (KeyOfItem(item) != key) continue;
    out->bytes = UnpackEntry(item, &out->entry);
    out->entry.hash = hash;
    out->ref = ref;
    out->at = at;
    return true;
  }
  out->entry.key = key;
  out->entry.hash = hash;
  return false;
}

bool KeyShard::Begin(std::string_view key, uint64_t hash, Edit* out) {
  Prefetch(hash);  // End changes the digest
  const bool found = Get(key, hash, out);
  if (found) out->before = ContributionOf(out->entry);
  if (found && TagOfHash(hash) < named_below_) out->presence = PresenceOf(out->entry);
  return found;
}

void KeyShard::Count(std::string_view key, uint64_t hash, const Contribution& before, const Contribution& after) {
  const int32_t live = (after.live != 0 && IsCountedBySlot(after.header_class) ? 1 : 0) -
                       (before.live != 0 && IsCountedBySlot(before.header_class) ? 1 : 0);
  if (live != 0 && slots_ != nullptr) slots_->Add(key, live);
  const auto expires = [](const Contribution& one) {
    return one.header_class == kLiveClass && one.deadline != kNoDeadline && one.deadline != kPinnedDeadline;
  };
  if (expires(before) != expires(after) && slots_ != nullptr) slots_->Add(key, expires(after) ? 1 : -1, kExpiringFlag);
  if (after.live > before.live && order_->enabled()) order_->Insert(key);
  if (after.live < before.live && order_->enabled()) order_->Erase(key);
  tombstones_->Change(before.tombstone_bytes, after.tombstone_bytes);
  if (before.live == 0 || after.live == 0) sums_.key_bytes += MostBytesOf(key, after) - MostBytesOf(key, before);
  sums_.live_keys += uint64_t{after.live} - before.live;
  sums_.corrupt_keys += uint64_t{after.corrupt} - before.corrupt;
  sums_.uncached_keys += uint64_t{after.uncached} - before.uncached;
  sums_.highest_position = std::max(sums_.highest_position, after.position);
  sums_.by_class[before.header_class] -= before.live;
  sums_.by_class[after.header_class] += after.live;
  sums_.classes_seen[after.header_class / 64] |= uint64_t{1} << (after.header_class % 64);
  if (after.deadline != kNoDeadline) NoteDeadline(BucketInShard(hash), after.deadline);
  if (after.live != 0) NoteValueless(BucketInShard(hash), ValuelessBit(key, after.header_class));
  if (before.digest == after.digest) return;
  if (digests_ == nullptr) digests_ = std::make_unique<uint64_t[]>(kShardBuckets);
  digests_[BucketInShard(hash)] += after.digest - before.digest;
}

void KeyShard::NoteDeadline(uint32_t bucket, uint32_t deadline) {
  if (earliest_ == nullptr) {
    earliest_ = std::make_unique<uint32_t[]>(kShardBuckets);
    std::fill_n(earliest_.get(), kShardBuckets, kNoDeadline);
  }
  earliest_[bucket] = std::min(earliest_[bucket], deadline);
}

void KeyShard::NoteValueless(uint32_t bucket, uint16_t databases) {
  if (databases == 0) return;
  if (valueless_ == nullptr) valueless_ = std::make_unique<uint16_t[]>(kShardBuckets);
  valueless_[bucket] |= databases;
}

uint32_t KeyShard::NextValuelessBucket(uint32_t bucket, uint32_t end, uint16_t databases) const {
  if (valueless_ == nullptr) return end;
  while (bucket < end && (valueless_[bucket % kShardBuckets] & databases) == 0) ++bucket;
  return bucket;
}

size_t KeyShard::VisitValueless(uint32_t bucket, uint16_t databases,
                                const std::function<void(const KeyEntry&)>& visit) {
  const uint32_t number = bucket % kShardBuckets;
  uint16_t found = 0;
  size_t keys = 0;
  for (size_t at = table_.NextFrom(table_.Find(number << kTagShift));
       at < table_.end() && table_.Tag(at) >> kTagShift == number; at = table_.NextFrom(at + 1)) {
    ++keys;
    KeyEntry entry;
    UnpackAt(at, &entry);
    const Slot* newest = entry.Newest();
    if (newest == nullptr) continue;
    const uint16_t database = ValuelessBit(entry.key, newest->header[0]);
    found |= database;
    if ((database & databases) != 0) visit(entry);
  }
  valueless_[number] = found;
  return std::max<size_t>(keys, 1);
}

uint32_t KeyShard::NextDueBucket(uint32_t bucket, uint32_t end, uint32_t now) const {
  if (earliest_ == nullptr) return end;
  while (bucket < end && earliest_[bucket % kShardBuckets] > now) ++bucket;
  return bucket;
}

// Adjacent table slots point to entries that are scattered in memory, so the loop prefetches the entries ahead.
size_t KeyShard::VisitDue(uint32_t bucket, uint32_t now, KeyVisitor visit, void* context) {
  constexpr size_t kAhead = 8;
  const uint32_t number = bucket % kShardBuckets;
  uint32_t earliest = kNoDeadline;
  size_t keys = 0;
  for (size_t at = table_.NextFrom(table_.Find(number << kTagShift));
       at < table_.end() && table_.Tag(at) >> kTagShift == number; at = table_.NextFrom(at + 1)) {
    if (at + kAhead < table_.end() && table_.Ref(at + kAhead) != 0) {
      PrefetchLines(arena_.At(table_.Ref(at + kAhead)));
    }
    ++keys;
    const uint8_t* item = arena_.At(table_.Ref(at));
    const uint32_t deadline = PeekDeadline(item);
    earliest = std::min(earliest, deadline);
    if (deadline > now) continue;
    KeyEntry entry;
    UnpackEntry(item, &entry);
    const Slot* newest = entry.Newest();
    visit(context, AsBytes(entry.key), newest->position, newest->header);
  }
  earliest_[number] = earliest;
  return std::max<size_t>(keys, 1);
}

void KeyShard::Store(Edit* edit) {
  const KeyEntry& entry = edit->entry;
  if (entry.empty()) {
    if (edit->ref == 0) return;
    arena_.Free(edit->ref, edit->bytes);
    table_.Erase(edit->at);
    edit->ref = 0;
    return;
  }
  PackedEntry packed;
  PackEntry(entry, digest_offset_ == kNoDigestOffset, &packed);
  const size_t bytes = packed.size();
  if (edit->ref != 0 && SlabArena::SameSize(edit->bytes, bytes)) {
    packed.WriteAround(arena_.At(edit->ref));
    return;
  }
  const uint32_t ref = arena_.Allocate(bytes);
  uint8_t* item = arena_.At(ref);
  std::memcpy(item + kEntryKeyOffset, entry.key.data(), entry.key.size());
  packed.WriteAround(item);
  if (edit->ref == 0) {
    table_.Insert(TagOfHash(entry.hash), ref);
  } else {
    arena_.Free(edit->ref, edit->bytes);
    table_.SetRef(edit->at, ref);
  }
}

bool KeyShard::InsertAlone(const LoadItem& item, const uint8_t* packed) {
  const uint32_t tag = TagOfHash(item.hash);
  const size_t at = table_.Find(tag);
  if (table_.Has(at, tag)) return false;
  const uint32_t ref = arena_.Allocate(item.bytes);
  std::memcpy(arena_.At(ref), packed, item.bytes);
  table_.InsertAt(at, tag, ref);
  Count(KeyOfItem(packed), item.hash, {}, item.adds);
  return true;
}

void KeyShard::End(Edit* edit, Slot* fresh, std::span<const uint8_t> value) {
  KeyEntry& entry = edit->entry;
  if (entry.superseded().exists()) entry.ReleaseValue(&entry.slot[0]);
  const bool wanted = fresh != nullptr && entry.IsNeeded(*fresh);
  if (wanted) PLOGDB_ASSERT(value.size() == fresh->value_bytes, "D35");
  for (uint32_t i = 0; i < entry.released_count; ++i) {
    if (wanted && fresh->cached == 0 && cache_.Overwrite(entry.released[i], value)) {
      fresh->cached = entry.released[i].ref;
    } else {
      cache_.Remove(entry.released[i]);
    }
  }
  entry.released_count = 0;
  if (wanted && fresh->cached == 0) fresh->cached = cache_.Insert(value, TagOfHash(entry.hash));
  Count(entry.key, entry.hash, edit->before, ContributionOf(entry));  // before Store, which can free the key's memory
  if (TagOfHash(entry.hash) < named_below_) names_->Change(entry.key, entry.hash, edit->presence, PresenceOf(entry));
  Store(edit);
  Compact();
}

Slot* KeyShard::FindOwner(uint32_t lowest_tag, CacheRef value, Edit* out) const {
  for (out->at = table_.NextFrom(table_.Find(lowest_tag));; out->at = table_.NextFrom(out->at + 1)) {
    PLOGDB_ASSERT(out->at < table_.end() && table_.Tag(out->at) <= (lowest_tag | ValueCache::kLostTagBits), "D35");
    out->ref = table_.Ref(out->at);
    out->entry.erased_below = 0;  // UnpackEntry expects a new entry
    out->bytes = UnpackEntry(arena_.At(out->ref), &out->entry);
    for (uint32_t i = 0; i < out->entry.slots; ++i) {
      if (out->entry.slot[i].cached == value) return &out->entry.slot[i];
    }
  }
}

bool KeyShard::EvictOne() {
  const CacheRef victim = cache_.Victim();
  if (victim == 0) return false;
  Edit edit;
  Slot* const slot = FindOwner(cache_.LowestTagOf(victim), victim, &edit);
  cache_.Remove(slot->value());
  slot->cached = 0;
  if (slot == &edit.entry.slot[edit.entry.slots - 1]) ++sums_.uncached_keys;
  Store(&edit);
  Compact();
  return true;
}

void KeyShard::Compact() {
  cache_.Compact([this](CacheRef old, CacheRef now) {
    Edit edit;
    FindOwner(cache_.LowestTagOf(now), old, &edit)->cached = now;
    Store(&edit);
  });
  arena_.Compact([this](uint32_t old, uint32_t now) {
    const uint32_t tag = TagOfHash(KeyHash(AsBytes(KeyOfItem(arena_.At(now)))));
    size_t at = table_.Find(tag);
    while (table_.Has(at, tag) && table_.Ref(at) != old) ++at;
    PLOGDB_ASSERT(table_.Has(at, tag), "D15");
    table_.SetRef(at, now);
  });
}

void KeyShard::UnpackAt(size_t at, KeyEntry* out) const {
  constexpr size_t kAhead = 8;
  if (at + kAhead < table_.end() && table_.Ref(at + kAhead) != 0) PrefetchLines(arena_.At(table_.Ref(at + kAhead)), 3);
  UnpackEntry(arena_.At(table_.Ref(at)), out);
  out->hash = KeyHash(AsBytes(out->key));
}

bool KeyShard::IndexNames(NameIndex* names, size_t* limit) {
  names_ = names;
  size_t at = table_.NextFrom(table_.Find(static_cast<uint32_t>(named_below_)));
  for (; at < table_.end(); at = table_.NextFrom(at + 1)) {
    if (*limit == 0 && table_.Tag(at) >= named_below_) return false;
    named_below_ = (table_.Tag(at) | (kShards - 1)) + 1;  // keys with equal short hashes are added together
    KeyEntry entry;
    UnpackAt(at, &entry);
    names->Change(entry.key, entry.hash, Presence::kAbsent, PresenceOf(entry));
    if (*limit > 0) --*limit;
  }
  named_below_ = UINT64_MAX;
  return true;
}

void KeyShard::PrefetchFrom(uint32_t tag) const {
  const size_t at = table_.NextFrom(table_.Find(tag));
  if (at < table_.end()) PrefetchLines(arena_.At(table_.Ref(at)), 3);
}

void KeyShard::PrefetchEntry(uint32_t tag) const {
  const size_t at = table_.Find(tag);
  // The entries of a replica have two records with long headers.
  if (table_.Has(at, tag)) PrefetchLines(arena_.At(table_.Ref(at)), digest_offset_ == kNoDigestOffset ? 1 : 3);
}

void KeyShard::PrefetchValue(uint32_t tag) const {
  const size_t at = table_.Find(tag);
  const CacheRef value = table_.Has(at, tag) ? PeekNewest(arena_.At(table_.Ref(at))).cached.ref : 0;
  if (value != 0) cache_.Prefetch(value);
}

uint64_t KeyShard::index_bytes() const {
  const uint64_t digests = digests_ == nullptr ? 0 : HeapBytes(kShardBuckets * sizeof(uint64_t));
  const uint64_t deadlines = earliest_ == nullptr ? 0 : HeapBytes(kShardBuckets * sizeof(uint32_t));
  const uint64_t valueless = valueless_ == nullptr ? 0 : HeapBytes(kShardBuckets * sizeof(uint16_t));
  const uint64_t entries = arena_.page_bytes() + arena_.heap_bytes() - cache_.count() * sizeof(CacheRef);
  return table_.memory_bytes() + entries + digests + deadlines + valueless;
}

}  // namespace plogdb
