// The threads of a stream share its plan, so amounts, rates and flushes do not depend on their number. The clock starts
// when all threads are ready.
#include "device/plain_io.h"

#include <fcntl.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <thread>

#include "base/align.h"

namespace plogdb {
namespace {

constexpr double kLongestSleepNs = 50e6;  // so that Stop takes effect
constexpr double kWakeUpNs = 1e6;
constexpr size_t kStampEveryBytes = 4096;
constexpr size_t kFillChunkBytes = 512;

int64_t SteadyNs() { return std::chrono::nanoseconds(std::chrono::steady_clock::now().time_since_epoch()).count(); }

// Random content keeps a disk from compressing blocks, or from storing equal ones once.
void Randomize(std::span<uint8_t> bytes, size_t every, size_t length, SimRandom* random) {
  for (size_t from = 0; from < bytes.size(); from += every) {
    const size_t end = std::min(from + length, bytes.size());
    size_t at = from;
    for (; at + sizeof(uint64_t) <= end; at += sizeof(uint64_t)) {
      const uint64_t word = random->Next();
      std::memcpy(&bytes[at], &word, sizeof(word));
    }
    for (; at < end; ++at) bytes[at] = static_cast<uint8_t>(random->Next());
  }
}

void AdviseOn(const PlainStream::Region& region, int advice) {
  (void)posix_fadvise(region.fd, static_cast<off_t>(region.offset), static_cast<off_t>(region.bytes), advice);
}

}  // namespace

struct PlainIo::Stream {
  Stream(const PlainPattern& pattern, const PlainStream& stream, uint64_t seed)
      : regions(stream.regions), plan(pattern, stream, seed) {}

  const std::vector<PlainStream::Region>& regions;
  std::atomic<uint64_t> callers = 0;
  std::mutex mutex;
  PlainPlan plan;
};

// A thread and its queue. The owner calls the public methods, and the thread all others.
class PlainIo::Caller {
 public:
  Caller(PlainIo* io, Stream* stream, std::unique_ptr<PlainQueue> queue, uint64_t depth, uint64_t seed)
      : io_(*io), job_(io->job_), stream_(*stream), slots_(depth), queue_(std::move(queue)), random_(seed) {}

  void Start() {
    thread_ = std::thread([this] { Run(); });
  }
  void Join() {
    if (thread_.joinable()) thread_.join();
  }
  void MoveSamples(std::vector<Sample>* to) {
    const std::lock_guard lock(mutex_);
    to->insert(to->end(), samples_.begin(), samples_.end());
    samples_.clear();
  }

 private:
  struct Slot {
    uint8_t* data = nullptr;
    bool has_content = false;  // a read replaces it
    PlainStep step;
    double begun_ns = 0;
  };

  void Run() {
    Prepare();
    io_.AwaitStart();
    while (const std::optional<PlainStep> step = NextStep()) TakeStep(*step);
    DrainTo(0);
    if (--stream_.callers == 0 && job_.pattern.flushes_passes && !io_.failed_) {
      for (const PlainStream::Region& region : stream_.regions) Flush(region, PlainStep::kAll);
    }
    queue_.reset();
    if (!broken_) memory_.Free();
    --io_.running_;
  }

  void Prepare() {
    (void)prctl(PR_SET_TIMERSLACK, 1);  // by default, a sleep ends 50 microseconds late
    const auto& [reads, writes] = job_.pattern.directions;
    const uint64_t largest = std::max(reads.sizes.back(), writes.sizes.back());
    const uint64_t stride = (largest + kBlockBytes - 1) / kBlockBytes * kBlockBytes;
    memory_.Reserve(stride * slots_.size());
    for (uint64_t i = 0; i < slots_.size(); ++i) {
      slots_[i].data = memory_.data() + i * stride;
      Fill(&slots_[i]);
      free_.push_back(i);
    }
    if (stream_.callers++ > 0) return;
    for (const PlainStream::Region& region : stream_.regions) {
      if (job_.pattern.drops_cache) AdviseOn(region, POSIX_FADV_DONTNEED);
      if (job_.advice >= 0) AdviseOn(region, job_.advice);
    }
  }

