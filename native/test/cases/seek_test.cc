// A seek is the exception (D29 to D31): a store on the model of a mechanical disk, in virtual time.
#include <algorithm>
#include <cstdio>
#include <string>
#include <utility>
#include <vector>

#include "read/arm.h"
#include "sim/large_disk.h"
#include "test/fixture.h"
#include "test/harness.h"

namespace plogdb::test {
namespace {

constexpr uint64_t kVolumeBytes = uint64_t{256} << 20;
constexpr size_t kKeys = 16'000;
constexpr size_t kValueBytes = 1000;

struct Model {
  DiskModel model{{}};
};

// A store that was filled and opened again.
class ColdStore : public Model, public Fixture {
 public:
  explicit ColdStore(uint64_t cache_bytes) : Fixture(1, kVolumeBytes) {
    options.cache_bytes = cache_bytes;
    clock = &model;
    CHECK(Open().ok());
    uint64_t header = 0;
    while (MakeHeader(header)[0] != kPageClass) ++header;
    std::vector<PutSpec> batch;
    for (size_t i = 0; i < kKeys; ++i) {
      batch.push_back({OpKind::kPut, keys[i], 1, 0, header, MakeValue(i, kValueBytes)});
      if (batch.size() == 100) CHECK(Run(std::exchange(batch, {})) == StatusCode::kOk);
    }
    Close();
    disk()->SetModel(&model, DiskPlacement::Over(kVolumeBytes, 4 << 20, model.options().disk_bytes, 0.25));
    CHECK(Open().ok());
    for (uint64_t i = 1; i <= 8; ++i) CHECK(Put("other", i, i, "v") == StatusCode::kOk);
    CHECK(Stats().rotates);
    completions.clear();
    reads_before = model.stats().reads;
  }

  // In an order that has nothing to do with the disk. The tag of a read is the number of its key, from 1.
  void Ask(size_t first, size_t count, ReadClass read_class) {
    std::vector<ReadOp> reads;
    for (size_t i = 0; i < count; ++i) {
      const size_t number = first + i * 7919 % count;
      reads.push_back({AsBytes(keys[number]), 1, number + 1});
    }
    CHECK(store->ReadAll(reads, read_class).ok());
  }

  void Finish() {
    for (int i = 0; i < 100; ++i) {
      StepAll();
      model.AdvanceTo(model.now_ns() + 20'000'000);
    }
  }

  size_t RightAnswers() const {
    return static_cast<size_t>(std::ranges::count_if(completions, [](const Completion& it) {
      return it.value.present() && AsText(it.value.bytes()) == MakeValue(it.token - 1, kValueBytes);
    }));
  }

  uint64_t reads() const { return model.stats().reads - reads_before; }

