// Each operation holds the lock of its shard.
#include "index/key_index.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <new>

#include "base/assert.h"
#include "base/mutant.h"
#include "include/heap_bytes.h"
#include "index/digest.h"

namespace plogdb {
namespace {

constexpr uint64_t kUsualItemBytes = 40;  // entry with a short key

}  // namespace

KeyIndex::KeyIndex(uint64_t cache_bytes, uint32_t digest_offset, uint64_t least_cache_bytes)
    : digest_offset_(digest_offset),
      most_cache_bytes_(cache_bytes),
      least_cache_bytes_(least_cache_bytes),
      budget_(cache_bytes, kShards) {
  PLOGDB_ASSERT(digest_offset == kNoDigestOffset || digest_offset <= kCallerHeaderBytes - 8, "D20");
  const KeyShard::Shared shared{&budget_, &pages_, &slots_, &tombstones_, &order_, digest_offset};
  for (uint32_t i = 0; i < kShards; ++i) shards_[i] = std::make_unique<LockedShard>(shared, i);
}

KeyIndex::~KeyIndex() = default;

void KeyIndex::Reserve(uint64_t keys) {
  pages_.Expect(keys * kUsualItemBytes);
  const uint64_t mean = keys / kShards;
  for (const auto& shard : shards_) Locked(*shard)->Reserve(mean + mean / 50 + 8);  // shards differ by chance
}

void KeyIndex::Fit() {
  for (const auto& shard : shards_) Locked(*shard)->Fit();
  while (Trim()) {
  }
}

void KeyIndex::Prefetch(uint64_t hash) const { shards_[ShardOfHash(hash)]->shard.table().Prefetch(TagOfHash(hash)); }

void KeyIndex::PrefetchEntry(uint64_t hash) const {
  const Locked shard = Lock(hash);
  shard->PrefetchEntry(TagOfHash(hash));
}

void KeyIndex::PrefetchValue(uint64_t hash) const { Lock(hash)->PrefetchValue(TagOfHash(hash)); }

bool KeyIndex::Apply(const Record& record, uint64_t hash, bool push, DeadRecords* dead, const PlaceOrder* order) {
  if (push && record.value.present()) EvictFor(hash, record.value.size());
  if (names_.has_crowded()) SplitNames();
  const Locked shard = Lock(hash);
  KeyShard::Edit edit;
  shard->Begin(record.key, hash, &edit);
  const Superseded before = edit.entry.superseded();
  const bool lives = edit.entry.Apply(record, dead, order);
  dead->superseded = {before, edit.entry.superseded()};
  const bool has_value = lives && record.kind == RecordKind::kPut && record.value.present();
  shard->End(&edit, has_value ? edit.entry.Find(record.position) : nullptr, record.value.bytes());
  return lives;
}

size_t KeyIndex::PackItem(const Record& record, uint64_t hash, uint8_t* to) const {
  const size_t bytes = PackAlone(record, digest_offset_ == kNoDigestOffset, to + sizeof(LoadItem));
  if (bytes == 0) return 0;
  // Constructed in place: reading back fields that were written one by one just before would stall the processor.
  const auto* item =
      new (to) LoadItem{hash, ContributionOf(record, hash, digest_offset_), static_cast<uint32_t>(bytes)};
  return item->stored_bytes();
}

uint64_t KeyIndex::LoadItems(size_t shard, std::span<const uint8_t> items, LoadObserver* observer) {
  // Prefetch distances of about ten items: first the slots in the table, then the entries of known keys.
  constexpr size_t kSlotAheadBytes = 1024;
  constexpr size_t kEntryAheadBytes = 512;
  const auto item_at = [&](size_t at) {
    LoadItem item;
    std::memcpy(&item, items.data() + at, sizeof(item));
    return item;
  };
  const Locked locked(*shards_[shard]);
  locked->ReserveMore(items.size() / sizeof(LoadItem));
  uint64_t count = 0;
  size_t slots = 0;    // prefetched up to here
  size_t entries = 0;  // prefetched up to here
  bool known = false;
  for (size_t at = 0; at < items.size(); ++count) {
    for (; slots < std::min(items.size(), at + kSlotAheadBytes); slots += item_at(slots).stored_bytes()) {
      locked->Prefetch(item_at(slots).hash);
    }
    if (!known) entries = at;
    for (; known && entries < std::min(items.size(), at + kEntryAheadBytes);
         entries += item_at(entries).stored_bytes()) {
      locked->PrefetchEntry(TagOfHash(item_at(entries).hash));
    }
    const LoadItem item = item_at(at);
    const uint8_t* packed = items.data() + at + sizeof(item);
    if (!locked->InsertAlone(item, packed)) {
      LoadAnother(&*locked, item.hash, packed, observer);
      known = true;
    }
    at += item.stored_bytes();
  }
  return count;
}

// Handles an item whose tag is already in the table: another record of the key, or another key.
void KeyIndex::LoadAnother(KeyShard* shard, uint64_t hash, const uint8_t* packed, LoadObserver* observer) {
  KeyEntry alone;
  UnpackEntry(packed, &alone);
  KeyShard::Edit edit;
  shard->Begin(alone.key, hash, &edit);
  DeadRecords dead;
  const uint64_t erased_below = edit.entry.erased_below;
  const bool lives = edit.entry.Apply(alone.OnlyRecord(), &dead, observer->OrderOf(hash));
  // In an old store, most records are obsolete and change nothing.
  if (lives || dead.count > 1 || edit.entry.erased_below != erased_below) shard->End(&edit);
  observer->OnDead(hash, dead);
}

void KeyIndex::SetHeader(std::span<const uint8_t> key, uint64_t hash, uint64_t position,
                         std::span<const uint8_t, kCallerHeaderBytes> header, bool decided, DeadRecords* dead) {
  const Locked shard = Lock(hash);
  KeyShard::Edit edit;
  if (!shard->Begin(AsText(key), hash, &edit)) return;
  const Superseded before = edit.entry.superseded();
  Slot* slot = edit.entry.Find(position);
  if (slot != nullptr && !slot->corrupt && !slot->hidden && (!guards_votes_ || Confirms(header, slot->header))) {
    std::copy(header.begin(), header.end(), slot->header.begin());
    slot->decided |= decided;
  }
  if (hides_superseded_) edit.entry.HideSuperseded();
  if (MutantOn(Mutant::kSupersededFreedEarly) && edit.entry.superseded().exists()) edit.entry.ReleaseSlot(0, dead);
  if (dead != nullptr) dead->superseded = {before, edit.entry.superseded()};
  shard->End(&edit);
}

void KeyIndex::MarkChosen(std::string_view key, uint64_t hash, uint64_t lsn, ExtentMap* extents) {
  const Locked shard = Lock(hash);
  KeyShard::Edit edit;
  if (!shard->Begin(key, hash, &edit) || edit.entry.slots == 0 || edit.entry.corrupt()) return;
  Slot& top = edit.entry.slot[edit.entry.slots - 1];
  if (top.lsn != lsn || top.decided) return;
  top.header[kFlagsOffset] |= kChosenFlag;
  top.decided = true;
  if (hides_superseded_) edit.entry.HideSuperseded();
  // Under the shard's lock, because the writer subtracts these bytes again when merge moves the record.
  const Superseded below = edit.entry.superseded();
  if (below.exists()) extents->AddSuperseded(below.upper.block, below.tally);
  shard->End(&edit);
}

KeyState KeyIndex::StateOf(std::span<const uint8_t> key, uint64_t hash) const {
  const Locked shard = Lock(hash);
  KeyShard::Edit edit;
  if (!shard->Get(AsText(key), hash, &edit)) return {};
  const KeyEntry& entry = edit.entry;
  KeyState state{true, entry.lowest_retained(), entry.erased_below, entry.slots == 0 && !entry.corrupt()};
  if (entry.slots == 0) return state;
  const Slot& top = entry.slot[entry.slots - 1];
  state.top = top.position;
  if (guards_votes_ && !top.corrupt) state.votes = VotesOf(top.header);
  return state;
}

void KeyIndex::Load(std::span<const uint8_t> key, uint64_t hash, LoadedKey* out, uint32_t values, ValueSpace* space) {
  const Locked shard = Lock(hash);
  out->slots = 0;
  out->corrupt = false;
  out->bucket = static_cast<uint16_t>(BucketOfHash(hash));
  KeyShard::Edit edit;
  if (!shard->Get(AsText(key), hash, &edit)) return;
  out->corrupt = edit.entry.corrupt();
  for (uint32_t i = 0; i < edit.entry.slots; ++i) {
    const Slot& slot = edit.entry.slot[i];
    if (slot.corrupt || slot.hidden) continue;
    SlotView& view = out->slot[out->slots++];
    view.position = slot.position;
    view.lowest_retained = slot.lowest_retained;
    view.lsn = slot.lsn;
    view.value_bytes = slot.value_bytes;
    view.header = slot.header;
    view.value = ValueRef();
    view.copy = nullptr;
    if (slot.cached == 0 || i + values < edit.entry.slots) continue;
    shard->cache().NoteHit(slot.cached);
    if (i + 1 == edit.entry.slots) ++shard->sums().hits;
    if (space == nullptr) {
      view.value = shard->cache().Copy(slot.value());
    } else if (uint8_t* const to = space->Take(slot.value_bytes); to != nullptr) {
      shard->cache().CopyTo(slot.value(), to);
      view.copy = to;
    }
  }
}

NewestValue KeyIndex::CopyNewest(std::span<const uint8_t> key, uint64_t hash, std::span<uint8_t> buffer) {
  const Locked shard = Lock(hash);
  const uint8_t* item = shard->Item(AsText(key), hash);
  if (item == nullptr) return {NewestState::kAbsent, 0};
  const NewestPeek newest = PeekNewest(item);
  if (newest.corrupt) return {NewestState::kCorrupt, 0};
  if (!newest.present) return {NewestState::kAbsent, 0};
  if (newest.cached.ref == 0) return {NewestState::kOnDisk, 0};
  if (newest.cached.bytes > buffer.size()) return {NewestState::kBufferTooSmall, newest.cached.bytes};
  shard->cache().NoteHit(newest.cached.ref);
  ++shard->sums().hits;
  shard->cache().CopyTo(newest.cached, buffer.data());
  return {NewestState::kHere, newest.cached.bytes};
}

ReadPlan KeyIndex::PlanRead(std::span<const uint8_t> key, uint64_t hash, uint64_t position, ExtentMap* extents) {
  const Locked shard = Lock(hash);
  ReadPlan plan;
  KeyShard::Edit edit;
  if (!shard->Get(AsText(key), hash, &edit)) return plan;
  const Slot* slot = edit.entry.Find(position);
  if (slot == nullptr) {
    plan.corrupt = edit.entry.tombstone && edit.entry.tombstone_corrupt;
    plan.found = plan.corrupt;
    return plan;
  }
  plan = {*slot, true, shard->cache().Copy(slot->value())};
  if (plan.corrupt) return plan;
  if (slot->cached != 0) {
    shard->cache().NoteHit(slot->cached);
    ++shard->sums().hits;
    return plan;
  }
  // This must happen under the shard's lock: the writer updates the entry under the same lock before it releases the
  // extent.
  extents->PinForRead(plan.place.block);
  ++shard->sums().misses;
  return plan;
}

ReadPlan KeyIndex::PlanCheck(std::span<const uint8_t> key, uint64_t hash, uint64_t position, ExtentMap* extents) const {
  const Locked shard = Lock(hash);
  ReadPlan plan;
  KeyShard::Edit edit;
  if (!shard->Get(AsText(key), hash, &edit)) return plan;
  const Slot* slot = edit.entry.Find(position);
  if (slot != nullptr) plan = {*slot, true};
  // Position 0 asks for the tombstone. If the key was deleted meanwhile, no record is left at any other position.
  if (edit.entry.tombstone && position == 0) plan = {edit.entry.TombstoneRecord(), true};
  if (plan.corrupt) return {};
  if (plan.found) extents->PinForRead(plan.place.block);
  return plan;
}

void KeyIndex::AfterRead(std::span<const uint8_t> key, uint64_t hash, uint64_t position, uint64_t lsn,
                         std::span<const uint8_t> value) {
  EvictFor(hash, value.size());
  const Locked shard = Lock(hash);
  KeyShard::Edit edit;
  if (!shard->Begin(AsText(key), hash, &edit)) return;
  Slot* slot = edit.entry.Find(position);
  const bool fits = slot != nullptr && slot->lsn == lsn && !slot->corrupt && slot->cached == 0;
  shard->End(&edit, fits ? slot : nullptr, value);
}

bool KeyIndex::Offer(const ParsedRecord& record, bool push) {
  const uint64_t charge = CacheCharge(record.value_bytes);
  if (record.corrupt || record.kind != RecordKind::kPut || !budget_.Admits(charge)) return budget_.limit() > 0;
  const uint64_t hash = KeyHash(AsBytes(record.key));
  {
    const Locked shard = Lock(hash);
    KeyShard::Edit edit;
    if (!shard->Begin(record.key, hash, &edit)) return true;
    Slot* slot = edit.entry.Find(record.position);
    if (slot == nullptr || slot->corrupt || slot->cached != 0) return true;
    if (slot->lsn != record.lsn && !MutantOn(Mutant::kObsoleteValueLoaded)) return true;
    if (!edit.entry.IsNeeded(*slot) || record.content.size() < slot->value_bytes) return true;
    if (budget_.HasSpace(charge)) {
      shard->End(&edit, slot, record.content.first(slot->value_bytes));  // only the mutant has a longer one
      return true;
    }
  }
  if (push) AfterRead(AsBytes(record.key), hash, record.position, record.lsn, record.content);
  return false;
}

bool KeyIndex::MarkCorrupt(std::span<const uint8_t> key, uint64_t hash, uint64_t position, uint64_t lsn) {
  const Locked shard = Lock(hash);
  KeyShard::Edit edit;
  if (!shard->Begin(AsText(key), hash, &edit)) return false;
  KeyEntry& entry = edit.entry;
  bool news = false;
  Slot* slot = entry.Find(position);
  if (entry.tombstone && entry.erased_below == lsn) {
    news = !std::exchange(entry.tombstone_corrupt, true);
  } else if (slot != nullptr && slot->lsn == lsn) {
    news = !std::exchange(slot->corrupt, true);
    entry.ReleaseValue(slot);
  }
  shard->End(&edit);
  return news;
}

bool KeyIndex::Relocate(std::span<const uint8_t> key, uint64_t hash, uint64_t lsn, RecordPlace from, RecordPlace to,
                        uint32_t* head_bytes, SupersededChange* change) {
  const Locked shard = Lock(hash);
  KeyShard::Edit edit;
  if (!shard->Begin(AsText(key), hash, &edit)) return false;
  KeyEntry& entry = edit.entry;
  const Superseded before = entry.superseded();
  bool moved = false;
  if (entry.tombstone && entry.erased_below == lsn && !entry.tombstone_corrupt && entry.tombstone_place == from) {
    entry.tombstone_place = to;
    std::swap(entry.tombstone_head_bytes, *head_bytes);
    moved = true;
  }
  for (uint32_t i = 0; i < entry.slots; ++i) {
    Slot& slot = entry.slot[i];
    if (slot.lsn != lsn || slot.corrupt || slot.place != from) continue;
    slot.place = to;
    std::swap(slot.head_bytes, *head_bytes);
    moved = true;
  }
  if (change != nullptr) *change = {before, edit.entry.superseded()};
  shard->End(&edit);
  return moved;
}

Verdict KeyIndex::Judge(std::span<const uint8_t> key, uint64_t hash, uint64_t lsn, RecordPlace place,
                        bool want_value) const {
  const Locked shard = Lock(hash);
  Verdict verdict;
  KeyShard::Edit edit;
  if (!shard->Get(AsText(key), hash, &edit)) return verdict;
  const KeyEntry& entry = edit.entry;
  if (entry.tombstone) {
    verdict.live = entry.erased_below == lsn && entry.tombstone_place == place;
    verdict.tombstone = verdict.live;
    verdict.corrupt = verdict.live && entry.tombstone_corrupt;
    verdict.slot = Slot{entry.TombstoneRecord()};
    return verdict;
  }
  for (uint32_t i = 0; i < entry.slots; ++i) {
    const Slot& slot = entry.slot[i];
    if (slot.lsn != lsn || slot.place != place) continue;
    verdict.live = true;
    verdict.corrupt = slot.corrupt;
    verdict.slot = slot;
    verdict.lower = i + 1 < entry.slots;
    verdict.above = i > 0;
    if (!verdict.lower) continue;
    verdict.upper = entry.slot[i + 1];
    if (want_value && verdict.superseded()) verdict.upper_value = shard->cache().Copy(verdict.upper.value());
  }
  return verdict;
}

bool KeyIndex::EraseTombstone(std::span<const uint8_t> key, uint64_t hash, uint64_t lsn, DeadRecords* dead) {
  const Locked shard = Lock(hash);
  KeyShard::Edit edit;
  if (!shard->Begin(AsText(key), hash, &edit)) return false;
  const bool fits = edit.entry.tombstone && edit.entry.erased_below == lsn;
  if (fits) edit.entry.ReleaseTombstone(dead);
  shard->End(&edit);
  return fits;
}

uint64_t KeyIndex::Iterate(uint64_t cursor, uint64_t until, size_t limit, KeyVisitor visit, void* context) const {
  if (cursor == kIterationEnd || limit == 0) return cursor;
  return Walk(cursor, until, limit, [visit, context](const KeyEntry& entry) {
    const Slot* newest = entry.Newest();
    if (newest != nullptr) visit(context, AsBytes(entry.key), newest->position, newest->header);
    return newest != nullptr;
  });
}

uint64_t KeyIndex::IterateDue(uint64_t cursor, uint64_t until, size_t limit, uint32_t now, KeyVisitor visit,
                              void* context) {
  const uint32_t end = until == kIterationEnd ? kDigestBuckets : BucketOfHash(until);
  uint32_t bucket = cursor == kIterationEnd ? end : BucketOfHash(cursor);
  for (size_t examined = 0; bucket < end && examined < limit;) {
    const Locked shard(*shards_[bucket / kShardBuckets]);
    const uint32_t shard_end = std::min(end, (bucket / kShardBuckets + 1) * kShardBuckets);
    bucket = shard->NextDueBucket(bucket, shard_end, now);
    if (bucket < shard_end) examined += shard->VisitDue(bucket++, now, visit, context);
  }
  return bucket >= end ? until : uint64_t{bucket} << 48;
}

uint64_t KeyIndex::WalkValueless(uint64_t cursor, uint64_t until, size_t limit, uint16_t databases,
                                 const std::function<void(const KeyEntry&)>& visit) const {
  const uint32_t end = until == kIterationEnd ? kDigestBuckets : BucketOfHash(until);
  uint32_t bucket = cursor == kIterationEnd ? end : BucketOfHash(cursor);
  for (size_t examined = 0; bucket < end && examined < limit;) {
    const Locked shard(*shards_[bucket / kShardBuckets]);
    const uint32_t shard_end = std::min(end, (bucket / kShardBuckets + 1) * kShardBuckets);
    bucket = shard->NextValuelessBucket(bucket, shard_end, databases);
    if (bucket < shard_end) examined += shard->VisitValueless(bucket++, databases, visit);
  }
  return bucket >= end ? until : uint64_t{bucket} << 48;
}

bool KeyIndex::BuildOrder(size_t limit) {
  order_.Enable();
  order_cursor_ = VisitSome(order_cursor_, limit, [this](const KeyEntry& entry) {
    if (entry.slots > 0) order_.Insert(entry.key);
  });
  return order_cursor_ == kIterationEnd;
}

void KeyIndex::Digests(uint32_t first, std::span<uint64_t> out) const {
  PLOGDB_ASSERT(first + out.size() <= kDigestBuckets, "D20");
  for (size_t i = 0; i < out.size();) {
    const uint32_t bucket = first + static_cast<uint32_t>(i);
    const Locked shard(*shards_[bucket / kShardBuckets]);
    const size_t end = std::min<size_t>(out.size(), i + kShardBuckets - bucket % kShardBuckets);
    for (uint32_t at = bucket % kShardBuckets; i < end; ++i, ++at) out[i] = shard->Digest(at);
  }
}

void KeyIndex::AddStats(StoreStats* stats) const {
  stats->index_bytes += sizeof(*this) + slots_.memory_bytes() + order_.memory_bytes();
  stats->index_bytes += names_.memory_bytes();
  stats->key_bytes += order_.memory_bytes();
  stats->cache_limit += budget_.limit();
  stats->tombstones += tombstones_.records.load(std::memory_order_relaxed);
  uint64_t used_pool_bytes = 0;
  for (const auto& one : shards_) {
    const Locked shard(*one);
    const KeyShard::Sums& sums = shard->sums();
    stats->keys += sums.live_keys;
    stats->corrupt_keys += sums.corrupt_keys;
    stats->uncached_keys += sums.uncached_keys;
    stats->highest_position = std::max(stats->highest_position, sums.highest_position);
    stats->cache_hits += sums.hits;
    stats->cache_misses += sums.misses;
    stats->cache_bytes += shard->cache().bytes();
    stats->key_bytes += sums.key_bytes;
    stats->idle_bytes += shard->cache().arena().heap_bytes();
    used_pool_bytes += shard->pool_bytes();
    stats->index_bytes += HeapBytes(sizeof(LockedShard)) + shard->index_bytes();
    for (size_t word = 0; word < sums.classes_seen.size(); ++word) {
      for (uint64_t bits = sums.classes_seen[word]; bits != 0; bits &= bits - 1) {
        const size_t header_class = word * 64 + static_cast<size_t>(std::countr_zero(bits));
        stats->keys_by_class[header_class] += sums.by_class[header_class];
      }
    }
  }
  stats->idle_bytes += std::max(pages_.memory_bytes(), used_pool_bytes) - used_pool_bytes;
}

}  // namespace plogdb
