// The store as in production: threads, real files, many concurrent batches, and closing at any time.
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "base/assert.h"
#include "device/direct_device.h"
#include "device/wrapped_device.h"
#include "format/format.h"
#include "sim/sim_device.h"
#include "test/fixture.h"
#include "test/harness.h"

namespace plogdb::test {
namespace {

// Waits for completions only through wake-ups.
class Caller {
 public:
  static void Wake(void* context) {
    auto* caller = static_cast<Caller*>(context);
    const std::lock_guard<std::mutex> lock(caller->mutex_);
    caller->woken_ = true;
    caller->condition_.notify_one();
  }

  void WaitFor(Store* store, size_t count) {
    while (completions.size() < count) {
      {
        std::unique_lock<std::mutex> lock(mutex_);
        const bool woken = condition_.wait_for(lock, std::chrono::minutes(2), [this] { return woken_; });
        PLOGDB_ASSERT(woken, "completions arrive");
        woken_ = false;
      }
      store->DrainCompletions(&completions);
    }
  }

  std::vector<Completion> completions;

 private:
  std::mutex mutex_;
  std::condition_variable condition_;
  bool woken_ = false;
};

class TempDirectory {
 public:
  TempDirectory() {
    const char* base = std::getenv("TMPDIR");
    std::string pattern = std::string(base == nullptr ? "/tmp" : base) + "/plogdb-test-XXXXXX";
    path_ = mkdtemp(pattern.data()) == nullptr ? "" : pattern;
  }
  ~TempDirectory() {
    for (const std::string& file : files_) unlink(file.c_str());
    rmdir(path_.c_str());
  }
  std::string File(const std::string& name) {
    files_.push_back(path_ + "/" + name);
    return files_.back();
  }

 private:
  std::string path_;
  std::vector<std::string> files_;
};

// A store with threads. It is on one simulated disk, unless the options say otherwise.
struct ThreadedStore {
  explicit ThreadedStore(uint64_t mib) {
    options.volumes = {{"disk0", mib << 20}};
    options.device_factory = &factory;
    options.node_id = "n1";
    options.wake = Caller::Wake;
    options.wake_context = &caller;
  }
  ~ThreadedStore() {
    if (store != nullptr) store->Close();
  }

