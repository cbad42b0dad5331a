// Issues block ids and LSNs for the whole store, and knows which of them are durable: the watermark (D18) and the
// newest durable run of each volume (D17).
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <mutex>
#include <vector>

#include "base/assert.h"
#include "base/mutant.h"
#include "format/format.h"
#include "format/run_builder.h"

namespace plogdb {

// Thread-safe. A volume has at most two runs in progress: one being written, and one composed ahead.
class Sequencer {
 public:
  // `recovered` is the watermark that recovery found. No LSN between it and `next_lsn` belongs to a durable record.
  Sequencer(uint64_t next_id, uint64_t next_lsn, uint64_t recovered, std::vector<RunReference> newest_runs)
      : first_lsn_(next_lsn),
        recovered_(recovered),
        next_id_(next_id),
        next_lsn_(next_lsn),
        newest_runs_(std::move(newest_runs)),
        in_flight_(newest_runs_.size(), {0, 0}) {}

  // True until the first record of this opening is durable.
  bool nothing_new() const {
    const std::lock_guard<std::mutex> lock(mutex_);
    return LowestLocked() == first_lsn_;
  }

  // `lsns`: number of LSNs for the run's records. `nothing_new` may be outdated: the run then states a lower watermark
  // than it could.
  RunTicket Begin(uint32_t volume, uint32_t blocks, uint32_t lsns, bool nothing_new) {
    const std::lock_guard<std::mutex> lock(mutex_);
    auto& in_flight = in_flight_[volume];
    PLOGDB_ASSERT(in_flight[1] == 0, "D6");
    const uint64_t watermark = nothing_new ? recovered_ : LowestLocked() - 1;
    RunTicket ticket{next_id_, next_lsn_, watermark, nothing_new, first_lsn_ - 1, newest_runs_};
    in_flight[in_flight[0] == 0 ? 0 : 1] = next_lsn_;
    next_id_ += blocks;
    next_lsn_ += lsns;
    return ticket;
  }

  void Durable(uint32_t volume, const RunReference& reference) {
    const std::lock_guard<std::mutex> lock(mutex_);
    auto& in_flight = in_flight_[volume];
    PLOGDB_ASSERT(in_flight[0] != 0 && reference.first_id > newest_runs_[volume].first_id, "D2");
    in_flight = {in_flight[1], 0};
    newest_runs_[volume] = reference;
  }

  EndMarks NewestRuns() const {
    const std::lock_guard<std::mutex> lock(mutex_);
    EndMarks marks{};
    std::ranges::copy(newest_runs_, marks.begin());
    return marks;
  }

  // The result is never higher than the watermark that recovery would find now. Peers remember this value, and a lower
  // one after a restart counts as a loss.
  uint64_t Watermark() const {
    if (MutantOn(Mutant::kWatermarkStuck)) return 0;
    const std::lock_guard<std::mutex> lock(mutex_);
    const uint64_t lowest = LowestLocked();
    return lowest == first_lsn_ ? recovered_ : lowest - 1;
  }

 private:
  // Returns the lowest LSN that is not durable.
  uint64_t LowestLocked() const {
    uint64_t lowest = next_lsn_;
    for (const auto& in_flight : in_flight_) {
      if (in_flight[0] != 0) lowest = std::min(lowest, in_flight[0]);
    }
    return lowest;
  }

  const uint64_t first_lsn_;
  const uint64_t recovered_;
  mutable std::mutex mutex_;  // guards all below
  uint64_t next_id_;
  uint64_t next_lsn_;
  std::vector<RunReference> newest_runs_;
  // First LSNs of the runs in progress, by volume; 0 = none.
  std::vector<std::array<uint64_t, 2>> in_flight_;
};

}  // namespace plogdb
