// The interface of the storage engine: durable records for up to two positions per key, written in batches. Headers and
// values are opaque; ballots, quorums and JavaScript are unknown here. Callers see a write only after its flush, so
// whatever Load returns survives a power loss (D6). docs/internals/engine.md explains the rules. A record is "live"
// while it is current, and "dead" once it is obsolete.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "include/block_device.h"
#include "include/key_span.h"
#include "include/names.h"
#include "include/status.h"
#include "include/value_ref.h"

namespace plogdb {

inline constexpr size_t kHeaderBytes = 64;
inline constexpr size_t kMaxKeyBytes = 65535;
inline constexpr size_t kMaxVolumes = 16;
inline constexpr size_t kMaxNodeIdBytes = 64;
// A batch whose values have at most this size may use reserved extents. A node's tombstones and promises are such small
// values (D12).
inline constexpr size_t kSmallValueBytes = 1024;
inline constexpr uint64_t kLargeValueBytes = 256 << 10;
inline constexpr uint64_t kMinVolumeBytes = uint64_t{8} << 20;
inline constexpr uint64_t kIterationEnd = UINT64_MAX;
inline constexpr uint32_t kDigestBuckets = 65536;  // D20
inline constexpr size_t kHashSlots = 16384;        // of Redis Cluster
// Byte 0 of a record's header is its class, for statistics. CountLive counts the keys of these two classes.
inline constexpr uint8_t kLiveClass = 1;
inline constexpr uint8_t kPageClass = 4;
// If byte 2 of a record's header is kDeadlineFormat, the value has a deadline in bytes 8 to 11: an unsigned number in
// the caller's unit of time, 0 = none (D24).
inline constexpr size_t kHeaderFormatOffset = 2;
inline constexpr uint8_t kDeadlineFormat = 2;
inline constexpr size_t kDeadlineOffset = 8;
inline constexpr uint32_t kPinnedDeadline = 1;  // stands in place of the deadline while a key is in a transaction
inline constexpr uint8_t kExpiringFlag = 0x80;  // see CountLive
// Byte 1 of a replica's header has flags. A record with an entry is undecided until it has the flag "chosen" (D32).
inline constexpr size_t kFlagsOffset = 1;
inline constexpr uint8_t kChosenFlag = 1;
inline constexpr uint8_t kLearnerFlag = 2;
inline constexpr uint8_t kEntryFlag = 4;
inline bool IsUndecided(std::span<const uint8_t> header) {
  return (header[kFlagsOffset] & (kChosenFlag | kEntryFlag)) == kEntryFlag;
}
// Bytes 5 to 7 have the number of the replica's last loss of state, and bytes 56 to 63 the first position at which it
// votes. HasVote: the record is not a learner's, and its writer votes at the undecided position (P30, P31).
inline constexpr size_t kLossOffset = 5;
inline constexpr size_t kVotesFromOffset = 56;
inline bool HasVote(std::span<const uint8_t> header, uint64_t position, uint32_t least_loss = 0) {
  uint32_t loss = 0;
  uint64_t votes_from = 0;
  std::memcpy(&loss, &header[kLossOffset], 3);
  std::memcpy(&votes_from, &header[kVotesFromOffset], sizeof(votes_from));
  const uint8_t flags = header[kFlagsOffset];
  return (flags & kLearnerFlag) == 0 && loss >= least_loss && votes_from <= position + (flags & kChosenFlag);
}
// Keys that begin with this character, after the prefix of their namespace, never leave their node.
inline constexpr char kLocalPrefix = 'n';
// As digest_offset, this states that the caller's headers contain no record hash. Digests then use the checksum of key
// and value (D20).
inline constexpr uint32_t kNoDigestOffset = UINT32_MAX;

enum class Durability : uint8_t {
  kFlush = 0,   // flush after every run
  kDevice = 1,  // no flush: the device's cache survives a power loss
  kNone = 2,    // no flush, for tests
};

// What an opening does about a loss of unknown keys (D46).
enum class OnLoss : uint8_t {
  kReport = 0,  // it opens, and the caller judges the report, as a replica does
  kRefuse = 1,  // it fails with kLostWrites, unless an earlier opening has accepted this loss
  kAccept = 2,
};

struct VolumeOptions {
  std::string path;    // a file (created when absent) or a block device
  uint64_t bytes = 0;  // upper bound of its size, rounded down to whole extents
  bool grows = false;  // an existing volume that is smaller grows to `bytes` (D26); otherwise it keeps its size
};

struct MergeOptions {
  // Limits on merge's reads, per volume. Only a store that is low on space exceeds them (D11).
  uint64_t bytes_per_second = uint64_t{256} << 20;
  uint64_t operations_per_second = 1000;
  bool paused = false;          // merge runs only when the store is low on space
  uint32_t hours = 0x00ffffff;  // bit h: merge may run in hour h of local time; in other hours it is paused
};

struct ScrubOptions {
  uint64_t bytes_per_second = 0;  // 0 = no scrub
};

struct StoreOptions {
  std::vector<VolumeOptions> volumes;  // 1 to kMaxVolumes; the same ones at every opening, in any order
  Durability durability = Durability::kFlush;
  OnLoss on_loss = OnLoss::kReport;
  uint64_t cache_bytes = uint64_t{64} << 20;
  uint64_t least_cache_bytes = UINT64_MAX;        // if it is lower, the index counts against cache_bytes (D15)
  uint32_t max_value_bytes = uint32_t{16} << 20;  // a quarter of an extent is a second limit
  std::string node_id;                            // at most kMaxNodeIdBytes; stored when formatting, then checked (D9)
  // Small batches overtake batches with a value of at least this size (D14).
  uint64_t large_value_bytes = kLargeValueBytes;
  uint32_t reader_threads = 16;  // at most; they are started when reads wait for them
  bool preallocate = false;      // files get all of their space at once, instead of in steps (D25)
  bool stepped = false;          // no threads: the caller drives the store with Step (D22)
  MergeOptions merge;
  ScrubOptions scrub;
  // Where the caller's header contains an 8-byte hash of the record, for digests: a multiple of 8, or kNoDigestOffset.
  uint32_t digest_offset = kNoDigestOffset;
  bool is_replica() const { return digest_offset != kNoDigestOffset; }
  bool echoes = false;                      // later runs repeat the keys of each run (D27)
  bool hides_superseded = false;            // Load leaves out a superseded record below a chosen one (D36)
  bool guards_votes = false;                // the headers are a replica's, and no put may take a vote back (D40)
  DeviceFactory* device_factory = nullptr;  // null = files and block devices; must outlive the store
  uint64_t seed = 0;                        // tests: makes the storage id reproducible; 0 = random
  // Monotonic microseconds. Null = the system's steady clock.
  uint64_t (*now_us)(void* now_context) = nullptr;
  // Hour of the day, for MergeOptions::hours. Null = local time.
  uint32_t (*local_hour)(void* now_context) = nullptr;
  void* now_context = nullptr;
  // Called when the first completion is ready, then not again before DrainCompletions. It runs on a thread of the
  // engine or inside SubmitBatch, Read or Step, and must not call into the store.
  void (*wake)(void* context) = nullptr;
  void* wake_context = nullptr;
};

struct VolumeReport {
  std::string path;
  uint64_t bytes = 0;
  uint64_t extent_bytes = 0;
  uint32_t block_bytes = 0;
  IoMode io_mode = IoMode::kDirect;
};

// Damaged blocks with acknowledged data whose keys are unknown. Nothing is written there again in the same generation,
// so every opening reports the same place. More damage next to it extends the place.
struct LostPlace {
  uint32_t volume = 0;
  uint64_t generation = 0;  // of the extent; 0 = unknown
  uint32_t from = 0;        // first block in the volume
  uint32_t to = 0;          // one past the last block
};

struct OpenReport {
  bool fresh = false;  // this opening formatted the store
  std::array<uint8_t, 16> storage_id{};
  std::vector<VolumeReport> volumes;  // by their number in the store
  uint64_t recovered_watermark = 0;   // D18
  uint64_t recovered_keys = 0;        // corrupt ones included
  uint64_t corrupt_keys = 0;
  // Number of losses without a known key. It counts lost_places, and obsolete records that seem current because a newer
  // record is lost.
  uint64_t unknown_losses = 0;
  std::vector<LostPlace> lost_places;
  uint64_t recovery_us = 0;
  uint64_t dropped_runs = 0;        // unfinished writes (D17)
  uint64_t summarized_extents = 0;  // read from their summary instead of a scan
  bool had_stale_reach = false;     // extents beyond the stated reach were in use, so all were read (D38)
  uint64_t times_copied = 0;        // rises whenever the opening of a replica's store finds a volume to be a copy (D47)
};

enum class OpKind : uint8_t { kPut = 0, kUpdateHeader = 1, kDrop = 2, kDropThrough = 3 };

// SubmitBatch copies everything before it returns. Only a put has a value, and a deletion has no header. kDrop deletes
// all records of the key. kDropThrough does so only if none is above `position` when its turn comes (D41).
struct BatchOp {
  OpKind kind = OpKind::kPut;
  std::span<const uint8_t> key;  // 1 to kMaxKeyBytes bytes
  uint64_t position = 0;
  // For a put: `position`, or `position` - 1 if the key's previous record is still needed. For a header update: a value
  // equal to `position` declares the record at `position` - 1 superseded, and a lower value has no effect (D5).
  uint64_t lowest_retained = 0;
  std::span<const uint8_t> header;  // kHeaderBytes
  std::span<const uint8_t> value;
};

struct ReadOp {
  std::span<const uint8_t> key;
  uint64_t position = 0;
  uint64_t tag = 0;
};

inline constexpr uint64_t kReportedBadBlocks = 64;  // of each volume; further ones are only counted

// Bulk reads wait for the budget of background reads, and their values are not cached (D31).
enum class ReadClass : uint8_t { kUrgent, kBulk };

// kDamaged: a read, merge or scrub found a damaged live record. Each record is reported once per opening (D19).
// kBadBlock: the disk cannot read a block (D42).
enum class CompletionKind : uint8_t { kBatch = 0, kRead = 1, kFailed = 2, kDamaged = 3, kBulkRead = 4, kBadBlock = 5 };

struct Completion {
  CompletionKind kind = CompletionKind::kBatch;
  StatusCode status = StatusCode::kOk;
  uint64_t token = 0;     // kBatch: its token; kRead: its tag; kDamaged: the record's position; kBadBlock: its offset
  ValueRef value{};       // kRead with status kOk
  std::string message{};  // kFailed: the reason; kDamaged: the key; kBadBlock: the volume's path
};

struct SlotView {
  uint64_t position = 0;
  uint64_t lowest_retained = 0;
  uint64_t lsn = 0;
  uint32_t value_bytes = 0;
  std::array<uint8_t, kHeaderBytes> header{};
  // A cached value is in one of these: in the second if the caller has given a ValueSpace.
  ValueRef value;
  const uint8_t* copy = nullptr;
};

// The caller's memory for the values of a load. Each value begins at a multiple of 8 bytes.
struct ValueSpace {
  std::span<uint8_t> bytes;
  size_t most = SIZE_MAX;  // values beyond this many bytes count as not cached
  size_t needed = 0;       // if it exceeds the space afterwards, values are missing

