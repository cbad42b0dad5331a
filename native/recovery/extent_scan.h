// Scans the blocks of one extent. It finds the present generation, the complete runs, and damaged places that held
// acknowledged data, with all keys that are still known (D17). References from other extents and volumes are inputs.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/align.h"
#include "format/extent_history.h"
#include "format/format.h"
#include "format/record.h"
#include "format/run_parser.h"

namespace plogdb {

// The range excludes block `to`.
struct BlockRange {
  uint32_t from;
  uint32_t to;
};

// Returns the parts of `ranges` outside of all `removed` ones.
std::vector<BlockRange> Without(std::span<const BlockRange> ranges, std::vector<BlockRange> removed);

// A record from a damaged run, or one known from metadata only (a directory entry). It owns its key.
struct SalvagedRecord {
  Record record;  // record.key points into the string below
  std::string key;
};

struct Damage {
  uint64_t places = 0;              // damaged areas that held acknowledged data
  std::vector<BlockRange> unknown;  // parts of these areas whose keys are not all known
  std::vector<BlockRange> unread;   // the blocks of `unknown` in which the unknown records can begin
  std::vector<SalvagedRecord> salvaged;
};

// Not thread-safe.
class ExtentScan {
 public:
  // `bytes` are the blocks read, from the first data block on. Those of earlier generations are ignored.
  ExtentScan(const ExtentPlace& place, std::span<const uint8_t> bytes, uint64_t least_generation = 0);

  uint64_t generation() const { return generation_; }  // 0 = no valid block
  uint64_t max_id() const { return max_id_; }
  uint32_t end() const { return end_; }  // first block after the last complete run
  const std::vector<FoundRun>& runs() const { return runs_; }
  // Reference to the run before the extent's first one, in another extent. Unknown if the head of the first run is
  // damaged.
  const std::optional<ReferencedRun>& before() const { return before_; }
  // First block after everything written in the present generation. It exceeds end() after an unfinished write.
  uint32_t written_end() const;
  // A run is written only when all earlier ones are durable (D3). So one valid block of an incomplete run proves the
  // runs before it. If some of those lie after end(), this returns a reference to their last block.
  std::optional<RunReference> ProvenTail() const;

  // Calls visit(ParsedRecord) for every record of the complete runs.
  template <typename Visit>
  void ForEachRecord(Visit visit) {
    for (const FoundRun& run : runs_) {
      GatherStream(run.reference.block, run.reference.blocks);
      const auto view = ParseRunHead(stream_, volume_.count);
      if (!view) continue;
      for (uint64_t at = view->records_at; at < stream_.size();) {
        auto record = ParseRecord(stream_, at);
        if (!record || !record->whole) break;
        record->place = PlaceOf(run.reference.block, at);
        visit(*record);
        at = record->end();
      }
    }
  }

  // If `elsewhere` is empty, finds the damage before end(). Otherwise finds the damage after end(), using the
  // references in `elsewhere`. They must name runs of the extent's present generation.
  Damage FindDamage(std::span<const ReferencedRun> elsewhere);

  static RecordPlace PlaceOf(uint32_t first_block, uint64_t stream_offset) {
    return {first_block + static_cast<uint32_t>(stream_offset / kPayloadBytes),
            static_cast<uint16_t>(stream_offset % kPayloadBytes)};
  }

 private:
  struct Area {
    uint32_t start;
    uint32_t end;
    uint64_t above_id = 0;  // blocks up to this id are leftovers of an unfinished write
  };

  struct Salvaged {
    std::vector<SalvagedRecord> records;
    std::vector<BlockRange> runs;    // whose keys are all known
    std::vector<BlockRange> blocks;  // in which only salvaged records begin
  };

  bool Valid(uint32_t block) const;
  const BlockHeader& HeaderOf(uint32_t block) const { return *headers_[block - first_block_]; }
  bool Follows(uint32_t block, const BlockHeader& first, uint32_t index) const;
  void FindRuns();
  bool TakeRun(uint32_t block);
  void GatherStream(uint32_t block, uint32_t blocks);
  std::optional<RunView> GatherHead(uint32_t block, uint32_t blocks);
  void AddReferenced(const RunView& view);
  void AddReferenceAt(uint32_t block);
  uint32_t EndOfStretch(uint32_t block, uint32_t stop) const;
  Salvaged Salvage(const Area& area);
  void SalvageStretch(uint32_t block, uint32_t end, Salvaged* salvaged);
  void Explain(const Area& area, std::span<const ReferencedRun> elsewhere, Damage* damage);

  const VolumePlace volume_;
  const uint32_t first_block_;  // of the extent's data
  const std::span<const uint8_t> bytes_;
  std::vector<std::optional<BlockHeader>> headers_;
  std::vector<FoundRun> runs_;
  std::vector<ReferencedRun> referenced_;  // references between runs of this extent
  std::optional<ReferencedRun> before_;
  AlignedBuffer gathered_;
  std::span<const uint8_t> stream_;  // joined payloads, in gathered_
  uint64_t generation_;
  uint64_t max_id_ = 0;
  uint32_t end_;
};

}  // namespace plogdb
