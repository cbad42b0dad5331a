// The units that wait for one volume's writer: small batches, large batches (D14), and the records that merge
// copies (D11). A unit is a group of operations that is written in one run. The writer decides when it composes a run;
// this class decides what the run contains.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <mutex>
#include <span>
#include <unordered_map>
#include <vector>

#include "write/batch_unit.h"
#include "write/summary_writer.h"

namespace plogdb {

inline constexpr uint64_t kMaxRunBytes = uint64_t{4} << 20;     // a single unit may be larger
inline constexpr uint64_t kLongRunBytes = uint64_t{16} << 20;   // of large units, while no small ones come (D14)
inline constexpr uint64_t kMaxCopiedBytes = uint64_t{1} << 20;  // of merge's copies in a run
inline constexpr uint64_t kCopyPollUs = 1'000;                  // how often the writer polls for delayed copies
inline constexpr uint64_t kSeekingFlushUs = 2'000;              // a disk that needs longer for a run counts as rotating
// Only crash tests use a lower limit. Then most copies of a small store are left for TakeFilling.
inline uint64_t g_max_copied_bytes = kMaxCopiedBytes;

// The limits and timings that the writer passes to Take, which selects the units of the next run.
struct RunRequest {
  uint32_t free_blocks = 0;  // in the open extent
  uint64_t run_head_bytes = 0;
  uint64_t directory_bytes = 0;      // of the run before
  uint64_t max_directory_bytes = 0;  // of the next run
  const SummaryWriter* summaries = nullptr;
  uint64_t composed_summary_bytes = 0;
  uint64_t now_us = 0;
  uint64_t flush_us = 0;                 // average duration of write and flush
  uint64_t due_copy_bytes = UINT64_MAX;  // by the schedule of merge

  // A run fits if the seal run and the summary still fit after it.
  bool Fits(const RunSize& size) const {
    const uint32_t seal = BlocksForStream(run_head_bytes + size.directory);
    const uint32_t summary = summaries->blocks(composed_summary_bytes + size.summary);
    return BlocksForStream(size.stream) + seal + summary <= free_blocks;
  }
};

enum class TakeResult : uint8_t {
  kUnits,
  kNothing,
  kCopiesDelayed,    // only copies wait, and they may soon share a run with callers' records
  kNeedsNextExtent,  // the next unit does not fit into the open extent
};

// Thread-safe, but only one thread may call Take.
class WriteQueue {
 public:
  // False after Close. A small unit may overtake large ones, unless it shares a key with one that waits (D14).
  bool Add(BatchUnit unit, bool large);
  bool WaitsForLarge(const BatchUnit& unit) const;

  // False after Close.
  bool AddCopies(BatchUnit unit);
  // Bytes of copies that are queued or being written.
  uint64_t copied_bytes() const { return copied_bytes_.load(std::memory_order_acquire); }
  void EndCopies(const BatchUnit& unit) { copied_bytes_.fetch_sub(unit.size.stream, std::memory_order_release); }
  // `urgent`: callers wait for the space that merge frees, so copies are not delayed. Returns true if the flag changed
  // from false to true.
  bool SetUrgent(bool urgent) { return urgent_.exchange(urgent, std::memory_order_relaxed) != urgent && urgent; }

  bool HasCallers() const;
  bool HasBytes(uint64_t bytes) const;  // of callers

  TakeResult Take(const RunRequest& request, std::vector<BatchUnit>* units);

  // Returns copies that fit into the padding of a run's last block. The run consists of `units`, and its stream has
  // exactly `stream_bytes`.
  std::vector<BatchUnit> TakeFilling(const RunRequest& request, std::span<const BatchUnit> units,
                                     uint64_t stream_bytes);

  // Returns all waiting units and accepts no more.
  std::vector<BatchUnit> Close();

 private:
  bool SharesKeyWithLarge(const BatchUnit& unit) const;
  static bool TakeFrom(std::deque<BatchUnit>* queue, uint64_t before, uint64_t max_bytes, const RunRequest& request,
                       RunSize* size, std::vector<BatchUnit>* units);
  uint64_t MostLargeBytes(const RunRequest& request);
  bool TakeCallers(const RunRequest& request, RunSize* size, std::vector<BatchUnit>* units);
  bool TakeCopies(const RunRequest& request, uint64_t callers_bytes, RunSize* size, std::vector<BatchUnit>* units);
  bool MustDelayCopies(const RunRequest& request) const;

  mutable std::mutex mutex_;  // guards all up to closed_
  std::deque<BatchUnit> small_;
  std::deque<BatchUnit> large_;                        // also small units that share a key with a large one
  std::unordered_map<uint64_t, uint32_t> large_keys_;  // number of operations in large_, by hash of the key
  std::deque<BatchUnit> copies_;
  uint64_t last_number_ = 0;
  uint64_t callers_bytes_ = 0;
  bool large_next_ = true;            // runs with large units alternate with runs of small ones
  uint32_t runs_without_copies_ = 0;  // while copies waited
  uint64_t last_caller_us_ = 0;
  uint64_t short_runs_until_us_ = 0;
  bool closed_ = false;

  // Release on subtraction: a thread that sees the lower number also sees what the copies changed.
  std::atomic<uint64_t> copied_bytes_{0};
  std::atomic<bool> urgent_{false};  // relaxed: a hint
};

}  // namespace plogdb
