// Reads the readable blocks of a range after a read of the whole range has failed.
#pragma once

#include <algorithm>
#include <cstdint>
#include <span>

#include "include/block_device.h"

namespace plogdb {

struct Unreadable {
  uint32_t blocks = 0;
  uint32_t begin = 0;  // the first unreadable block, counted from the first block of the range
  uint32_t end = 0;    // one past the last unreadable block
};

// Fills unreadable blocks with bytes that match no checksum. After `most` unreadable blocks it reads no more, because a
// failed read can take seconds on a dying disk.
inline Unreadable ReadAround(BlockDevice* device, uint64_t offset, std::span<uint8_t> out, uint32_t most) {
  Unreadable found;
  for (size_t at = 0; at < out.size(); at += kBlockBytes) {
    const auto block = out.subspan(at, kBlockBytes);
    if (found.blocks < most && device->Read(offset + at, block).ok()) continue;
    std::fill(block.begin(), block.end(), uint8_t{0xff});
    const auto index = static_cast<uint32_t>(at / kBlockBytes);
    if (found.blocks++ == 0) found.begin = index;
    found.end = index + 1;
  }
  return found;
}

}  // namespace plogdb
