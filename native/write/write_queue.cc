// Selects the units of the next run. Callers' units come first. Merge's copies are added in amounts that hardly delay
// the callers.
#include "write/write_queue.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/mutant.h"

namespace plogdb {
namespace {

// Merge's copies wait for a callers' run that they can join. They wait for the duration of kDelayFlushes flushes,
// within the two limits below.
constexpr uint64_t kDelayFlushes = 4;
constexpr uint64_t kMinDelayUs = 2 * kCopyPollUs;
constexpr uint64_t kMaxDelayUs = 50'000;
// Adding copies to a run delays the callers. So if callers write little, the amount of copies is proportional to the
// time that the flush takes anyway.
constexpr uint64_t kCopiedBytesPerFlushUs = 50;
constexpr uint64_t kMinCopiedBytes = 16 << 10;
constexpr uint64_t kMaxCopiedBytesForFew = 64 << 10;
constexpr uint32_t kMaxRunsWithoutCopies = 16;
// Copies do not wait for the padding of larger runs, because it is a small share of them.
constexpr uint64_t kMaxBytesForSchedule = 64 << 10;
// Bytes of small units, or of copies, that may be added to a run that is otherwise full.
constexpr uint64_t kExtraBytes = 256 << 10;
constexpr uint64_t kShortRunsUs = 1'000'000;  // after a small unit

// Returns how many bytes of copies may join a run of callers who do not wait for space. These are up to four times the
// callers' bytes, because a nearly full store needs that much copying to free the space that callers use.
uint64_t CopiedBytesBeside(uint64_t callers_bytes, const RunRequest& request) {
  const uint64_t least = std::clamp(kCopiedBytesPerFlushUs * request.flush_us, kMinCopiedBytes, kMaxCopiedBytesForFew);
  const uint64_t limit = std::clamp(2 * callers_bytes, kExtraBytes, kMaxCopiedBytes);
  const uint64_t most = std::clamp(4 * callers_bytes, least, limit);
  // On a rotating disk, merge reads too slowly to make up for a delay.
  const bool may_wait = callers_bytes <= kMaxBytesForSchedule && request.flush_us <= kSeekingFlushUs;
  return may_wait ? std::min(most, request.due_copy_bytes) : most;
}

// A copy has a known length. The header of a rewritten record can still change, so it counts with its greatest length.
uint64_t MostBytesOfCopy(const UnitOp& op) {
  if (op.kind == UnitOpKind::kRewrite) return RecordBound(op.key_bytes, op.value.size());
  return RecordBytes(RecordHeadBytes(op, op.erased_below != 0), op.key_bytes, op.value.size());
}

}  // namespace

bool WriteQueue::SharesKeyWithLarge(const BatchUnit& unit) const {
  if (large_.empty() || MutantOn(Mutant::kLargeKeyPassed)) return false;
  return std::any_of(unit.ops.begin(), unit.ops.end(),
                     [this](const UnitOp& op) { return large_keys_.contains(op.hash); });
}

bool WriteQueue::WaitsForLarge(const BatchUnit& unit) const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return SharesKeyWithLarge(unit);
}

bool WriteQueue::Add(BatchUnit unit, bool large) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (closed_) return false;
  callers_bytes_ += unit.size.stream;
  unit.number = ++last_number_;
  if (large || SharesKeyWithLarge(unit)) {
    for (const UnitOp& op : unit.ops) ++large_keys_[op.hash];
    large_.push_back(std::move(unit));
  } else {
    small_.push_back(std::move(unit));
  }
  return true;
}

bool WriteQueue::AddCopies(BatchUnit unit) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (closed_) return false;
  copied_bytes_.fetch_add(unit.size.stream, std::memory_order_relaxed);
  copies_.push_back(std::move(unit));
  return true;
}

bool WriteQueue::HasCallers() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return !small_.empty() || !large_.empty();
}

bool WriteQueue::HasBytes(uint64_t bytes) const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return callers_bytes_ >= bytes;
}

std::vector<BatchUnit> WriteQueue::Close() {
  const std::lock_guard<std::mutex> lock(mutex_);
  closed_ = true;
  callers_bytes_ = 0;
  std::vector<BatchUnit> units;
  for (auto* queue : {&small_, &large_, &copies_}) {
    std::move(queue->begin(), queue->end(), std::back_inserter(units));
    queue->clear();
  }
  return units;
}

// Takes units with a number below `before` until the run has about `max_bytes`. Returns false if the next unit does not
// fit into the extent.
bool WriteQueue::TakeFrom(std::deque<BatchUnit>* queue, uint64_t before, uint64_t max_bytes, const RunRequest& request,
                          RunSize* size, std::vector<BatchUnit>* units) {
  while (!queue->empty() && queue->front().number < before) {
    BatchUnit& unit = queue->front();
    if (unit.writes()) {
      const RunSize more = *size + unit.size;
      if (!request.Fits(more)) return false;
      const bool first = size->directory == 0;
      if (!first && (more.stream > max_bytes || more.directory > request.max_directory_bytes)) return true;
      *size = more;
    }
    units->push_back(std::move(unit));
    queue->pop_front();
  }
  return true;
}

// After each flush, a rotating disk has missed the next sector and waits for a rotation. That is a quarter of the time
// of an ordinary run. Longer runs lose less, but would delay small units.
uint64_t WriteQueue::MostLargeBytes(const RunRequest& request) {
  if (!small_.empty()) short_runs_until_us_ = request.now_us + kShortRunsUs;
  return request.flush_us > kSeekingFlushUs && request.now_us >= short_runs_until_us_ ? kLongRunBytes : kMaxRunBytes;
}

