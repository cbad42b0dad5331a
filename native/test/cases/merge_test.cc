// Merge (D5, D10 to D13) and scrub (D19). Merge reclaims obsolete records next to any others and never loses a current
// one. A store is full only if it is full of current records.
#include <algorithm>
#include <cinttypes>
#include <cstdio>
#include <string>
#include <vector>

#include "base/mutant.h"
#include "device/disk_model.h"
#include "format/format.h"
#include "test/fixture.h"
#include "test/harness.h"
#include "test/search/store_probe.h"

namespace plogdb::test {
namespace {

std::string KeyOf(uint64_t i) { return "key" + std::to_string(1000 + i); }

// Steps until no work is left, and lets time pass while the rate limits delay it.
void RunUntilIdle(Fixture* fixture) { fixture->RunFor(8); }

// Puts keys until current records take `percent` of the usable space.
uint64_t FillTo(Fixture* fixture, uint64_t percent, size_t value_bytes) {
  uint64_t keys = 0;
  for (;;) {
    const StoreStats stats = fixture->Stats();
    if (stats.live_bytes * 100 >= stats.bytes_usable * percent) return keys;
    if (fixture->Put(KeyOf(keys), 0, 0, MakeValue(keys, value_bytes)) != StatusCode::kOk) return keys;
    ++keys;
  }
}

CASE("merge moves rarely written keys and reclaims the obsolete records around them (D10)") {
  Opened<UncachedFixture> fixture;
  uint64_t cold = 0;
  for (uint64_t position = 1; position < 400; ++position) {
    REQUIRE(fixture.Put("hot", position, position, MakeValue(position, 200'000)) == StatusCode::kOk);
    if (position % 4 != 0) continue;
    REQUIRE(fixture.Put("cold" + std::to_string(cold), 1, 1, "cold" + std::to_string(cold)) == StatusCode::kOk);
    ++cold;
  }
  CHECK(fixture.Stats().merge_extents > 10 && fixture.Stats().state == StoreState::kOpen);
  for (const bool reopened : {false, true}) {
    if (reopened) REQUIRE(fixture.Open().ok());
    for (uint64_t i = 0; i < cold; ++i) {
      CHECK(fixture.Holds("cold" + std::to_string(i), 1, "cold" + std::to_string(i)));
    }
  }
}

// This uses the smallest extents. The benchmark measures 80 % with extents of normal size.
SLOW_CASE(
    "uniform overwrites at 70 % of the usable space never fail, and cost less than 4 records per put (D10, D11)") {
  Opened<UncachedFixture> fixture(1, uint64_t{64} << 20);
  const uint64_t keys = FillTo(&fixture, 70, 400);
  SimRandom random(settings().seed);
  std::vector<uint64_t> version(keys, 0);
  std::vector<PutSpec> batch;
  const auto write = [&](uint64_t count) {
    for (uint64_t i = 0; i < count; ++i) {
      const uint64_t k = random.Below(keys);
      ++version[k];
      batch.push_back({OpKind::kPut, KeyOf(k), 0, 0, 0, MakeValue(k + version[k] * 1'000'003, 400)});
      if (batch.size() < 64 && i + 1 < count) continue;
      fixture.clock_us += 2'000;
      CHECK(fixture.Run(batch) == StatusCode::kOk);
      batch.clear();
    }
  };
  write(2 * keys);
  const StoreStats before = fixture.Stats();
  write(2 * keys);
  const StoreStats after = fixture.Stats();
  const auto copied = static_cast<double>(after.merge_records_copied - before.merge_records_copied);
  const auto written = static_cast<double>(after.records_written - before.records_written);
  std::printf("     write amplification %.2f (records), %" PRIu64 " stalls\n", written / (written - copied),
              after.stalls);
  CHECK(written / (written - copied) < 4);
  REQUIRE(fixture.Open().ok());
  for (uint64_t k = 0; k < keys; k += 7) {
    CHECK(fixture.Holds(KeyOf(k), 0, MakeValue(version[k] == 0 ? k : k + version[k] * 1'000'003, 400)));
  }
}

CASE("filling and emptying a store ten times leaks no space, and a full store accepts deletions (D12)") {
  Opened<UncachedFixture> fixture;
  uint64_t first = 0;
  for (int cycle = 0; cycle < 10; ++cycle) {
    uint64_t keys = 0;
    while (fixture.Put(KeyOf(keys), 0, 0, MakeValue(keys, 3'000)) == StatusCode::kOk) ++keys;
    CHECK(fixture.Stats().space_level == SpaceLevel::kFull || fixture.Stats().space_level == SpaceLevel::kHard);
    if (cycle == 0) first = keys;
    CHECK(keys * 100 >= first * 95);
    for (uint64_t i = 0; i < keys; ++i) {
      REQUIRE(fixture.Drop(KeyOf(i)) == StatusCode::kOk);
    }
    CHECK(fixture.Stats().keys == 0);
    if (cycle % 3 == 2) REQUIRE(fixture.Open().ok());
  }
  const StoreStats stats = fixture.Stats();
  // Records of 3,000 bytes per key would fill the disk, but tombstones do not.
  CHECK(stats.live_bytes < stats.bytes_usable / 20);
}

CASE("a tombstone is dropped only when no older record of its key can be on the disk (D13)") {
  Opened<UncachedFixture> fixture;
  for (uint64_t i = 0; i < 200; ++i) REQUIRE(fixture.Put(KeyOf(i), 0, 0, MakeValue(i, 5'000)) == StatusCode::kOk);
  for (uint64_t i = 0; i < 200; ++i) fixture.Drop(KeyOf(i));
  const uint64_t with_tombstones = fixture.Stats().live_bytes;
  CHECK(with_tombstones >= 200 * (sizeof(RecordHead) + 7));
  // Overwriting the same 110 keys reuses every extent several times.
  for (uint64_t i = 0; i < 4'000; ++i) {
    REQUIRE(fixture.Put("hot" + std::to_string(i % 110), 0, 0, MakeValue(i, 20'000)) == StatusCode::kOk);
    fixture.clock_us += 1'000;
  }
  RunUntilIdle(&fixture);
  CHECK(fixture.Stats().live_bytes < 110 * 20'200);
  for (int opening = 0; opening < 2; ++opening) {
    REQUIRE(fixture.Open().ok());
    for (uint64_t i = 0; i < 200; ++i) CHECK(fixture.Load(KeyOf(i)).slots == 0);
    CHECK(fixture.Stats().keys == 110);
  }
}

// Puts and deletes `count` new names in batches. Returns whether every batch was accepted.
bool UseOnce(Fixture* fixture, uint64_t first, uint64_t count, size_t key_bytes) {
  constexpr uint64_t kBatch = 200;
  bool accepted = true;
  for (uint64_t name = first; name < first + count; name += kBatch) {
    std::vector<PutSpec> puts;
    std::vector<PutSpec> drops;
    for (uint64_t i = name; i < name + kBatch; ++i) {
      const std::string key = std::string(key_bytes, 'n') + std::to_string(i);
      puts.push_back({OpKind::kPut, key, 0, 0, 0, "value"});
      drops.push_back({OpKind::kDrop, key});
    }
    accepted &= fixture->Run(puts) == StatusCode::kOk && fixture->Run(drops) == StatusCode::kOk;
    fixture->clock_us += 1'000;
  }
  return accepted;
}

CASE("names that are used once never fill a store, also next to data that never change (D13)") {
  for (const uint64_t percent : {0, 60}) {
    Opened<UncachedFixture> fixture;
    const uint64_t live = FillTo(&fixture, percent, 3'000);
    REQUIRE(UseOnce(&fixture, 0, 10'000, 300));  // 7 MB, and as much again in directories and summaries
    const StoreStats before = fixture.Stats();
    REQUIRE(UseOnce(&fixture, 10'000, 20'000, 300));
    const StoreStats after = fixture.Stats();
    CHECK(after.tombstones < 10'000 && after.tombstones < 2 * before.tombstones);
    CHECK(after.index_bytes < before.index_bytes * 3 / 2);
    REQUIRE(fixture.Open().ok());
    CHECK(fixture.Stats().keys == live);
    for (uint64_t i = 0; i < live; ++i) {
      CHECK(fixture.Holds(KeyOf(i), 0, MakeValue(i, 3'000)));
    }
  }
}

CASE("tombstones leave the memory of a store with enough space, even if old extents are free (D13)") {
  Opened<UncachedFixture> fixture(1, uint64_t{64} << 20);
  // Most extents are free afterwards, and their leftovers could contain older records.
  uint64_t keys = FillTo(&fixture, 70, 100'000);
  while (keys > 0) REQUIRE(fixture.Drop(KeyOf(--keys)) == StatusCode::kOk);
  uint64_t most = 0;
  for (uint64_t name = 0; name < 100'000; name += 10'000) {
    REQUIRE(UseOnce(&fixture, name, 10'000, 0));
    most = std::max(most, fixture.Stats().tombstones);
  }
  std::printf("     at most %" PRIu64 " tombstones\n", most);
  CHECK(most < 60'000);
  CHECK(fixture.Stats().space_level == SpaceLevel::kPlenty);
}

CASE("merge drops a superseded record, and rewrites the one above with its updated header (D5)") {
  Opened<UncachedFixture> fixture;
  for (uint64_t i = 0; i < 300; ++i) {
    REQUIRE(fixture.Put(KeyOf(i), 1, 0, MakeValue(i, 4'000)) == StatusCode::kOk);
    REQUIRE(fixture.Put(KeyOf(i), 2, 1, MakeValue(i + 1000, 4'000)) == StatusCode::kOk);
    // Half of the keys get a header update, and half of the updates declare the record below superseded.
    if (i % 2 == 0) fixture.Run({{OpKind::kUpdateHeader, KeyOf(i), 2, i % 4 == 0 ? 2u : 0u, i, ""}});
  }
  for (uint64_t i = 0; i < 1'500; ++i) {
    REQUIRE(fixture.Put("hot" + std::to_string(i % 10), 0, 0, MakeValue(i, 20'000)) == StatusCode::kOk);
    fixture.clock_us += 1'000;
  }
  CHECK(fixture.Stats().merge_extents > 10);
  REQUIRE(fixture.Open().ok());
  uint64_t dropped = 0;
  for (uint64_t i = 0; i < 300; ++i) {
    const LoadedKey loaded = fixture.Load(KeyOf(i));
    REQUIRE(!loaded.corrupt && loaded.slots >= 1);
    const SlotView& newest = loaded.slot[loaded.slots - 1];
    CHECK(newest.position == 2 && fixture.Holds(KeyOf(i), 2, MakeValue(i + 1000, 4'000)));
    if (i % 4 != 0) CHECK(loaded.slots == 2);
    if (loaded.slots == 2) continue;
    ++dropped;
    const auto header = MakeHeader(i);
    CHECK(newest.lowest_retained == 2 && std::equal(header.begin(), header.end(), newest.header.begin()));
  }
  CHECK(dropped > 0);
}

struct Overwriting {
  uint64_t most_read = 0;  // by merge during a single put
  uint64_t steps = 0;
  uint64_t low_on_space = 0;  // steps after which a node would have refused writes
};

// Uniform overwrites of a store that is 70 % full, with `batch` puts per batch.
Overwriting OverwriteSteadily(Fixture* fixture, size_t value_bytes, uint64_t batch) {
  fixture->options.cache_bytes = 0;
  Overwriting seen;
  if (!fixture->Open().ok()) return {UINT64_MAX, 0, UINT64_MAX};
  const uint64_t keys = FillTo(fixture, 70, value_bytes);
  for (uint64_t i = 0; i < 5 * keys; i += batch) {
    const StoreStats before = fixture->Stats();
    const bool settled = i >= 2 * keys;  // at first, all extents have the same age
    std::vector<PutSpec> puts;
    for (uint64_t j = i; j < i + batch; ++j) {
      puts.push_back({OpKind::kPut, KeyOf(j * 7919 % keys), 0, 0, 0, MakeValue(j, value_bytes)});
    }
    const uint64_t token = fixture->Submit(puts);
    for (uint64_t due = 0; fixture->store->Step(&due); fixture->clock_us += 50) {
      if (!settled) continue;
      ++seen.steps;
      seen.low_on_space += fixture->store->IsLowOnSpace() ? 1 : 0;
    }
    fixture->Drain();
    CHECK(fixture->ended[token] == StatusCode::kOk);
    if (settled) seen.most_read = std::max(seen.most_read, fixture->Stats().merge_bytes_read - before.merge_bytes_read);
  }
  CHECK(fixture->Stats().merge_extents > 50);
  return seen;
}

// A store that is often low on space slows down its node: merge must start early enough.
SLOW_CASE("a steadily overwritten store is rarely low on space, because merge starts early enough (D11, D12)") {
  Fixture fixture(1, uint64_t{64} << 20);
  const Overwriting seen = OverwriteSteadily(&fixture, 2'000, 1);
  CHECK(seen.low_on_space * 50 < seen.steps);
}

// On a disk with long seeks, a merge that reads a whole extent at once would delay all callers.
Overwriting OverwriteOnSeekingDisk(uint64_t volume_bytes, size_t value_bytes, uint64_t batch) {
  DiskModel model({});
  Fixture fixture(1, volume_bytes);
  const auto disk = std::make_shared<SimDisk>(fixture.options.volumes[0].bytes);
  disk->SetModel(&model, DiskPlacement::Over(disk->bytes(), disk->bytes() / 64, model.options().disk_bytes, 0.25));
  fixture.factory->Put(fixture.options.volumes[0].path, disk);
  fixture.clock = &model;
  const Overwriting seen = OverwriteSteadily(&fixture, value_bytes, batch);
  fixture.Close();
  disk->SetModel(nullptr, {});
  return seen;
}

SLOW_CASE("on a disk with long seeks, merge reads small chunks (D11)") {
  const Overwriting seen = OverwriteOnSeekingDisk(uint64_t{128} << 20, 2'000, 8);
  CHECK(seen.most_read <= 2 * (384 << 10));  // the end of one extent and the beginning of the next
  CHECK(seen.low_on_space * 50 < seen.steps);
}

// With one small chunk per run, merge would fall behind callers who write more than that.
SLOW_CASE("on a disk with long seeks, merge keeps pace with large runs (D11, D12)") {
  const Overwriting seen = OverwriteOnSeekingDisk(uint64_t{256} << 20, 20'000, 24);
  CHECK(seen.low_on_space * 50 < seen.steps);
}

// What merge reads from a disk with long seeks until it has copied some records. All values are cached.
uint64_t BytesReadBesideCachedKeys(uint64_t keys) {
  DiskModel model({});
  Fixture fixture(1, uint64_t{256} << 20);
  const auto disk = std::make_shared<SimDisk>(fixture.options.volumes[0].bytes);
  disk->SetModel(&model, DiskPlacement::Over(disk->bytes(), disk->bytes() / 64, model.options().disk_bytes, 0.25));
  fixture.factory->Put(fixture.options.volumes[0].path, disk);
  fixture.clock = &model;
  fixture.options.cache_bytes = uint64_t{1} << 30;
  CHECK(fixture.Open().ok());
  for (uint64_t key = 0; fixture.Stats().merge_records_copied < 100 && key < keys + 10'000;) {
    std::vector<PutSpec> puts{{OpKind::kPut, "garbage", 0, 0, 0, MakeValue(key, key < keys ? 1 : 100'000)}};
    for (const uint64_t end = key + (key < keys ? 1000 : 1); key < end; ++key)
      puts.push_back({OpKind::kPut, KeyOf(key), 0, 0, 0, MakeValue(key, 8)});
    (void)fixture.Submit(puts);
    for (uint64_t due = 0; fixture.store->Step(&due);) fixture.clock_us += 50;
    fixture.Drain();
  }
  const StoreStats stats = fixture.Stats();
  CHECK(stats.merge_records_copied >= 100 && stats.keys > keys);
  fixture.Close();
  disk->SetModel(nullptr, {});
  return stats.merge_bytes_read;
}

SLOW_CASE("merge walks the index for each extent only while the store has few keys (D11)") {
  CHECK(BytesReadBesideCachedKeys(1000) == 0);
  CHECK(BytesReadBesideCachedKeys(1'001'000) > 0);
}

CASE("paused merge resumes only when callers would otherwise be refused (D11)") {
  UncachedFixture fixture;
  fixture.options.merge.paused = true;
  REQUIRE(fixture.Open().ok());
  uint64_t stalled_from = 0;
  for (uint64_t i = 0; i < 200; ++i) {
    REQUIRE(fixture.Put("hot" + std::to_string(i % 4), 0, 0, MakeValue(i, 60'000)) == StatusCode::kOk);
    REQUIRE(fixture.Put("cold" + std::to_string(i), 0, 0, "cold") == StatusCode::kOk);
    if (stalled_from == 0 && fixture.Stats().merge_bytes_read > 0) stalled_from = i;
    if (stalled_from == 0) CHECK(fixture.Stats().space_level != SpaceLevel::kFull);
  }
  CHECK(stalled_from > 20);
  CHECK(fixture.Stats().state == StoreState::kOpen);
}

CASE("a store full of current records reports it, refuses writes, and recovers by deletions alone (D12)") {
  Opened<UncachedFixture> fixture;
  const uint64_t keys = FillTo(&fixture, 200, 2'000);
  CHECK(fixture.store->IsOutOfSpace() && fixture.Stats().space_level == SpaceLevel::kFull);
  CHECK(fixture.Put("more", 0, 0, MakeValue(1, 2'000)) == StatusCode::kDiskFull);
  for (uint64_t i = 0; i < keys / 4; ++i) {
    REQUIRE(fixture.Drop(KeyOf(4 * i)) == StatusCode::kOk);
  }
  CHECK(!fixture.store->IsOutOfSpace());
  for (uint64_t i = 0; i < keys / 5; ++i) {
    CHECK(fixture.Put("more" + std::to_string(i), 0, 0, MakeValue(1, 2'000)) == StatusCode::kOk);
  }
}

// A replica deletes by writing a tombstone above the value, and later declares the value superseded. Merge must count
// such values as gain, or the store would stay low on space permanently.
CASE("a store low on space reclaims superseded records even without writes (D5, D11, D12)") {
  Opened<UncachedFixture> fixture(1, uint64_t{12} << 20);
  std::vector<std::string> keys;
  for (uint64_t i = 0; !fixture.store->IsLowOnSpace(); ++i) {
    REQUIRE(i < 1'000);
    keys.push_back(KeyOf(i));
    REQUIRE(fixture.Put(keys.back(), 1, 1, MakeValue(i, 100'000)) == StatusCode::kOk);
    REQUIRE(fixture.Put("hot", i + 1, i + 1, MakeValue(i, 30'000)) ==
            StatusCode::kOk);  // so that each extent has some obsolete records
  }
  for (const std::string& key : keys) REQUIRE(fixture.Put(key, 2, 1, "") == StatusCode::kOk);
  CHECK(fixture.store->IsLowOnSpace());
  for (const std::string& key : keys) {
    REQUIRE(fixture.Run({{OpKind::kUpdateHeader, key, 2, 2, 1, ""}}) == StatusCode::kOk);
  }
  for (int i = 0; i < 100; ++i) {
    fixture.clock_us += 100'000;
    fixture.StepAll();
  }
  CHECK(!fixture.store->IsLowOnSpace());
}

// Writes like a replica: each record retains the one below, until a header update declares that one superseded.
SLOW_CASE("overwritten keys with superseded records need the space of one record each (D5, D10, D12)") {
  for (const size_t bytes : {2'000, 30'000}) {
    Opened<UncachedFixture> fixture(1, uint64_t{512} << 20);
    const uint64_t batch = 60'000 / bytes;  // fills the blocks of a run almost completely
    const uint64_t keys = fixture.Stats().bytes_usable * 7 / 10 / bytes / batch * batch;
    for (uint64_t position = 1; position <= 2; ++position) {
      for (uint64_t key = 0; key < keys; key += batch) {
        std::vector<PutSpec> puts;
        std::vector<PutSpec> updates;
        for (uint64_t i = key; i < key + batch; ++i) {
          puts.push_back({OpKind::kPut, KeyOf(i), position, position - 1, position, MakeValue(i, bytes)});
          updates.push_back({OpKind::kUpdateHeader, KeyOf(i), position, position, position, ""});
        }
        REQUIRE(fixture.Run(puts) == StatusCode::kOk);
        REQUIRE(fixture.Run(updates) == StatusCode::kOk);
      }
    }
  }
}

// A slow scrub holds an extent for minutes. Merge must still reclaim that extent, or writes would be refused although
// there are obsolete records.
CASE("merge reclaims an extent that scrub is reading (D12, D19)") {
  Opened<UncachedFixture> fixture;
  const uint64_t keys = FillTo(&fixture, 200, 2'000);
  fixture.store->SetScrub({1});
  fixture.StepAll();
  // These records are in the first extent, which scrub is reading.
  for (uint64_t i = 0; i < keys / 8; ++i) {
    REQUIRE(fixture.Drop(KeyOf(i)) == StatusCode::kOk);
  }
  CHECK(fixture.Put("more", 0, 0, MakeValue(1, 2'000)) == StatusCode::kOk);
}

// Writes forty keys with one run of two blocks each, and damages number 5 through `damage`, which gets its first block.
// Then writes until merge has processed all extents.
void MergeAround(Fixture* fixture, void (*damage)(SimDisk* disk, uint64_t block)) {
  fixture->options.cache_bytes = 0;
  REQUIRE(fixture->Open().ok());
  for (uint64_t i = 0; i < 40; ++i) REQUIRE(fixture->Put(KeyOf(i), 0, 0, MakeValue(i, 5'000)) == StatusCode::kOk);
  damage(fixture->disk().get(), 1 + 1 + 5 * 2);
  for (uint64_t i = 0; i < 3'000; ++i) {
    REQUIRE(fixture->Put("hot" + std::to_string(i % 80), 0, 0, MakeValue(i, 20'000)) == StatusCode::kOk);
    fixture->clock_us += 1'000;
  }
  RunUntilIdle(fixture);
}

// Only key 5 is corrupt, and it was reported once. A new value replaces it.
void CheckOnlyFifthBroken(Fixture* fixture) {
  CHECK(fixture->Stats().damaged_records == 1 && fixture->Stats().corrupt_keys == 1);
  CHECK(StoreProbe::LiveRecords(*fixture->store, 0, 0) == 1);
  for (uint64_t i = 0; i < 40; ++i) {
    CHECK(i == 5 ? fixture->ReadValue(KeyOf(i), 0) == StatusCode::kCorrupt
                 : fixture->Holds(KeyOf(i), 0, MakeValue(i, 5'000)));
  }
  CHECK(fixture->Put(KeyOf(5), 0, 0, "healed") == StatusCode::kOk);
  CHECK(!fixture->Load(KeyOf(5)).corrupt && fixture->Stats().corrupt_keys == 0);
}

SLOW_CASE("merge leaves a damaged record in place, reports it once, and moves all others (D10, D16)") {
  Fixture fixture;
  // A bit in the middle of the value.
  MergeAround(&fixture, [](SimDisk* disk, uint64_t block) { disk->FlipBits(block * kBlockBytes + 900, 1); });
  uint64_t reported = 0;
  for (const Completion& completion : fixture.completions) {
    if (completion.kind != CompletionKind::kDamaged) continue;
    ++reported;
    CHECK(completion.message == KeyOf(5) && completion.token == 0);
  }
  CHECK(reported == 1);
  CheckOnlyFifthBroken(&fixture);
}

SLOW_CASE("merge leaves only the records of an unreadable block in place (D10, D16)") {
  Fixture fixture;
  MergeAround(&fixture, [](SimDisk* disk, uint64_t block) { disk->MakeUnreadable(block); });
  CheckOnlyFifthBroken(&fixture);
}

CASE("scrub reads everything at its rate and reports each damaged record once (D19)") {
  UncachedFixture fixture;
  fixture.options.scrub.bytes_per_second = 4 << 20;
  REQUIRE(fixture.Open().ok());
  for (uint64_t i = 0; i < 60; ++i) REQUIRE(fixture.Put(KeyOf(i), 0, 0, MakeValue(i, 2'000)) == StatusCode::kOk);
  const uint64_t started = fixture.clock_us;
  const uint64_t read_before = fixture.Stats().scrub_bytes;
  for (const uint64_t i : {3, 17, 44}) fixture.disk()->FlipBits((1 + 1 + i) * kBlockBytes + 700, 8);
  while (fixture.Stats().scrub_passes < 3) {
    fixture.clock_us += 50'000;
    fixture.StepAll();
  }
  const double seconds = static_cast<double>(fixture.clock_us - started) / 1e6;
  const auto read = static_cast<double>(fixture.Stats().scrub_bytes - read_before);
  CHECK(read > 1e6 && read / seconds <= 4.5 * 1048576);
  CHECK(fixture.Stats().damaged_records == 3 && fixture.Stats().scrub_records >= 57);
  for (uint64_t i = 0; i < 60; ++i) CHECK(fixture.Load(KeyOf(i)).corrupt == (i == 3 || i == 17 || i == 44));
  fixture.store->SetScrub({0});
  const uint64_t stopped = fixture.Stats().scrub_bytes;
  RunUntilIdle(&fixture);
  CHECK(fixture.Stats().scrub_bytes == stopped);
}

// Lets time pass, and returns the number of passes that scrub completes meanwhile.
uint64_t ScrubPassesIn(Fixture* fixture, uint64_t seconds) {
  const uint64_t before = fixture->Stats().scrub_passes;
  fixture->RunFor(seconds);
  return fixture->Stats().scrub_passes - before;
}

CASE("scrub reads a quiet volume every ten minutes, and sooner after many writes, a new rate or damage (D19)") {
  UncachedFixture fixture;
  fixture.options.scrub.bytes_per_second = 4 << 20;
  REQUIRE(fixture.Open().ok());
  for (uint64_t i = 0; i < 60; ++i) REQUIRE(fixture.Put(KeyOf(i), 0, 0, MakeValue(i, 2'000)) == StatusCode::kOk);
  fixture.RunFor(30);
  CHECK(fixture.Stats().scrub_passes == 1);
  REQUIRE(fixture.Put("more", 0, 0, "x") == StatusCode::kOk);
  CHECK(ScrubPassesIn(&fixture, 500) == 0);
  for (uint64_t i = 0; i < 11; ++i) REQUIRE(fixture.Put("more", 0, 0, MakeValue(i, 100'000)) == StatusCode::kOk);
  CHECK(ScrubPassesIn(&fixture, 12) == 1);
  CHECK(ScrubPassesIn(&fixture, 60) == 0);
  fixture.store->SetScrub({8 << 20});
  CHECK(ScrubPassesIn(&fixture, 12) == 1);
  fixture.disk()->FlipBits((1 + 1 + 17) * kBlockBytes + 700, 8);
  CHECK(ScrubPassesIn(&fixture, 580) == 0);
  CHECK(ScrubPassesIn(&fixture, 35) >= 1 && fixture.Load(KeyOf(17)).corrupt);
  CHECK(ScrubPassesIn(&fixture, 35) >= 3);
}

}  // namespace
}  // namespace plogdb::test
