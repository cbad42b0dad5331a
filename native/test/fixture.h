// A store on simulated disks, in stepped mode and with a manual clock. Most cases use it.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/assert.h"
#include "device/disk_model.h"
#include "format/format.h"
#include "format/reach.h"
#include "include/store.h"
#include "sim/recorder_device.h"
#include "sim/sim_device.h"

namespace plogdb::test {

std::vector<std::string> MakeKeys(size_t count);  // key0, key1, ...
std::string MakeValue(uint64_t seed, size_t bytes);
std::vector<uint8_t> MakeHeader(uint64_t seed);

struct PutSpec {
  OpKind kind = OpKind::kPut;
  std::string key;
  uint64_t position = 0;
  uint64_t lowest_retained = 0;
  uint64_t header = 0;  // seed of the header
  std::string value{};
};

Status SubmitTo(Store* store, const std::vector<PutSpec>& specs, uint64_t token);

class Fixture {
 public:
  explicit Fixture(size_t volumes = 1, uint64_t bytes = uint64_t{8} << 20);

  Status Open();
  void Close() { store.reset(); }
  // Continues with copies of another store's disks.
  void CopyDisks(const Fixture& from);
  // Ends the store like a crash, without a checkpoint run. The seed decides which unflushed writes survive.
  void Crash(uint64_t seed);

  // Submits a batch, runs the store until it completes, and returns its status.
  StatusCode Put(const std::string& key, uint64_t position, uint64_t lowest_retained, const std::string& value);
  StatusCode Drop(const std::string& key) { return Run({{OpKind::kDrop, key}}); }
  StatusCode Run(const std::vector<PutSpec>& ops);
  uint64_t Submit(const std::vector<PutSpec>& ops);
  void StepAll();
  // Returns when the cache is loaded (D29).
  void LoadCache();
  void Drain();
  void Idle();  // lets time pass until the idle checkpoint run
  // Lets `seconds` pass, and steps the store every 20 ms.
  void RunFor(uint64_t seconds);

  // Reads a value from cache or disk, or returns the error.
  StatusCode ReadValue(const std::string& key, uint64_t position, std::string* value = nullptr);
  // True if this value can be read.
  bool Holds(const std::string& key, uint64_t position, const std::string& value);
  LoadedKey Load(const std::string& key);
  StoreStats Stats();

  std::shared_ptr<SimDisk> disk(size_t volume = 0) { return factory->Find(options.volumes[volume].path); }

  std::shared_ptr<SimDeviceFactory> factory = std::make_shared<SimDeviceFactory>();
  StoreOptions options;
  std::unique_ptr<Store> store;
  OpenReport report;
  uint64_t clock_us = 1'000'000;
  const DiskModel* clock = nullptr;  // replaces clock_us
  uint64_t last_token = 0;
  uint64_t wakes = 0;
  std::vector<Completion> completions;   // all drained
  std::map<uint64_t, StatusCode> ended;  // by token

 private:
  static uint64_t Now(void* context) {
    const auto* fixture = static_cast<Fixture*>(context);
    return fixture->clock != nullptr ? fixture->clock->now_ns() / 1000 : fixture->clock_us;
  }
  static void Wake(void* context) { ++static_cast<Fixture*>(context)->wakes; }
};

// Without a value cache, so all values are read from the disks.
class UncachedFixture : public Fixture {
 public:
  explicit UncachedFixture(size_t volumes = 1, uint64_t bytes = uint64_t{8} << 20) : Fixture(volumes, bytes) {
    options.cache_bytes = 0;
  }
};

// A fixture with an open store.
template <typename Base>
class Opened : public Base {
 public:
  explicit Opened(auto... arguments) : Base(arguments...) { PLOGDB_ASSERT(this->Open().ok(), "a new store opens"); }
};

// The minimum size of extents while this object exists.
class ExtentSize {
 public:
  explicit ExtentSize(uint64_t bytes) { g_min_extent_bytes = bytes; }
  ~ExtentSize() { g_min_extent_bytes = kMinExtentBytes; }
  ExtentSize(const ExtentSize&) = delete;
  ExtentSize& operator=(const ExtentSize&) = delete;
};

// While this object exists, even the smallest volumes state a reach, and extend it at every second extent (D38).
class ShortReach {
 public:
  explicit ShortReach(bool applies = true) {
    if (applies) g_reach_rule = {.small_extents = 0, .guard_extents = 1, .least_step = 1, .most_step = 1};
  }
  ~ShortReach() { g_reach_rule = {}; }
  ShortReach(const ShortReach&) = delete;
  ShortReach& operator=(const ShortReach&) = delete;
};

// The statistics of a part of the engine.
StoreStats StatsOf(const auto& part) {
  StoreStats stats;
  part.AddStats(&stats);
  return stats;
}

// Returns the visible content of a store as text, to compare two openings.
std::string Dump(Fixture* fixture, const std::vector<std::string>& keys);

}  // namespace plogdb::test
