// The structures on disk, byte by byte (docs/internals/disk-format.md), with functions that encode them and decode them
// with all checks. Integers are little-endian.
#pragma once

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "include/block_device.h"

namespace plogdb {

static_assert(std::endian::native == std::endian::little, "structs are written as they lie in memory");

using StoreId = std::array<uint8_t, 16>;

inline constexpr uint16_t kFormatVersion = 3;
inline constexpr uint32_t kBlockMagic = 0x314b4c50;           // "PLK1"
inline constexpr uint64_t kSuperMagic = 0x314253474f4c50ull;  // "PLOGSB1"
inline constexpr size_t kSuperCopies = 4;
inline constexpr uint32_t kNoExtent = 0xffffffff;
inline constexpr uint16_t kNoRecord = 0xffff;

inline constexpr uint64_t kMinExtentBytes = uint64_t{1} << 20;
inline constexpr uint64_t kLeastExtents = 8;  // per volume
inline constexpr uint64_t kMaxExtentBytes = uint64_t{64} << 20;
inline constexpr uint64_t kMostExtents = 262'144;  // per volume
// Blocks have numbers of 32 bits. A volume uses no more of a larger disk.
inline constexpr uint64_t kLargestVolumeBytes = (kMostExtents - 1) * kMaxExtentBytes;
// Simulators and tests use small extents, which are cheap and soon reused. They may change this value only while no
// store is open. The product never changes it.
inline uint64_t g_min_extent_bytes = kMinExtentBytes;
inline uint64_t MinExtentBytes() { return g_min_extent_bytes; }

// A block id or LSN above these limits is treated as damage. Incrementing either must not overflow, and an LSN must fit
// into a double (D21).
inline constexpr uint64_t kMaxBlockId = uint64_t{1} << 62;
inline constexpr uint64_t kMaxLsn = (uint64_t{1} << 53) - 1;

inline constexpr uint16_t kFirstOfRun = 1;  // in BlockHeader::flags

// Every block of a run and of a summary begins with this header (D2).
struct BlockHeader {
  uint32_t magic;
  uint32_t crc;  // CRC32C of bytes 8 to 4095 of the block
  uint16_t version;
  uint16_t flags;
  uint16_t payload_bytes;
  uint16_t first_record;  // offset in the payload of the first record that starts here, or kNoRecord
  uint64_t block_id;      // unique in the store, growing, never reused
  uint64_t generation;    // block id of the first block of the present generation of the extent
  StoreId store_id;
  uint32_t block;   // own address: number in the volume
  uint16_t volume;  // own address: volume
  uint16_t reserved;
  uint32_t follow;  // blocks of the run after this one
  uint32_t index;   // blocks of the run before this one
};
static_assert(sizeof(BlockHeader) == 64);
static_assert(offsetof(BlockHeader, crc) == 4 && offsetof(BlockHeader, version) == 8);
static_assert(offsetof(BlockHeader, flags) == 10 && offsetof(BlockHeader, payload_bytes) == 12);
static_assert(offsetof(BlockHeader, first_record) == 14 && offsetof(BlockHeader, block_id) == 16);
static_assert(offsetof(BlockHeader, generation) == 24 && offsetof(BlockHeader, store_id) == 32);
static_assert(offsetof(BlockHeader, block) == 48 && offsetof(BlockHeader, volume) == 52);
static_assert(offsetof(BlockHeader, follow) == 56 && offsetof(BlockHeader, index) == 60);

inline constexpr uint32_t kPayloadBytes = kBlockBytes - sizeof(BlockHeader);

// Identifies a run by its address and the id of its first block. first_id 0 = no run.
struct RunReference {
  uint64_t first_id = 0;
  uint32_t block = 0;
  uint16_t blocks = 0;   // an extent has at most 16,384
  uint16_t records = 0;  // 1 = the run has records; 0 = its loss would lose nothing

