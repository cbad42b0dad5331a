// Builds a small store with a history, and checks it after its disks were damaged. Every opening must report the
// damage: no record may be missing silently or have an older value (D2, D16, D17, D18).
#pragma once

#include <cstdint>
#include <string>

#include "format/format.h"
#include "test/search/oracle.h"
#include "test/search/session.h"

namespace plogdb::test {

inline constexpr uint64_t kSmallExtent = 128 << 10;
inline constexpr uint64_t kUsedBytes = 256 << 10;  // per volume of a subject

// A store that has filled its first two extents: half way, and after closing.
struct Subject {
  Script script;
  Oracle oracle;
  Disks half;
  Disks whole;
  uint64_t half_watermark = 0;
  uint64_t watermark = 0;
};

// Overwrites and deletes keys of all sizes until two extents of each volume are full. Needs ExtentSize(kSmallExtent).
Subject MakeSubject(size_t volumes, uint64_t seed, uint64_t extents = 8);

// The closed store as if no summary had reached the disk. An opening then scans all extents, and must find damage by
// the references of runs. With summaries it looks at hardly any run of a subject (D17).
Subject WithoutSummaries(Subject subject);

struct LossCounts {
  uint64_t stores = 0;
  uint64_t corrupt_keys = 0;
  uint64_t unknown = 0;  // stores with a loss of unknown keys
  uint64_t right = 0;    // stores without any loss
};

// Opens the store twice. Every key must be correct or reported as corrupt, or the store must refuse to open until a
// loss of unknown keys was accepted once (D46). Returns the violation, or nothing.
std::string Judge(const Subject& subject, const Disks& disks, LossCounts* verdict);

// Copies of the closed store: with one byte flipped, or with block `from` also written to `to`.
Disks Flipped(const Subject& subject, uint64_t byte);
Disks Misdirected(const Subject& subject, uint64_t from, uint64_t to);
// Copies of disks on which a volume has lost all blocks that were written since `block`, that one included (D45).
Disks WithoutEnd(const Disks& disks, size_t volume, uint64_t block);

// Checks that the watermark reveals a volume restored from an old copy (D18). Returns the violation, or nothing.
std::string JudgeOldVolume(const Subject& subject);

}  // namespace plogdb::test