  uint8_t* Take(size_t size) {
    const size_t at = (needed + 7) / 8 * 8;
    if (at + size > most) return nullptr;
    needed = at + size;
    return needed <= bytes.size() ? bytes.data() + at : nullptr;
  }
};

// The less memory is left, the fewer tombstones make merge renew all extents, even while it is paused.
enum class MemoryNeed : uint8_t { kNone = 0, kShort = 1, kFull = 2 };

struct MemoryLimit {
  uint64_t total_bytes = UINT64_MAX;  // for index and cache together; only the cache yields
  MemoryNeed need = MemoryNeed::kNone;
};

struct LoadedKey {
  uint32_t slots = 0;  // number of records in `slot`, which is sorted by ascending position
  // A live record is damaged, so the state of the key is unknown; `slot` has only the intact records.
  bool corrupt = false;
  uint16_t bucket = 0;  // digest bucket of the key, also if it is absent (D20)
  std::array<SlotView, 2> slot;
};

enum class NewestState : uint8_t { kAbsent = 0, kCorrupt = 1, kOnDisk = 2, kHere = 3, kBufferTooSmall = 4 };
struct NewestValue {
  NewestState state = NewestState::kAbsent;
  uint32_t bytes = 0;  // size of the value, for kHere and kBufferTooSmall
};

enum class StoreState : uint8_t { kOpen = 0, kFailed = 1, kClosed = 2 };

// Soft: merge works. Hard: writes wait until merge has freed space. Full: writes fail, as nothing can be reclaimed
// (D12).
enum class SpaceLevel : uint8_t { kPlenty = 0, kSoft = 1, kHard = 2, kFull = 3 };

struct StoreStats {
  uint64_t keys = 0;
  std::array<uint64_t, 256> keys_by_class{};  // by byte 0 of the newest record's header
  uint64_t bytes_used = 0;                    // of extents that are not free
  uint64_t bytes_total = 0;                   // usable now: less than the limit if the file system is nearly full
  uint64_t bytes_limit = 0;                   // size of the volumes
  uint64_t bytes_allocated = 0;               // that the volumes occupy on the disk
  uint64_t live_bytes = 0;                    // of current records, with all that lists them (space/extent_use.h)
  uint64_t flushes = 0;
  uint64_t runs = 0;
  uint64_t checkpoint_runs = 0;  // runs without records, seals included (D17)
  uint64_t records_written = 0;
  uint64_t bytes_written = 0;
  uint64_t disk_reads = 0;
  uint64_t cache_bytes = 0;
  uint64_t extents_freed = 0;
  uint64_t flush_us = 0;  // write and flush of a run, moving average
  uint64_t corrupt_keys = 0;
  StoreState state = StoreState::kOpen;
  uint64_t index_bytes = 0;  // memory of the index, without cached values (D15)
  uint64_t idle_bytes = 0;   // memory that neither index nor cache uses, and that was not returned yet (D35)
  uint64_t key_bytes = 0;    // the most that the index needs for its keys, also while the store opens (D36)
  uint64_t cache_hits = 0;
  uint64_t cache_misses = 0;
  uint64_t bytes_usable = 0;  // without the reserved extents, and the gaps that live records leave
  uint64_t dead_bytes = 0;    // that merge can free: obsolete and superseded records, and padding
  uint64_t free_extents = 0;
  uint64_t kept_extents = 0;  // contain evidence of a loss, so they are never reused
  uint64_t total_extents = 0;
  SpaceLevel space_level = SpaceLevel::kPlenty;
  uint64_t stalled_batches = 0;  // waiting for space now
  uint64_t stalls = 0;           // batches that ever waited for space
  uint64_t seconds_to_full = 0;  // at the present rate of growth; UINT64_MAX = never
  uint64_t merge_bytes_read = 0;
  uint64_t merge_bytes_copied = 0;
  uint64_t merge_records_copied = 0;
  uint64_t merge_records_filling = 0;  // copies that took the place of padding
  uint64_t merge_extents = 0;          // emptied by merge
  uint64_t merge_rate = 0;             // bytes per second, read and copied, moving average
  uint64_t zero_filled_bytes = 0;
  uint64_t scrub_passes = 0;
  uint64_t scrub_bytes = 0;
  uint64_t scrub_records = 0;
  uint64_t damaged_records = 0;  // found by reads, merge and scrub
  uint64_t bad_blocks = 0;       // that have failed since the opening began
  uint64_t summary_bytes = 0;    // written
  uint64_t tombstones = 0;       // of deleted keys, as long as older records of these keys can be on the disk (D13)
  uint64_t cache_limit = 0;
  // No current record has a higher position.
  uint64_t highest_position = 0;
  uint64_t uncached_keys = 0;  // whose newest value is only on the disk
  double load_progress = 1;    // of LoadCache, from 0 to 1; 1 = no load is under way (D29)
  double load_seconds_left = 0;
  bool rotates = false;  // the disk of some volume needs milliseconds for a small read
};

inline constexpr unsigned kMaxPartBits = 16;
struct PartQuery {
  unsigned bits = 0;          // at most kMaxPartBits
  uint32_t least_loss = 0;    // see HasVote
  bool in_namespace = false;  // which of the bucket's keys count: those in its namespace, or those in none
};

// Selects keys for bulk work (D30).
struct PlaceQuery {
  uint8_t header_class = 0;          // 0 = any
  uint64_t least_lsn = 0;            // of the highest record
  std::span<const uint8_t> slots;    // one byte per hash slot, 0 = not wanted; empty = all are wanted
  std::optional<bool> in_namespace;  // only the keys in a namespace, or only those in none
  // One bit per database of a replica: only its keys whose newest record has no value; 0 = any key. Such a walk skips
  // the digest buckets without them, so its cursor and its end must be the beginnings of buckets.
  uint16_t valueless_in = 0;
};

// Receives the newest live record of a key. It runs under a lock of the index, so it must be quick and must not call
// the store.
using KeyVisitor = void (*)(void* context, std::span<const uint8_t> key, uint64_t position,
                            std::span<const uint8_t> header);

// Thread-safe, except that no other call may be in progress during Close. In stepped mode, one thread makes all calls.
class Store {
 public:
  // Opens the store, or formats it when all volumes are empty. Returns after recovery. `*report` is filled on success.
  static Status Open(const StoreOptions& options, std::unique_ptr<Store>* out, OpenReport* report);

