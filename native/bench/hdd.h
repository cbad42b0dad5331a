// Shared parts of the HDD benchmark: the disk model, the placement of data, and the report of a measurement. The
// benchmark either runs the engine or replays the recorded I/O of another database.
#pragma once

#include <cstdint>
#include <string>

#include "bench/json_line.h"
#include "device/disk_model.h"

namespace plogdb::bench {

struct HddOptions {
  DiskModelOptions disk;
  double share = 0.25;                          // share of the disk over which the data are spread
  uint64_t volume_bytes = uint64_t{512} << 20;  // engine
  uint64_t cache_bytes = 0;                     // engine: for values
  double full = 0.7;                            // engine: share of current records in the usable space
  uint64_t data_bytes = uint64_t{1} << 30;      // start: keys and values
  uint64_t rewrites = 20;                       // start
  uint64_t callers = 64;
  uint64_t value_bytes = 120;
  uint64_t seconds = 60;  // virtual seconds per measurement
  uint64_t seed = 1;
  bool journal = false;  // replay: with the file system's journal
  std::string trace;     // replay
};

// Reports the work of the disk for `puts` puts between two snapshots.
void ReportDiskWork(const DiskModelStats& before, const DiskModelStats& after, uint64_t puts, uint64_t ns,
                    JsonLine* line);

int RunEngine(const HddOptions& options);
int RunStart(HddOptions options);

}  // namespace plogdb::bench
