// The content of the blocks that a verifying job of `plogdb bench disk` writes. src/tools/disk/verify/sectors.ts has
// the format, and explains each block that is not intact.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

namespace plogdb {

// One thread at a time calls the methods.
class TestSectors {
 public:
  static constexpr size_t kBytes = 512;

  struct Version {
    double run = 0;
    uint32_t pass = 0;
    bool operator==(const Version&) const = default;
  };

  // Without a `pattern`, the content is random. At each of `offset_places`, the pattern has the block's offset in eight
  // bytes. With headers, blocks and their offsets must be multiples of kBytes.
  TestSectors(std::vector<uint8_t> pattern, std::vector<size_t> offset_places, bool has_headers);

  bool has_headers() const { return has_headers_; }
  void Compose(std::span<uint8_t> block, uint64_t offset, Version version);
  // Has a value if all sectors are intact, in their place, and of that version. Without headers, the version is zero.
  std::optional<Version> VersionOf(std::span<const uint8_t> block, uint64_t offset);

 private:
  void PlacePattern(uint64_t offset);
  const uint8_t* PatternFrom(size_t at) const { return &repeated_[at % pattern_.size()]; }
  bool HasPattern(std::span<const uint8_t> block, uint64_t offset);

  std::vector<uint8_t> pattern_;
  const std::vector<size_t> offset_places_;
  const bool has_headers_;
  std::vector<uint8_t> repeated_;  // the pattern, and a sector's worth of its repetitions
};

}  // namespace plogdb
