// The packed buffers between TypeScript and C++ (D21). The addon exports every constant below by name, and
// src/storage/native/layout.ts compares its own copies with them before it uses the addon. All numbers are
// little-endian. A TypeScript number is passed as a double that must hold a safe integer. A "slab" is a JavaScript
// buffer into which the addon copies values.
#pragma once

#include <cmath>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <vector>

#include "include/store.h"

namespace plogdb::layout {

// A double represents every integer up to this one exactly.
inline constexpr uint64_t kMaxSafeInteger = (uint64_t{1} << 53) - 1;

// Raised with every change of these buffers or of the store object's methods.
inline constexpr uint32_t kVersion = 9;

// Request of submit: a sequence of operations, each aligned to 8 bytes. Key and value follow the fixed part, in this
// order and unaligned.
inline constexpr uint32_t kOpPut = 0;
inline constexpr uint32_t kOpMark = 1;
inline constexpr uint32_t kOpRead = 2;
inline constexpr uint32_t kOpDrop = 3;
inline constexpr uint32_t kOpDropThrough = 4;
inline constexpr size_t kOpKind = 0;      // u32
inline constexpr size_t kOpKeyBytes = 4;  // u32
inline constexpr size_t kOpPosition = 8;  // f64: 0 for kOpDrop
// f64: the lowest retained position of a put or header update, the tag of a read, 0 for a drop
inline constexpr size_t kOpFloor = 16;
inline constexpr size_t kOpValueBytes = 24;  // u32: 0 except for a put
inline constexpr size_t kOpHeader = 32;      // kHeaderBytes; used by puts and header updates only
inline constexpr size_t kOpFixedBytes = kOpHeader + kHeaderBytes;

// Request of load: per key its length (u32), the key, and padding to a multiple of 4. One call takes at most
// kMaxLoadKeys keys.
inline constexpr size_t kMaxLoadKeys = 4096;

// Result of load: kLoadedBytes per key. Cached values are copied to the slab.
inline constexpr size_t kLoadedSlots = 0;  // u32: 0 to 2
inline constexpr size_t kLoadedFlags = 4;  // u16
inline constexpr uint16_t kFlagCorrupt = 1;
inline constexpr size_t kLoadedBucket = 6;  // u16: digest bucket of the key
inline constexpr size_t kLoadedFirst = 8;   // two slots from here
inline constexpr size_t kSlotPosition = 0;  // f64
inline constexpr size_t kSlotFloor = 8;     // f64: lowest retained position
inline constexpr size_t kSlotLsn = 16;      // f64
inline constexpr size_t kSlotInSlab = 24;   // u32: 1 = the value is at kSlotOffset, 0 = it must be read
inline constexpr size_t kSlotOffset = 28;   // u32
inline constexpr size_t kSlotBytes = 32;    // u32: length of the value, also if it is not in the slab
inline constexpr size_t kSlotHeader = 40;
inline constexpr size_t kLoadedSlotBytes = kSlotHeader + kHeaderBytes;
inline constexpr size_t kLoadedBytes = kLoadedFirst + 2 * kLoadedSlotBytes;

// One load returns at most this many bytes of values. The remaining values must be read like values on disk.
inline constexpr size_t kMaxInlineBytes = size_t{32} << 20;

// Get: the key is at the start of the slab, and values begin at kGetFirst or later. The result is the length of the
// value or one of the codes below. If the value does not fit, the result is kGetNoRoom minus the value's length.
inline constexpr size_t kGetFirst = 1024;  // the longest key of a get
inline constexpr int32_t kGetAbsent = -1;
inline constexpr int32_t kGetOnDisk = -2;  // the value must be read
inline constexpr int32_t kGetCorrupt = -3;
inline constexpr int32_t kGetNoRoom = -4;

// Result of drain: the first kEventsFirst bytes hold the offset at which the used part of the slab ends (f64). The
// events follow. The value of a failure event is its message in UTF-8, and the value of a damage event is the key.
// A bad block has its offset as the tag, and the volume's path as the value.
inline constexpr size_t kEventsSlabEnd = 0;
inline constexpr size_t kEventsFirst = 8;
inline constexpr size_t kEventKind = 0;         // u32: CompletionKind
inline constexpr size_t kEventStatus = 4;       // u32: StatusCode
inline constexpr size_t kEventTag = 8;          // f64: token or tag
inline constexpr size_t kEventOffset = 16;      // u32
inline constexpr size_t kEventValueBytes = 20;  // u32
inline constexpr size_t kEventHasValue = 24;    // u32
inline constexpr size_t kEventBytes = 32;

// Values in a slab start at multiples of this.
inline constexpr size_t kSlabAlign = 8;

// Result of stats: one double per entry of this table, then the number of keys in each class (StoreStats).
struct Statistic {
  const char* name;
  double (*read)(const StoreStats& stats);
};
template <auto kField>
double Field(const StoreStats& stats) {
  return static_cast<double>(stats.*kField);
}
inline double SecondsToFull(const StoreStats& stats) {
  return stats.seconds_to_full == UINT64_MAX ? HUGE_VAL : static_cast<double>(stats.seconds_to_full);
}
inline constexpr Statistic kStatistics[] = {
    {"statKeys", Field<&StoreStats::keys>},
    {"statBytesUsed", Field<&StoreStats::bytes_used>},
    {"statBytesTotal", Field<&StoreStats::bytes_total>},
    {"statLiveBytes", Field<&StoreStats::live_bytes>},
    {"statFlushes", Field<&StoreStats::flushes>},
    {"statRuns", Field<&StoreStats::runs>},
    {"statMarkRuns", Field<&StoreStats::checkpoint_runs>},
    {"statRecordsWritten", Field<&StoreStats::records_written>},
    {"statBytesWritten", Field<&StoreStats::bytes_written>},
    {"statDiskReads", Field<&StoreStats::disk_reads>},
    {"statCacheBytes", Field<&StoreStats::cache_bytes>},
    {"statExtentsFreed", Field<&StoreStats::extents_freed>},
    {"statFlushUs", Field<&StoreStats::flush_us>},
    {"statCorruptKeys", Field<&StoreStats::corrupt_keys>},
    {"statState", Field<&StoreStats::state>},
    {"statIndexBytes", Field<&StoreStats::index_bytes>},
    {"statCacheHits", Field<&StoreStats::cache_hits>},
    {"statCacheMisses", Field<&StoreStats::cache_misses>},
    {"statBytesUsable", Field<&StoreStats::bytes_usable>},
    {"statDeadBytes", Field<&StoreStats::dead_bytes>},
    {"statFreeExtents", Field<&StoreStats::free_extents>},
    {"statTotalExtents", Field<&StoreStats::total_extents>},
    {"statSpaceLevel", Field<&StoreStats::space_level>},
    {"statStalledBatches", Field<&StoreStats::stalled_batches>},
    {"statStalls", Field<&StoreStats::stalls>},
    {"statSecondsToFull", SecondsToFull},
    {"statMergeBytesRead", Field<&StoreStats::merge_bytes_read>},
    {"statMergeBytesCopied", Field<&StoreStats::merge_bytes_copied>},
    {"statMergeRecordsCopied", Field<&StoreStats::merge_records_copied>},
    {"statMergeExtents", Field<&StoreStats::merge_extents>},
    {"statMergeRate", Field<&StoreStats::merge_rate>},
    {"statZeroFilledBytes", Field<&StoreStats::zero_filled_bytes>},
    {"statScrubPasses", Field<&StoreStats::scrub_passes>},
    {"statScrubBytes", Field<&StoreStats::scrub_bytes>},
    {"statScrubRecords", Field<&StoreStats::scrub_records>},
    {"statDamagedRecords", Field<&StoreStats::damaged_records>},
    {"statSummaryBytes", Field<&StoreStats::summary_bytes>},
    {"statKeptExtents", Field<&StoreStats::kept_extents>},
    {"statBytesLimit", Field<&StoreStats::bytes_limit>},
    {"statBytesAllocated", Field<&StoreStats::bytes_allocated>},
    {"statCacheLimit", Field<&StoreStats::cache_limit>},
    {"statUncachedKeys", Field<&StoreStats::uncached_keys>},
    {"statLoadProgress", Field<&StoreStats::load_progress>},
    {"statLoadSecondsLeft", Field<&StoreStats::load_seconds_left>},
    {"statRotates", Field<&StoreStats::rotates>},
    {"statIdleBytes", Field<&StoreStats::idle_bytes>},
    {"statKeyBytes", Field<&StoreStats::key_bytes>},
    {"statHighestPosition", Field<&StoreStats::highest_position>},
    {"statBadBlocks", Field<&StoreStats::bad_blocks>},
};
inline constexpr size_t kStatClasses = std::size(kStatistics);
inline constexpr size_t kStatCount = kStatClasses + 256;

// Result of iterate: per key its length, position and newest header, then the key and padding to a multiple of 8.
inline constexpr size_t kScanKeyBytes = 0;  // u32
inline constexpr size_t kScanPosition = 8;  // f64
inline constexpr size_t kScanHeader = 16;
inline constexpr size_t kScanFixedBytes = kScanHeader + kHeaderBytes;
// The cursor of iterate starts with the engine's own cursor: 8 opaque bytes, zero at the beginning. A flag for the end
// of the iteration follows.
inline constexpr size_t kCursorDone = 8;    // u32
inline constexpr size_t kCursorUntil = 16;  // u64: the iteration ends at this cursor
inline constexpr size_t kCursorBytes = 24;
inline constexpr size_t kMaxScanKeys = 65536;

// Reasons for a wake-up, passed to the JavaScript callback.
inline constexpr uint32_t kWakeCompletions = 0;
inline constexpr uint32_t kWakeOpened = 1;
inline constexpr uint32_t kWakeClosed = 2;

static_assert(kOpFixedBytes == 96 && kOpFixedBytes % 8 == 0);
static_assert(kLoadedSlotBytes == 104 && kLoadedBytes == 216 && kLoadedBytes % 8 == 0);
static_assert(kScanFixedBytes % 8 == 0 && kEventBytes % 8 == 0);

struct Constant {
  const char* name;
  double value;
};

// All constants above, and those of the engine that TypeScript repeats.
std::vector<Constant> Constants();

constexpr size_t AlignUp(size_t value, size_t to) { return (value + to - 1) / to * to; }

}  // namespace plogdb::layout
