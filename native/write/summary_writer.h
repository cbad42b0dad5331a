// Builds the summary of the open extent, and writes summaries of sealed extents in small steps between runs (D17).
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <vector>

#include "format/summary.h"
#include "include/block_device.h"
#include "space/extent_map.h"

namespace plogdb {

// The summaries that recovery has built. `open` is that of the open extent, or null if the extent has damage. `sealed`
// has those of sealed extents that lack a summary on the disk.
struct SummaryStart {
  std::unique_ptr<SummaryBuilder> open;
  std::vector<std::unique_ptr<SummaryBuilder>> sealed;
};

// Not thread-safe.
class SummaryWriter {
 public:
  SummaryWriter(const VolumeParts& volume, SummaryStart start);

  // Adds a durable run. Its records must follow.
  void AddRun(const FoundRun& run, uint64_t generation);
  void AddRecord(const Record& record) { open_->AddRecord(record); }
  // Passes what the open extent holds to the extent map. `after_copy_run`: its last run has only copies of merge.
  void ReportFill(bool after_copy_run);

  // Returns the blocks that must stay free at the end of the open extent, with `more_bytes` of further entries (D12).
  uint32_t blocks(uint64_t more_bytes = 0) const {
    return open_ != nullptr ? open_->blocks(more_bytes) : BlocksForStream(more_bytes) + 1;
  }

  bool waiting() const { return !sealed_.empty(); }
  // Writes the next part, and adds its length to `*bytes`.
  Status Step(uint64_t* bytes);

 private:
  const VolumeParts volume_;
  std::unique_ptr<SummaryBuilder> open_;
  std::deque<std::unique_ptr<SummaryBuilder>> sealed_;
  uint32_t next_block_ = 0;  // in the first of sealed_
};

}  // namespace plogdb
