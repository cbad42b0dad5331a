// The newest record of a key gives the lowest retained position. At that position and above, the record with the
// highest LSN is current (D5). Erased records are never current. A tombstone is current until a later record repeats
// its LSN in erased_below (D13). Of two copies of a record, an undamaged one wins, then the later one by PlaceOrder.
// Without a PlaceOrder, the copy at the lower address wins.
#include "index/key_entry.h"

#include "base/assert.h"
#include "base/mutant.h"
#include "include/store.h"

namespace plogdb {
namespace {

bool Lower(const RecordPlace& one, const RecordPlace& other) {
  return one.block != other.block ? one.block < other.block : one.offset < other.offset;
}

// Returns whether the new copy of a record replaces the old one.
bool Prefers(const Record& record, bool kept_corrupt, const RecordPlace& kept_place, const PlaceOrder* order) {
  if (record.corrupt != kept_corrupt) return kept_corrupt;
  return order == nullptr ? Lower(record.place, kept_place) : order->Later(record.place, kept_place);
}

}  // namespace

bool KeyEntry::corrupt() const {
  if (tombstone && tombstone_corrupt) return true;
  for (uint32_t i = 0; i < slots; ++i) {
    if (slot[i].corrupt) return true;
  }
  return false;
}

const Slot* KeyEntry::Newest() const {
  if (slots == 0) return nullptr;
  if (slots == 2 && slot[1].lsn > slot[0].lsn) return &slot[1];
  return &slot[0];
}

uint64_t KeyEntry::lowest_retained() const {
  const Slot* newest = Newest();
  return newest == nullptr ? 0 : newest->lowest_retained;
}

Slot* KeyEntry::Find(uint64_t position) {
  for (uint32_t i = 0; i < slots; ++i) {
    if (slot[i].position == position) return &slot[i];
  }
  return nullptr;
}

void KeyEntry::ReleaseSlot(uint32_t index, DeadRecords* dead) {
  PLOGDB_ASSERT(index < slots, "D5");
  dead->Add(slot[index].place, TallyOfSlot(slot[index]));
  ReleaseValue(&slot[index]);
  if (index == 0 && slots == 2) slot[0] = slot[1];
  --slots;
}

void KeyEntry::ReleaseValue(Slot* of) {
  if (of->cached != 0) released[released_count++] = of->value();
  of->cached = 0;
}

void KeyEntry::HideSuperseded() {
  if (!superseded().exists() || Newest() != &slot[1] || (slot[1].header[kFlagsOffset] & kChosenFlag) == 0) return;
  slot[0].hidden = true;
  slot[0].header.fill(0);
}

void KeyEntry::ReleaseTombstone(DeadRecords* dead) {
  PLOGDB_ASSERT(tombstone, "D13");
  dead->Add(tombstone_place, TallyOfTombstone());
  tombstone = false;
  tombstone_corrupt = false;
}

void KeyEntry::Insert(const Record& record) {
  PLOGDB_ASSERT(slots < 2, "D5");
  const uint32_t at = slots == 1 && slot[0].position > record.position ? 0 : slots;
  if (at < slots) slot[1] = slot[0];
  slot[at] = Slot{record};
  ++slots;
}

Record KeyEntry::OnlyRecord() const {
  PLOGDB_ASSERT(slots == (tombstone ? 0u : 1u), "D5");
  if (tombstone) return {TombstoneRecord(), RecordKind::kDrop, 0, key};
  return {slot[0], RecordKind::kPut, erased_below, key};
}

bool KeyEntry::ApplyDrop(const Record& record, DeadRecords* dead, const PlaceOrder* order) {
  const bool twin = tombstone && record.lsn == erased_below;
  if (record.lsn < erased_below || (record.lsn == erased_below && !twin)) {
    dead->Add(record.place, TallyOf(record));
    return false;
  }
  if (twin && !Prefers(record, tombstone_corrupt, tombstone_place, order)) {
    dead->Add(record.place, TallyOf(record), true);
    return false;
  }
  Erase(record.lsn, dead);
  if (tombstone) ReleaseTombstone(dead);
  if (twin) dead->record[dead->count - 1].twin = true;
  // A later record repeats the deletion's LSN, so this tombstone is obsolete.
  if (slots > 0 || MutantOn(Mutant::kTombstoneDroppedEarly)) {
    dead->Add(record.place, TallyOf(record));
    return false;
  }
  tombstone = true;
  tombstone_corrupt = record.corrupt;
  tombstone_place = record.place;
  tombstone_head_bytes = record.head_bytes;
  return true;
}

// Removes the records that a deletion erased.
void KeyEntry::Erase(uint64_t below, DeadRecords* dead) {
  if (below <= erased_below) return;
  erased_below = below;
  for (uint32_t i = slots; i-- > 0;) {
    if (slot[i].lsn < below) ReleaseSlot(i, dead);
  }
}

// Handles the second copy of a record that merge has copied.
bool KeyEntry::ApplyTwin(const Record& record, Slot* same, DeadRecords* dead, const PlaceOrder* order) {
  if (!Prefers(record, same->corrupt, same->place, order)) {
    dead->Add(record.place, TallyOf(record), true);
    return false;
  }
  ReleaseSlot(static_cast<uint32_t>(same - slot.data()), dead);
  dead->record[dead->count - 1].twin = true;
  Insert(record);
  return true;
}

bool KeyEntry::Apply(const Record& record, DeadRecords* dead, const PlaceOrder* order) {
  if (record.kind == RecordKind::kDrop) return ApplyDrop(record, dead, order);
  if (record.lsn < erased_below) {
    dead->Add(record.place, TallyOf(record));
    return false;
  }
  Erase(record.erased_below, dead);
  if (tombstone) ReleaseTombstone(dead);
  const Slot* newest = Newest();
  Slot* same = Find(record.position);
  const bool by_place = MutantOn(Mutant::kRecoveryByPlace);
  if (same != nullptr && same->lsn == record.lsn && !by_place) return ApplyTwin(record, same, dead, order);
  const bool older = newest != nullptr && newest->lsn > record.lsn && !by_place;
  if (older && (record.position < newest->lowest_retained || (same != nullptr && same->lsn > record.lsn))) {
    dead->Add(record.place, TallyOf(record));
    return false;
  }
  const uint64_t lowest_retained = older ? newest->lowest_retained : record.lowest_retained;
  for (uint32_t i = slots; i-- > 0;) {
    if (slot[i].position < lowest_retained || slot[i].position == record.position) ReleaseSlot(i, dead);
  }
  if (slots == 2) {  // violates D5, but a disk can contain anything
    ReleaseSlot(0, dead);
  }
  Insert(record);
  return true;
}

}  // namespace plogdb
