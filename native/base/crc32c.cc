// The portable version processes 8 bytes at a time with 8 tables (slicing-by-8). The hardware version runs the
// processor's CRC instruction on three stretches of the input in parallel. The instruction takes three cycles, but a
// new one can start in each cycle.
#include "base/crc32c.h"

#include <array>
#include <cstddef>
#include <cstring>

#if defined(__x86_64__)
#include <cpuid.h>
#elif defined(__aarch64__)
#include <asm/hwcap.h>
#include <sys/auxv.h>
#endif

namespace plogdb {
namespace {

constexpr uint32_t kPolynomial = 0x82f63b78;  // Castagnoli, bits reversed

using Tables = std::array<std::array<uint32_t, 256>, 8>;

constexpr Tables MakeTables() {
  Tables tables{};
  for (uint32_t byte = 0; byte < 256; ++byte) {
    uint32_t crc = byte;
    for (int bit = 0; bit < 8; ++bit) crc = (crc >> 1) ^ ((crc & 1) != 0 ? kPolynomial : 0);
    tables[0][byte] = crc;
  }
  for (uint32_t byte = 0; byte < 256; ++byte) {
    for (size_t slice = 1; slice < 8; ++slice) {
      const uint32_t before = tables[slice - 1][byte];
      tables[slice][byte] = (before >> 8) ^ tables[0][before & 0xff];
    }
  }
  return tables;
}

constexpr Tables kTables = MakeTables();

uint64_t LoadWord(const uint8_t* data) {
  uint64_t word;
  std::memcpy(&word, data, sizeof(word));
  return word;
}

constexpr size_t kStretch = 1344;  // three stretches are nearly a block

// These tables advance a CRC register over kStretch zero bytes. That operation is linear, so one table per byte of the
// register is enough.
using ShiftTables = std::array<std::array<uint32_t, 256>, 4>;

ShiftTables MakeShiftTables() {
  ShiftTables tables{};
  const auto shifted = [](uint32_t state) {
    for (size_t i = 0; i < kStretch; ++i) state = (state >> 8) ^ kTables[0][state & 0xff];
    return state;
  };
  std::array<uint32_t, 32> bits{};
  for (uint32_t bit = 0; bit < 32; ++bit) bits[bit] = shifted(uint32_t{1} << bit);
  for (uint32_t byte = 0; byte < 4; ++byte) {
    for (uint32_t value = 0; value < 256; ++value) {
      for (uint32_t bit = 0; bit < 8; ++bit) {
        if ((value >> bit & 1) != 0) tables[byte][value] ^= bits[8 * byte + bit];
      }
    }
  }
  return tables;
}

const ShiftTables kShift = MakeShiftTables();

uint32_t Shift(uint32_t state) {
  return kShift[0][state & 0xff] ^ kShift[1][state >> 8 & 0xff] ^ kShift[2][state >> 16 & 0xff] ^
         kShift[3][state >> 24];
}

// Assembly instead of intrinsics, because compilers offer the intrinsics only if the whole file is compiled for
// processors that have the instruction.
#if defined(__x86_64__)
#define PLOGDB_CRC_INSTRUCTION

bool HasInstruction() {
  unsigned a, b, features, d;
  return __get_cpuid(1, &a, &b, &features, &d) != 0 && (features & bit_SSE4_2) != 0;
}

inline uint32_t Add8Bytes(uint32_t state, uint64_t word) {
  uint64_t wide = state;
  asm("crc32q %1, %0" : "+r"(wide) : "r"(word));
  return static_cast<uint32_t>(wide);
}

inline uint32_t AddByte(uint32_t state, uint8_t byte) {
  asm("crc32b %1, %0" : "+r"(state) : "r"(byte));
  return state;
}
#elif defined(__aarch64__)
#define PLOGDB_CRC_INSTRUCTION

bool HasInstruction() { return (getauxval(AT_HWCAP) & HWCAP_CRC32) != 0; }

inline uint32_t Add8Bytes(uint32_t state, uint64_t word) {
  asm(".arch_extension crc\n\tcrc32cx %w0, %w0, %x1" : "+r"(state) : "r"(word));
  return state;
}

inline uint32_t AddByte(uint32_t state, uint8_t byte) {
  asm(".arch_extension crc\n\tcrc32cb %w0, %w0, %w1" : "+r"(state) : "r"(byte));
  return state;
}
#endif

#if defined(PLOGDB_CRC_INSTRUCTION)
uint32_t ExtendByInstruction(uint32_t crc, std::span<const uint8_t> bytes) {
  const uint8_t* data = bytes.data();
  size_t left = bytes.size();
  uint32_t state = ~crc;
  for (; left >= 3 * kStretch; left -= 3 * kStretch, data += 3 * kStretch) {
    uint32_t second = 0;
    uint32_t third = 0;
    for (size_t at = 0; at < kStretch; at += 8) {
      state = Add8Bytes(state, LoadWord(data + at));
      second = Add8Bytes(second, LoadWord(data + kStretch + at));
      third = Add8Bytes(third, LoadWord(data + 2 * kStretch + at));
    }
    state = Shift(state) ^ second;
    state = Shift(state) ^ third;
  }
  for (; left >= 8; left -= 8, data += 8) state = Add8Bytes(state, LoadWord(data));
  for (; left > 0; --left, ++data) state = AddByte(state, *data);
  return ~state;
}
#endif

using Extend = uint32_t (*)(uint32_t, std::span<const uint8_t>);

Extend Choose() {
#if defined(PLOGDB_CRC_INSTRUCTION)
  if (HasInstruction()) return ExtendByInstruction;
#endif
  return Crc32cExtendPortable;
}

}  // namespace

uint32_t Crc32cExtendPortable(uint32_t crc, std::span<const uint8_t> bytes) {
  const uint8_t* data = bytes.data();
  size_t left = bytes.size();
  uint32_t state = ~crc;
  for (; left >= 8; left -= 8, data += 8) {
    const uint64_t word = LoadWord(data) ^ state;
    uint32_t next = 0;
    for (size_t byte = 0; byte < 8; ++byte) next ^= kTables[7 - byte][(word >> (8 * byte)) & 0xff];
    state = next;
  }
  for (; left > 0; --left, ++data) state = (state >> 8) ^ kTables[0][(state ^ *data) & 0xff];
  return ~state;
}

uint32_t Crc32cExtend(uint32_t crc, std::span<const uint8_t> bytes) {
  static const Extend extend = Choose();
  return extend(crc, bytes);
}

}  // namespace plogdb
