// Bad sectors (D42, D43), on the model of a disk that takes 7 s for each failed read.
#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "device/tracked_device.h"
#include "test/fixture.h"
#include "test/harness.h"
#include "test/search/store_probe.h"

namespace plogdb::test {
namespace {

constexpr uint64_t kSecondNs = 1'000'000'000;
constexpr uint64_t kTryNs = DiskModelOptions{}.failed_read_us * 1000;

CASE("bad blocks: a set of blocks behaves like a set of numbers") {
  SimRandom random(settings().seed);
  BlockSet set;
  std::set<uint64_t> expected;
  for (int i = 0; i < 5'000; ++i) {
    const uint64_t from = random.Below(60);
    const BlockSpan span{from, from + 1 + random.Below(6)};
    const auto found = set.First(span);
    const auto first = expected.lower_bound(from);
    REQUIRE(found.has_value() == (first != expected.end() && *first < span.to));
    if (found) {
      uint64_t end = *first;
      while (end < span.to && expected.contains(end)) ++end;
      REQUIRE(found->from == *first && found->to == end);
    }
    const bool adds = random.Chance(50);
    adds ? set.Add(span) : set.Remove(span);
    for (uint64_t block = span.from; block < span.to; ++block) {
      adds ? (void)expected.insert(block) : (void)expected.erase(block);
    }
    REQUIRE(set.empty() == expected.empty());
  }
}

CASE("bad blocks: reads return all other blocks, and try a bad one again only after a write (D42)") {
  DiskModel model({});
  SimDeviceFactory factory;
  std::unique_ptr<BlockDevice> below;
  bool created = false;
  REQUIRE(factory.Open("disk", 16 * kBlockBytes, &below, &created).ok());
  const auto disk = factory.Find("disk");
  disk->SetModel(&model, {1 << 20, 1 << 20});
  Clock clock;
  clock.now_us = [](void* context) { return static_cast<DiskModel*>(context)->now_ns() / 1000; };
  clock.context = &model;
  TrackedDevice device(std::move(below), clock, [] {});
  std::vector<uint8_t> bytes(8 * kBlockBytes, 7);
  REQUIRE(device.Write(4 * kBlockBytes, bytes).ok());
  for (const uint64_t block : {5, 6, 10}) disk->MakeUnreadable(block);
  for (const size_t expected_calls : {4u, 1u}) {
    std::ranges::fill(bytes, uint8_t{0});
    size_t calls = 0;
    for (size_t done = 0; done < bytes.size(); ++calls) {
      done += device.ReadAround(4 * kBlockBytes + done, std::span(bytes).subspan(done)).bytes;
    }
    for (uint32_t i = 0; i < 8; ++i) CHECK(bytes[i * kBlockBytes] == (i == 1 || i == 2 || i == 6 ? kBadBlockFill : 7));
    CHECK(calls == expected_calls && device.found() == 3);
    CHECK(!device.Read(4 * kBlockBytes, bytes).ok());
    CHECK(model.stats().failed_reads == 5 && model.now_ns() / kTryNs == 5);
  }
  REQUIRE(device.Write(4 * kBlockBytes, bytes).ok());
  disk->SetFaults({.fail_read_in = 1});
  CHECK(device.Read(4 * kBlockBytes, bytes).ok() && !device.has_bad_blocks());

  // A store that closes waits for no second try, and condemns no block without one.
  disk->MakeUnreadable(7);
  device.StopSearching();
  const uint64_t tries = model.stats().failed_reads;
  CHECK(device.ReadAround(4 * kBlockBytes, bytes).bytes == 0);
  CHECK(model.stats().failed_reads == tries + 1 && !device.has_bad_blocks());
}

struct SlowDisk {
  DiskModel model{{}};
};

// Its first extent is full of small records, unless `key_count` is low.
class FilledStore : public SlowDisk, public UncachedFixture {
 public:
  static constexpr uint64_t kBytes = uint64_t{128} << 20;
  static constexpr size_t kBytesOfValue = 120;

