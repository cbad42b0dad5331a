// Composes and recognizes the sectors of a verifying job. It makes no I/O. Files of earlier versions have this format.
#include "device/test_sectors.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstddef>
#include <cstring>

#include "base/seeded_random.h"

namespace plogdb {
namespace {

struct TestSectorHeader {
  uint32_t checksum;
  uint32_t pass;
  double place;  // the sector's offset, plus 1 in the first sector of a write, and 2 in the last
  double run;
};
static_assert(sizeof(TestSectorHeader) == 24 && offsetof(TestSectorHeader, pass) == 4);
static_assert(offsetof(TestSectorHeader, place) == 8 && offsetof(TestSectorHeader, run) == 16);

constexpr size_t kTestSectorLanes = 4;
constexpr size_t kTestSectorGroupBytes = kTestSectorLanes * TestSectors::kBytes;

// The checksums of the first sectors. Each step waits for the one before, so several sectors advance together.
std::array<uint32_t, kTestSectorLanes> ChecksumsOfTestSectors(std::span<const uint8_t> sectors) {
  std::array<const uint8_t*, kTestSectorLanes> starts{};
  std::array<uint32_t, kTestSectorLanes> sums{};
  for (size_t lane = 0; lane < kTestSectorLanes; ++lane) {
    starts[lane] = &sectors[std::min(lane * TestSectors::kBytes, sectors.size() - TestSectors::kBytes)];
    sums[lane] = 0x706c6f67;
  }
  for (size_t at = sizeof(uint32_t); at < TestSectors::kBytes; at += sizeof(uint32_t)) {
#pragma GCC unroll 4
    for (size_t lane = 0; lane < kTestSectorLanes; ++lane) {
      uint32_t word;
      std::memcpy(&word, starts[lane] + at, sizeof(word));
      const uint32_t product = (sums[lane] ^ word) * 0x9e3779b1u;
      sums[lane] = product ^ (product >> 15);
    }
  }
  return sums;
}

}  // namespace

TestSectors::TestSectors(std::vector<uint8_t> pattern, std::vector<size_t> offset_places, bool has_headers)
    : pattern_(std::move(pattern)), offset_places_(std::move(offset_places)), has_headers_(has_headers) {}

void TestSectors::PlacePattern(uint64_t offset) {
  if (offset_places_.empty() && !repeated_.empty()) return;
  for (const size_t place : offset_places_) std::memcpy(&pattern_[place], &offset, sizeof(offset));
  repeated_.clear();
  while (repeated_.size() < pattern_.size() + kBytes)
    repeated_.insert(repeated_.end(), pattern_.begin(), pattern_.end());
}

void TestSectors::Compose(std::span<uint8_t> block, uint64_t offset, Version version) {
  if (pattern_.empty()) {
    SimRandom random(std::bit_cast<uint64_t>(version.run) * 0x9e3779b97f4a7c15ull + offset + version.pass);
    for (size_t at = 0; at + sizeof(uint64_t) <= block.size(); at += sizeof(uint64_t)) {
      const uint64_t word = random.Next();
      std::memcpy(&block[at], &word, sizeof(word));
    }
  } else {
    PlacePattern(offset);
    for (size_t at = 0; at < block.size(); at += kBytes) {
      std::memcpy(&block[at], PatternFrom(at), std::min(kBytes, block.size() - at));
    }
  }
  if (!has_headers_) return;
  for (size_t at = 0; at < block.size(); at += kBytes) {
    const uint64_t place = offset + at + (at == 0 ? 1 : 0) + (at + kBytes == block.size() ? 2 : 0);
    const TestSectorHeader header{0, version.pass, static_cast<double>(place), version.run};
    std::memcpy(&block[at], &header, sizeof(header));
  }
  std::array<uint32_t, kTestSectorLanes> sums{};
  for (size_t at = 0; at < block.size(); at += kBytes) {
    if (at % kTestSectorGroupBytes == 0) sums = ChecksumsOfTestSectors(block.subspan(at));
    std::memcpy(&block[at], &sums[at / kBytes % kTestSectorLanes], sizeof(uint32_t));
  }
}

bool TestSectors::HasPattern(std::span<const uint8_t> block, uint64_t offset) {
  PlacePattern(offset);
  for (size_t at = 0; at < block.size(); at += kBytes) {
    const size_t from = at + (has_headers_ ? sizeof(TestSectorHeader) : 0);
    if (std::memcmp(&block[from], PatternFrom(from), std::min(at + kBytes, block.size()) - from) != 0) return false;
  }
  return true;
}

std::optional<TestSectors::Version> TestSectors::VersionOf(std::span<const uint8_t> block, uint64_t offset) {
  if (!pattern_.empty() && !HasPattern(block, offset)) return std::nullopt;
  Version first;
  std::array<uint32_t, kTestSectorLanes> sums{};
  for (size_t at = 0; has_headers_ && at < block.size(); at += kBytes) {
    if (at % kTestSectorGroupBytes == 0) sums = ChecksumsOfTestSectors(block.subspan(at));
    TestSectorHeader header;
    std::memcpy(&header, &block[at], sizeof(header));
    const Version version{header.run, header.pass};
    if (at == 0) first = version;
    const double flags = header.place - static_cast<double>(offset + at);
    const bool is_in_place = flags >= 0 && flags < kBytes;
    if (header.checksum != sums[at / kBytes % kTestSectorLanes] || !is_in_place || version != first)
      return std::nullopt;
  }
  return first;
}

}  // namespace plogdb
