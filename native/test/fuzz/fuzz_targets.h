// The fuzzer's targets: parsers, complete openings, and the decoder of requests from JavaScript. A target must return
// without a failed assertion, a sanitizer's report or a wrong result that it detects itself.
#pragma once

#include <span>

#include "sim/sim_device.h"

namespace plogdb::test {

struct FuzzTarget {
  const char* name;
  void (*run)(SimRandom* random);
};

std::span<const FuzzTarget> FuzzTargets();

// Creates the initial volumes, once before the first run.
void PrepareFuzzing();

}  // namespace plogdb::test
