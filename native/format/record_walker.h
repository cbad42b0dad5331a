// Finds the records in the blocks of an extent, in order. Merge and scrub use it and compare the records with the
// index. It never holds the whole extent: an incomplete record is kept until the next block completes it. Recovery
// reads extents with extent_scan.h, because a crash can leave incomplete runs.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "format/format.h"
#include "format/record.h"
#include "format/run_parser.h"

namespace plogdb {

// Not thread-safe.
class RecordWalker {
 public:
  explicit RecordWalker(const VolumePlace& volume) : volume_(volume) {}

  // Takes block `number`, which follows the previous one. Calls visit(ParsedRecord) for each record that ends in it,
  // damaged ones included. An invalid block yields no records (D16).
  template <typename Visit>
  void Take(uint32_t number, std::span<const uint8_t> block, Visit visit) {
    const auto header = ReadBlockHeader(block, volume_, number);
    if (!header) return Forget();
    Continue(*header, number, block.subspan(sizeof(BlockHeader), header->payload_bytes));
    while (at_ < stream_.size()) {
      auto record = ParseRecord(stream_, at_);
      if (!record || !record->whole) break;
      record->place = PlaceOf(at_);
      visit(*record);
      at_ = record->end();
    }
    Drop();
  }

  void Forget();

 private:
  void Continue(const BlockHeader& header, uint32_t number, std::span<const uint8_t> payload);
  void Drop();
  RecordPlace PlaceOf(uint64_t at) const {
    const uint64_t from_block = at + first_offset_;
    return {first_block_ + static_cast<uint32_t>(from_block / kPayloadBytes),
            static_cast<uint16_t>(from_block % kPayloadBytes)};
  }

  const VolumePlace volume_;
  std::vector<uint8_t> stream_;  // of one run, from the first incomplete record on
  uint64_t at_ = 0;
  uint32_t first_block_ = 0;   // block in which stream_ begins
  uint64_t first_offset_ = 0;  // in that block's payload
  bool within_ = false;        // stream_ contains the beginning of a record
  uint64_t last_id_ = 0;
};

}  // namespace plogdb
