// Walks over the index for bulk work: the places of records (D30), and the flag "chosen" of a replica's records (D32).
#include <algorithm>
#include <string>
#include <vector>

#include "store/store_impl.h"

namespace plogdb {

uint64_t StoreImpl::ListPlaces(uint64_t cursor, uint64_t until, size_t limit, uint8_t header_class,
                               std::vector<uint64_t>* out) const {
  uint64_t last = UINT64_MAX;
  return index_.Walk(cursor, until, limit, [&](const KeyEntry& entry) {
    if (entry.slots == 0) return true;
    const Slot& top = entry.slot[entry.slots - 1];
    const uint64_t handle = entry.hash >> kUnusedBits;
    if ((header_class == 0 || top.header[0] == header_class) && std::exchange(last, handle) != handle)
      out->insert(out->end(), {handle, top.place.block});
    return true;
  });
}

void StoreImpl::VisitHandles(std::span<const uint64_t> handles, KeyVisitor visit, void* context) const {
  for (const uint64_t handle : handles) {
    const uint64_t cursor = handle << kUnusedBits;
    (void)index_.Iterate(cursor, cursor + 1, 1, visit, context);
  }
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
  KeyList keys;
  std::vector<uint64_t> lsns;
  const uint64_t next = index_.VisitSome(cursor, limit, [&](const KeyEntry& entry) {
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
  return next;
}

}  // namespace plogdb
