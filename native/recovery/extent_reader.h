// Loads one extent into memory (D17): from its summary if that is valid and of the present generation, otherwise by a
// scan. Records enter the index immediately, in any order; the rest is returned as an ExtentFinding. Recovery compares
// the findings of several extents.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "base/align.h"
#include "base/assert.h"
#include "format/echo.h"
#include "format/summary.h"
#include "include/block_device.h"
#include "index/key_index.h"
#include "recovery/extent_scan.h"
#include "recovery/key_loader.h"

namespace plogdb {

// The generations of all extents, each set before the extent's records are applied. Of two copies of a record, the one
// in the newer generation wins (D4). Callable from any thread.
class GenerationTable {
 public:
  explicit GenerationTable(const std::vector<VolumeParts>& volumes);

  // Relaxed accesses are enough. A thread sets the generation before it adds a record to the index, and the shard's
  // lock makes both visible to any thread that finds the record.
  void Set(uint32_t volume, uint32_t extent, uint64_t generation) {
    generations_[volume][extent].store(generation, std::memory_order_relaxed);
  }
  uint64_t Get(uint32_t volume, uint32_t extent) const {
    return generations_[volume][extent].load(std::memory_order_relaxed);
  }

 private:
  std::vector<std::vector<std::atomic<uint64_t>>> generations_;
};

class GenerationOrder : public PlaceOrder {
 public:
  GenerationOrder(const GenerationTable* generations, uint32_t volume, const Geometry* geometry)
      : generations_(generations), volume_(volume), geometry_(geometry) {}

  bool Later(RecordPlace a, RecordPlace b) const override {
    return generations_->Get(volume_, geometry_->extent_of(a.block)) >
           generations_->Get(volume_, geometry_->extent_of(b.block));
  }

 private:
  const GenerationTable* const generations_;
  const uint32_t volume_;
  const Geometry* const geometry_;
};

// Passes records to the index and counts the current ones. Each thread has its own. One thread can add a record and
// another one remove it, so only the sum over all threads is meaningful.
class RecordSink : public LoadObserver {
 public:
  RecordSink(KeyIndex* index, const std::vector<VolumeParts>* volumes, const GenerationTable* generations);

  // The record is guaranteed to be counted and indexed after the next Flush.
  void Apply(const Record& record);
  void Flush() { loader_.Flush(); }
  void DropTombstone(std::string_view key, uint64_t lsn);
  void Add(const RecordSink& other);

  // Apply ignores the tombstones up to these LSNs, of which there is one for each volume.
  void LeaveOutTombstones(std::vector<uint64_t> lsns) { swept_lsns_ = std::move(lsns); }
  uint64_t highest_left_out(uint32_t volume) const { return highest_left_out_[volume]; }

  uint64_t max_lsn() const { return max_lsn_; }
  const RecordTally& live(uint32_t volume, uint32_t extent) const {
    PLOGDB_ASSERT(loader_.empty(), "D17");
    return live_[volume][extent];
  }

  const PlaceOrder* OrderOf(uint64_t hash) const override { return &orders_[VolumeOfKey(hash, orders_.size())]; }
  void OnDead(uint64_t hash, const DeadRecords& dead) override;

 private:
  RecordTally& CountOf(uint32_t volume, RecordPlace place);

  KeyIndex* const index_;
  const std::vector<VolumeParts>* const volumes_;
  std::vector<GenerationOrder> orders_;         // by volume
  std::vector<std::vector<RecordTally>> live_;  // by volume and extent
  // The most recently used counter, because consecutive records are usually in one extent.
  RecordTally* last_live_ = nullptr;
  uint32_t last_volume_ = 0;
  uint32_t last_first_block_ = 0;
  uint32_t last_blocks_ = 0;
  KeyLoader loader_;
  uint64_t max_lsn_ = 0;
  std::vector<uint64_t> swept_lsns_;
  std::vector<uint64_t> highest_left_out_;
};

// The content of one extent, apart from the records that are already in the index.
struct ExtentFinding {
  uint64_t generation = 0;
  bool summarized = false;
  bool whole = false;       // read to its end
  uint32_t read_end = 0;    // first block that was not read
  uint32_t end = 0;         // first block after the last complete run
  bool touched = false;     // not all zeros
  bool unfinished = false;  // an unfinished write follows the last complete run
  bool damaged = false;
  bool tail_unreadable = false;     // the extent is not sealed, and has unreadable blocks after its last complete run
  BlockRange unreadable{0, 0};      // from the first to the last unreadable block
  std::vector<BlockRange> unknown;  // lost blocks whose keys are not all known
  std::vector<BlockRange> unread;   // the blocks of `unknown` in which the unknown records can begin
  std::vector<SalvagedRecord> salvaged;
  std::optional<RunReference> proven;  // see ExtentScan::ProvenTail
  ExtentHistory history;
  ExtentFill fill;
  std::optional<ReferencedRun> before;  // the run before the extent's first one, in another extent
  uint64_t max_id = 0;
  uint64_t max_lsn = 0;            // of all records, from a summary; 0 after a scan
  std::vector<uint64_t> lsns;      // of records above the watermark, for scans of stores with several volumes
  std::vector<uint8_t> directory;  // of the newest run
  uint32_t directory_entries = 0;
  std::unique_ptr<SummaryBuilder> summary;  // of a scanned extent without damage

