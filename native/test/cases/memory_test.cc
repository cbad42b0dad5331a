// Memory of a store that is in use: superseded records (D36), values that change their lengths (D35), and a limit
// (D37).
#include <map>
#include <string>

#include "test/cases/index_fixture.h"
#include "test/fixture.h"
#include "test/harness.h"

namespace plogdb::test {
namespace {

uint64_t ChosenHeaderSeed() {
  uint64_t seed = 0;
  while ((MakeHeader(seed)[kFlagsOffset] & kChosenFlag) == 0) ++seed;
  return seed;
}

// As a replica does: the record, and then the commit notice.
bool WriteChosen(Fixture* fixture, size_t keys, uint64_t position) {
  std::vector<PutSpec> ops;
  for (const std::string& key : MakeKeys(keys)) {
    ops.push_back({OpKind::kPut, key, position, position - 1, 1, MakeValue(position, 120)});
    ops.push_back({OpKind::kUpdateHeader, key, position, position, ChosenHeaderSeed()});
  }
  return fixture->Run(ops) == StatusCode::kOk;
}

CASE("memory: a rewritten key has one value and one header in memory, and both records on the disk (D36)") {
  constexpr uint64_t kKeys = 20'000;
  Fixture fixture(1, uint64_t{64} << 20);
  fixture.options.hides_superseded = true;
  REQUIRE(fixture.Open().ok() && WriteChosen(&fixture, kKeys, 1));
  const StoreStats young = fixture.Stats();
  REQUIRE(WriteChosen(&fixture, kKeys, 2) && WriteChosen(&fixture, kKeys, 3));
  const StoreStats old = fixture.Stats();
  CHECK(old.cache_bytes == young.cache_bytes && old.key_bytes == young.key_bytes);
  CHECK(old.index_bytes < young.index_bytes + 32 * kKeys);
  CHECK(fixture.Load("key7").slots == 1 && fixture.Load("key7").slot[0].position == 3);
  CHECK(fixture.Holds("key7", 2, MakeValue(2, 120)) && fixture.Stats().cache_bytes == old.cache_bytes);
  fixture.Crash(settings().seed);
  REQUIRE(fixture.Open().ok());
  CHECK(fixture.Load("key7").slots == 2 && std::ranges::equal(fixture.Load("key7").slot[0].header, MakeHeader(1)));
  CHECK(fixture.Stats().key_bytes == old.key_bytes);
}

void PutValue(KeyIndex* index, const std::string& key, uint64_t lsn, const std::string& value) {
  Record record = MakeRecord(lsn, 0, 0);
  record.key = key;
  record.value_bytes = static_cast<uint32_t>(value.size());
  record.value = ValueRef::Copy(AsBytes(value));
  DeadRecords dead;
  index->Apply(record, HashOf(key), true, &dead);
}

CASE("memory: values of any length stay whole while they move, and leave little memory idle (D35)") {
  SimRandom random(settings().seed);
  for (const uint64_t longest : {200, 1'100, 9'000, 70'000}) {
    KeyIndex index(uint64_t{1} << 30);
    std::map<std::string, std::string> model;
    const std::vector<std::string> keys = MakeKeys(24'000'000 / (longest + 400));
    uint64_t lsn = 0;
    for (const uint32_t percent : {100, 90, 50, 10}) {
      const uint64_t least = longest / 2 + random.Below(longest / 2);
      for (const std::string& key : keys) {
        if (!random.Chance(percent)) {
          Drop(&index, key, ++lsn);
          model.erase(key);
        } else if (random.Chance(80)) {
          model[key] = MakeValue(++lsn, least + random.Below(24));
          PutValue(&index, key, lsn, model[key]);
        }
      }
      while (index.Trim()) {
      }
      for (const auto& [key, value] : model) {
        LoadedKey loaded;
        index.Load(AsBytes(key), HashOf(key), &loaded);
        REQUIRE(AsText(loaded.slot[0].value.bytes()) == value);
      }
      CHECK(StatsOf(index).idle_bytes < (4 << 20));
    }
  }
}

CASE("memory: a value costs at most an eighth more than its length, plus 48 bytes (D35)") {
  for (size_t bytes = 0; bytes < 40'000; ++bytes)
    REQUIRE(CacheCharge(bytes) > bytes && CacheCharge(bytes) <= bytes + bytes / 8 + 48);
}

CASE("memory: an idle store shrinks its cache to a limit, returns the memory, and caches again later (D37)") {
  Opened<Fixture> fixture(1, uint64_t{64} << 20);
  for (const std::string& key : MakeKeys(400)) REQUIRE(fixture.Put(key, 0, 0, MakeValue(1, 50'000)) == StatusCode::kOk);
  fixture.store->LimitMemory({.total_bytes = 4 << 20});
  fixture.RunFor(1);
  const StoreStats limited = fixture.Stats();
  CHECK(limited.index_bytes + limited.cache_bytes <= (4 << 20) && limited.cache_bytes > (2 << 20));
  CHECK(limited.idle_bytes < (1 << 20));
  fixture.store->LimitMemory({});
  for (const std::string& key : MakeKeys(400)) CHECK(fixture.Holds(key, 0, MakeValue(1, 50'000)));
  CHECK(fixture.Stats().uncached_keys == 0);
}

CASE("memory: when it is short, tombstones leave without any further write, and then the store rests (D13, D37)") {
  for (const size_t keys : {100, 3'000, 12'000}) {  // in the open extent, in some, and in many
    Opened<UncachedFixture> fixture(1, uint64_t{64} << 20);
    std::vector<PutSpec> drops;
    for (const std::string& key : MakeKeys(keys)) {
      fixture.Submit({{OpKind::kPut, key, 0, 0, 0, MakeValue(1, 2'000)}});
      if (key.ends_with('0')) drops.push_back({OpKind::kDrop, key});
      if (key.ends_with("00")) fixture.StepAll();
    }
    REQUIRE(fixture.Run(drops) == StatusCode::kOk);
    fixture.RunFor(2);
    CHECK(fixture.Stats().tombstones == drops.size());
    fixture.store->SetMerge({.paused = true});
    fixture.store->LimitMemory({.need = MemoryNeed::kFull});
    fixture.RunFor(20);
    const StoreStats swept = fixture.Stats();
    CHECK(swept.tombstones * 64 < keys);
    fixture.RunFor(5);
    CHECK(fixture.Stats().runs == swept.runs);
    REQUIRE(fixture.Open().ok());
    CHECK(fixture.Stats().keys == keys - drops.size() && fixture.Stats().key_bytes <= swept.key_bytes);
  }
}

// Stores many short keys, and deletes some long ones. Returns the memory of the short ones.
uint64_t DropLongAmongShortKeys(UncachedFixture& fixture, size_t long_keys) {
  for (const std::string& key : MakeKeys(3'000)) {
    fixture.Submit({{OpKind::kPut, key, 0, 0, 0, MakeValue(1, 2'000)}});
    if (key.ends_with("00")) fixture.StepAll();
  }
  fixture.StepAll();
  const uint64_t short_keys_bytes = fixture.Stats().key_bytes;
  for (std::string key : MakeKeys(long_keys)) {
    key.resize(16'000, 'k');
    CHECK(fixture.Put(key, 0, 0, MakeValue(1, 1)) == StatusCode::kOk);
    CHECK(fixture.Run({{OpKind::kDrop, key}}) == StatusCode::kOk);
  }
  fixture.RunFor(2);
  CHECK(fixture.Stats().tombstones == long_keys);
  return short_keys_bytes;
}

CASE("memory: when it is short, a few tombstones leave too if their keys are long (D13, D37)") {
  for (const auto& [need, volumes] :
       {std::pair{MemoryNeed::kShort, 1u}, {MemoryNeed::kFull, 1u}, {MemoryNeed::kFull, 2u}}) {
    Opened<UncachedFixture> fixture(volumes, uint64_t{64} << 20);
    const uint64_t short_keys_bytes = DropLongAmongShortKeys(fixture, 10);
    fixture.store->LimitMemory({.need = need});
    fixture.RunFor(20);
    const StoreStats swept = fixture.Stats();
    CHECK(swept.key_bytes == short_keys_bytes);
    fixture.RunFor(5);
    CHECK(fixture.Stats().runs == swept.runs);
  }
}

CASE("memory: tombstones that take little of it start no merge (D37)") {
  Opened<UncachedFixture> fixture(1, uint64_t{64} << 20);
  DropLongAmongShortKeys(fixture, 2);
  const uint64_t runs = fixture.Stats().runs;
  fixture.store->LimitMemory({.need = MemoryNeed::kShort});
  fixture.RunFor(20);
  CHECK(fixture.Stats().runs == runs);
}

}  // namespace
}  // namespace plogdb::test