  void Fill(Slot* slot) {
    const size_t bytes = job_.pattern.directions[PlainStep::kWrite].sizes.back();
    std::memcpy(slot->data, job_.filler.data(), std::min(job_.filler.size(), bytes));
    for (size_t at = job_.filler.size(); at < bytes; at *= 2) {
      std::memcpy(slot->data + at, slot->data, std::min(at, bytes - at));
    }
    Randomize({slot->data, bytes}, kFillChunkBytes, job_.noise_bytes, &random_);
    slot->has_content = true;
  }

  void Renew(Slot* slot, std::span<uint8_t> bytes) {
    if (!slot->has_content && job_.noise_bytes < kFillChunkBytes) return Fill(slot);
    if (job_.refills) return Randomize(bytes, kFillChunkBytes, job_.noise_bytes, &random_);
    Randomize(bytes, kStampEveryBytes, std::min<size_t>(sizeof(uint64_t), job_.noise_bytes), &random_);
  }

  bool IsOver(double now_ns) const { return io_.stop_ || (job_.run_ns > 0 && now_ns >= job_.run_ns); }

  std::optional<PlainStep> NextStep() {
    const double now = io_.NowNs();
    if (IsOver(now)) return std::nullopt;
    const std::lock_guard lock(stream_.mutex);
    return stream_.plan.Next(now);
  }

  void TakeStep(const PlainStep& step) {
    if (step.kind == PlainStep::kRead || step.kind == PlainStep::kWrite) return Transfer(step);
    DrainTo(0);
    if (step.kind == PlainStep::kFlush) Flush(*step.region, PlainStep::kAll);
    if (step.kind == PlainStep::kDropCache) AdviseOn(*step.region, POSIX_FADV_DONTNEED);
    if (step.kind == PlainStep::kThink) (void)WaitUntil(io_.NowNs() + job_.pattern.think_ns);
  }

  void Transfer(const PlainStep& step) {
    const double due = step.due_ns < 0 ? 0 : WaitUntil(step.due_ns);
    if (IsOver(due)) return;
    const uint64_t index = free_.back();
    free_.pop_back();
    Slot& slot = slots_[index];
    slot.step = step;
    const PlainQueue::Request request = RequestOf(index, 0);
    if (!request.read) Renew(&slot, request.bytes);
    slot.has_content = !request.read;
    slot.begun_ns = step.due_ns < 0 ? io_.NowNs() : due;
    queue_->Add(request);
    if (++unsubmitted_ >= job_.submit_batch || step.flush != PlainStep::kNone) Submit();
    if (free_.empty()) DrainTo(std::min<uint64_t>(job_.low_depth, slots_.size() - 1));
    if (step.flush != PlainStep::kNone && !io_.failed_) Flush(*step.region, step.flush);
  }

  PlainQueue::Request RequestOf(uint64_t index, uint64_t done) const {
    const PlainStep& step = slots_[index].step;
    const std::span<uint8_t> rest(slots_[index].data + done, step.bytes - done);
    return {index, step.region->fd, step.kind == PlainStep::kRead, rest, step.offset + done};
  }

  uint64_t in_flight() const { return slots_.size() - free_.size(); }

  void Submit() {
    if (std::exchange(unsubmitted_, 0) > 0) CheckQueue(queue_->Submit());
  }

  void DrainTo(uint64_t depth) {
    while (in_flight() > depth && !broken_) Reap(std::min(job_.reap_least, in_flight()), -1);
  }

  void Reap(uint64_t least, double timeout_ns) {
    Submit();
    if (broken_) return;
    completions_.clear();
    CheckQueue(queue_->Reap(least, std::clamp(job_.reap_most, least, in_flight()), timeout_ns, &completions_));
    for (const auto& [index, result] : completions_) {
      // The rest of a short transfer either succeeds, or shows the cause.
      const int error =
          result < 0 ? static_cast<int>(-result) : TransferPlainly(RequestOf(index, static_cast<uint64_t>(result)));
      Record(slots_[index].step, slots_[index].begun_ns, error);
      free_.push_back(index);
    }
  }

