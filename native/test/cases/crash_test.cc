// Power loss at every flush of many workloads (D3, D4, D5, D16, D17). `npm run crash -- --seed S --workload W --image I
// --images N` replays one image. Without --workload, the same command searches longer.
#include <cinttypes>
#include <cstdio>
#include <string>

#include "test/harness.h"
#include "test/search/crash.h"

namespace plogdb::test {
namespace {

CASE("power loss: at every flush, all acknowledged records survive and no older ones reappear") {
  CrashOptions options;
  options.seed = settings().seed;
  options.images_per_epoch = ImagesPerEpoch(settings().images);
  uint64_t workloads = 0;
  const CrashOutcome sum = ExploreImages(settings().images, 0, 1, options, &workloads);
  for (const std::string& violation : sum.violations) Failed(__FILE__, __LINE__, violation);
  std::printf(
      "     %" PRIu64 " workloads, %" PRIu64 " epochs, %" PRIu64 " images, %" PRIu64 " of them in openings, %" PRIu64
      " unfinished runs dropped, "
      "%" PRIu64 " extents reused, %" PRIu64 " records merged\n",
      workloads, sum.epochs, sum.images, sum.nested_images, sum.dropped_runs, sum.extents_freed, sum.records_copied);
  CHECK(sum.dropped_runs > 0 && sum.nested_images > 0);
  if (workloads > kSequences + 8) CHECK(sum.extents_freed > 0);
}

SLOW_CASE("power loss: deleted names stay deleted while merge removes their tombstones (D13)") {
  CrashOutcome sum;
  for (uint64_t seed = 0; seed < 2; ++seed) {
    sum.Add(ExploreLoad(Load::kUsedOnce, false, settings().seed + seed, {.images_per_epoch = 3}));
  }
  for (const std::string& violation : sum.violations) Failed(__FILE__, __LINE__, violation);
  std::printf("     %" PRIu64 " images, %" PRIu64 " extents reused, %" PRIu64 " records merged\n", sum.images,
              sum.extents_freed, sum.records_copied);
  CHECK(sum.extents_freed > 0 && sum.records_copied > 0);
}

SLOW_CASE("power loss: copies that fill the last block of a run replace their originals only when durable (D10, D11)") {
  for (const bool composes_ahead : {false, true}) {
    const CrashOutcome one =
        ExploreFilling(composes_ahead, settings().seed + (composes_ahead ? 1 : 0), {.images_per_epoch = 2});
    for (const std::string& violation : one.violations) Failed(__FILE__, __LINE__, violation);
    std::printf("     %" PRIu64 " images, %" PRIu64 " records merged, %" PRIu64 " of them in place of padding\n",
                one.images, one.records_copied, one.records_filling);
    CHECK(one.extents_freed > 0 && one.records_filling > 0);
  }
}

CASE("a value that is written while its key's deletion is being flushed survives a crash (D5, D6)") {
  CHECK(JudgePutBehindDeletion());
}

}  // namespace
}  // namespace plogdb::test