  // Records that nothing is known about these blocks.
  void Lose(BlockRange blocks) {
    damaged = true;
    unknown.push_back(blocks);
    unread.push_back(blocks);
  }
};

// First and last block of an extent.
struct ExtentEnds {
  std::optional<BlockHeader> first;
  uint64_t watermark = 0;              // of the run that begins in the first block
  std::optional<SummaryView> summary;  // if the trailer is valid; of any generation

  bool has_own_summary() const {
    const bool begins = first && first->block_id == first->generation && first->index == 0;
    return begins && summary && first->generation == summary->generation;
  }
};

struct ReadContext {
  const std::vector<VolumeParts>* volumes = nullptr;
  GenerationTable* generations = nullptr;
  std::atomic<bool> unreadable{false};  // relaxed: read after all threads have ended
  bool force_scan = false;
  uint32_t reads_at_once = 1;  // for an extent that is read to its end
  // Counts the missing summaries of sealed extents that scans rebuild, to limit their memory. Relaxed, because an
  // approximate limit is enough.
  std::atomic<uint32_t> sealed_summaries{0};
};

// Not thread-safe.
class ExtentReader {
 public:
  ExtentReader(ReadContext* context, RecordSink* sink) : context_(context), sink_(sink) {}

  // Each sets only the fields of its block. With `next`, ReadLast also does ReadFirst for the following extent.
  void ReadFirst(uint32_t volume, uint32_t extent, ExtentEnds* ends);
  void ReadLast(uint32_t volume, uint32_t extent, ExtentEnds* ends, ExtentEnds* next);
  void FreeBuffer() { buffer_.Free(); }

  // Uses the summary if possible, otherwise scans the extent.
  ExtentFinding Read(uint32_t volume, uint32_t extent, const ExtentEnds& ends, bool whole);
  // Reads up to the first chunk of zeros, or to the end if `whole`. `least_generation` is the generation of the first
  // block if ReadFirst found one, otherwise 0.
  ExtentFinding Scan(uint32_t volume, uint32_t extent, bool whole, uint64_t least_generation = 0);

  // Finds lost runs after the last complete one. The references of other runs in `tail` show that they were durable.
  Damage ScanTail(uint32_t volume, uint32_t extent, uint64_t min_generation, std::span<const ReferencedRun> tail);

  // Reads the extent again, and visits the echoes in the blocks of `generation` (D27).
  void ForEachEcho(uint32_t volume, uint32_t extent, uint64_t generation,
                   const std::function<void(const Echo&)>& visit);

 private:
  ExtentPlace PlaceOf(uint32_t volume, uint32_t extent) const;
  bool ReadBlocks(uint32_t volume, uint32_t block, std::span<uint8_t> out);
  std::span<uint8_t> ReadExtent(uint32_t volume, uint32_t extent, bool whole);
  void ReadAround(uint32_t volume, uint32_t block, std::span<uint8_t> out) const;
  void NoteUnreadable(uint32_t volume, BlockSpan read);
  bool TailChanged(const ExtentPlace& place, const ExtentScan& scan, std::span<uint8_t> bytes);
  bool ApplySummary(const ExtentPlace& place, const SummaryView& view, ExtentFinding* found);
  void TakeRecords(const ExtentPlace& place, ExtentScan* scan, ExtentFinding* found);

  ReadContext* const context_;
  RecordSink* const sink_;
  AlignedBuffer buffer_;
  AlignedBuffer again_;
  BlockRange unreadable_{0, 0};  // in the extent read last, from the first to the last unreadable block
};

}  // namespace plogdb
