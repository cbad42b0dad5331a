// The summary of a sealed extent, in blocks at its end. It repeats what an opening would find by a scan, without the
// values (D17). A summary only saves time: it has no flush of its own, and a reader uses all of it or nothing. This
// file encodes and decodes summaries; write/summary_writer writes them and recovery/extent_reader reads them.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/align.h"
#include "format/extent_fill.h"
#include "format/extent_history.h"
#include "format/format.h"
#include "format/record.h"

namespace plogdb {

inline constexpr uint32_t kSummaryMagic = 0x31534c50;     // "PLS1": a scan ignores such blocks
inline constexpr uint64_t kSummaryStepBytes = 256 << 10;  // one step of writing
inline constexpr size_t kMaxNextExtents = 64;             // no summary if the runs name more next extents than this

// The payload of the extent's last block begins with this struct. Two arrays follow: a RunReference to the newest run
// of each volume, and the NextExtent entries.
struct SummaryTrailer {
  uint64_t stream_bytes;  // of the entries, in the blocks before this one
  uint32_t stream_crc;    // CRC32C of the entries
  uint32_t entries;
  RunReference seal;    // the extent's last run; all blocks of the summary use its first_id as their block id
  RunReference before;  // the run before the extent's first one; it has no records
  uint64_t first_watermark;
  uint64_t watermark;
  uint64_t max_lsn;
  uint32_t seal_next_extent;
  uint16_t volume_count;
  uint16_t next_extents;
};
static_assert(sizeof(SummaryTrailer) == 80 && offsetof(SummaryTrailer, stream_crc) == 8);
static_assert(offsetof(SummaryTrailer, entries) == 12 && offsetof(SummaryTrailer, seal) == 16);
static_assert(offsetof(SummaryTrailer, before) == 32 && offsetof(SummaryTrailer, first_watermark) == 48);
static_assert(offsetof(SummaryTrailer, watermark) == 56 && offsetof(SummaryTrailer, max_lsn) == 64);
static_assert(offsetof(SummaryTrailer, seal_next_extent) == 72 && offsetof(SummaryTrailer, volume_count) == 76);
static_assert(offsetof(SummaryTrailer, next_extents) == 78);

// Upper bound for an entry: flags, LSN, position, erased below, place, the caller's header, length of the value,
// checksum, and the key with its two lengths.
inline constexpr uint64_t SummaryEntryBound(size_t key_bytes) {
  return 1 + 3 * 10 + 8 + (1 + kCallerHeaderBytes) + 5 + 4 + 6 + key_bytes;
}

// State after the previous record. The next entry is encoded as a difference to it.
struct SummaryCursor {
  uint64_t lsn = 0;
  RecordPlace next;  // where the next record begins if it follows directly

  void Advance(const Record& record);
};

// Not thread-safe. Entries are laid out in blocks as they come, so writing copies nothing.
class SummaryBuilder {
 public:
  SummaryBuilder(const ExtentPlace& place, uint64_t generation) : place_(place), generation_(generation) {}

  // Runs must come in the order of their ids. If the run before the extent's first run has records, the extent gets no
  // summary: the first run lists those records in its directory, for which a summary has no place.
  void AddRun(const FoundRun& run);
  // Records must come in the order of their places.
  void AddRecord(const Record& record);
  // Call this if the extent has damage or was not read completely. The extent then gets no summary. Its last block is
  // still written, with zeros, to erase any trailer that an earlier generation left there.
  void GiveUp();
  void CountCopyRun() { ++fill_.copy_runs; }

  uint32_t extent() const { return place_.extent; }
  uint64_t generation() const { return generation_; }
  bool usable() const { return usable_; }
  const ExtentHistory& history() const { return history_; }
  const ExtentFill& fill() const { return fill_; }

  // Length of the summary with `more_bytes` of further entries, trailer included.
  uint32_t blocks(uint64_t more_bytes = 0) const { return BlocksForStream(stream_bytes_ + more_bytes) + 1; }

  // Adds block headers and trailer, after the last AddRecord.
  void Finish();
  // After Finish: returns the part that begins at `block` of the summary, at most kSummaryStepBytes. Empty at the end.
  std::span<const uint8_t> Part(uint32_t block) const;

 private:
  static constexpr uint32_t kChunkBlocks = kSummaryStepBytes / kBlockBytes;

  uint8_t* BlockAt(uint32_t block);
  void Put(std::span<const uint8_t> bytes);

  const ExtentPlace place_;
  const uint64_t generation_;
  bool usable_ = true;
  ExtentHistory history_;
  ExtentFill fill_;
  RunReference before_;
  std::vector<std::unique_ptr<AlignedBuffer>> chunks_;
  uint64_t stream_bytes_ = 0;
  uint32_t stream_crc_ = 0;
  uint32_t entries_ = 0;
  uint64_t max_lsn_ = 0;
  SummaryCursor cursor_;
  std::string last_key_;
  std::vector<uint8_t> entry_;
};

// A valid trailer.
struct SummaryView {
  uint64_t generation = 0;
  uint32_t first_block = 0;  // first block of the summary
  uint32_t blocks = 0;       // number of blocks before the trailer
  SummaryTrailer trailer{};
  ExtentHistory history;
};

// `block` is the extent's last block. Returns nothing if it is not a valid trailer.
std::optional<SummaryView> ReadSummaryTrailer(const ExtentPlace& place, std::span<const uint8_t> block);

// `blocks` are those before the trailer. Joins their payloads in place. Returns nothing if a block is invalid.
std::optional<std::span<const uint8_t>> JoinSummary(const ExtentPlace& place, const SummaryView& view,
                                                    std::span<uint8_t> blocks);

// Not thread-safe. Decodes the entries of a joined summary.
class SummaryEntries {
 public:
  SummaryEntries(const ExtentPlace& place, const SummaryView& view, std::span<const uint8_t> stream);

  // False at the end. The record's key is valid until the next call.
  bool Next(Record* record);
  // After the end: true if all entries were valid and nothing follows them.
  bool complete() const { return left_ == 0 && bytes_.empty(); }

 private:
  bool ReadPlace(uint8_t flags);
  bool ReadFields(uint8_t flags, Record* record);
  bool ReadKey(Record* record);

  const uint32_t first_block_;
  const uint32_t end_block_;
  std::span<const uint8_t> bytes_;
  uint32_t left_;
  SummaryCursor cursor_;
  std::vector<char> key_;
  size_t key_bytes_ = 0;
};

}  // namespace plogdb
