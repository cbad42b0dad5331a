// Fields are packed with stores of 8 bytes, which is faster than exact lengths. The next field overwrites the excess.
#include "index/entry_codec.h"

#include <algorithm>
#include <bit>
#include <type_traits>
#include <utility>

#include "base/assert.h"
#include "base/mutant.h"

namespace plogdb {
namespace {

constexpr uint8_t kSlots = 3;
constexpr uint8_t kTombstone = 4;
constexpr uint8_t kTombstoneCorrupt = 8;
constexpr uint8_t kErasedBelow = 16;

// In the flags of a slot, bits 0 to 2 encode the width of the position. Bits 3 and 4 hold the width of the value's
// length, minus one. Bits 5 and 6 encode the width of the LSN.
constexpr unsigned kValueWidthShift = 3;
constexpr unsigned kLsnWidthShift = 5;
constexpr uint16_t kRetainsBelow = 1 << 7;
constexpr uint16_t kCorrupt = 1 << 8;
constexpr uint16_t kDecided = 1 << 9;
constexpr uint16_t kPayloadCrc = 1 << 10;
constexpr uint16_t kCached = 1 << 11;
constexpr uint16_t kHidden = 1 << 12;
constexpr uint16_t kMasked = 1 << 13;

constexpr std::array<uint8_t, 4> kLsnWidths = {4, 5, 6, 8};
constexpr unsigned LsnWidth(uint64_t control) { return kLsnWidths[control >> kLsnWidthShift & 3]; }
constexpr unsigned ValueWidth(uint64_t control) { return (control >> kValueWidthShift & 3) + 1; }

constexpr std::array<uint8_t, 8> kPositionWidths = {0, 1, 2, 3, 4, 6, 8, 0};
constexpr unsigned kOneBelow = 7;  // the position is one below that of the next slot

constexpr unsigned WidthOf(uint64_t value) { return (static_cast<unsigned>(std::bit_width(value)) + 7) / 8; }

unsigned PositionCode(uint64_t position) {
  unsigned code = 0;
  while (kPositionWidths[code] < WidthOf(position)) ++code;
  return code;
}

void Put(uint64_t value, unsigned width, uint8_t** at) {
  std::memcpy(*at, &value, sizeof(value));
  *at += width;
}

uint64_t Get(unsigned width, const uint8_t** at) {
  uint64_t value;
  std::memcpy(&value, *at, sizeof(value));
  *at += width;
  if (width == 8) return value;
  return value & ((uint64_t{1} << (8 * width)) - 1);
}

using HeaderBytes = std::array<uint8_t, kCallerHeaderBytes>;

// Bit i is set if byte i is not zero.
uint64_t MaskOf(const HeaderBytes& header) {
  constexpr uint64_t kLowBits = 0x7f7f'7f7f'7f7f'7f7f;
  constexpr uint64_t kGather = 0x0002'0408'1020'4081;  // moves the high bits of all bytes into the highest byte
  uint64_t mask = 0;
  for (size_t at = 0; at < header.size(); at += 8) {
    uint64_t word;
    std::memcpy(&word, &header[at], sizeof(word));
    const uint64_t high_bits = (((word & kLowBits) + kLowBits) | word) & ~kLowBits;
    mask |= (high_bits * kGather >> 56) << at;
  }
  return mask;
}

// Returns kMasked or 0.
unsigned PutHeader(const HeaderBytes& header, uint8_t** at) {
  const uint64_t mask = MaskOf(header);
  const auto trimmed_bytes = static_cast<int>(std::bit_width(mask));
  if (trimmed_bytes <= 8 || trimmed_bytes <= 8 + std::popcount(mask)) {
    std::memcpy(*at, header.data(), header.size());  // the next field overwrites the excess
    *at += trimmed_bytes;
    return 0;
  }
  Put(mask, 8, at);
  uint8_t* to = *at;
  for (uint64_t left = mask; left != 0; left &= left - 1) *to++ = header[static_cast<size_t>(std::countr_zero(left))];
  *at = to;
  return kMasked;
}

// Unpacks the first bytes of a header. `head` has the first four bytes of the slot.
template <size_t kBytes>
void GetHeader(uint64_t head, const uint8_t* from, std::array<uint8_t, kBytes>* header) {
  header->fill(0);
  if ((head & kMasked) == 0) {
    std::copy_n(from, std::min<size_t>(head >> 16 & 0xff, kBytes), header->data());
    return;
  }
  for (uint64_t left = Get(8, &from) & UINT64_MAX >> (64 - kBytes); left != 0; left &= left - 1)
    (*header)[static_cast<size_t>(std::countr_zero(left))] = *from++;
}

// Packs a slot, or a record as the slot that it would become. A record has neither a decided bit nor a cached value.
template <typename RecordLike>
void PutSlot(const RecordLike& slot, const Slot* next, bool payload_crc, uint8_t** at) {
  constexpr bool kIsSlot = std::is_same_v<RecordLike, Slot>;
  PLOGDB_ASSERT(slot.position - slot.lowest_retained <= 1, "D5");
  PLOGDB_ASSERT(slot.head_bytes <= kMaxRecordHeadBytes, "D4");
  const bool one_below = next != nullptr && next->position - slot.position == 1;
  const unsigned code = one_below ? kOneBelow : PositionCode(slot.position);
  const unsigned value_width = slot.value_bytes == 0 ? 1 : WidthOf(slot.value_bytes);
  const unsigned lsn_code = std::clamp(WidthOf(slot.lsn), 4u, 7u) - 4;
  unsigned control = code | (value_width - 1) << kValueWidthShift | lsn_code << kLsnWidthShift;
  if (slot.lowest_retained != slot.position) control |= kRetainsBelow;
  if (slot.corrupt) control |= kCorrupt;
  if constexpr (kIsSlot) {
    if (slot.decided) control |= kDecided;
    if (slot.hidden) control |= kHidden;
    if (slot.cached != 0) control |= kCached;
  }
  if (payload_crc) control |= kPayloadCrc;
  uint8_t* const begin = std::exchange(*at, *at + 4);
  Put(slot.position, kPositionWidths[code], at);
  Put(slot.lsn, LsnWidth(control), at);
  Put(slot.place.block | uint64_t{slot.place.offset} << 32, 6, at);
  Put(slot.value_bytes, value_width, at);
  if (payload_crc) Put(slot.payload_crc, 4, at);
  if constexpr (kIsSlot) {
    if (slot.cached != 0) Put(slot.cached, sizeof(CacheRef), at);
  }
  const uint8_t* const header = *at;
  control |= PutHeader(slot.header, at);
  const uint32_t head = control | static_cast<uint32_t>(*at - header) << 16 | slot.head_bytes << 24;
  std::memcpy(begin, &head, sizeof(head));
}

// Returns true if the position is not stored, because it is one below that of the next slot.
bool GetSlot(const uint8_t** at, Slot* slot) {
  const uint64_t head = Get(4, at);
  const auto control = static_cast<uint16_t>(head);
  const unsigned code = control & 7;
  slot->head_bytes = static_cast<uint32_t>(head >> 24);
  slot->corrupt = (control & kCorrupt) != 0;
  slot->decided = (control & kDecided) != 0;
  slot->hidden = (control & kHidden) != 0;
  slot->position = Get(kPositionWidths[code], at);
  slot->lowest_retained = slot->position - ((control & kRetainsBelow) != 0 ? 1 : 0);
  slot->lsn = Get(LsnWidth(control), at);
  const uint64_t place = Get(6, at);
  slot->place = {static_cast<uint32_t>(place), static_cast<uint16_t>(place >> 32)};
  slot->value_bytes = static_cast<uint32_t>(Get(ValueWidth(control), at));
  slot->payload_crc = (control & kPayloadCrc) != 0 ? static_cast<uint32_t>(Get(4, at)) : 0;
  slot->cached = (control & kCached) != 0 ? static_cast<CacheRef>(Get(sizeof(CacheRef), at)) : 0;
  GetHeader(head, *at, &slot->header);
  *at += head >> 16 & 0xff;
  return code == kOneBelow;
}

}  // namespace

static_assert(std::endian::native == std::endian::little);

void PackedEntry::WriteAround(uint8_t* item) const {
  const auto length = static_cast<uint16_t>(key_bytes);
  item[0] = flags;
  std::memcpy(item + 1, &length, sizeof(length));
  std::memcpy(item + kEntryKeyOffset + key_bytes, tail.data(), tail_bytes);
}

void PackEntry(const KeyEntry& entry, bool payload_crc, PackedEntry* out) {
  PLOGDB_ASSERT(entry.key.size() <= UINT16_MAX && entry.slots <= 2, "D5");
  uint8_t* at = out->tail.data();
  out->flags = static_cast<uint8_t>(entry.slots);
  out->key_bytes = entry.key.size();
  if (entry.erased_below != 0) {
    out->flags |= kErasedBelow;
    Put(entry.erased_below, 8, &at);
  }
  if (entry.tombstone) {
    out->flags |= kTombstone;
    if (entry.tombstone_corrupt) out->flags |= kTombstoneCorrupt;
    const RecordPlace place = entry.tombstone_place;
    Put(place.block | uint64_t{place.offset} << 32 | uint64_t{entry.tombstone_head_bytes} << 48, 7, &at);
  }
  for (uint32_t i = 0; i < entry.slots; ++i) {
    PutSlot(entry.slot[i], i + 1 < entry.slots ? &entry.slot[i + 1] : nullptr, payload_crc, &at);
  }
  out->tail_bytes = static_cast<size_t>(at - out->tail.data());
}

size_t PackAlone(const Record& record, bool payload_crc, uint8_t* to) {
  PLOGDB_ASSERT(record.key.size() <= UINT16_MAX, "D4");
  const bool drop = record.kind == RecordKind::kDrop;
  if (drop && (record.lsn == 0 || MutantOn(Mutant::kTombstoneDroppedEarly))) return 0;
  const uint64_t erased_below = drop ? record.lsn : record.erased_below;
  const auto key_bytes = static_cast<uint16_t>(record.key.size());
  to[0] = static_cast<uint8_t>((drop ? kTombstone : 1) | (drop && record.corrupt ? kTombstoneCorrupt : 0) |
                               (erased_below != 0 ? kErasedBelow : 0));
  std::memcpy(to + 1, &key_bytes, sizeof(key_bytes));
  std::memcpy(to + kEntryKeyOffset, record.key.data(), key_bytes);
  uint8_t* at = to + kEntryKeyOffset + key_bytes;
  if (erased_below != 0) Put(erased_below, 8, &at);
  if (drop) {
    Put(record.place.block | uint64_t{record.place.offset} << 32 | uint64_t{record.head_bytes} << 48, 7, &at);
  } else {
    PutSlot(record, nullptr, payload_crc, &at);
  }
  return static_cast<size_t>(at - to);
}

NewestPeek PeekNewest(const uint8_t* item) {
  const uint8_t flags = item[0];
  const uint8_t* at = item + kEntryKeyOffset + KeyOfItem(item).size();
  NewestPeek peek;
  peek.corrupt = (flags & kTombstoneCorrupt) != 0;
  if ((flags & kErasedBelow) != 0) at += 8;
  if ((flags & kTombstone) != 0) at += 7;
  for (unsigned left = flags & kSlots; left > 0; --left) {
    const uint64_t head = Get(4, &at);
    peek.present = true;
    peek.corrupt |= (head & kCorrupt) != 0;
    at += kPositionWidths[head & 7] + LsnWidth(head) + 6;
    peek.cached.bytes = static_cast<uint32_t>(Get(ValueWidth(head), &at));
    if ((head & kPayloadCrc) != 0) at += 4;
    peek.cached.ref = (head & kCached) != 0 ? static_cast<CacheRef>(Get(sizeof(CacheRef), &at)) : 0;
    at += head >> 16 & 0xff;
  }
  return peek;
}

uint32_t PeekDeadline(const uint8_t* item) {
  const uint8_t flags = item[0];
  const uint8_t* at = item + kEntryKeyOffset + KeyOfItem(item).size();
  if ((flags & kErasedBelow) != 0) at += 8;
  if ((flags & kTombstone) != 0) at += 7;
  uint32_t deadline = kNoDeadline;
  uint64_t newest = 0;
  for (unsigned left = flags & kSlots; left > 0; --left) {
    const uint64_t head = Get(4, &at);
    at += kPositionWidths[head & 7];
    const uint64_t lsn = Get(LsnWidth(head), &at);
    at += 6 + ValueWidth(head);
    if ((head & kPayloadCrc) != 0) at += 4;
    if ((head & kCached) != 0) at += sizeof(CacheRef);
    const size_t header_bytes = head >> 16 & 0xff;
    if (lsn >= newest) {
      std::array<uint8_t, kDeadlineOffset + sizeof(deadline)> front;
      GetHeader(head, at, &front);
      deadline = (head & kCorrupt) != 0 ? kNoDeadline : DeadlineOf(front.data());
      newest = lsn;
    }
    at += header_bytes;
  }
  return deadline;
}

size_t UnpackEntry(const uint8_t* item, KeyEntry* out) {
  out->key = KeyOfItem(item);
  const uint8_t flags = item[0];
  const uint8_t* at = item + kEntryKeyOffset + out->key.size();
  out->slots = flags & kSlots;
  out->tombstone = (flags & kTombstone) != 0;
  out->tombstone_corrupt = (flags & kTombstoneCorrupt) != 0;
  if ((flags & kErasedBelow) != 0) out->erased_below = Get(8, &at);
  if (out->tombstone) {
    const uint64_t tombstone = Get(7, &at);
    out->tombstone_place = {static_cast<uint32_t>(tombstone), static_cast<uint16_t>(tombstone >> 32)};
    out->tombstone_head_bytes = static_cast<uint32_t>(tombstone >> 48);
  }
  bool one_below = false;
  for (uint32_t i = 0; i < out->slots; ++i) one_below |= GetSlot(&at, &out->slot[i]);
  if (one_below) {
    Slot& lower = out->slot[0];
    const uint64_t retains_below = lower.position - lower.lowest_retained;
    lower.position = out->slot[1].position - 1;
    lower.lowest_retained = lower.position - retains_below;
  }
  return static_cast<size_t>(at - item);
}

}  // namespace plogdb
