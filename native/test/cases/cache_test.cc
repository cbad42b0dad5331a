// The value cache and the memory of the index (D15): the budget, eviction, bytes per key, and whether the statistics
// match the memory of the process.
#include <malloc.h>

#include <algorithm>
#include <array>
#include <cinttypes>
#include <cmath>
#include <cstdio>
#include <fstream>
#include <set>
#include <string>
#include <vector>

#include "base/align.h"
#include "index/key_index.h"
#include "test/cases/index_fixture.h"
#include "test/fixture.h"
#include "test/harness.h"

namespace plogdb::test {
namespace {

CASE("value cache: the budget with overhead holds after every put, and the latest value is cached (D15)") {
  constexpr uint64_t kBudget = 200'000;
  KeyIndex index(kBudget);
  SimRandom random(settings().seed);
  for (uint64_t i = 0; i < 21'000; ++i) {
    // Overwriting a large value frees space. The last keys are new, so that only evictions leave some at the end.
    const std::string key = "key" + std::to_string(i < 20'000 ? random.Below(3000) : i);
    const size_t bytes = random.Chance(1) ? kBudget / 10 : 1 + random.Below(300);
    Put(&index, key, i + 1, 0, static_cast<uint8_t>(i), bytes);
    CHECK(StatsOf(index).cache_bytes <= kBudget);
    LoadedKey loaded;
    index.Load(AsBytes(key), HashOf(key), &loaded);
    REQUIRE(loaded.slot[0].value.size() == bytes);
    CHECK(loaded.slot[0].value.bytes()[0] == static_cast<uint8_t>(i));
  }
  CHECK(StatsOf(index).cache_bytes > kBudget - 30'000);
  uint64_t charged = 0;
  index.ForEach([&](const KeyEntry& entry) {
    if (entry.slot[0].cached != 0) charged += CacheCharge(entry.slot[0].value_bytes);
  });
  CHECK(charged == StatsOf(index).cache_bytes);
}

CASE("value cache: used values survive a scan and a large value, and too large ones are not cached (D15)") {
  constexpr uint64_t kBudget = 2'000'000;
  constexpr int kHot = 2000;  // about a fifth of it
  KeyIndex index(kBudget);
  uint64_t lsn = 1;
  for (int i = 0; i < kHot; ++i) Put(&index, "hot" + std::to_string(i), lsn++, 0, 1, 150);
  for (int i = 0; i < 100'000; ++i) {
    Put(&index, "scan" + std::to_string(i), lsn++, 0, 1, 150);
    if (i % 4 == 0) Cached(&index, "hot" + std::to_string(i / 4 % kHot));
  }
  Put(&index, "large", lsn++, 0, 1, kBudget / 9);
  CHECK(Cached(&index, "large"));
  Put(&index, "too large", lsn++, 0, 1, kBudget / 7);
  CHECK(!Cached(&index, "too large"));
  int left = 0;
  for (int i = 0; i < kHot; ++i) left += Cached(&index, "hot" + std::to_string(i)) ? 1 : 0;
  CHECK(left > kHot * 9 / 10);
  CHECK(StatsOf(index).cache_bytes <= kBudget);
}

CASE("value cache: an overwrite does not change the value that a reader holds, and hits are counted (D15)") {
  KeyIndex index(100'000);
  Put(&index, "k", 1, 0, 7, 100);
  LoadedKey loaded;
  index.Load(AsBytes("k"), HashOf("k"), &loaded);
  Put(&index, "k", 2, 0, 8, 100);
  CHECK(loaded.slot[0].value.bytes()[99] == 7);
  index.Load(AsBytes("k"), HashOf("k"), &loaded);
  CHECK(loaded.slot[0].value.bytes()[99] == 8);
  ExtentMap extents(MakeGeometry(uint64_t{8} << 20));
  CHECK(index.PlanRead(AsBytes("k"), HashOf("k"), 0, &extents).value.present());
  CHECK(index.MarkCorrupt(AsBytes("k"), HashOf("k"), 0, 2));
  CHECK(!index.MarkCorrupt(AsBytes("k"), HashOf("k"), 0, 2));
  CHECK(StatsOf(index).cache_bytes == 0);
  Put(&index, "big", 3, 0, 1, 50'000);
  CHECK(!index.PlanRead(AsBytes("big"), HashOf("big"), 0, &extents).value.present());
  const StoreStats stats = StatsOf(index);
  CHECK(stats.cache_hits == 3 && stats.cache_misses == 1 && stats.corrupt_keys == 1);
}

// Nothing is measured under sanitizers and emulators, because they are slow and use additional memory.
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__) || defined(PLOGDB_EMULATED)
constexpr bool kMeasured = false;
#else
constexpr bool kMeasured = true;
#endif

struct Memory {
  double per_key = 0;   // beyond key and header
  double counted = 0;   // index_bytes + cache_bytes
  double resident = 0;  // memory of the process
};

// Memory of this process after the heap has returned its free pages.
double ResidentBytes() {
  malloc_trim(0);
  std::ifstream statm("/proc/self/statm");
  uint64_t size = 0;
  uint64_t resident = 0;
  statm >> size >> resident;
  return static_cast<double>(resident) * 4096;
}

Memory MemoryOf(size_t header_bytes, uint32_t records, uint64_t cache_bytes) {
  constexpr uint64_t kKeys = kMeasured ? 300'000 : 50'000;
  const double before = ResidentBytes();
  KeyIndex index(cache_bytes, header_bytes == 0 ? kNoDigestOffset : 0);
  uint64_t lsn = 1;
  for (uint32_t position = 1; position <= records; ++position) {
    for (uint64_t i = 0; i < kKeys; ++i) {
      std::string key = std::to_string(i * 7919);
      key.resize(16, '-');
      Record record = MakeRecord(lsn++, 1000 + position, 999 + position);
      record.key = key;
      record.value_bytes = 120;
      record.head_bytes = 40;
      if (cache_bytes > 0) record.value = ValueRef::Allocate(120);
      std::fill_n(record.header.begin(), header_bytes, uint8_t{9});
      DeadRecords dead;
      index.Apply(record, HashOf(key), true, &dead);
    }
  }
  while (index.Trim()) {
  }
  const double after = ResidentBytes();
  const StoreStats stats = StatsOf(index);
  const uint64_t live_records = std::min<uint32_t>(records, 2);
  Memory memory;
  memory.per_key =
      static_cast<double>(stats.index_bytes) / kKeys - 16 - static_cast<double>(live_records * header_bytes);
  // Here, the index object itself is on the stack.
  memory.counted = static_cast<double>(stats.index_bytes + stats.cache_bytes + stats.idle_bytes - sizeof(KeyIndex));
  memory.resident = after - before;
  return memory;
}

CASE("memory: the overhead per key is at most 64 bytes, and the statistics are correct (D15)") {
  for (const size_t header_bytes : {size_t{0}, size_t{20}, size_t{64}}) {
    for (const uint32_t records : {1u, 2u, 5u}) {
      for (const uint64_t cache_bytes : {uint64_t{0}, uint64_t{20} << 20}) {
        const Memory memory = MemoryOf(header_bytes, records, cache_bytes);
        std::printf("     header %2zu, %u written, cache %2" PRIu64 " MiB: %.1f bytes per key\n", header_bytes, records,
                    cache_bytes >> 20, memory.per_key);
        if (!kMeasured) continue;
        CHECK(memory.per_key <= 64);
        CHECK(std::abs(memory.counted - memory.resident) < memory.resident * 0.01 + (2 << 20));
      }
    }
  }
}

// As the writer does while new keys arrive: summaries come and go, and leaves of the index of names stay.
CASE("memory: the space of aligned buffers is used again, between small allocations that stay") {
  AlignedBuffer(4 << 20).Free();  // from now on, the heap serves such sizes
  std::vector<std::vector<uint32_t>> leaves;
  leaves.reserve(32'000);
  std::set<uintptr_t> places;
  for (int extent = 0; extent < 100; ++extent) {
    std::array<AlignedBuffer, 8> chunks;
    for (AlignedBuffer& chunk : chunks) {
      chunk.Reserve(256 << 10);
      const auto address = reinterpret_cast<uintptr_t>(chunk.data());
      CHECK(address % kBlockBytes == 0);
      places.insert(address >> 18);
      for (int i = 0; i < 40; ++i) leaves.emplace_back(112);
    }
  }
  if (kMeasured) CHECK(places.size() < 200);  // of 800
}

CASE("memory: deleting many keys frees their memory (D15)") {
  KeyIndex index(0);
  const StoreStats empty = StatsOf(index);
  for (uint64_t i = 0; i < 100'000; ++i) Put(&index, "key" + std::to_string(i), i + 1, 0, 1);
  for (uint64_t i = 0; i < 100'000; ++i) {
    const std::string key = "key" + std::to_string(i);
    Drop(&index, key, 200'000 + i);
    DeadRecords dead;
    CHECK(index.EraseTombstone(AsBytes(key), HashOf(key), 200'000 + i, &dead));
  }
  const StoreStats stats = StatsOf(index);
  CHECK(stats.keys == 0 && stats.index_bytes < empty.index_bytes + 900'000);  // digests, and a bit per shard
}

}  // namespace
}  // namespace plogdb::test
