// Walks over the index for bulk work: the places of records (D30), the flag "chosen" of a replica's records (D32), and
// the sums of parts of buckets (D34).
#include <algorithm>
#include <string>
#include <vector>

#include "store/store_impl.h"

namespace plogdb {

uint64_t StoreImpl::ListPlaces(uint64_t cursor, uint64_t until, size_t limit, const PlaceQuery& query,
                               std::vector<uint64_t>* out) const {
  const auto select = [&](const KeyEntry& entry) {
    if (entry.slots == 0) return true;
    const Slot& top = entry.slot[entry.slots - 1];
    if (top.lsn < query.least_lsn || (query.header_class != 0 && top.header[0] != query.header_class)) return true;
    const size_t prefix = NamespaceBytes(entry.key);
    if (query.in_namespace.has_value() && *query.in_namespace != (prefix > 0)) return true;
    const uint32_t slot = SlotOfStoredKey(entry.key.substr(prefix));
    if (query.slots.empty() || query.slots[slot] != 0)
      out->insert(out->end(), {entry.hash >> kUnusedBits, top.place.block, slot});
    return true;
  };
  if (query.valueless_in == 0) return index_.Walk(cursor, until, limit, select);
  return index_.WalkValueless(cursor, until, limit, query.valueless_in, select);
}

void StoreImpl::VisitHandles(std::span<const uint64_t> handles, KeyVisitor visit, void* context) const {
  for (const uint64_t handle : handles) {
    const uint64_t cursor = handle << kUnusedBits;
    (void)index_.Iterate(cursor, cursor + 1, 1, visit, context);
  }
}

// Unlike a digest, a sum also covers keys without any entry, and is the same in every namespace.
void StoreImpl::SumParts(uint32_t bucket, const PartQuery& query, std::vector<uint64_t>* out) const {
  PLOGDB_ASSERT(bucket < kDigestBuckets && query.bits <= kMaxPartBits, "D34");
  const size_t parts = size_t{1} << query.bits;
  out->resize(out->size() + parts);
  const std::span<uint64_t> sums = std::span(*out).last(parts);
  const uint64_t until = bucket + 1 == kDigestBuckets ? kIterationEnd : uint64_t{bucket + 1} << 48;
  (void)index_.Walk(uint64_t{bucket} << 48, until, UINT64_MAX, [&](const KeyEntry& entry) {
    const size_t prefix = NamespaceBytes(entry.key);
    if ((prefix > 0) != query.in_namespace || entry.key[prefix] == kLocalPrefix) return true;
    uint64_t& sum = sums[entry.hash >> (48 - query.bits) & (parts - 1)];
    const Slot* newest = entry.Newest();
    if (entry.corrupt() || (newest != nullptr && !HasVote(newest->header, newest->position, query.least_loss)))
      sum |= 1;
    if (newest == nullptr) return true;
    const auto hash_of = [this](const Slot& slot) { return DigestRecordHash(slot, options_.digest_offset); };
    const Slot& top = entry.slot[entry.slots - 1];
    const Slot& slot = hash_of(top) != 0 ? top : entry.slot[0];
    sum += DigestOfRecord(entry.hash << kNamespaceBits, slot.position, std::max<uint64_t>(hash_of(slot), 1)) << 1;
    return true;
  });
}

uint64_t StoreImpl::ListUndecided(uint64_t cursor, size_t limit, std::vector<uint64_t>* out) const {
  return index_.VisitSome(cursor, limit, [out](const KeyEntry& entry) {
    // A damaged record can be readable again at the next opening.
    for (uint32_t i = 0; i < entry.slots; ++i) {
      if (entry.corrupt() || (i + 1 == entry.slots && IsUndecided(entry.slot[i].header)))
        out->push_back(entry.slot[i].lsn);
    }
  });
}

uint64_t StoreImpl::MarkChosen(uint64_t cursor, size_t limit, std::span<const uint64_t> bounds) {
  constexpr size_t kPortionKeys = 256;  // their names are copied, and may be long (D36)
  KeyList keys;
  std::vector<uint64_t> lsns;
  for (size_t done = 0; done < limit && cursor != kIterationEnd; done += kPortionKeys) {
    cursor = index_.VisitSome(cursor, std::min(kPortionKeys, limit - done), [&](const KeyEntry& entry) {
      if (entry.slots == 0) return;
      const Slot& top = entry.slot[entry.slots - 1];
      if (!IsUndecided(top.header) || (std::ranges::upper_bound(bounds, top.lsn) - bounds.begin()) % 2 == 0) return;
      keys.Add(entry.key);
      lsns.push_back(top.lsn);
    });
    for (size_t i = 0; i < keys.size(); ++i) {
      const uint64_t hash = KeyHash(AsBytes(keys[i]));
      index_.MarkChosen(keys[i], hash, lsns[i], volumes_[VolumeOfKey(hash, volumes_.size())]->extents.get());
    }
    keys.Clear();
    lsns.clear();
  }
  return cursor;
}

}  // namespace plogdb
