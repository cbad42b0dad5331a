// The threads that make the calls of one stream of a verifying job. A call composes and writes a block, reads and
// checks one, or syncs. Calls wait in a queue and are reported in batches, so Node's thread has little work for each
// block.
#include "binding/sector_threads.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <climits>
#include <condition_variable>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>

#include "base/align.h"
#include "binding/arguments.h"
#include "binding/store_calls.h"
#include "device/test_sectors.h"

namespace plogdb::binding {
namespace {

using SectorClock = std::chrono::steady_clock;
// A call that ends so long after the last report is reported at once.
constexpr auto kSectorReportInterval = std::chrono::milliseconds(10);
constexpr size_t kMostSectorThreads = 1024;

struct SectorCall {
  enum Kind : uint8_t { kRead, kWrite, kFsync, kFdatasync };
  uint64_t number = 0;
  Kind kind = kRead;
  int fd = -1;
  uint64_t offset = 0;
  size_t bytes = 0;
  TestSectors::Version version;
};

struct SectorResult {
  uint64_t number = 0;
  int error = 0;
  size_t depth = 0;
  SectorClock::time_point begun;
  SectorClock::time_point ended;
  std::optional<TestSectors::Version> intact;
  std::optional<std::vector<uint8_t>> damaged;

  bool is_bad() const { return error != 0 || damaged.has_value(); }
};

ssize_t CallKernelFor(const SectorCall& call, std::span<uint8_t> block) {
  if (call.kind == SectorCall::kFsync) return fsync(call.fd);
  if (call.kind == SectorCall::kFdatasync) return fdatasync(call.fd);
  if (call.kind == SectorCall::kRead)
    return pread(call.fd, block.data(), block.size(), static_cast<off_t>(call.offset));
  for (size_t done = 0; done < block.size();) {
    const ssize_t put = pwrite(call.fd, &block[done], block.size() - done, static_cast<off_t>(call.offset + done));
    if (put == 0) errno = EIO;
    if (put <= 0) return -1;
    done += static_cast<size_t>(put);
  }
  return 0;
}

SectorResult MakeSectorCall(const SectorCall& call, std::span<uint8_t> block, TestSectors* sectors) {
  if (call.kind == SectorCall::kWrite) sectors->Compose(block, call.offset, call.version);
  SectorResult result;
  result.number = call.number;
  result.begun = SectorClock::now();
  ssize_t got = 0;
  do {
    got = CallKernelFor(call, block);
  } while (got < 0 && errno == EINTR);
  result.error = got < 0 ? errno : 0;
  result.ended = SectorClock::now();
  if (call.kind != SectorCall::kRead || got < 0) return result;
  if (static_cast<size_t>(got) == block.size()) result.intact = sectors->VersionOf(block, call.offset);
  if (!result.intact) result.damaged.emplace(block.begin(), block.begin() + got);
  return result;
}

// Node's thread calls the public methods.
class SectorWorkers {
 public:
  SectorWorkers(TestSectors sectors, size_t most_bytes) : sectors_(std::move(sectors)), most_bytes_(most_bytes) {}

  // The function `on_ends` owns the workers, so that the threads end before it does, also when Node shuts down.
  static void Start(const std::shared_ptr<SectorWorkers>& workers, size_t threads, Napi::Function on_ends) {
    workers->on_ends_ = OnEnds::New(on_ends.Env(), on_ends, "plogdb sectors", 0, 1, workers.get(),
                                    [workers](Napi::Env, void*, SectorWorkers*) { workers->Join(); });
    for (size_t i = 0; i < threads; ++i) workers->threads_.emplace_back([own = workers.get()] { own->Run(); });
  }

  bool Add(const SectorCall& call) {
    const bool is_whole = !sectors_.has_headers() || (call.bytes | call.offset) % TestSectors::kBytes == 0;
    if (is_closed_ || call.bytes > most_bytes_ || !is_whole) return false;
    {
      const std::lock_guard lock(mutex_);
      calls_.push_back(call);
      report_at_size_ = calls_.size() / 2;
    }
    wake_.notify_one();
    return true;
  }