  // Calls Close.
  virtual ~Store() = default;
  Store(const Store&) = delete;
  Store& operator=(const Store&) = delete;

  // Queues a batch. Tokens must increase. If the call returns kOk, exactly one completion with the token follows. The
  // status of that completion is kOk when all operations are durable, else kDiskFull, kFailed, kTooLarge or kClosed.
  // After such an error, nothing may be assumed about the batch. If the call returns kInvalidArgument or kClosed, the
  // batch was ignored and has no completion.
  //
  // Operations on one key become durable in the order of submission, and those of one batch together (D6). A put below
  // the key's lowest retained position is skipped. With `guards_votes`, a put that would take a vote back is not
  // written, and the store fails as after an error of the disk (D40).
  //
  // Batches complete in the order of their tokens, with two exceptions (D14). First, large batches complete in order
  // only among themselves. A batch is large if it has a large value, or writes to a key of a large batch in progress.
  // Second, rejected batches complete at once.
  //
  // A header update changes the header in memory, in order with the puts and without I/O. It becomes durable only when
  // merge rewrites the record.
  virtual Status SubmitBatch(std::span<const BatchOp> ops, uint64_t token) = 0;

  // Reads the values of records. For each, a completion of kind kRead or kBulkRead with its tag follows, with status
  // kOk, kNotFound, kCorrupt or kClosed; or kFailed if the disk is gone (D44).
  virtual Status ReadAll(std::span<const ReadOp> reads, ReadClass read_class) = 0;
  Status Read(std::span<const uint8_t> key, uint64_t position, uint64_t tag) {
    const ReadOp read{key, position, tag};
    return ReadAll({&read, 1}, ReadClass::kUrgent);
  }