  bool Open() {
    if (store != nullptr) store->Close();
    store.reset();
    caller.completions.clear();
    token = 0;
    return Store::Open(options, &store, &report).ok();
  }
  // Submits a put whose value depends on `seed`.
  bool Put(uint64_t key, uint64_t position, uint64_t seed, size_t bytes) {
    return Submit({{OpKind::kPut, "key" + std::to_string(key), position, position, 0, MakeValue(seed, bytes)}});
  }
  bool Drop(uint64_t key) { return Submit({{OpKind::kDrop, "key" + std::to_string(key)}}); }
  bool Submit(const std::vector<PutSpec>& batch) { return SubmitTo(store.get(), batch, ++token).ok(); }
  void WaitForAll() { caller.WaitFor(store.get(), token); }
  bool RegainsSpace() const {
    for (int i = 0; i < 1'000 && store->IsLowOnSpace(); ++i) std::this_thread::sleep_for(std::chrono::milliseconds(10));
    return !store->IsLowOnSpace();
  }

  SimDeviceFactory factory;
  Caller caller;
  StoreOptions options;
  OpenReport report;
  std::unique_ptr<Store> store;
  uint64_t token = 0;
};

CASE("threads: batches complete in order during loads and reads, and survive a new opening") {
  TempDirectory directory;
  ThreadedStore files(8);
  files.options.device_factory = nullptr;
  files.options.cache_bytes = 20'000;
  files.options.volumes = {{directory.File("a.plog"), uint64_t{8} << 20},
                           {directory.File("b.plog"), uint64_t{8} << 20}};
  REQUIRE(files.Open());
  struct stat facts {};
  CHECK(stat(files.options.volumes[0].path.c_str(), &facts) == 0 && (facts.st_mode & 0777) == 0600);
  std::unique_ptr<Store> second;
  CHECK(Store::Open(files.options, &second, &files.report).code() == StatusCode::kLocked);
  std::atomic<bool> stop{false};
  std::thread loader([&] {
    for (uint64_t i = 0; !stop; ++i) {
      LoadedKey loaded;
      files.store->Load(AsBytes("key" + std::to_string(i % 50)), &loaded);
      StoreStats stats;
      if (i % 64 == 0) files.store->Stats(&stats);
    }
  });
  constexpr uint64_t kBatches = 400;
  for (uint64_t i = 0; i < kBatches; ++i) {
    std::vector<PutSpec> puts;
    for (uint64_t j = i * 4; j < i * 4 + 4; ++j) {
      puts.push_back({OpKind::kPut, "key" + std::to_string(j % 50), i + 1, i, i, MakeValue(j, 900)});
    }
    CHECK(files.Submit(puts));
    if (i % 16 == 15) files.WaitForAll();
  }
  files.WaitForAll();
  std::vector<Completion>& completions = files.caller.completions;
  for (uint64_t i = 0; i < kBatches; ++i) {
    CHECK(completions[i].token == i + 1 && completions[i].status == StatusCode::kOk);
  }
  completions.clear();
  for (uint64_t j = 0; j < 50; ++j) {
    const std::string key = "key" + std::to_string(j);
    LoadedKey loaded;
    files.store->Load(AsBytes(key), &loaded);
    REQUIRE(loaded.slots > 0);
    CHECK(files.store->Read(AsBytes(key), loaded.slot[loaded.slots - 1].position, j).ok());
  }
  files.caller.WaitFor(files.store.get(), 50);
  for (const Completion& completion : completions) {
    CHECK(completion.kind == CompletionKind::kRead && completion.status == StatusCode::kOk);
    CHECK(completion.value.size() == 900);
  }
  stop = true;
  loader.join();
  const uint64_t watermark = files.store->Watermark();
  files.store->Close();
  REQUIRE(files.Open());  // closes it again
  const OpenReport& report = files.report;
  CHECK(!report.fresh && report.recovered_watermark == watermark && report.recovered_keys == 50);
  CHECK(report.unknown_losses == 0 && report.corrupt_keys == 0);
}

CASE("threads: closing completes every batch, as done or as closed") {
  TempDirectory directory;
  const std::string path = directory.File("c.plog");
  for (uint64_t round = 0; round < 20; ++round) {
    ThreadedStore file(16);
    file.options.device_factory = nullptr;
    file.options.volumes[0].path = path;
    REQUIRE(file.Open());
    const uint64_t base = file.report.fresh ? 0 : 1000 * round;
    uint64_t submitted = 0;
    for (uint64_t i = 1; i <= round * 3; ++i) submitted += file.Put(0, base + i, round, 5'000) ? 1 : 0;
    if (submitted > 0) CHECK(file.store->Read(AsBytes("key0"), base + 1, 1).ok());
    file.store->Close();
    std::vector<Completion> ended;
    file.store->DrainCompletions(&ended);
    CHECK(ended.size() == submitted + (submitted > 0 ? 1 : 0));
    CHECK(file.store->SubmitBatch({}, 1'000'000).code() == StatusCode::kClosed);
    LoadedKey loaded;
    file.store->Load(AsBytes("key0"), &loaded);
    CHECK(submitted == 0 || loaded.slots > 0);
  }
}

// The volume's I/O thread writes runs of 1 MiB and more. The next run starts before the completions of the previous one
// are reported.
CASE("threads: consecutive large runs complete in order and survive a new opening (D5, D6)") {
  constexpr uint64_t kKeys = 40;
  constexpr uint64_t kRounds = 4;
  constexpr size_t kValue = 600 << 10;
  ThreadedStore sim(512);  // extents of 8 MiB
  REQUIRE(sim.Open());
  const auto bytes_of = [](uint64_t key, uint64_t round) { return kValue + (round < kRounds ? 4096 * (key % 7) : 0); };
  const auto put = [&](uint64_t key, uint64_t round) {
    return sim.Put(key, round, round * kKeys + key, bytes_of(key, round));
  };
  for (uint64_t round = 0; round < kRounds; ++round) {
    for (uint64_t i = 0; i < kKeys; ++i) REQUIRE(put(i, round));
  }
  sim.WaitForAll();
  for (uint64_t i = 0; i < sim.token; ++i) {
    REQUIRE(sim.caller.completions[i].token == i + 1 && sim.caller.completions[i].status == StatusCode::kOk);
  }
  // Submits further puts for half of the keys, and closes the store before they complete.
  for (uint64_t i = 0; i < kKeys / 2; ++i) REQUIRE(put(i, kRounds));
  REQUIRE(sim.Open());
  CHECK(sim.report.corrupt_keys == 0 && sim.report.unknown_losses == 0 && sim.report.recovered_keys == kKeys);
  const auto last_round = [](uint64_t key) { return key < kKeys / 2 ? kRounds : kRounds - 1; };
  for (uint64_t i = 0; i < kKeys; ++i) {
    REQUIRE(sim.store->Read(AsBytes("key" + std::to_string(i)), last_round(i), i).ok());
  }
  sim.caller.WaitFor(sim.store.get(), kKeys);
  for (const Completion& read : sim.caller.completions) {
    const uint64_t round = last_round(read.token);
    const std::string expected = MakeValue(round * kKeys + read.token, bytes_of(read.token, round));
    CHECK(read.status == StatusCode::kOk && AsText(read.value.bytes()) == expected);
  }
}

CASE("threads: a failed large run fails all later ones, and acknowledged records survive (D8)") {
  constexpr uint64_t kKeys = 60;
  constexpr size_t kValue = 700 << 10;
  for (const bool write : {true, false}) {
    for (uint64_t nth = 1; nth <= 9; nth += 2) {
      ThreadedStore sim(512);
      // No end mark becomes due. It could take the fault, and would just go to another copy (D45).
      sim.options.now_us = [](void*) { return uint64_t{1}; };
      REQUIRE(sim.Open());
      REQUIRE(sim.Put(0, 0, 0, kValue));
      sim.WaitForAll();
      SimFaults faults;
      (write ? faults.fail_write_in : faults.fail_flush_in) = nth;
      {
        // The fault must come after the last submission. A failed store rejects a batch at once, out of order (D14).
        const auto stall = sim.factory.Find("disk0")->StallWithFaults(faults);
        for (uint64_t i = 1; i < kKeys; ++i) REQUIRE(sim.Put(i, 0, i, kValue));
      }
      std::vector<uint64_t> done;
      bool failed = false;
      // The additional completion reports the failure of the store.
      sim.caller.WaitFor(sim.store.get(), kKeys + 1);
      uint64_t last = 0;
      for (const Completion& it : sim.caller.completions) {
        if (it.kind == CompletionKind::kFailed) continue;
        REQUIRE(it.kind == CompletionKind::kBatch && it.token == last + 1);
        last = it.token;
        CHECK(it.status == StatusCode::kOk || it.status == StatusCode::kFailed);
        CHECK(!(failed && it.status == StatusCode::kOk));
        failed |= it.status == StatusCode::kFailed;
        if (it.status == StatusCode::kOk) done.push_back(it.token - 1);
      }
      CHECK(failed && last == kKeys);
      sim.factory.Find("disk0")->SetFaults({});
      REQUIRE(sim.Open());
      for (const uint64_t key : done) {
        REQUIRE(sim.store->Read(AsBytes("key" + std::to_string(key)), 0, key).ok());
      }
      sim.caller.WaitFor(sim.store.get(), done.size());
      for (const Completion& read : sim.caller.completions) {
        CHECK(read.status == StatusCode::kOk && AsText(read.value.bytes()) == MakeValue(read.token, kValue));
      }
    }
  }
}

// Simulated disks whose failed reads do not return while `holds` is set.
class StallingDisks : public DeviceFactory {
 public:
  explicit StallingDisks(DeviceFactory* below) : below_(below) {}

  Status Open(const std::string& path, uint64_t bytes, std::unique_ptr<BlockDevice>* out, bool* created) override {
    Status status = below_->Open(path, bytes, out, created);
    if (status.ok()) *out = std::make_unique<Device>(std::move(*out), this);
    return status;
  }

  std::atomic<bool> holds{true};
  std::atomic<uint64_t> tries{0};

 private:
  class Device : public WrappedDevice {
   public:
    Device(std::unique_ptr<BlockDevice> below, StallingDisks* disks) : WrappedDevice(std::move(below)), disks_(disks) {}

    Status Read(uint64_t offset, std::span<uint8_t> out) override {
      Status status = WrappedDevice::Read(offset, out);
      if (!status.ok()) ++disks_->tries;
      while (!status.ok() && disks_->holds) std::this_thread::sleep_for(std::chrono::milliseconds(1));
      return status;
    }

   private:
    StallingDisks* const disks_;
  };

  DeviceFactory* const below_;
};

void WaitUntil(const std::function<bool()>& condition) {
  for (int i = 0; !condition(); ++i) {
    PLOGDB_ASSERT(i < 120'000, "the condition comes true");
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
}

std::vector<std::string> KeysOfVolume(uint32_t volume, size_t count) {
  std::vector<std::string> keys = MakeKeys(4 * count);
  std::erase_if(keys, [&](const std::string& key) { return VolumeOfKey(KeyHash(AsBytes(key)), 2) != volume; });
  keys.resize(count);
  return keys;
}

CASE("threads: while one disk tries a bad sector, the other volume merges and reads, and no read tries it too (D42)") {
  ThreadedStore sim(8);
  StallingDisks disks(&sim.factory);
  sim.options.device_factory = &disks;
  sim.options.volumes.push_back({"disk1", uint64_t{8} << 20});
  sim.options.cache_bytes = 0;
  REQUIRE(sim.Open());
  const std::vector<std::string> lost = KeysOfVolume(0, 20);
  std::vector<PutSpec> batch;
  for (const std::string& key : lost) batch.push_back({OpKind::kPut, key, 1, 1, 0, "in one block"});
  REQUIRE(sim.Submit(batch));
  sim.WaitForAll();
  const auto disk = sim.factory.Find("disk0");
  disk->MakeUnreadable(disk->Find(AsBytes("in one block"))[0] / kBlockBytes);
  sim.store->SetScrub({1 << 20});
  WaitUntil([&] { return disks.tries > 0; });
  for (const std::string& key : lost) CHECK(sim.store->Read(AsBytes(key), 1, 0).ok());

  // Every extent keeps a live record, so these puts need merge.
  const std::vector<std::string> others = KeysOfVolume(1, 120);
  for (uint64_t i = 1; i < others.size(); ++i) {
    CHECK(sim.Submit(
        {{OpKind::kPut, others[0], i, i, 0, MakeValue(i, 100'000)}, {OpKind::kPut, others[i], 1, 1, 0, "v"}}));
    sim.WaitForAll();
    CHECK(sim.caller.completions.back().status == StatusCode::kOk);
  }
  CHECK(sim.store->Read(AsBytes(others[1]), 1, 1).ok());
  sim.caller.WaitFor(sim.store.get(), sim.token + 1);
  CHECK(sim.caller.completions.back().token == 1 && sim.caller.completions.back().status == StatusCode::kOk);
  CHECK(disks.tries == 1);

  disks.holds = false;
  // For each key a read and a report, and the report of the block.
  sim.caller.WaitFor(sim.store.get(), sim.token + 1 + 2 * lost.size() + 1);
  sim.store->Close();
  CHECK(disks.tries == 2);
}

// Merge must wake up when a store gets low on space, even if no batch is waiting.
CASE("threads: a store low on space reclaims some even if no batch waits for it (D11)") {
  for (const uint64_t mib : {uint64_t{8}, uint64_t{16}, uint64_t{128}}) {
    ThreadedStore sim(mib);
    REQUIRE(sim.Open());
    const uint64_t keys =
        mib * (mib == 8 ? 4 : 8);  // current records take a third of the space, or a sixth of the smallest volume
    for (uint64_t i = 0; i < keys * 6; ++i) {
      REQUIRE(sim.RegainsSpace());
      REQUIRE(sim.Put(i * 7 % keys, i, i, 40'000));
      sim.WaitForAll();
      REQUIRE(sim.caller.completions[sim.token - 1].status == StatusCode::kOk);
    }
    // Fills the store with current records, then deletes every second key.
    uint64_t filled = keys;
    for (; !sim.store->IsOutOfSpace() && sim.RegainsSpace(); ++filled) {
      REQUIRE(sim.Put(filled, 0, filled, 40'000));
      sim.WaitForAll();
    }
    for (uint64_t i = 0; i < filled; i += 2) {
      REQUIRE(sim.Drop(i));
      sim.WaitForAll();
      REQUIRE(sim.caller.completions[sim.token - 1].status == StatusCode::kOk);
    }
    CHECK(sim.RegainsSpace());
  }
}

// Fills the store until it is nearly full, with half of its records obsolete. Then its writer sleeps.
bool FillAndRest(ThreadedStore* sim) {
  sim->options.merge.paused = true;
  if (!sim->Open()) return false;
  StoreStats stats;
  const auto is_nearly_full = [&] { return stats.space_level != SpaceLevel::kPlenty && stats.free_extents <= 5; };
  for (uint64_t i = 0; i < 4'000 && !is_nearly_full(); ++i) {
    if (!sim->Put(i % 3 == 0 ? i : i / 3, 0, i, 3'000)) return false;
    sim->WaitForAll();
    sim->store->Stats(&stats);
  }
  std::this_thread::sleep_for(std::chrono::milliseconds(150));  // after the idle checkpoint run, the writer sleeps
  return is_nearly_full();
}

// True if all batches completed, if only because the store is full.
bool AllEnded(const ThreadedStore& sim) {
  return sim.caller.completions.size() == sim.token && std::ranges::all_of(sim.caller.completions, [](const auto& it) {
           return it.status == StatusCode::kOk || it.status == StatusCode::kDiskFull;
         });
}

// Queued copies must wake a sleeping writer, for example when a store was filled with paused merge and is written
// later.
CASE("threads: a batch that waits for space completes even if the writer was sleeping (D11, D12)") {
  ThreadedStore sim(16);
  REQUIRE(FillAndRest(&sim));
  for (uint64_t i = 0; i < 12; ++i) {
    REQUIRE(sim.Put(10'000 + i % 2, 0, i, 240'000));
    sim.WaitForAll();
  }
  CHECK(AllEnded(sim));
}

CASE("threads: closing a store completes all batches that wait for space") {
  ThreadedStore sim(16);
  REQUIRE(FillAndRest(&sim));
  for (uint64_t i = 0; i < 12; ++i) REQUIRE(sim.Put(10'000 + i % 2, 0, i, 240'000));
  sim.store->Close();
  sim.store->DrainCompletions(&sim.caller.completions);
  CHECK(AllEnded(sim));
}

CASE("threads: an idle store writes its checkpoint run without a call (D17)") {
  ThreadedStore sim(8);
  REQUIRE(sim.Open());
  CHECK(sim.Put(0, 1, 1, 5));
  sim.WaitForAll();
  StoreStats stats;
  for (int polls = 0; polls < 2'000 && stats.checkpoint_runs < 2; ++polls) {
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
    sim.store->Stats(&stats);
  }
  CHECK(stats.checkpoint_runs == 2);  // the opening run, and this one
}

CASE("files: a path without a directory, or to neither a file nor a block device, is refused with a reason") {
  std::unique_ptr<BlockDevice> device;
  bool created = false;
  DirectDeviceFactory factory;
  CHECK(factory.Open("/dev/null", 8 << 20, &device, &created).code() == StatusCode::kInvalidArgument);
  CHECK(factory.Open("/nonexistent/x.plog", 8 << 20, &device, &created).code() == StatusCode::kIoError);
}

CASE("files: an extent is zero-filled before its first use (D1)") {
  Fixture fixture;
  fixture.factory->set_wants_zero_fill(true);
  fixture.options.cache_bytes = 0;
  REQUIRE(fixture.Open().ok());
  for (uint64_t i = 1; i <= 60; ++i)
    CHECK(fixture.Put("key" + std::to_string(i % 2), i, i, MakeValue(i, 100'000)) == StatusCode::kOk);
  const uint64_t seed = 5;
  fixture.Crash(seed);
  REQUIRE(fixture.Open().ok());
  CHECK(fixture.Holds("key0", 60, MakeValue(60, 100'000)));
  CHECK(fixture.report.unknown_losses == 0);
}

// If runs are too large for zero filling to keep ahead, extents must not be filled again in every generation.
CASE("files: a fully written extent is not zero-filled in its next generation (D1)") {
  Fixture fixture(1, uint64_t{32} << 20);
  fixture.factory->set_wants_zero_fill(true);
  fixture.options.cache_bytes = 0;
  REQUIRE(fixture.Open().ok());
  uint64_t written = 0;
  for (uint64_t i = 1; i <= 240; ++i) {
    std::vector<PutSpec> batch;
    for (const char* key : {"a", "b", "c"}) batch.push_back({OpKind::kPut, key, i, i, i, MakeValue(i, 200'000)});
    const uint64_t token = fixture.Submit(batch);
    written += 600'000;
    while (!fixture.ended.contains(token)) {  // stop here, because an idle writer would fill the whole extent
      fixture.store->Step(nullptr);
      fixture.Drain();
    }
    REQUIRE(fixture.ended[token] == StatusCode::kOk);
  }
  const uint64_t volume = fixture.options.volumes[0].bytes;
  CHECK(written > 3 * volume);
  CHECK(fixture.Stats().zero_filled_bytes > 0);
  CHECK(fixture.Stats().zero_filled_bytes <= volume);
}

}  // namespace
}  // namespace plogdb::test