  size_t Withdraw() {
    const std::lock_guard lock(mutex_);
    return std::exchange(calls_, {}).size();
  }

  void Resume() {
    {
      const std::lock_guard lock(mutex_);
      if (!is_paused_) return;
      is_paused_ = std::ranges::any_of(results_, &SectorResult::is_bad);
    }
    wake_.notify_all();
  }

  void Close() {
    if (!std::exchange(is_closed_, true)) (void)on_ends_.Release();
  }

 private:
  // src/tools/disk/verify/callers.ts reads the rows.
  static void Report(Napi::Env env, Napi::Function on_ends, SectorWorkers* workers, void* /*data*/) {
    if (env == nullptr) return;
    const std::vector<SectorResult> results = workers->TakeResults();
    const SectorClock::time_point now = SectorClock::now();
    const auto ns = [](SectorClock::duration time) { return std::chrono::duration<double, std::nano>(time).count(); };
    std::vector<double> rows;
    Napi::Array damaged = Napi::Array::New(env);
    for (const SectorResult& one : results) {
      const TestSectors::Version version = one.intact.value_or(TestSectors::Version{});
      rows.insert(rows.end(), {static_cast<double>(one.number), static_cast<double>(one.error),
                               ns(one.ended - one.begun), ns(now - one.ended), static_cast<double>(one.depth),
                               one.damaged ? 1.0 : 0.0, version.run, static_cast<double>(version.pass)});
      if (one.damaged)
        damaged.Set(damaged.Length(), Napi::Buffer<uint8_t>::Copy(env, one.damaged->data(), one.damaged->size()));
    }
    auto numbers = Napi::Float64Array::New(env, rows.size());
    std::ranges::copy(rows, numbers.Data());
    on_ends.Call({numbers, damaged});
  }
  using OnEnds = Napi::TypedThreadSafeFunction<SectorWorkers, void, Report>;

  std::vector<SectorResult> TakeResults() {
    const std::lock_guard lock(mutex_);
    is_report_due_ = false;
    report_at_size_ = calls_.size() / 2;
    report_at_time_ = SectorClock::now() + kSectorReportInterval;
    return std::exchange(results_, {});
  }

  void Join() {
    is_closed_ = true;
    {
      const std::lock_guard lock(mutex_);
      stops_ = true;
    }
    wake_.notify_all();
    for (std::thread& thread : threads_) thread.join();
  }

  void Run() {
    TestSectors sectors = sectors_;
    AlignedBuffer buffer;
    buffer.Reserve(most_bytes_);
    for (;;) {
      std::unique_lock lock(mutex_);
      wake_.wait(lock, [this] { return stops_ || (!calls_.empty() && !is_paused_); });
      if (stops_) return;
      const SectorCall call = calls_.front();
      calls_.pop_front();
      const size_t depth = ++in_flight_;
      lock.unlock();
      SectorResult result = MakeSectorCall(call, buffer.first(call.bytes), &sectors);
      result.depth = depth;
      if (Finish(std::move(result))) (void)on_ends_.NonBlockingCall();
    }
  }

  // True: the caller must ask for a report.
  bool Finish(SectorResult result) {
    const std::lock_guard lock(mutex_);
    --in_flight_;
    is_paused_ = is_paused_ || result.is_bad();
    const bool is_urgent = is_paused_ || calls_.size() <= report_at_size_ || result.ended >= report_at_time_;
    results_.push_back(std::move(result));
    return is_urgent && !std::exchange(is_report_due_, true);
  }

  const TestSectors sectors_;
  const size_t most_bytes_;
  OnEnds on_ends_;
  std::vector<std::thread> threads_;
  bool is_closed_ = false;