  void CheckQueue(int error) {
    if (error == 0) return;
    broken_ = true;
    Record({.kind = PlainStep::kFlush, .region = &stream_.regions.front()}, 0, error);
  }

  // Returns the time from which latency counts. A slightly late wake-up of an idle thread is not the disk's fault.
  double WaitUntil(double due_ns) {
    double now = io_.NowNs();
    if (now >= due_ns) return due_ns;
    for (; now < due_ns && !IsOver(now); now = io_.NowNs()) {
      const double ns = std::min(due_ns - now, kLongestSleepNs);
      if (in_flight() > 0) {
        Reap(1, ns);
      } else {
        std::this_thread::sleep_for(std::chrono::duration<double, std::nano>(ns));
      }
    }
    return std::min(now, due_ns + kWakeUpNs);
  }

  void Flush(const PlainStream::Region& region, PlainStep::Flush what) {
    const double begun = io_.NowNs();
    const int result = what == PlainStep::kAll ? fsync(region.fd) : fdatasync(region.fd);
    Record({.kind = PlainStep::kFlush, .region = &region}, begun, result == 0 ? 0 : errno);
  }

  void Record(const PlainStep& step, double begun_ns, int error) {
    const bool continues =
        (error == EIO || error == EILSEQ) && step.kind != PlainStep::kFlush && job_.continues[step.kind];
    if (error != 0 && !continues) io_.stop_ = io_.failed_ = true;
    const double now = io_.NowNs();
    const std::lock_guard lock(mutex_);
    samples_.push_back({static_cast<double>(step.kind), now, now - begun_ns,
                        error == 0 ? static_cast<double>(step.bytes) : -error, static_cast<double>(step.region->disk)});
  }

  PlainIo& io_;
  const PlainJob& job_;
  Stream& stream_;
  AlignedBuffer memory_;
  std::vector<Slot> slots_;
  std::vector<uint64_t> free_;
  std::unique_ptr<PlainQueue> queue_;
  std::vector<PlainQueue::Completion> completions_;
  uint64_t unsubmitted_ = 0;
  bool broken_ = false;  // the queue itself has failed, so its operations cannot be awaited
  SimRandom random_;
  std::mutex mutex_;
  std::vector<Sample> samples_;
  std::thread thread_;
};

PlainIo::PlainIo(PlainJob job) : job_(std::move(job)) {
  const uint64_t depth = job_.queue == PlainQueue::kBlocking ? 1 : job_.depth;
  SimRandom seeds(job_.seed);
  for (const PlainStream& stream : job_.streams) {
    streams_.push_back(std::make_unique<Stream>(job_.pattern, stream, seeds.Next()));
    for (uint64_t i = 0; i < job_.depth / depth; ++i) {
      std::unique_ptr<PlainQueue> queue = PlainQueue::Open(job_.queue, depth);
      if (queue == nullptr) {
        refusal_ = errno;
        callers_.clear();
        return;
      }
      callers_.push_back(std::make_unique<Caller>(this, streams_.back().get(), std::move(queue), depth, seeds.Next()));
    }
  }
  running_ = callers_.size();
  for (const auto& caller : callers_) caller->Start();
}

PlainIo::~PlainIo() {
  Stop();
  for (const auto& caller : callers_) caller->Join();
}

std::vector<PlainIo::Sample> PlainIo::Take() {
  std::vector<Sample> all;
  for (const auto& caller : callers_) caller->MoveSamples(&all);
  if (callers_.size() > 1) std::ranges::sort(all, {}, &Sample::end_ns);
  return all;
}

void PlainIo::AwaitStart() {
  std::unique_lock lock(start_mutex_);
  if (++ready_ == callers_.size()) {
    start_ns_ = SteadyNs();
    started_.notify_all();
  }
  started_.wait(lock, [this] { return ready_ == callers_.size(); });
}

double PlainIo::NowNs() const { return static_cast<double>(SteadyNs() - start_ns_); }

}  // namespace plogdb
