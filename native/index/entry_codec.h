// The packed form of a key's entry in memory (D15). It is compact, because there may be a hundred million entries:
// fields have the width that their values need, rare fields are optional, and headers lose their zeros.
//
// An entry, with sizes in bytes and optional fields in brackets: flags (1), key bytes (2), key, [erased below (8)],
// [tombstone: block (4), offset (2), head bytes (1)], slots.
//
// A slot, which describes one current record: widths and flags (2), header bytes (1), head bytes (1), position (0 to
// 8), LSN (4 to 8), block (4), offset (2), value bytes (1 to 4), [payload CRC (4)], [cached value (4)], header.
//
// A header has the shorter of two forms: its bytes without the trailing zeros, or a mask (8) and the bytes that are not
// zero.
//
// This form is never written to a disk.
#pragma once

#include <array>
#include <cstdint>
#include <cstring>
#include <string_view>

#include "include/store.h"
#include "index/key_entry.h"

namespace plogdb {

// The deadline in a record's header (D24).
inline constexpr uint32_t kNoDeadline = UINT32_MAX;
inline uint32_t DeadlineOf(const uint8_t* header) {
  if (header[kHeaderFormatOffset] != kDeadlineFormat) return kNoDeadline;
  uint32_t deadline;
  std::memcpy(&deadline, header + kDeadlineOffset, sizeof(deadline));
  return deadline == 0 ? kNoDeadline : deadline;
}

inline constexpr size_t kEntryKeyOffset = 3;
// UnpackEntry may read this many bytes after an item, but ignores them.
inline constexpr size_t kEntryReadAhead = 8;

inline std::string_view KeyOfItem(const uint8_t* item) {
  uint16_t bytes;
  std::memcpy(&bytes, item + 1, sizeof(bytes));
  return {reinterpret_cast<const char*>(item + kEntryKeyOffset), bytes};
}

// The fields before and after the key. The key itself is copied only when the item moves.
struct PackedEntry {
  static constexpr size_t kMaxTailBytes = 15 + 2 * (4 + 8 + 8 + 6 + 4 + 4 + 8 + kCallerHeaderBytes);

  uint8_t flags = 0;
  size_t tail_bytes = 0;
  size_t key_bytes = 0;
  std::array<uint8_t, kMaxTailBytes + 8> tail;

  size_t size() const { return kEntryKeyOffset + key_bytes + tail_bytes; }
  void WriteAround(uint8_t* item) const;  // everything except the key
};

// `payload_crc` decides whether the slots contain their checksums.
void PackEntry(const KeyEntry& entry, bool payload_crc, PackedEntry* out);

// PackAlone may write this many bytes after the end of the item.
inline constexpr size_t kPackExcess = kCallerHeaderBytes + 8;
// Upper bound for the length that PackAlone returns.
inline constexpr size_t PackedBound(size_t key_bytes) {
  return kEntryKeyOffset + key_bytes + PackedEntry::kMaxTailBytes;
}
// Packs the entry of a key that has only this record, without a value. The result equals KeyEntry::Apply on an empty
// entry. Returns the item's length, or 0 if the record creates no entry.
size_t PackAlone(const Record& record, bool payload_crc, uint8_t* to);

// The fields that a read of the newest record needs, without unpacking the entry.
struct NewestPeek {
  bool present = false;
  bool corrupt = false;  // one of the key's records is damaged
  CachedValue cached;
};
NewestPeek PeekNewest(const uint8_t* item);

// The deadline of the newest record, kNoDeadline if there is none or if it is damaged.
uint32_t PeekDeadline(const uint8_t* item);

// Fills all fields except `hash` of a new entry. The key points into the item. Returns the item's length.
size_t UnpackEntry(const uint8_t* item, KeyEntry* out);

}  // namespace plogdb
