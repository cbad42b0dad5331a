// What a file or block device contains, judged before the first write to it (D9). The store and the disk tools share
// this check.
#pragma once

#include <cstdint>
#include <string>

#include "include/status.h"

namespace plogdb {

struct Content {
  enum Kind : uint8_t {
    kEmpty,    // all inspected bytes are zeros
    kVolume,   // it begins with a superblock
    kForeign,  // it has the signature of another format, perhaps on top of a former volume
    kUnknown,  // other data, unreadable blocks, or a volume whose first superblock is damaged
  };
  Kind kind = kEmpty;
  std::string description;  // completes "PATH contains "
};

inline constexpr uint64_t kContentSampleBytes = uint64_t{256} << 10;
// The offset of the next sample that InspectContent reads. The first one is 0.
uint64_t SampleAfter(uint64_t at, uint64_t size);

// Reads both ends, where all known formats keep their labels, and samples between them. Up to 256 MiB, it reads all.
Content InspectContent(int fd, uint64_t size);

// Overwrites the data that InspectContent would find with zeros.
Status EraseContent(int fd, const std::string& path, uint64_t size);

}  // namespace plogdb