  // Begins to fill the cache in the background (D29). The store of a replica also indexes its names (D33).
  virtual void LoadCache() = 0;

  // Appends all ready completions to `*out` and returns their number.
  virtual size_t DrainCompletions(std::vector<Completion>* out) = 0;

  // Returns the durable state of a key, from memory. No slots and not corrupt: the key is absent. The newest `values`
  // records get copies of their cached values.
  virtual void Load(std::span<const uint8_t> key, LoadedKey* out, uint32_t values, ValueSpace* space) = 0;
  void Load(std::span<const uint8_t> key, LoadedKey* out) { Load(key, out, 2, nullptr); }
  // The same for several keys, whose accesses to memory overlap. Unless `newest_values` is kAllValues, only that many
  // keys at the front get a value, and only that of their newest record.
  static constexpr size_t kAllValues = SIZE_MAX;
  virtual void LoadAll(std::span<const std::span<const uint8_t>> keys, size_t newest_values, LoadedKey* out,
                       ValueSpace* space) = 0;
  // Copies the newest value of a key to the front of `buffer`, from memory.
  virtual NewestValue CopyNewest(std::span<const uint8_t> key, std::span<uint8_t> buffer) = 0;

  // Every LSN up to the watermark is durable, or was never acknowledged (D18).
  virtual uint64_t Watermark() const = 0;

