// Echoes repeat what recovery must know about a run in the padding of distant, later runs (D27). Each echo is complete
// in itself and lies within one block, so it survives damage to all other blocks. This file encodes and decodes them.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

namespace plogdb {

enum class EchoKind : uint8_t {
  kKeys = 1,    // `count` directory entries: all records that begin in the blocks
  kRecord = 2,  // a whole record without a value, which begins at offset `count` of the block's payload
  kBefore = 3,  // a RunReference to the run before the first one of the generation
};

struct Echo {
  EchoKind kind = EchoKind::kKeys;
  // The blocks that the echo describes, in the same volume.
  uint64_t generation = 0;
  uint32_t block = 0;
  uint32_t blocks = 1;
  uint32_t count = 0;
  std::span<const uint8_t> content;

  uint32_t end() const { return block + blocks; }
};

std::vector<uint8_t> EncodeEcho(const Echo& echo);

// Removes the next echo from `padding`. Returns nothing at the end, and at the first invalid echo. The content points
// into the padding.
std::optional<Echo> TakeEcho(std::span<const uint8_t>* padding);

}  // namespace plogdb