  const std::vector<std::string> keys = MakeKeys(kKeys);
  uint64_t reads_before = 0;
};

CASE("a start loads all values with few reads, and keeps a value that is written meanwhile (D29)") {
  ColdStore cold(64 << 20);
  cold.store->LoadCache();
  CHECK(cold.Stats().load_progress < 1 && cold.Stats().uncached_keys == kKeys);
  CHECK(cold.Put(cold.keys[0], 1, 0, "newer") == StatusCode::kOk);
  cold.Finish();
  CHECK(cold.Stats().load_progress == 1 && cold.Stats().uncached_keys == 0);
  cold.Ask(1, kKeys - 1, ReadClass::kUrgent);
  cold.Finish();
  CHECK(cold.RightAnswers() == kKeys - 1 && cold.Holds(cold.keys[0], 1, "newer"));
  CHECK(cold.reads() < 40);
}

CASE("neither the load nor bulk reads evict a value, and the load ends with a full cache (D29, D31)") {
  ColdStore cold(2 << 20);
  CHECK(cold.Holds(cold.keys[0], 1, MakeValue(0, kValueBytes)));
  cold.completions.clear();
  cold.store->LoadCache();
  cold.Finish();
  const StoreStats loaded = cold.Stats();
  CHECK(loaded.load_progress == 1 && loaded.cache_bytes > (2 << 20) - 2 * kValueBytes && cold.reads() < 10);
  cold.Ask(0, kKeys, ReadClass::kBulk);
  cold.Finish();
  CHECK(cold.RightAnswers() == kKeys && cold.reads() < 40);
  CHECK(cold.Load(cold.keys[0]).slot[0].value.present() && !cold.Load(cold.keys[kKeys / 2]).slot[0].value.present());
}

CASE("reading the pages of a large structure brings their neighbours (D30)") {
  ColdStore cold(2 << 20);
  for (size_t first = 0; first < 1600; first += 16) {
    cold.Ask(first, 16, ReadClass::kUrgent);
    cold.StepAll();
  }
  CHECK(cold.RightAnswers() == 1600 && cold.reads() < 10);
}

CASE("a reader that follows the disk does not starve one behind it (D30)") {
  ColdStore cold(0);
  cold.Finish();
  cold.Ask(2000, 2000, ReadClass::kBulk);
  cold.store->Step(nullptr);
  cold.Ask(0, 1, ReadClass::kBulk);
  cold.Ask(4000, 12'000, ReadClass::kBulk);
  cold.Finish();
  CHECK(std::ranges::find(cold.completions, 1u, &Completion::token) - cold.completions.begin() <= 2000);
  CHECK(cold.RightAnswers() == 14'001);
}

CASE("a bad block in a merged read or in the load affects only its own records (D16, D29, D30)") {
  for (const ReadClass read_class : {ReadClass::kUrgent, ReadClass::kBulk}) {
    ColdStore cold(read_class == ReadClass::kUrgent ? 64 << 20 : 0);
    cold.disk()->FlipBits((2 << 20) + 100, 1);
    cold.store->LoadCache();
    cold.Finish();
    cold.Ask(0, kKeys, read_class);
    cold.Finish();
    const auto corrupt = static_cast<size_t>(std::ranges::count_if(cold.completions, [](const Completion& it) {
      return it.kind != CompletionKind::kDamaged && it.status == StatusCode::kCorrupt;
    }));
    CHECK(corrupt >= 1 && corrupt <= 6 && cold.RightAnswers() == kKeys - corrupt);
  }
}

CASE("bulk reads and scrub together leave most of the disk's time to writes (D31)") {
  const auto puts_per_second = [](bool with_reads) {
    ColdStore cold(0);
    if (with_reads) {
      cold.store->SetScrub({.bytes_per_second = 1 << 30});
      cold.Ask(0, kKeys, ReadClass::kBulk);
    }
    uint64_t puts = 0;
    for (const uint64_t end_ns = cold.model.now_ns() + 1'000'000'000; cold.model.now_ns() < end_ns; ++puts)
      CHECK(cold.Put("other", 10 + puts, 10 + puts, "v") == StatusCode::kOk);
    if (with_reads) CHECK(cold.RightAnswers() > kKeys / 8);
    return puts;
  };
  CHECK(puts_per_second(true) * 10 > puts_per_second(false) * 6);
}

CASE("most small reads at distant places decide whether a disk rotates (D30)") {
  Arm arm(nullptr);  // the flushes of a writer do not count any more
  uint32_t block = 0;
  const auto read = [&](int count, uint32_t distance, uint64_t bytes, uint64_t used_us) {
    for (int i = 0; i < count; ++i) arm.NoteRead(block += distance, bytes, used_us);
  };
  read(7, 1000, kBlockBytes, 100);
  read(3, 1000, kBlockBytes, 500'000);
  read(50, 1000, 1 << 20, 10'000);
  CHECK(!arm.rotates());
  read(50, 1000, kBlockBytes, 5000);
  read(50, 1, kBlockBytes, 100);
  CHECK(arm.rotates());
  read(16, 1000, kBlockBytes, 100);
  CHECK(!arm.rotates());
}

struct LargeWrites {
  uint64_t most_in_run = 0;  // values
  double share = 0;          // of the rate of the disk's medium
};

// 32 callers write values, 192 MiB in all, to extents of 64 MiB.
LargeWrites WriteLargeValues(uint64_t value_bytes, bool has_small) {
  constexpr uint64_t kCallers = 32;
  LargeDisk disk({});
  UncachedFixture fixture(1, uint64_t{4} << 30);
  fixture.options.device_factory = &disk;
  fixture.clock = &disk.model();
  CHECK(fixture.Open().ok());
  const std::string value(value_bytes, 'v');
  const uint64_t began_ns = disk.model().now_ns();
  // Rounded, because live bytes include listings, whose share of each record varies.
  const auto durable_values = [&] { return (fixture.Stats().live_bytes + value_bytes / 2) / value_bytes; };
  LargeWrites result;
  uint64_t done = 0;
  for (uint64_t sent = 0; done * value_bytes < (has_small ? 32u : 192u) << 20;) {
    for (; sent < done + kCallers; ++sent) fixture.Submit({{OpKind::kPut, std::to_string(sent), 0, 0, 1, value}});
    if (has_small) fixture.Submit({{OpKind::kPut, "small", 0, 0, 1, "v"}});
    const uint64_t before = durable_values();
    fixture.store->Step(nullptr);
    const uint64_t values = durable_values() - before;
    result.most_in_run = std::max(result.most_in_run, values);
    done += values;
  }
  const double seconds = static_cast<double>(disk.model().now_ns() - began_ns) / 1e9;
  result.share =
      static_cast<double>(done * value_bytes) / seconds / static_cast<double>(DiskModelOptions{}.bytes_per_second);
  return result;
}

SLOW_CASE("large values get most of the rate of a rotating disk (D14)") {
  for (const uint64_t kib : {256u, 1024u, 3072u}) {
    const double share = WriteLargeValues(kib << 10, false).share;
    std::printf("     values of %d KiB: %.2f of the medium's rate\n", static_cast<int>(kib), share);
    CHECK(share >= 0.7);
  }
}

CASE("runs of large values stay short while small batches would wait for them (D14)") {
  CHECK(WriteLargeValues(1 << 20, true).most_in_run == 3);
}

CASE("a file is not filled with zeros between large runs, and is again when they have ended (D1)") {
  UncachedFixture fixture(1, kVolumeBytes);
  fixture.factory->set_wants_zero_fill(true);
  REQUIRE(fixture.Open().ok());
  uint64_t filled = 0;
  for (uint64_t i = 0; i < 12; ++i) {
    REQUIRE(fixture.Put("key" + std::to_string(i), 1, 1, std::string(1 << 20, 'v')) == StatusCode::kOk);
    if (i == 0) filled = fixture.Stats().zero_filled_bytes;
  }
  CHECK(fixture.Stats().zero_filled_bytes == filled);
  fixture.Idle();
  CHECK(fixture.Stats().zero_filled_bytes > filled);
}

CASE("a cache without a given size leaves its memory to the keys, down to its least size (D15)") {
  Fixture fixture(1, kVolumeBytes);
  fixture.options.cache_bytes = 8 << 20;
  fixture.options.least_cache_bytes = 2 << 20;
  REQUIRE(fixture.Open().ok());
  std::vector<uint64_t> limits;
  std::vector<PutSpec> batch;
  for (const std::string& key : MakeKeys(40'000)) {
    batch.push_back({OpKind::kPut, key + std::string(200, 'k'), 1, 0, 1, std::string(200, 'v')});
    if (batch.size() < 1000) continue;
    CHECK(fixture.Run(std::exchange(batch, {})) == StatusCode::kOk);
    limits.push_back(fixture.Stats().cache_limit);
  }
  CHECK(limits.front() > 4 << 20 && limits.back() == 2 << 20 && fixture.Stats().cache_bytes <= 2 << 20);
}

}  // namespace
}  // namespace plogdb::test