  virtual void Stats(StoreStats* out) const = 0;

  // True when space is running out and merge can free nothing. It becomes true before any batch is rejected, so the
  // batches that a caller has already decided to write still fit (D12).
  virtual bool IsOutOfSpace() const = 0;

  // True when a batch with values may have to wait for merge or fail. For callers whose batches must not be rejected.
  virtual bool IsLowOnSpace() const = 0;

  // About how many bytes of values still fit at once. While it is above 0, the next batch does. A replica is low on
  // space while a margin of this is left.
  virtual uint64_t Headroom() const = 0;

  // Visits keys in the order of their hashes, from `cursor` (0 = the beginning) up to `until`. Returns the next cursor
  // after at least `limit` keys, or kIterationEnd at the end; a cursor at or above `until` means that no keys are left
  // below it. Digest bucket b begins at cursor b << 48. A key that exists during the whole iteration is visited exactly
  // once, any other key at most once. Cursors are valid until the store is closed.
  virtual uint64_t Iterate(uint64_t cursor, uint64_t until, size_t limit, KeyVisitor visit, void* context) const = 0;

  // Visits the keys whose deadline is at or before `now`, in the order of their hashes, from `cursor` up to `until`.
  // Both are rounded down to the start of a digest bucket. Buckets without such a key cost almost nothing. The call
  // ends after the bucket in which it has examined `limit` keys, and returns the next cursor as Iterate does (D24).
  virtual uint64_t IterateDue(uint64_t cursor, uint64_t until, size_t limit, uint32_t now, KeyVisitor visit,
                              void* context) = 0;

