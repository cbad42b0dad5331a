// Varints for directories and summaries: 1 to 10 bytes with seven bits each, lowest bits first.
#pragma once

#include <bit>
#include <cstdint>
#include <span>
#include <vector>

namespace plogdb {

inline void AppendVarint(uint64_t value, std::vector<uint8_t>* out) {
  for (; value >= 0x80; value >>= 7) out->push_back(static_cast<uint8_t>(value | 0x80));
  out->push_back(static_cast<uint8_t>(value));
}

inline uint32_t VarintBytes(uint64_t value) { return (static_cast<uint32_t>(std::bit_width(value | 1)) + 6) / 7; }

// Returns false if `bytes` ends within the integer.
inline bool ReadVarint(std::span<const uint8_t>* bytes, uint64_t* value) {
  *value = 0;
  for (unsigned shift = 0; shift < 64; shift += 7) {
    if (bytes->empty()) return false;
    const uint8_t byte = bytes->front();
    *bytes = bytes->subspan(1);
    *value |= uint64_t{byte & 0x7fu} << shift;
    if (byte < 0x80) return true;
  }
  return false;
}

// Maps differences with a small absolute value to small numbers.
inline uint64_t ZigZag(uint64_t difference) { return (difference << 1) ^ (difference >> 63 != 0 ? ~uint64_t{0} : 0); }
inline uint64_t UnZigZag(uint64_t value) { return (value >> 1) ^ ((value & 1) != 0 ? ~uint64_t{0} : 0); }

}  // namespace plogdb
