// Measures how long the store of a node takes to open on the disk model: when it is created, empty, filled and aged.
// The volume lies at the beginning of the disk. One thread reads, and CPU time counts as zero.
#include <algorithm>
#include <cinttypes>
#include <cstdio>
#include <memory>
#include <string>
#include <vector>

#include "base/seeded_random.h"
#include "bench/hdd.h"
#include "device/content.h"
#include "format/format.h"
#include "include/store.h"
#include "sim/large_disk.h"

namespace plogdb::bench {
namespace {

constexpr uint64_t kStartKeyBytes = 16;
constexpr uint64_t kStartBatchBytes = 1 << 20;

class StartedStore {
 public:
  explicit StartedStore(const HddOptions& options)
      : options_(options), disk_(options.disk), random_(options.seed), value_(options.value_bytes, 'v') {}

  uint64_t keys() const { return options_.data_bytes / (kStartKeyBytes + options_.value_bytes); }

  // Prints the cost of one opening. False: it has failed, or has not found `keys` keys.
  bool Open(const char* state, uint64_t keys) {
    const bool is_new = store_ == nullptr;
    store_.reset();
    DiskModel& model = disk_.model();
    const DiskModelStats before = model.stats();
    const uint64_t start_ns = model.now_ns();
    // The search for other data on a real device (D9). It ends at the first sample if that has a superblock.
    for (uint64_t at = 0; at < (is_new ? options_.volume_bytes : 1); at = SampleAfter(at, options_.volume_bytes)) {
      model.Read(at, kContentSampleBytes);
    }
    OpenReport report;
    if (!Store::Open(Options(), &store_, &report).ok() || report.recovered_keys != keys) return false;
    JsonLine line;
    line.Text("point", "start").Text("store", state).Count("volumeBytes", report.volumes[0].bytes).Count("keys", keys);
    line.Number("seconds", static_cast<double>(model.now_ns() - start_ns) / 1e9);
    line.Count("reads", model.stats().reads - before.reads);
    line.Count("bytesRead", model.stats().bytes_read - before.bytes_read);
    line.Count("summaries", report.summarized_extents).Print();
    return true;
  }

  // Writes each key once, and later random ones. False: a batch has failed.
  bool Put(uint64_t count) {
    static const std::vector<uint8_t> kHeader(kHeaderBytes, 1);
    const uint64_t most = 1 + kStartBatchBytes / (kStartKeyBytes + value_.size());
    for (const uint64_t end = puts_ + count; puts_ < end;) {
      std::vector<std::array<char, 24>> names(std::min(most, end - puts_));
      std::vector<BatchOp> ops;
      for (auto& name : names) {
        std::snprintf(name.data(), name.size(), "k%015" PRIu64, puts_ < keys() ? puts_ : random_.Below(keys()));
        ops.push_back({OpKind::kPut, AsBytes(name.data()), 0, 0, kHeader, value_});
        ++puts_;
      }
      if (!store_->SubmitBatch(ops, puts_).ok() || !AwaitBatch()) return false;
    }
    return true;
  }

 private:
  StoreOptions Options() {
    StoreOptions store;
    store.volumes = {{"disk", options_.volume_bytes}};
    store.node_id = "bench";
    store.stepped = true;
    store.echoes = true;
    store.seed = options_.seed;
    store.cache_bytes = options_.cache_bytes;
    store.device_factory = &disk_;
    store.now_us = [](void* context) { return static_cast<DiskModel*>(context)->now_ns() / 1000; };
    store.now_context = &disk_.model();
    return store;
  }

  bool AwaitBatch() {
    std::vector<Completion> completions;
    while (store_->DrainCompletions(&completions) == 0) {
      if (!store_->Step(nullptr)) disk_.model().AdvanceTo(disk_.model().now_ns() + 500'000);
    }
    return completions[0].status == StatusCode::kOk;
  }

  const HddOptions& options_;
  LargeDisk disk_;
  SimRandom random_;
  const std::vector<uint8_t> value_;
  std::unique_ptr<Store> store_;
  uint64_t puts_ = 0;
};

}  // namespace

int RunStart(HddOptions options) {
  options.disk.disk_bytes = std::max(options.disk.disk_bytes, options.volume_bytes);
  StartedStore store(options);
  const uint64_t keys = store.keys();
  const bool good = store.Open("created", 0) && store.Open("empty", 0) && store.Put(keys) &&
                    store.Open("filled", keys) && store.Put(options.rewrites * keys) && store.Open("aged", keys);
  if (!good) std::fprintf(stderr, "hdd: the store has failed, or is too small for the data\n");
  return good ? 0 : 1;
}

}  // namespace plogdb::bench
