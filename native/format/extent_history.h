// The facts that an opening needs from the runs of one extent's present generation, apart from their records. The
// writer collects them for summaries and recovery collects them during scans, so both give the same result (D17).
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "format/format.h"

namespace plogdb {

// A run to which another run holds a reference. The reference proves that it was durable, even if it cannot be read.
struct ReferencedRun {
  uint32_t volume = 0;
  RunReference run;
  uint32_t holder = kNoExtent;  // extent of `volume` with the run that holds the reference, or kNoExtent
  bool directory_known = false;
  uint32_t directory_entries = 0;
  std::vector<uint8_t> directory;  // from the run that holds the reference; lists the records of `run`
};

struct FoundRun {
  RunReference reference;
  RunKind kind = RunKind::kData;
  uint32_t next_extent = kNoExtent;
  uint64_t watermark = 0;
  std::vector<RunReference> newest_runs;
  uint64_t lsns_follow = 0;  // all new LSNs of the opening that wrote the run are above this value
};

// An extent that was named as the next extent, and the newest run that named it. Anything in the extent that is older
// than this run is obsolete.
struct NextExtent {
  uint64_t id = 0;              // block id of that run
  uint32_t extent = kNoExtent;  // the next extent
  uint32_t reserved = 0;
};
static_assert(sizeof(NextExtent) == 16);

struct ExtentHistory {
  uint64_t first_id = 0;                  // of the first run
  uint64_t first_watermark = 0;           // of the first run; new records of the extent have higher LSNs
  FoundRun newest;                        // first_id 0 = no complete run
  uint64_t watermark = 0;                 // highest of any run
  uint64_t lsns_follow = 0;               // highest of any run: later openings use higher LSNs
  std::vector<RunReference> newest_runs;  // newest known run per volume
  std::vector<NextExtent> next_extents;   // each extent at most once

  // Runs must be added in the order of their block ids.
  void Add(const FoundRun& run) {
    if (first_id == 0) {
      first_id = run.reference.first_id;
      first_watermark = run.watermark;
      newest_runs.resize(run.newest_runs.size());
    }
    watermark = std::max(watermark, run.watermark);
    lsns_follow = std::max(lsns_follow, run.lsns_follow);
    for (size_t i = 0; i < newest_runs.size(); ++i) {
      if (run.newest_runs[i].first_id > newest_runs[i].first_id) newest_runs[i] = run.newest_runs[i];
    }
    if (run.next_extent != kNoExtent) {
      const auto known = std::find_if(next_extents.begin(), next_extents.end(),
                                      [&](const NextExtent& it) { return it.extent == run.next_extent; });
      if (known == next_extents.end()) {
        next_extents.push_back({run.reference.first_id, run.next_extent});
      } else {
        known->id = run.reference.first_id;
      }
    }
    newest = run;
  }
};

}  // namespace plogdb
