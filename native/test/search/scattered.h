// Fills the store of a replica and damages it in many places at once (D17, D27). Unless an opening reports a loss of
// unknown keys or a lower watermark, each key must have its newest value or be reported as corrupt.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "test/fixture.h"

namespace plogdb::test {

enum class Scatter : uint8_t {
  kBits,        // one bit in every third 64 KiB
  kBursts,      // up to 64 KiB of zeros or noise in every MiB
  kBoundaries,  // the last and the first blocks of all extents
  kHeavy,       // a tenth of all blocks, and one burst of up to 2 MiB
};

struct ScatterCounts {
  uint64_t stores = 0;
  uint64_t unknown = 0;  // stores with a loss of unknown keys, or a lower watermark
  uint64_t corrupt_keys = 0;
};

// A store like that of a node, without a value cache.
class ReplicaFixture : public UncachedFixture {
 public:
  ReplicaFixture() : UncachedFixture(1, uint64_t{16} << 20) { options.echoes = true; }
};

class ScatteredStore {
 public:
  // The seed decides the sizes of batches and values, and whether extents were reused.
  explicit ScatteredStore(uint64_t seed);

  // Damages a copy of the store, and opens it twice. Returns the violation, or nothing.
  std::string Judge(Scatter scatter, uint64_t seed, ScatterCounts* counts) const;

 private:
  std::string Compare(Fixture* fixture, uint64_t* corrupt) const;

  ReplicaFixture original_;
  std::map<std::string, PutSpec> newest_;
  uint64_t watermark_ = 0;
};

}  // namespace plogdb::test