  std::mutex mutex_;  // guards all below
  std::condition_variable wake_;
  std::deque<SectorCall> calls_;
  std::vector<SectorResult> results_;
  size_t in_flight_ = 0;
  size_t report_at_size_ = 0;  // of calls_, so that they are refilled in time
  SectorClock::time_point report_at_time_;
  bool is_report_due_ = false;
  bool is_paused_ = false;
  bool stops_ = false;
};

std::optional<TestSectors> ReadTestSectors(const Napi::CallbackInfo& info) {
  if (!info[0].IsBuffer() || !info[1].IsArray() || !info[2].IsBoolean()) return std::nullopt;
  const auto pattern = info[0].As<Napi::Buffer<uint8_t>>();
  const auto given = info[1].As<Napi::Array>();
  const bool has_headers = info[2].As<Napi::Boolean>();
  std::vector<size_t> places;
  for (uint32_t i = 0; i < given.Length(); ++i) {
    uint32_t place = 0;
    if (napi_get_value_uint32(info.Env(), given.Get(i), &place) != napi_ok) return std::nullopt;
    if (size_t{place} + sizeof(uint64_t) > pattern.Length()) return std::nullopt;
    places.push_back(place);
  }
  if (!has_headers && pattern.Length() == 0) return std::nullopt;
  return TestSectors({pattern.Data(), pattern.Data() + pattern.Length()}, std::move(places), has_headers);
}

class SectorThreadsObject : public Napi::ObjectWrap<SectorThreadsObject> {
 public:
  static Napi::Function Define(Napi::Env env) {
    return DefineClass(
        env, "SectorThreads",
        {InstanceMethod<&SectorThreadsObject::Add>("add"), InstanceMethod<&SectorThreadsObject::Withdraw>("withdraw"),
         InstanceMethod<&SectorThreadsObject::Resume>("resume"), InstanceMethod<&SectorThreadsObject::Close>("close")});
  }

  explicit SectorThreadsObject(const Napi::CallbackInfo& info) : ObjectWrap(info) {
    const Arguments arguments(info);
    std::optional<TestSectors> sectors = ReadTestSectors(info);
    size_t most_bytes = 0;
    size_t threads = 0;
    if (!sectors || !arguments.Size(3, size_t{1} << 30, &most_bytes) ||
        !arguments.Size(4, kMostSectorThreads, &threads) || threads == 0 || !info[5].IsFunction()) {
      (void)Refuse(info.Env(), "SectorThreads takes (pattern, offsetPlaces, hasHeaders, mostBytes, threads, onEnds)");
      return;
    }
    workers_ = std::make_shared<SectorWorkers>(std::move(*sectors), most_bytes);
    SectorWorkers::Start(workers_, threads, info[5].As<Napi::Function>());
  }

 private:
  Napi::Value Add(const Napi::CallbackInfo& info) {
    const Arguments arguments(info);
    SectorCall call;
    size_t kind = 0;
    size_t fd = 0;
    uint64_t run = 0;
    size_t pass = 0;
    const bool is_valid = arguments.Size(0, SectorCall::kFdatasync, &kind) && arguments.Size(1, INT_MAX, &fd) &&
                          arguments.SafeInteger(2, &call.offset) && arguments.Size(3, INT_MAX, &call.bytes) &&
                          arguments.SafeInteger(4, &run) && arguments.Size(5, UINT32_MAX, &pass);
    call.number = added_;
    call.kind = static_cast<SectorCall::Kind>(kind);
    call.fd = static_cast<int>(fd);
    call.version = {static_cast<double>(run), static_cast<uint32_t>(pass)};
    if (!is_valid || !workers_->Add(call))
      return Refuse(info.Env(), "add takes (kind, fd, offset, bytes, run, pass) of whole sectors");
    return Napi::Number::New(info.Env(), static_cast<double>(added_++));
  }

  Napi::Value Withdraw(const Napi::CallbackInfo& info) {
    return Napi::Number::New(info.Env(), static_cast<double>(workers_->Withdraw()));
  }

  void Resume(const Napi::CallbackInfo& /*info*/) { workers_->Resume(); }
  void Close(const Napi::CallbackInfo& /*info*/) { workers_->Close(); }

  std::shared_ptr<SectorWorkers> workers_;
  uint64_t added_ = 0;
};

}  // namespace

Napi::Function DefineSectorThreads(Napi::Env env) { return SectorThreadsObject::Define(env); }

}  // namespace plogdb::binding
