// A record as the parts of the engine exchange it. Whether a record is current depends only on its fields, never on its
// place on the disk (D5).
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "format/format.h"
#include "include/value_ref.h"

namespace plogdb {

// The place of a record: block in the volume, and offset in the payload of that block.
struct RecordPlace {
  uint32_t block = 0;
  uint16_t offset = 0;

  bool operator==(const RecordPlace&) const = default;
};

// Decides which of two copies of a record is in the newer generation. Only recovery needs it; later, each record has
// one known place.
class PlaceOrder {
 public:
  virtual ~PlaceOrder() = default;
  // Returns false for equal places.
  virtual bool Later(RecordPlace a, RecordPlace b) const = 0;
};

// What the engine knows of a record on the disk, apart from its key.
struct StoredRecord {
  uint64_t lsn = 0;
  uint64_t position = 0;
  uint64_t lowest_retained = 0;  // the position or one below
  RecordPlace place{};
  bool corrupt = false;  // damaged; only key and position are known
  uint32_t value_bytes = 0;
  uint32_t head_bytes = 0;   // length on disk before the key; 0 for records known from metadata only
  uint32_t payload_crc = 0;  // of key and value
  std::array<uint8_t, kCallerHeaderBytes> header{};
};

struct Record : StoredRecord {
  RecordKind kind = RecordKind::kPut;
  uint64_t erased_below = 0;  // records of the key with a lower LSN are erased by a deletion (D13)
  std::string_view key{};
  ValueRef value{};
};

// Length of a record on disk.
inline uint64_t RecordBytes(size_t head_bytes, size_t key_bytes, uint64_t value_bytes) {
  return head_bytes + key_bytes + value_bytes;
}
// Upper bound for the length on disk.
inline uint64_t RecordBound(size_t key_bytes, uint64_t value_bytes) {
  return RecordBytes(kMaxRecordHeadBytes, key_bytes, value_bytes);
}
inline uint64_t RecordBytes(const Record& record) {
  return RecordBytes(record.head_bytes, record.key.size(), record.value_bytes);
}

// The sums of some records. They wrap around, so a tally can also hold a difference.
struct RecordTally {
  uint64_t count = 0;
  uint64_t head_bytes = 0;
  uint64_t key_bytes = 0;
  uint64_t value_bytes = 0;

  uint64_t bytes() const { return RecordBytes(head_bytes, key_bytes, value_bytes); }
  bool Contains(const RecordTally& part) const {
    return count >= part.count && head_bytes >= part.head_bytes && key_bytes >= part.key_bytes &&
           value_bytes >= part.value_bytes;
  }
  void operator+=(const RecordTally& more) {
    *this = {count + more.count, head_bytes + more.head_bytes, key_bytes + more.key_bytes,
             value_bytes + more.value_bytes};
  }
  void operator-=(const RecordTally& less) {
    *this = {count - less.count, head_bytes - less.head_bytes, key_bytes - less.key_bytes,
             value_bytes - less.value_bytes};
  }
  bool operator==(const RecordTally&) const = default;
};

inline RecordTally TallyOf(size_t head_bytes, size_t key_bytes, uint64_t value_bytes) {
  return {1, head_bytes, key_bytes, value_bytes};
}
inline RecordTally TallyOf(const Record& record) {
  return TallyOf(record.head_bytes, record.key.size(), record.value_bytes);
}

}  // namespace plogdb
