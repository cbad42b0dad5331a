// A unit is written in one run of one volume (D6). It is either a part of a batch or a group of records that merge
// copies. All operations of a batch on one key are in the same unit. A unit of copies can be split into two units.
#pragma once

#include <cstddef>
#include <cstdint>
#include <iterator>
#include <memory>
#include <span>
#include <vector>

#include "format/record.h"
#include "format/run_builder.h"
#include "format/summary.h"
#include "include/store.h"
#include "space/extent_map.h"

namespace plogdb {

struct BatchState;

// Only merge uses the last two kinds. kCopy moves a live record unchanged. kRewrite writes a record with its updated
// header, which drops the superseded record below it (D5).
enum class UnitOpKind : uint8_t { kPut, kUpdateHeader, kDrop, kCopy, kRewrite };

// One operation. A copy keeps its LSN, all other records get a new one.
struct UnitOp : StoredRecord {
  UnitOpKind kind = UnitOpKind::kPut;
  RecordKind record = RecordKind::kPut;
  bool decided = false;  // header update: the record below its position is superseded
  bool written = false;  // set by the writer
  uint32_t key_at = 0;   // offset in the unit's keys
  uint32_t key_bytes = 0;
  // If the same run deletes the key: 1 + the index of that deletion among the run's new LSNs. Otherwise 0.
  uint32_t erased_in_run = 0;
  uint64_t through = UINT64_MAX;  // kDrop: it has no effect if the key has a record above this position (D41)
  RecordPlace from;               // kCopy, kRewrite: the old place
  uint64_t hash = 0;
  uint64_t erased_below = 0;
  uint64_t replaces = 0;  // kRewrite: the old LSN
  ValueRef value;
};

// Upper bounds for what records need, in bytes.
struct RunSize {
  uint64_t stream = 0;     // of their run
  uint64_t directory = 0;  // of their directory entries, which the next run contains
  uint64_t summary = 0;    // their share of the extent's summary

  void AddRecord(size_t key_bytes, uint64_t value_bytes) {
    stream += RecordBound(key_bytes, value_bytes);
    directory += DirectoryEntryBound(key_bytes);
    summary += SummaryEntryBound(key_bytes);
  }
  RunSize operator+(const RunSize& more) const {
    return {stream + more.stream, directory + more.directory, summary + more.summary};
  }
  RunSize operator-(const RunSize& less) const {
    return {stream - less.stream, directory - less.directory, summary - less.summary};
  }
};

struct BatchUnit {
  std::shared_ptr<BatchState> batch;  // null for merge's copies
  std::vector<UnitOp> ops;
  std::vector<uint8_t> keys;  // of all operations
  RunSize size;               // of the records that it writes
  uint64_t number = 0;        // by order of submission to the volume; 0 for merge's copies
  SpaceNeed need;             // reserved
  // Memory for the short values of puts, and how much of it is used. The writer mostly copies these values over older
  // ones in the cache, and an allocation that another thread frees costs more than that.
  ValueRef short_values;
  size_t short_bytes = 0;

  std::span<const uint8_t> KeyOf(const UnitOp& op) const { return std::span(keys).subspan(op.key_at, op.key_bytes); }

  // Appends an operation. The caller sets the other fields.
  UnitOp* Add(UnitOpKind kind, std::span<const uint8_t> key, uint64_t hash) {
    UnitOp& op = ops.emplace_back();
    op.kind = kind;
    op.hash = hash;
    op.key_at = static_cast<uint32_t>(keys.size());
    op.key_bytes = static_cast<uint32_t>(key.size());
    keys.insert(keys.end(), key.begin(), key.end());
    return &op;
  }

  // Moves the first `count` copies into a new unit. The reserved space stays with this unit, which ends later.
  BatchUnit SplitOff(size_t count) {
    BatchUnit first;
    first.need.units = 0;
    first.keys.assign(keys.begin(), keys.begin() + ops[count].key_at);
    const auto end = ops.begin() + static_cast<std::ptrdiff_t>(count);
    first.ops.assign(std::make_move_iterator(ops.begin()), std::make_move_iterator(end));
    ops.erase(ops.begin(), end);
    for (const UnitOp& op : first.ops) first.size.AddRecord(op.key_bytes, op.value.size());
    size = size - first.size;
    return first;
  }

  // False if it contains only header updates.
  bool writes() const { return size.stream > 0; }

  // Returns the space that the unit takes in the worst case, with its entries in the extent's summary.
  SpaceNeed Need(SpaceClass space_class) const {
    const uint64_t blocks = BlocksForStream(size.stream + size.directory) + 1;
    const uint64_t with_summary = blocks + BlocksForStream(size.summary) + 1;
    return {blocks, with_summary, size.directory, size.summary, 1, space_class};
  }
};

}  // namespace plogdb
