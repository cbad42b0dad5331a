// Decoding validates every field, because the bytes come from a disk.
#include "format/format.h"

#include <algorithm>
#include <cstring>

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/mutant.h"

namespace plogdb {
namespace {

constexpr size_t kBlockCrcStart = 8;
constexpr size_t kSuperCrcStart = 12;

}  // namespace

Geometry MakeGeometry(uint64_t volume_bytes) {
  Geometry geometry;
  const uint64_t ideal = std::clamp(volume_bytes / 64, MinExtentBytes(), kMaxExtentBytes);
  geometry.extent_bytes = ideal / kBlockBytes * kBlockBytes;
  geometry.volume_bytes = volume_bytes / geometry.extent_bytes * geometry.extent_bytes;
  return geometry;
}

uint64_t VolumeBytesFor(uint64_t bytes) { return MakeGeometry(std::min(bytes, kLargestVolumeBytes)).volume_bytes; }

uint32_t BlocksForStream(uint64_t stream_bytes) {
  return static_cast<uint32_t>((stream_bytes + kPayloadBytes - 1) / kPayloadBytes);
}

namespace {

uint64_t HashOfBytes(std::span<const uint8_t> key) {
  constexpr uint64_t kFactor = 0x9e3779b97f4a7c15ull;
  uint64_t hash = key.size() * kFactor;
  const auto take = [&hash](uint64_t word) {
    hash = (hash ^ word) * kFactor;
    hash ^= hash >> 32;
  };
  uint64_t word = 0;
  for (; key.size() >= sizeof(word); key = key.subspan(sizeof(word))) {
    std::memcpy(&word, key.data(), sizeof(word));
    take(word);
  }
  if (!key.empty()) {
    word = 0;
    std::memcpy(&word, key.data(), key.size());
    take(word);
  }
  hash *= kFactor;
  return hash ^ (hash >> 29);
}

}  // namespace

uint64_t KeyHash(std::span<const uint8_t> key) {
  const bool in_namespace = key.size() >= 2 && key[0] == kNamespacePrefix && key[1] < (1u << kNamespaceBits);
  if (!in_namespace) return HashOfBytes(key);
  return uint64_t{key[1]} << (64 - kNamespaceBits) | HashOfBytes(key.subspan(2)) >> kNamespaceBits;
}

uint32_t VolumeOfKey(uint64_t hash, size_t volumes) {
  // With one volume, this avoids a division, which costs as much as the hash.
  return volumes == 1 ? 0 : static_cast<uint32_t>((hash >> 40) % volumes);
}

void SealBlock(std::span<uint8_t> block) {
  const uint32_t crc = Crc32c(block.subspan(kBlockCrcStart));
  std::memcpy(block.data() + offsetof(BlockHeader, crc), &crc, sizeof(crc));
}

std::optional<BlockHeader> ReadBlockHeader(std::span<const uint8_t> block, const VolumePlace& volume, uint32_t number,
                                           uint32_t magic) {
  PLOGDB_ASSERT(block.size() == kBlockBytes, "D2");
  BlockHeader header;
  std::memcpy(&header, block.data(), sizeof(header));
  if (header.magic != magic || header.version != kFormatVersion) return std::nullopt;
  if (header.crc != Crc32c(block.subspan(kBlockCrcStart))) return std::nullopt;
  if (header.store_id != volume.store_id) return std::nullopt;
  const bool address_fits = header.volume == volume.number && header.block == number;
  if (!address_fits && !MutantOn(Mutant::kAddressNotChecked)) return std::nullopt;
  if (header.payload_bytes > kPayloadBytes || header.block_id == 0 || header.generation == 0) return std::nullopt;
  if (header.generation > header.block_id || header.index >= header.block_id) return std::nullopt;
  if (header.block_id > kMaxBlockId) return std::nullopt;
  return header;
}

uint32_t PayloadCrc(std::span<const uint8_t> key, std::span<const uint8_t> value) {
  return Crc32cExtend(Crc32c(key), value);
}

size_t TrimmedHeaderBytes(std::span<const uint8_t, kCallerHeaderBytes> header) {
  for (size_t words = kCallerHeaderBytes / 8; words > 0; --words) {
    uint64_t word;
    std::memcpy(&word, header.data() + (words - 1) * 8, sizeof(word));
    if (word != 0) return words * 8 - static_cast<size_t>(std::countl_zero(word)) / 8;
  }
  return 0;
}

void EncodeSuperblock(const Superblock& super, std::span<uint8_t> block) {
  PLOGDB_ASSERT(block.size() == kBlockBytes, "D1");
  std::memset(block.data(), 0, block.size());
  std::memcpy(block.data(), &super, sizeof(super));
  const uint32_t crc = Crc32c(block.subspan(kSuperCrcStart));
  std::memcpy(block.data() + offsetof(Superblock, crc), &crc, sizeof(crc));
}

std::optional<Superblock> DecodeSuperblock(std::span<const uint8_t> block) {
  Superblock super;
  std::memcpy(&super, block.data(), sizeof(super));
  if (super.magic != kSuperMagic || super.version != kFormatVersion) return std::nullopt;
  if (super.crc != Crc32c(block.subspan(kSuperCrcStart))) return std::nullopt;
  const bool sane = super.block_bytes == kBlockBytes && super.extent_bytes >= MinExtentBytes() &&
                    super.extent_bytes <= kMaxExtentBytes && super.extent_bytes % kBlockBytes == 0 &&
                    super.volume_bytes % super.extent_bytes == 0 && super.volume_bytes / super.extent_bytes >= 4 &&
                    super.volume_bytes / kBlockBytes < kNoExtent && super.node_id_bytes <= super.node_id.size() &&
                    super.volume < super.volume_count && super.copy < kSuperCopies;
  if (!sane) return std::nullopt;
  return super;
}

uint16_t FormatOfSuperblock(std::span<const uint8_t> block) {
  Superblock super;
  std::memcpy(&super, block.data(), sizeof(super));
  const bool whole = super.magic == kSuperMagic && super.crc == Crc32c(block.subspan(kSuperCrcStart));
  return whole ? super.version : kFormatVersion;
}

bool IsZero(std::span<const uint8_t> bytes) {
  return bytes.empty() || (bytes[0] == 0 && std::memcmp(bytes.data(), bytes.data() + 1, bytes.size() - 1) == 0);
}

}  // namespace plogdb
