// One run of a volume, from its composition until it is durable. It holds the units (batch_unit.h), and decides which
// of their operations are written, and with which fields (D5, D13).
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "format/extent_history.h"
#include "format/run_builder.h"
#include "index/key_index.h"
#include "space/extent_map.h"
#include "write/batch_unit.h"
#include "write/run_keys.h"
#include "write/summary_writer.h"

namespace plogdb {

// The record that an operation writes, without its value.
Record RecordOf(const BatchUnit& unit, const UnitOp& op);

// Not thread-safe.
struct Run {
  RunBuilder builder;
  std::vector<BatchUnit> units;
  RunKeys keys;
  uint32_t records = 0;
  uint32_t lsns = 0;  // records with a new LSN: all but merge's copies
  uint64_t copied_records = 0;
  uint64_t copied_bytes = 0;
  uint64_t filling_records = 0;  // copies that take the place of padding
  uint64_t summary_bytes = 0;    // upper bound
  SpaceNeed echo_need;           // reserved for blocks that contain only echoes
  FoundRun found;                // as recovery would find it
  uint64_t generation = 0;
  bool first_of_generation = false;
  uint32_t free_blocks_after = 0;  // in the extent
  uint64_t directory_bytes_after = 0;
  std::span<const uint8_t> bytes;
  uint64_t offset = 0;  // in the volume
  uint64_t started_us = 0;
  std::string refusal;  // why the run must not be written, or empty (D40)

  // Decides which operations are written, in order, and counts them. `previous` is the run that is still being written,
  // or null: the index does not show its changes yet. `has_hidden`: the volume can hold records that the index does not
  // know, so deletions of absent keys are written, too.
  void Resolve(const KeyIndex& index, bool has_hidden, Run* previous);
  // Adds copies that fit into the last block of a resolved run, and resolves them too.
  void AddFilling(BatchUnit copies, const KeyIndex& index, Run* previous);
  // Returns the size of the records in the stream, and sets summary_bytes.
  uint64_t CountRecordBytes();
  // Appends the records to the stream, and their entries to the directory for the next run.
  void AppendRecords(uint64_t first_lsn, std::vector<uint8_t>* directory);
  // Updates the index and the extent map. The run must be durable. Returns true when an extent became free.
  bool Apply(KeyIndex* index, const VolumeParts& volume, SummaryWriter* summaries);
};

}  // namespace plogdb