  // Walks like Iterate, and appends three numbers for each selected key: a handle of 37 bits, the block of its highest
  // record, and its hash slot. Keys that share a handle follow each other (D30).
  virtual uint64_t ListPlaces(uint64_t cursor, uint64_t until, size_t limit, const PlaceQuery& query,
                              std::vector<uint64_t>* out) const = 0;
  // Visits the keys that have these handles now.
  virtual void VisitHandles(std::span<const uint64_t> handles, KeyVisitor visit, void* context) const = 0;

  // Walks like Iterate, and appends the LSN of each key's highest record if it is undecided, and all LSNs of damaged
  // keys (D32).
  virtual uint64_t ListUndecided(uint64_t cursor, size_t limit, std::vector<uint64_t>* out) const = 0;
  // Walks like Iterate, and flags each key's highest record as chosen if its LSN is in one of the ranges. This has the
  // effect of a header update. `bounds` rise: the first LSN of each range, and the one after its last.
  virtual uint64_t MarkChosen(uint64_t cursor, size_t limit, std::span<const uint64_t> bounds) = 0;

  // Adds about `limit` further keys to the order of bytes, and returns true when it has all. From the first call on,
  // writes keep the order current (D28). For one thread at a time.
  virtual bool BuildOrder(size_t limit) = 0;
  // Replaces `*out` by the first keys of the span: at most `limit`, and fewer if they are long. Returns true if the
  // span has more. BuildOrder must have returned true.
  virtual bool ListOrdered(const KeySpan& span, size_t limit, KeyList* out) const = 0;

  // Fills an empty page. Until the index of names is complete, that takes a walk over all keys (D33).
  virtual void ListNames(const NameQuery& query, NamePage* out) const = 0;
  // The same in the order of names. Returns false until the index is complete.
  virtual bool RangeNames(const NameRangeQuery& query, NameRange* out) const = 0;
  // Counts the keys that begin with `database`, all at one moment. Returns false until the index is complete.
  virtual bool TallyNames(std::string_view database, NameTally* out) const = 0;

  // Copies the digests of buckets first, first + 1, ... into `out`. Two stores with the same keys, positions and record
  // hashes have the same digests (D20). BucketOfKey gives the bucket of a key. kInvalidArgument: the range exceeds
  // kDigestBuckets.
  virtual Status Digests(uint32_t first, std::span<uint64_t> out) const = 0;

  // Divides a digest bucket into 2^bits parts of equal width, and appends a sum for each, by a walk over its keys
  // (D34). The lowest bit of a sum is set if the part has a key that is damaged, or for which HasVote is false.
  virtual void SumParts(uint32_t bucket, const PartQuery& query, std::vector<uint64_t>* out) const = 0;

  // Writes the number of live keys in each hash slot of a database to `out`. The first character of a key names its
  // database. Only a store with a digest offset, which is the store of a replica, keeps these counts. With
  // kExpiringFlag in `database`, it counts only keys with a deadline.
  virtual void CountLive(uint8_t database, std::span<uint32_t, kHashSlots> out) const = 0;

  // Effective immediately.
  virtual void SetMerge(const MergeOptions& options) = 0;
  virtual void SetScrub(const ScrubOptions& options) = 0;
  // The cache shrinks in the background. The engine refuses nothing for a lack of memory; its caller does (D37).
  virtual void LimitMemory(const MemoryLimit& limit) = 0;

  // Stepped mode: serves the waiting reads, and does one step of merge, scrub and every writer. Returns false if there
  // was nothing to do. `*due_us`, if not null, is then the time at which the next step is due, or UINT64_MAX.
  virtual bool Step(uint64_t* due_us) = 0;

  // Finishes all submitted batches, ends all threads and unlocks the volumes. Completions can be drained afterwards.
  // May be called more than once.
  virtual void Close() = 0;

 protected:
  Store() = default;
};

}  // namespace plogdb