  uint32_t end() const { return block + blocks; }
};
static_assert(sizeof(RunReference) == 16 && offsetof(RunReference, block) == 8 &&
              offsetof(RunReference, blocks) == 12 && offsetof(RunReference, records) == 14);

enum class RunKind : uint8_t {
  kData = 0,
  kCheckpoint = 1,  // no records; only names durable runs (D17)
  kSeal = 2,        // no records; the last run of its extent
};

// The beginning of a run's stream. Then follow volume_count run references, 8 bytes if the flag kNothingNew is set, the
// directory of the preceding run, and the records.
struct RunHead {
  uint32_t record_count;
  uint32_t directory_bytes;
  uint32_t directory_entries;
  uint32_t stream_bytes;  // length of the stream, including this head
  uint64_t watermark;     // all LSNs up to this were durable or never acknowledged when the run was composed (D18)
  uint32_t next_extent;   // next extent of this volume, without current records; or kNoExtent
  uint16_t volume_count;
  uint8_t kind;
  uint8_t flags;
};
static_assert(sizeof(RunHead) == 32 && offsetof(RunHead, directory_entries) == 8);
static_assert(offsetof(RunHead, stream_bytes) == 12 && offsetof(RunHead, watermark) == 16);
static_assert(offsetof(RunHead, next_extent) == 24 && offsetof(RunHead, volume_count) == 28);
static_assert(offsetof(RunHead, kind) == 30 && offsetof(RunHead, flags) == 31);

inline constexpr uint8_t kDirectoryComplete = 1;  // the directory lists all records of the preceding run
// Flag of a run that was composed before any record of the same opening was durable. The run's watermark is then the
// one that recovery found. The run has 8 more bytes after its references, with a number below all new LSNs of that
// opening.
inline constexpr uint8_t kNothingNew = 2;

inline uint64_t RunHeadBytes(size_t volumes, bool nothing_new = false) {
  return sizeof(RunHead) + volumes * sizeof(RunReference) + (nothing_new ? sizeof(uint64_t) : 0);
}

enum class RecordKind : uint8_t { kPut = 0, kDrop = 1 };

// The beginning of a record. Then follow, without gaps: erased_below (8 bytes, only with its flag), the caller's header
// without trailing zeros, key and value.
struct RecordHead {
  uint32_t crc;  // CRC32C of key and value, then of everything between this field and the key
  uint16_t key_bytes;
  uint8_t flags;
  uint8_t header_bytes;  // length of the caller's header without trailing zeros
  uint32_t value_bytes;
  uint32_t reserved;
  uint64_t lsn;
  uint64_t position;
};
static_assert(sizeof(RecordHead) == 32 && offsetof(RecordHead, key_bytes) == 4);
static_assert(offsetof(RecordHead, flags) == 6 && offsetof(RecordHead, header_bytes) == 7);
static_assert(offsetof(RecordHead, value_bytes) == 8 && offsetof(RecordHead, reserved) == 12);
static_assert(offsetof(RecordHead, lsn) == 16 && offsetof(RecordHead, position) == 24);

inline constexpr uint8_t kRecordDrop = 1;          // a deletion
inline constexpr uint8_t kRecordRetainsBelow = 2;  // the lowest retained position is position - 1, not position
inline constexpr uint8_t kRecordErasedBelow = 4;   // the LSN of an earlier deletion follows (D13)
inline constexpr size_t kCallerHeaderBytes = 64;

inline constexpr size_t kMaxRecordHeadBytes = sizeof(RecordHead) + 8 + kCallerHeaderBytes;

size_t TrimmedHeaderBytes(std::span<const uint8_t, kCallerHeaderBytes> header);

inline constexpr uint32_t kWholeVolume = 0;  // as a reach

// A loss of unknown keys with which the store may open (D46).
struct AcceptedLoss {
  uint32_t places = 0;         // a checksum of the lost places; 0 = none
  uint32_t without_place = 0;  // number of the other losses

  bool operator==(const AcceptedLoss&) const = default;
};

// For each volume of the store, a run that was durable (D45).
using EndMarks = std::array<RunReference, 16>;

// What stays with a file when it is renamed, and what its copies do not have (D47). 0 = unknown.
struct FileIdentity {
  uint64_t inode = 0;
  uint64_t generation = 0;  // of the inode
  uint64_t birth = 0;       // in nanoseconds since 1970

  bool is_known() const { return *this != FileIdentity{}; }
  bool operator==(const FileIdentity&) const = default;
};

// The UUID of a subvolume of btrfs, in which the numbers of a FileIdentity are unique (D47). All 0 = none, or unknown.
using FileSystemId = std::array<uint8_t, 16>;

// It fits into one sector, so a torn write leaves the old content or the new one.
struct Superblock {
  uint64_t magic;
  uint32_t crc;  // CRC32C of bytes 12 to 4095
  uint16_t version;
  uint16_t copy;
  StoreId store_id;
  uint64_t volume_bytes;
  uint64_t extent_bytes;
  uint32_t block_bytes;
  uint16_t volume;
  uint16_t volume_count;
  uint64_t variant;  // 1, or 2 in the copy that earlier releases must replace (D38)
  uint32_t node_id_bytes;
  uint32_t extents_before;  // number of extents before the latest growth; 0 = the volume never grew
  std::array<char, 64> node_id;
  uint32_t reach;         // see reach.h
  uint32_t times_copied;  // D47
  uint64_t file_id;       // all that release 0.10.0 knows of `file`: its birth, or else its inode; 0 = unknown
  AcceptedLoss accepted;  // in volume 0
  EndMarks ends;
  FileIdentity file;         // that had the volume at the last opening
  FileIdentity mark;         // see device/file_origin.h
  FileSystemId file_system;  // of both
};
static_assert(offsetof(Superblock, times_copied) == 140 && offsetof(Superblock, file_id) == 144);
static_assert(offsetof(Superblock, accepted) == 152 && offsetof(Superblock, ends) == 160);
static_assert(offsetof(Superblock, file) == 416 && offsetof(Superblock, mark) == 440);
static_assert(offsetof(Superblock, file_system) == 464);
static_assert(sizeof(Superblock) == 480 && offsetof(Superblock, crc) == 8);
static_assert(offsetof(Superblock, version) == 12 && offsetof(Superblock, copy) == 14);
static_assert(offsetof(Superblock, store_id) == 16 && offsetof(Superblock, volume_bytes) == 32);
static_assert(offsetof(Superblock, extent_bytes) == 40 && offsetof(Superblock, block_bytes) == 48);
static_assert(offsetof(Superblock, volume) == 52 && offsetof(Superblock, volume_count) == 54);
static_assert(offsetof(Superblock, variant) == 56 && offsetof(Superblock, node_id_bytes) == 64);
static_assert(offsetof(Superblock, node_id) == 72 && offsetof(Superblock, reach) == 136);

// Computes addresses in a volume. Block 0 of every extent is its head. Four heads contain copies of the superblock, and
// the others are zero. A grown volume can have a fifth copy in one of them (D26).
struct Geometry {
  uint64_t volume_bytes = 0;
  uint64_t extent_bytes = 0;

