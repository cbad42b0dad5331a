// Creates and deletes keys whose names are never used again, next to live data that never change. After each tenth of
// the run, prints the throughput, the memory of the index and the bytes that merge copies. All must stay constant.
// Usage: deleted_names FILE [names] [MiB] [percent of live data] [volumes] [value bytes]
#include <unistd.h>

#include <chrono>
#include <cinttypes>
#include <condition_variable>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <mutex>
#include <string>
#include <tuple>
#include <vector>

#include "include/store.h"

namespace plogdb {
namespace {

constexpr uint64_t kBatch = 500;
constexpr uint64_t kParts = 10;

double Seconds() { return std::chrono::duration<double>(std::chrono::steady_clock::now().time_since_epoch()).count(); }

class Names {
 public:
  Status Open(const std::string& path, uint64_t bytes, uint64_t volumes) {
    StoreOptions options;
    for (uint64_t i = 0; i < volumes; ++i) {
      const std::string part = path + "." + std::to_string(i);
      unlink(part.c_str());
      options.volumes.push_back({part, bytes / volumes});
    }
    options.node_id = "names";
    options.durability = Durability::kNone;
    options.cache_bytes = 0;
    options.wake = Wake;
    options.wake_context = this;
    OpenReport report;
    return Store::Open(options, &store_, &report);
  }

  // Runs one batch of operations on consecutive names to its end.
  StatusCode Run(OpKind kind, const char* prefix, uint64_t first, uint64_t count, size_t value_bytes) {
    const std::vector<uint8_t> value(value_bytes, 7);
    const std::vector<uint8_t> header(kHeaderBytes, 0);
    std::vector<std::string> keys(count);
    std::vector<BatchOp> ops(count);
    for (uint64_t i = 0; i < count; ++i) {
      keys[i] = prefix + std::to_string(first + i);
      ops[i].kind = kind;
      ops[i].key = {reinterpret_cast<const uint8_t*>(keys[i].data()), keys[i].size()};
      if (kind == OpKind::kDrop) continue;
      ops[i].header = header;
      ops[i].value = value;
    }
    if (const Status status = store_->SubmitBatch(ops, ++token_); !status.ok()) return status.code();
    std::vector<Completion> ended;
    while (store_->DrainCompletions(&ended) == 0) {
      std::unique_lock<std::mutex> lock(mutex_);
      condition_.wait(lock, [this] { return woken_; });
      woken_ = false;
    }
    return ended.front().status;
  }

  StoreStats Stats() const {
    StoreStats stats;
    store_->Stats(&stats);
    return stats;
  }

 private:
  static void Wake(void* context) {
    auto* names = static_cast<Names*>(context);
    const std::lock_guard<std::mutex> lock(names->mutex_);
    names->woken_ = true;
    names->condition_.notify_one();
  }

  std::mutex mutex_;
  std::condition_variable condition_;
  bool woken_ = false;
  std::unique_ptr<Store> store_;
  uint64_t token_ = 0;
};

int Main(const std::string& path, const std::vector<uint64_t>& numbers) {
  const auto [total, mebibytes, percent, volumes, value_bytes] =
      std::tuple{numbers[0], numbers[1], numbers[2], numbers[3], numbers[4]};
  Names names;
  if (const Status status = names.Open(path, mebibytes << 20, volumes); !status.ok()) {
    std::fprintf(stderr, "%s\n", status.message().c_str());
    return 1;
  }
  uint64_t live = 0;
  for (StoreStats stats = names.Stats(); stats.live_bytes * 100 < stats.bytes_usable * percent; stats = names.Stats()) {
    if (names.Run(OpKind::kPut, "live", live, 100, 200) != StatusCode::kOk) break;
    live += 100;
  }
  std::printf("%" PRIu64 " live keys\n      names  names/s  tombstones  index MiB  copied/name  written/name  stalls\n",
              live);
  StoreStats before = names.Stats();
  double start = Seconds();
  for (uint64_t done = 0, last = 0; done < total;) {
    StatusCode status = names.Run(OpKind::kPut, "session:", done, kBatch, value_bytes);
    if (status == StatusCode::kOk) status = names.Run(OpKind::kDrop, "session:", done, kBatch, 0);
    if (status != StatusCode::kOk) {
      std::printf("after %" PRIu64 " names: %s\n", done, StatusCodeName(status));
      return 1;
    }
    done += kBatch;
    if (done - last < total / kParts && done < total) continue;
    const StoreStats now = names.Stats();
    const auto of = static_cast<double>(done - last);
    std::printf("%11" PRIu64 " %8.0f %11" PRIu64 " %10.1f %12.0f %13.0f %7" PRIu64 "\n", done, of / (Seconds() - start),
                now.tombstones, static_cast<double>(now.index_bytes) / (1 << 20),
                static_cast<double>(now.merge_bytes_copied - before.merge_bytes_copied) / of,
                static_cast<double>(now.bytes_written - before.bytes_written) / of, now.stalls - before.stalls);
    std::fflush(stdout);
    before = now;
    last = done;
    start = Seconds();
  }
  return names.Stats().keys == live ? 0 : 1;
}

}  // namespace
}  // namespace plogdb

int main(int count, char** arguments) {
  std::vector<uint64_t> numbers = {5'000'000, 64, 0, 1, 100};
  for (int i = 2; i < count && i < 7; ++i)
    numbers[static_cast<size_t>(i) - 2] = std::strtoull(arguments[i], nullptr, 10);
  if (count < 2) return 2;
  return plogdb::Main(arguments[1], numbers);
}
