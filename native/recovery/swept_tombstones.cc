// Merge's copies of a tombstone stay on the disk after the tombstone has left the memory (D13). New keys may have taken
// that memory, so an opening leaves these copies out. It judges by the first block of each extent, and reads the volume
// again with all tombstones unless the whole extents confirm that.
#include <algorithm>

#include "recovery/recovery.h"

namespace plogdb {

std::vector<uint64_t> Recovery::GuessSweptLsns(const std::vector<ExtentTask>& tasks) const {
  std::vector<uint64_t> swept(volumes_.size(), UINT64_MAX);
  for (const ExtentTask& task : tasks) {
    if (task.ends.first || task.ends.summary) swept[task.volume] = std::min(swept[task.volume], task.ends.watermark);
  }
  std::ranges::replace(swept, UINT64_MAX, 0);
  return swept;
}

void Recovery::ConfirmSweptLsns(const std::vector<ExtentTask>& tasks) {
  for (uint32_t volume = 0; volume < volumes_.size(); ++volume) {
    const uint64_t left_out = sink_.highest_left_out(volume);
    const auto raises_doubt = [left_out](const ExtentFacts& facts) {
      if (facts.damaged || facts.generation_lost || facts.unreadable.to > 0 || !facts.salvaged.empty()) return true;
      return facts.generation != 0 && facts.FirstWatermark() < left_out;
    };
    if (left_out == 0 || std::ranges::none_of(facts_[volume].extents, raises_doubt)) continue;
    for (const ExtentTask& task : tasks) {
      if (task.volume == volume) (void)reader_.Read(volume, task.extent, task.ends, task.whole);
    }
  }
  sink_.Flush();
}

}  // namespace plogdb