  explicit FilledStore(size_t key_count = 12'000, bool grows = false)
      : UncachedFixture(1, kBytes), keys(MakeKeys(key_count)) {
    clock = &model;
    factory->Put(options.volumes[0].path, std::make_shared<SimDisk>(kBytes));
    if (grows) disk()->SetSpare(kBytes);
    CHECK(Open().ok());
    std::vector<PutSpec> batch;
    for (size_t i = 0; i < keys.size(); ++i) {
      batch.push_back({OpKind::kPut, keys[i], 1, 1, 1, MakeValue(i, kBytesOfValue)});
      if (batch.size() == 200) CHECK(Run(std::exchange(batch, {})) == StatusCode::kOk);
    }
    const uint64_t extent_bytes = MakeGeometry(kBytes).extent_bytes;
    disk()->SetModel(&model, DiskPlacement::Over(kBytes, extent_bytes, model.options().disk_bytes, 0.25));
    Serve(1);
    store->SetScrub({8 << 20});
  }

  // Puts arrive every `gap_ns`, also while the disk is busy. Returns the longest time that one has waited.
  uint64_t Serve(uint64_t seconds, uint64_t gap_ns = kSecondNs / 10) {
    const uint64_t end_ns = model.now_ns() + seconds * kSecondNs;
    std::vector<std::pair<uint64_t, uint64_t>> waiting;  // token and time of arrival
    uint64_t longest_ns = 0;
    for (uint64_t next_ns = model.now_ns(); next_ns < end_ns || !waiting.empty();) {
      for (; next_ns < end_ns && next_ns <= model.now_ns(); next_ns += gap_ns) {
        waiting.emplace_back(Submit({{OpKind::kPut, "hot", last_token, last_token, 1, "v"}}), next_ns);
      }
      if (!store->Step(nullptr)) model.AdvanceTo(model.now_ns() + kSecondNs / 100);
      Drain();
      std::erase_if(waiting, [&](const auto& put) {
        if (!ended.contains(put.first)) return false;
        CHECK(ended[put.first] == StatusCode::kOk);
        longest_ns = std::max(longest_ns, model.now_ns() - put.second);
        return true;
      });
    }
    return longest_ns;
  }

  // Checks that all other keys have their values.
  std::set<std::string> CorruptKeys() {
    std::set<std::string> corrupt;
    for (size_t i = 0; i < keys.size(); ++i) {
      if (Load(keys[i]).corrupt) corrupt.insert(keys[i]);
      CHECK(corrupt.contains(keys[i]) || Holds(keys[i], 1, MakeValue(i, kBytesOfValue)));
    }
    return corrupt;
  }

  std::vector<Completion> All(CompletionKind kind) const {
    std::vector<Completion> found;
    std::ranges::copy_if(completions, std::back_inserter(found), [&](const Completion& it) { return it.kind == kind; });
    return found;
  }

  void Repair(const std::set<std::string>& corrupt) {
    for (const std::string& key : corrupt) CHECK(Put(key, 2, 2, "repaired") == StatusCode::kOk);
  }

  // The block with the value of a key.
  uint64_t BlockOf(size_t key) {
    for (;; ++key) {
      const auto found = disk()->Find(AsBytes(MakeValue(key, kBytesOfValue)));
      if (!found.empty()) return found[0] / kBlockBytes;
    }
  }

  bool IsReadable(uint64_t block) {
    std::vector<uint8_t> bytes(kBlockBytes);
    return SimDisk(*disk()).Read(block * kBlockBytes, bytes).ok();
  }

  uint32_t live_in_first_extent() const { return StoreProbe::LiveRecords(*store, 0, 0); }
  uint64_t tries() const { return model.stats().failed_reads; }

  const std::vector<std::string> keys;
};

CASE("bad blocks: no put waits for more than two tries, and the second scrub meets no failure (D42, D43)") {
  FilledStore full;
  REQUIRE(full.Stats().bytes_used > MakeGeometry(FilledStore::kBytes).extent_bytes);
  const uint64_t block = full.BlockOf(3'100);
  full.disk()->MakeUnreadable(block);
  const uint64_t reads_before = full.model.stats().reads;
  const uint64_t longest_ns = full.Serve(45);
  CHECK(full.tries() == 2 && longest_ns > kTryNs && longest_ns < 2 * kTryNs + kSecondNs / 2);
  CHECK(full.model.stats().reads - reads_before < 250);
  const auto places = full.All(CompletionKind::kBadBlock);
  REQUIRE(places.size() == 1 && full.Stats().bad_blocks == 1);
  CHECK(places[0].token == block * kBlockBytes && places[0].message == full.options.volumes[0].path);

  const uint64_t passes = full.Stats().scrub_passes;
  CHECK(full.Serve(30) < kSecondNs / 2);
  CHECK(full.Stats().scrub_passes >= passes + 2 && full.tries() == 2);

  std::set<std::string> reported;
  for (const Completion& it : full.All(CompletionKind::kDamaged)) CHECK(reported.insert(it.message).second);
  CHECK(reported == full.CorruptKeys() && full.tries() == 2);
  CHECK(reported.size() > 10 && reported.size() < 25 && full.live_in_first_extent() == reported.size());
  CHECK(!full.IsReadable(block));
  full.Repair(reported);
  full.Serve(3);
  CHECK(full.IsReadable(block));
  REQUIRE(full.Open().ok());
  CHECK(full.report.corrupt_keys + full.report.unknown_losses == 0 && full.tries() == 2);
}

CASE("bad blocks: each further one of a stretch costs one try, and puts go between the tries (D42)") {
  FilledStore full;
  const uint64_t block = full.BlockOf(3'100);
  for (uint64_t i = 0; i < 6; ++i) full.disk()->MakeUnreadable(block + i);
  CHECK(full.Serve(120) < 2 * kTryNs + kSecondNs / 2);
  CHECK(full.tries() == 7 && full.Stats().bad_blocks == 6);
  CHECK(full.live_in_first_extent() == full.Stats().damaged_records);
}

CASE("bad blocks: many reads that meet one try it twice together, and need no seek each (D30, D42)") {
  FilledStore full;
  full.store->SetScrub({0});
  full.store->SetMerge({.paused = true});
  full.disk()->MakeUnreadable(full.BlockOf(3'100));
  std::vector<ReadOp> reads;
  for (size_t i = 2'000; i < 4'000; ++i) reads.push_back({AsBytes(full.keys[i]), 1, i});
  const uint64_t reads_before = full.model.stats().reads;
  REQUIRE(full.store->ReadAll(reads, ReadClass::kUrgent).ok());
  full.StepAll();
  uint64_t corrupt = 0;
  for (const Completion& it : full.All(CompletionKind::kRead)) {
    if (it.status == StatusCode::kCorrupt) ++corrupt;
    CHECK(it.status == StatusCode::kCorrupt || AsText(it.value.bytes()) == MakeValue(it.token, full.kBytesOfValue));
  }
  CHECK(full.All(CompletionKind::kRead).size() == reads.size() && corrupt == full.Stats().damaged_records);
  CHECK(corrupt > 10 && corrupt < 25 && full.tries() == 2 && full.model.stats().reads - reads_before < 150);
}

CASE("bad blocks: a flipped bit in a full extent is found without a read for each record (D19)") {
  FilledStore full;
  full.disk()->FlipBits(full.BlockOf(3'100) * kBlockBytes + 2'000, 1);
  const uint64_t reads_before = full.model.stats().reads;
  full.Serve(8);
  const uint64_t reported = full.Stats().damaged_records;
  CHECK(full.model.stats().reads - reads_before < 60 && reported > 10 && reported == full.CorruptKeys().size());
}

CASE("bad blocks: the open extent of a file that grows is sealed, and the next opening passes the block by (D43)") {
  FilledStore small(2'000, true);
  const uint64_t unallocated = small.disk()->unallocated_writes();
  small.disk()->MakeUnreadable(small.BlockOf(1'100));
  small.Serve(40);
  CHECK(small.Stats().damaged_records > 10 && small.live_in_first_extent() == small.Stats().damaged_records);
  CHECK(small.disk()->unallocated_writes() == unallocated);
  REQUIRE(small.Open().ok());
  CHECK(small.tries() == 2 && small.report.unknown_losses == 0);
}

CASE("bad blocks: one ahead of the writer is overwritten, so that the next opening reports no loss (D17, D43)") {
  FilledStore small(2'000);
  small.disk()->MakeUnreadable(MakeGeometry(FilledStore::kBytes).end_block(0) - 100);
  small.Serve(20, kSecondNs);
  REQUIRE(small.Open().ok());
  CHECK(small.tries() == 2 && small.report.unknown_losses == 0 && small.CorruptKeys().empty());
}

CASE("bad blocks: an opening tries one twice, and after the repair no opening meets it (D42, D43)") {
  FilledStore small(2'000);
  small.Close();
  small.disk()->MakeUnreadable(small.BlockOf(1'050));
  REQUIRE(small.Open().ok());
  CHECK(small.tries() == 2 && small.report.unknown_losses == 0);
  small.ended.clear();
  small.Serve(10);
  CHECK(small.All(CompletionKind::kBadBlock).size() == 1);
  const std::set<std::string> corrupt = small.CorruptKeys();
  CHECK(!corrupt.empty() && small.live_in_first_extent() == corrupt.size());
  small.Repair(corrupt);
  small.Serve(3);
  REQUIRE(small.Open().ok());
  CHECK(small.tries() == 2 && small.report.corrupt_keys + small.report.unknown_losses == 0);
}

CASE("bad blocks: a store without spare space leaves the other records in place (D12, D43)") {
  Opened<UncachedFixture> fixture(1, uint64_t{64} << 20);
  for (uint64_t i = 0; fixture.Stats().space_level == SpaceLevel::kPlenty; ++i) {
    REQUIRE(fixture.Put("key" + std::to_string(i), 1, 1, MakeValue(i, 20'000)) == StatusCode::kOk);
    if (fixture.Stats().space_level != SpaceLevel::kPlenty) fixture.RunFor(5);  // merge frees what it can
  }
  const StoreStats before = fixture.Stats();
  REQUIRE(before.space_level == SpaceLevel::kSoft);
  fixture.disk()->MakeUnreadable(100);
  fixture.store->SetScrub({8 << 20});
  fixture.RunFor(5);
  CHECK(fixture.Stats().damaged_records == 1 && fixture.Stats().free_extents == before.free_extents);
  CHECK(fixture.Stats().merge_records_copied == before.merge_records_copied);
  CHECK(fixture.Stats().space_level == SpaceLevel::kSoft);
}

}  // namespace
}  // namespace plogdb::test