// Large and small units alternate, so a small one waits for at most one more run with large ones (D14). A large unit
// must not overtake an older small one, because both may write the same key. Younger small units do not share a key
// with it and may join its run.
bool WriteQueue::TakeCallers(const RunRequest& request, RunSize* size, std::vector<BatchUnit>* units) {
  const uint64_t large_bytes = MostLargeBytes(request);
  bool taken = false;
  if (large_next_ || small_.empty()) {
    const uint64_t oldest_small = small_.empty() ? UINT64_MAX : small_.front().number;
    const bool fits = TakeFrom(&large_, oldest_small, large_bytes, request, size, units);
    for (const BatchUnit& unit : *units) {
      for (const UnitOp& op : unit.ops) {
        const auto found = large_keys_.find(op.hash);
        if (--found->second == 0) large_keys_.erase(found);
      }
    }
    taken = !units->empty();
    if (!fits && !taken) return false;
  }
  large_next_ = !taken;
  const uint64_t max_bytes = taken ? std::max(kMaxRunBytes, size->stream + kExtraBytes) : kMaxRunBytes;
  return TakeFrom(&small_, UINT64_MAX, max_bytes, request, size, units);
}

bool WriteQueue::MustDelayCopies(const RunRequest& request) const {
  if (urgent_.load(std::memory_order_relaxed) || last_caller_us_ == 0) return false;
  const uint64_t delay = std::clamp(kDelayFlushes * request.flush_us, kMinDelayUs, kMaxDelayUs);
  return request.now_us < last_caller_us_ + delay;
}

bool WriteQueue::TakeCopies(const RunRequest& request, uint64_t callers_bytes, RunSize* size,
                            std::vector<BatchUnit>* units) {
  uint64_t most = g_max_copied_bytes;
  if (!units->empty() && !urgent_.load(std::memory_order_relaxed)) {
    most = std::min(most, CopiedBytesBeside(callers_bytes, request));
  }
  // A unit above the limit must not wait forever.
  if (++runs_without_copies_ > kMaxRunsWithoutCopies) most = std::max(most, copies_.front().size.stream);
  const size_t waiting = copies_.size();
  const bool fits = TakeFrom(&copies_, UINT64_MAX, size->stream + most, request, size, units);
  if (copies_.size() < waiting) runs_without_copies_ = 0;
  return fits;
}

TakeResult WriteQueue::Take(const RunRequest& request, std::vector<BatchUnit>* units) {
  PLOGDB_ASSERT(units->empty(), "D6");
  const std::lock_guard<std::mutex> lock(mutex_);
  const uint64_t empty_bytes = request.run_head_bytes + request.directory_bytes;
  RunSize size{empty_bytes, 0, 0};
  const bool callers_fit = TakeCallers(request, &size, units);
  if (units->empty() && !callers_fit) return TakeResult::kNeedsNextExtent;
  const bool writes = std::any_of(units->begin(), units->end(), [](const BatchUnit& it) { return it.writes(); });
  if (writes) last_caller_us_ = request.now_us;
  if (!units->empty()) {
    callers_bytes_ = 0;
    for (const auto* queue : {&small_, &large_}) {
      for (const BatchUnit& unit : *queue) callers_bytes_ += unit.size.stream;
    }
  }
  if (copies_.empty()) return units->empty() ? TakeResult::kNothing : TakeResult::kUnits;
  // Header updates need no run, so copies that joined them would cost a flush of their own.
  if (!writes && MustDelayCopies(request)) return units->empty() ? TakeResult::kCopiesDelayed : TakeResult::kUnits;
  const bool copies_fit = TakeCopies(request, size.stream - empty_bytes, &size, units);
  if (!units->empty()) return TakeResult::kUnits;
  return copies_fit ? TakeResult::kNothing : TakeResult::kNeedsNextExtent;
}

// The copies need no further block in this run. Their entries in the directory and the summary must fit as well.
std::vector<BatchUnit> WriteQueue::TakeFilling(const RunRequest& request, std::span<const BatchUnit> units,
                                               uint64_t stream_bytes) {
  const uint64_t end = uint64_t{BlocksForStream(stream_bytes)} * kPayloadBytes;
  RunSize size;
  for (const BatchUnit& unit : units) size = size + unit.size;
  const auto add = [&](const UnitOp& op) {
    size.AddRecord(op.key_bytes, op.value.size());
    stream_bytes += MostBytesOfCopy(op);
    size.stream = stream_bytes;  // exact, where AddRecord gives a bound
    return size.stream <= end && size.directory <= request.max_directory_bytes && request.Fits(size);
  };
  std::vector<BatchUnit> filling;
  const std::lock_guard<std::mutex> lock(mutex_);
  for (; !copies_.empty(); copies_.pop_front()) {
    BatchUnit& unit = copies_.front();
    size_t count = 0;
    while (count < unit.ops.size() && add(unit.ops[count])) ++count;
    if (count < unit.ops.size()) {
      if (count > 0) filling.push_back(unit.SplitOff(count));
      break;
    }
    filling.push_back(std::move(unit));
  }
  if (!filling.empty()) runs_without_copies_ = 0;
  return filling;
}

}  // namespace plogdb