  uint32_t extents() const { return static_cast<uint32_t>(volume_bytes / extent_bytes); }
  uint32_t extent_blocks() const { return static_cast<uint32_t>(extent_bytes / kBlockBytes); }
  uint32_t data_blocks() const { return extent_blocks() - 1; }
  uint32_t extent_of(uint32_t block) const { return block / extent_blocks(); }
  uint32_t first_data_block(uint32_t extent) const { return extent * extent_blocks() + 1; }
  uint32_t end_block(uint32_t extent) const { return (extent + 1) * extent_blocks(); }
  uint64_t super_offset(size_t copy) const {
    return uint64_t{static_cast<uint32_t>((extents() - 1) * copy / (kSuperCopies - 1))} * extent_bytes;
  }
};

// An extent has 1/64 of the volume, but at least 1 MiB and at most 64 MiB, rounded down to whole blocks. The volume is
// rounded down to whole extents (D1).
Geometry MakeGeometry(uint64_t volume_bytes);
// The size that a new volume gets if it may take `bytes`.
uint64_t VolumeBytesFor(uint64_t bytes);

inline Geometry GeometryOf(const Superblock& super) { return {super.volume_bytes, super.extent_bytes}; }
inline uint32_t ExtentsWithin(const Geometry& geometry, uint32_t reach) {
  return reach == kWholeVolume || reach > geometry.extents() ? geometry.extents() : reach;
}

// The identity of a volume, which each of its blocks repeats, and its layout.
struct VolumePlace {
  StoreId store_id{};
  uint32_t number = 0;
  size_t count = 1;  // of volumes in the store
  Geometry geometry{};
};

struct ExtentPlace {
  VolumePlace volume;
  uint32_t extent = 0;

  uint32_t first_block() const { return volume.geometry.first_data_block(extent); }
  uint32_t end_block() const { return volume.geometry.end_block(extent); }
};

uint32_t BlocksForStream(uint64_t stream_bytes);

// Several groups of keys can share a store, each in its own namespace. A key in a namespace begins with this byte,
// followed by the number of the namespace. That number becomes the top bits of the key's hash. So the keys of a
// namespace are adjacent in iteration order and have their own digest buckets. Their hashes do not depend on other
// namespaces in the store.
inline constexpr uint8_t kNamespacePrefix = 0xFF;
inline constexpr unsigned kNamespaceBits = 4;

// The hash selects volume, shard and digest bucket of a key. It is part of the format, because a key must stay on its
// volume.
uint64_t KeyHash(std::span<const uint8_t> key);
uint32_t VolumeOfKey(uint64_t hash, size_t volumes);

void SealBlock(std::span<uint8_t> block);

// Returns nothing if magic, version, checksum, store id or address is wrong.
std::optional<BlockHeader> ReadBlockHeader(std::span<const uint8_t> block, const VolumePlace& volume, uint32_t number,
                                           uint32_t magic = kBlockMagic);

// CRC32C of key and value. The checksum of a record extends it, and digests can use it as the record's hash (D20).
uint32_t PayloadCrc(std::span<const uint8_t> key, std::span<const uint8_t> value);

void EncodeSuperblock(const Superblock& super, std::span<uint8_t> block);
std::optional<Superblock> DecodeSuperblock(std::span<const uint8_t> block);
// Returns the format version of a valid superblock, or kFormatVersion for other contents.
uint16_t FormatOfSuperblock(std::span<const uint8_t> block);

bool IsZero(std::span<const uint8_t> bytes);

inline std::string_view AsText(std::span<const uint8_t> bytes) {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}
inline std::span<const uint8_t> AsBytes(std::string_view text) {
  return {reinterpret_cast<const uint8_t*>(text.data()), text.size()};
}

}  // namespace plogdb
