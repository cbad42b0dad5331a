// Seeded mutations of bytes: flipped bits, other bytes, boundary values, and copied, zeroed, removed or repeated
// ranges.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "sim/sim_device.h"

namespace plogdb::test {

class Mutator {
 public:
  explicit Mutator(SimRandom* random) : random_(random) {}

  // Returns a likely boundary value, or one close to `was`.
  uint64_t Number(uint64_t was);
  // Makes one or a few changes in place.
  void Change(std::span<uint8_t> bytes);
  // Like Change, but can also change the length.
  void ChangeAndResize(std::vector<uint8_t>* bytes);

 private:
  void ChangeOnce(std::span<uint8_t> bytes);

  SimRandom* const random_;
};

}  // namespace plogdb::test
