// The threads of a stream share its plan, so amounts, rates and flushes do not depend on their number. The clock starts
// when all threads are ready.
#include "device/plain_io.h"

#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <deque>
#include <thread>
#include <unordered_map>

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

double NsBetween(const timeval& from, const timeval& to) {
  return 1e9 * static_cast<double>(to.tv_sec - from.tv_sec) + 1e3 * static_cast<double>(to.tv_usec - from.tv_usec);
}

rusage UsageOfThread() {
  rusage usage{};
  (void)getrusage(RUSAGE_THREAD, &usage);
  return usage;
}

void AdviseOn(int fd, const PlainStream::Region& region, int advice) {
  if (fd >= 0 && advice >= 0)
    (void)posix_fadvise(fd, static_cast<off_t>(region.offset), static_cast<off_t>(region.bytes), advice);
}

}  // namespace

struct PlainIo::Stream {
  Stream(const PlainPattern& pattern, const PlainStream& stream, size_t index, uint64_t seed)
      : number(static_cast<double>(index)), regions(stream.regions), plan(pattern, stream, seed) {}

  const double number;
  const std::vector<PlainStream::Region>& regions;
  std::atomic<uint64_t> callers = 0;
  std::atomic<uint64_t> in_flight = 0;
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
  const Usage& usage() const { return usage_; }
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
    int fd = -1;
    double begun_ns = 0;
    Sample sample{};  // what is known of it so far
  };

  void Run() {
    Prepare();
    io_.AwaitStart();
    const rusage before = UsageOfThread();
    while (const std::optional<PlainStep> step = NextStep()) TakeStep(*step);
    DrainTo(0);
    if (--stream_.callers == 0 && job_.pattern.flushes_passes && !io_.failed_) {
      for (const PlainStream::Region& region : stream_.regions) Flush(region, PlainStep::kAll);
    }
    const rusage after = UsageOfThread();
    usage_ = {stream_.number,
              NsBetween(before.ru_utime, after.ru_utime),
              NsBetween(before.ru_stime, after.ru_stime),
              static_cast<double>(after.ru_nvcsw + after.ru_nivcsw - before.ru_nvcsw - before.ru_nivcsw),
              static_cast<double>(after.ru_majflt - before.ru_majflt),
              static_cast<double>(after.ru_minflt - before.ru_minflt)};
    queue_.reset();
    while (!opened_.empty()) CloseOldest();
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
      if (job_.pattern.drops_cache) AdviseOn(region.fd, region, POSIX_FADV_DONTNEED);
      AdviseOn(region.fd, region, job_.advice);
    }
  }

  // Negative: the file cannot be opened, which has stopped the job.
  int DescriptorOf(const PlainStream::Region& region) {
    if (region.fd >= 0) return region.fd;
    if (const auto known = descriptors_.find(&region); known != descriptors_.end()) return known->second;
    if (opened_.size() >= job_.pattern.open_regions) {
      DrainTo(0);
      CloseOldest();
    }
    const int fd = open(region.path.c_str(), job_.open_flags | O_CLOEXEC, 0600);
    if (fd < 0) {
      Record({.kind = PlainStep::kFlush, .region = &region}, 0, errno);
      return fd;
    }
    if (job_.pattern.drops_cache) AdviseOn(fd, region, POSIX_FADV_DONTNEED);
    AdviseOn(fd, region, job_.advice);
    opened_.push_back(&region);
    return descriptors_[&region] = fd;
  }

  void CloseOldest() {
    (void)close(descriptors_.extract(opened_.front()).mapped());
    opened_.pop_front();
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
    if (step.kind == PlainStep::kDropCache) AdviseOn(step.region->fd, *step.region, POSIX_FADV_DONTNEED);
    if (step.kind == PlainStep::kThink) (void)WaitUntil(io_.NowNs() + job_.pattern.think_ns);
  }

  void Transfer(const PlainStep& step) {
    const double due = step.due_ns < 0 ? 0 : WaitUntil(step.due_ns);
    if (IsOver(due)) return;
    const int fd = DescriptorOf(*step.region);
    if (fd < 0) return;
    const uint64_t index = free_.back();
    free_.pop_back();
    Slot& slot = slots_[index];
    slot.step = step;
    slot.fd = fd;
    const PlainQueue::Request request = RequestOf(index, 0);
    if (!request.read) Renew(&slot, request.bytes);
    slot.has_content = !request.read;
    const double now = io_.NowNs();
    slot.begun_ns = step.due_ns < 0 ? now : due;
    slot.sample.late_ns = now - slot.begun_ns;
    slot.sample.depth = static_cast<double>(++stream_.in_flight);
    queue_->Add(request);
    unsubmitted_.push_back(&slot);
    if (unsubmitted_.size() >= job_.submit_batch || step.flush != PlainStep::kNone) Submit();
    if (free_.empty()) DrainTo(std::min<uint64_t>(job_.low_depth, slots_.size() - 1));
    if (step.flush != PlainStep::kNone && !io_.failed_) Flush(*step.region, step.flush);
  }

  PlainQueue::Request RequestOf(uint64_t index, uint64_t done) const {
    const PlainStep& step = slots_[index].step;
    const std::span<uint8_t> rest(slots_[index].data + done, step.bytes - done);
    return {index, slots_[index].fd, step.kind == PlainStep::kRead, rest, step.offset + done};
  }

  uint64_t in_flight() const { return slots_.size() - free_.size(); }

  void Submit() {
    if (unsubmitted_.empty()) return;
    CheckQueue(queue_->Submit());
    const bool queued = job_.queue != PlainQueue::kBlocking;
    const double now = queued ? io_.NowNs() : 0;
    for (Slot* slot : unsubmitted_) {
      slot->sample.submitted = static_cast<double>(unsubmitted_.size());
      if (queued) slot->sample.submit_ns = now - slot->begun_ns - slot->sample.late_ns;
    }
    unsubmitted_.clear();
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
      Slot& slot = slots_[index];
      slot.sample.reaped = static_cast<double>(completions_.size());
      Record(slot.step, slot.begun_ns, error, slot.sample);
      --stream_.in_flight;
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
    const int fd = DescriptorOf(region);
    if (fd < 0) return;
    const double begun = io_.NowNs();
    const int result = what == PlainStep::kAll ? fsync(fd) : fdatasync(fd);
    Record({.kind = PlainStep::kFlush, .region = &region}, begun, result == 0 ? 0 : errno);
  }

  void Record(const PlainStep& step, double begun_ns, int error, Sample sample = {}) {
    const bool continues =
        step.kind != PlainStep::kFlush && std::ranges::count(job_.ignored_errors[step.kind], error) > 0;
    if (error != 0 && !continues) io_.stop_ = io_.failed_ = true;
    sample.kind = static_cast<double>(step.kind);
    sample.end_ns = io_.NowNs();
    sample.latency_ns = sample.end_ns - begun_ns;
    sample.bytes = static_cast<double>(step.bytes);
    sample.offset = static_cast<double>(step.offset);
    sample.error = error;
    sample.region = static_cast<double>(step.region - stream_.regions.data());
    sample.stream = stream_.number;
    const std::lock_guard lock(mutex_);
    samples_.push_back(sample);
  }

  PlainIo& io_;
  const PlainJob& job_;
  Stream& stream_;
  AlignedBuffer memory_;
  std::vector<Slot> slots_;
  std::vector<uint64_t> free_;
  std::unique_ptr<PlainQueue> queue_;
  std::vector<PlainQueue::Completion> completions_;
  std::vector<Slot*> unsubmitted_;
  std::deque<const PlainStream::Region*> opened_;  // by this thread, the oldest first
  std::unordered_map<const PlainStream::Region*, int> descriptors_;
  Usage usage_{};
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
    streams_.push_back(std::make_unique<Stream>(job_.pattern, stream, streams_.size(), seeds.Next()));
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

std::vector<PlainIo::Usage> PlainIo::Usages() const {
  std::vector<Usage> all;
  if (running()) return all;
  for (const auto& caller : callers_) all.push_back(caller->usage());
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
