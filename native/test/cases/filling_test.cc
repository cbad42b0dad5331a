// Merge's copies take the place of padding, and wait for such padding while the store has enough space (D11).
#include <cinttypes>
#include <cstdio>
#include <string>
#include <utility>
#include <vector>

#include "format/format.h"
#include "space/extent_map.h"
#include "test/fixture.h"
#include "test/harness.h"
#include "write/write_queue.h"

namespace plogdb::test {
namespace {

constexpr size_t kValueBytes = 100;
constexpr uint64_t kCopyBytes = sizeof(RecordHead) + 4 + kValueBytes;  // with a key from key0 to key9

// A queue with one unit of ten copies, and an open extent that has space for all of them.
class QueuedCopies {
 public:
  explicit QueuedCopies(UnitOpKind kind = UnitOpKind::kCopy) {
    BatchUnit unit;
    for (const std::string& key : MakeKeys(10)) {
      unit.Add(kind, AsBytes(key), 0)->value = ValueRef::Allocate(kValueBytes);
      unit.size.AddRecord(key.size(), kValueBytes);
    }
    need = unit.need = unit.Need(SpaceClass::kMerge);
    (void)queue.AddCopies(std::move(unit));
  }

  std::vector<BatchUnit> Fill(uint64_t padding) { return queue.TakeFilling(request, {}, kPayloadBytes - padding); }

  const SummaryWriter summaries{{}, {}};
  RunRequest request{.free_blocks = 100, .max_directory_bytes = 10'000, .summaries = &summaries};
  WriteQueue queue;
  SpaceNeed need;
};

CASE("filling: takes the copies that fit, in order, and the reserved space stays with the last ones (D11, D12)") {
  QueuedCopies copies;
  CHECK(copies.Fill(kCopyBytes - 1).empty());
  size_t next = 0;
  for (const size_t count : {size_t{3}, size_t{1}, size_t{6}}) {
    const std::vector<BatchUnit> units = copies.Fill(count * kCopyBytes);
    REQUIRE(units.size() == 1 && units[0].ops.size() == count);
    for (const UnitOp& op : units[0].ops) {
      CHECK(AsText(units[0].KeyOf(op)) == "key" + std::to_string(next++) && op.value.size() == kValueBytes);
    }
    const SpaceNeed reserved = next == 10 ? copies.need : SpaceNeed{.units = 0};
    CHECK(units[0].need.units == reserved.units && units[0].need.blocks == reserved.blocks);
    copies.queue.EndCopies(units[0]);
    CHECK((copies.queue.copied_bytes() == 0) == (next == 10));
  }
}

CASE("filling: leaves space for the longest header of a rewritten record (D11)") {
  QueuedCopies copies(UnitOpKind::kRewrite);
  CHECK(copies.Fill(RecordBound(4, kValueBytes) - 1).empty());
  CHECK(copies.Fill(RecordBound(4, kValueBytes)).size() == 1);
}

CASE("filling: takes no copy without space for its entries in the directory and the summary (D3, D12)") {
  QueuedCopies copies;
  copies.request.free_blocks = 3;  // the run, the seal run and the trailer
  CHECK(copies.Fill(kCopyBytes).empty());
  copies.request.free_blocks = 4;
  copies.request.max_directory_bytes = DirectoryEntryBound(4) - 1;
  CHECK(copies.Fill(kCopyBytes).empty());
  ++copies.request.max_directory_bytes;
  CHECK(copies.Fill(kCopyBytes).size() == 1);
}

CASE("a small run takes only the copies that are due, unless the disk rotates or callers wait for space (D11)") {
  const auto takes_copies = [](size_t value_bytes, uint64_t due_bytes, uint64_t flush_us, bool urgent) {
    QueuedCopies copies;
    BatchUnit put;
    put.size.AddRecord(4, value_bytes);
    (void)copies.queue.Add(std::move(put), false);
    (void)copies.queue.SetUrgent(urgent);
    copies.request.due_copy_bytes = due_bytes;
    copies.request.flush_us = flush_us;
    std::vector<BatchUnit> units;
    CHECK(copies.queue.Take(copies.request, &units) == TakeResult::kUnits);
    return units.size() == 2;
  };
  const uint64_t all = 10 * RecordBound(4, kValueBytes);
  CHECK(!takes_copies(100, all - 1, 200, false));
  CHECK(takes_copies(100, all, 200, false));
  CHECK(takes_copies(100'000, 0, 200, false));
  CHECK(takes_copies(100, 0, 8'000, false));
  CHECK(takes_copies(100, 0, 200, true));
}

CASE("header updates do not end the delay of copies that wait for a caller's run (D11)") {
  QueuedCopies copies;
  copies.request.now_us = 1'000'000;
  copies.request.due_copy_bytes = 0;
  BatchUnit put;
  put.size.AddRecord(4, kValueBytes);
  for (BatchUnit unit : {put, BatchUnit{}}) {
    (void)copies.queue.Add(std::move(unit), false);
    std::vector<BatchUnit> units;
    CHECK(copies.queue.Take(copies.request, &units) == TakeResult::kUnits && units.size() == 1);
  }
  copies.request.now_us += 1'000'000;
  std::vector<BatchUnit> units;
  CHECK(copies.queue.Take(copies.request, &units) == TakeResult::kUnits && units[0].ops.size() == 10);
}

// Fills extents until `free` ones are left, the open one not counted. The first has `live_bytes` in one record.
// Of each other extent, `live_percent` are live.
void UseExtents(ExtentMap* map, const Geometry& geometry, uint32_t free, uint64_t live_bytes,
                uint64_t live_percent = 100) {
  for (uint32_t used = 1;; ++used) {
    const uint32_t extent = map->ChooseNext();
    map->Open(extent);
    if (used + free == geometry.extents()) return;
    map->AddLive(geometry.first_data_block(extent),
                 TallyOf(0, 0, used == 1 ? live_bytes : geometry.extent_bytes * live_percent / 100));
    map->Seal(extent);
  }
}

CASE("merge's copies wait only while a single extent is missing, and the store cannot become low on space (D11, D12)") {
  const auto may_wait = [](uint64_t mib, uint32_t missing, uint64_t reserved_blocks = 200) {
    const Geometry geometry = MakeGeometry(mib << 20);
    ExtentMap map(geometry);
    UseExtents(&map, geometry, map.wanted_free() - missing, geometry.extent_bytes / 4);
    CHECK(map.DueCopyBytes() == UINT64_MAX);  // no extent is being emptied
    CHECK(map.PickVictim().extent != kNoExtent);
    CHECK(map.Reserve({.blocks = reserved_blocks, .space_class = SpaceClass::kMerge}));  // for the copies that wait
    return map.DueCopyBytes() != UINT64_MAX;
  };
  CHECK(may_wait(256, 1) && may_wait(8192, 1));
  CHECK(!may_wait(256, 0) && !may_wait(256, 2) && !may_wait(8192, 2));
  CHECK(!may_wait(32, 1) && !may_wait(64, 1) && !may_wait(100, 1));
  CHECK(!may_wait(64, 1, 10));  // not low on space with a full open extent, but at the level `hard`
}

CASE("merge's copies do not wait while merge keeps a growing file small (D11, D25)") {
  const auto may_wait = [](bool grows, uint64_t live_percent) {
    const Geometry geometry = MakeGeometry(uint64_t{256} << 20);
    ExtentMap map(geometry, nullptr, 1, grows);
    for (uint32_t extent = 0; extent < geometry.extents(); ++extent) map.SetAllocated(extent, geometry.extent_blocks());
    UseExtents(&map, geometry, map.wanted_free() - 1, geometry.extent_bytes / 8, live_percent);
    CHECK(map.PickVictim().extent != kNoExtent);
    return map.DueCopyBytes() != UINT64_MAX;
  };
  CHECK(!may_wait(true, 20));
  CHECK(may_wait(true, 50) && may_wait(false, 20));
}

CASE("merge's copies become due evenly, and all of them before the open extent is full (D11)") {
  constexpr uint64_t kLive = 1'500'000;
  const Geometry geometry = MakeGeometry(uint64_t{256} << 20);
  ExtentMap map(geometry);
  UseExtents(&map, geometry, map.wanted_free() - 1, kLive);
  REQUIRE(map.PickVictim().extent != kNoExtent);
  for (uint32_t used = 0; used < 15; ++used) {  // in sixteenths of the open extent
    map.SetFreeBlocks(geometry.data_blocks() * (16 - used) / 16, 0);
    CHECK((map.DueCopyBytes() + 5'000) / 10'000 == used * 10);
  }
  map.SetFreeBlocks(geometry.data_blocks() / 16, 0);
  CHECK(map.DueCopyBytes() >= kLive);
}

struct SingleCaller {
  double blocks_per_put = 0;
  double copies_per_put = 0;
  uint64_t low_on_space = 0;  // steps after which a node would have refused writes
};

// Writes like a node, one key at a time: each put retains the record below, and a header update then supersedes that.
// A put needs a tenth of a block. In the extents that merge empties, every second record is current.
SingleCaller WriteOneByOne(uint64_t mib) {
  constexpr size_t kBytes = 300;
  Opened<UncachedFixture> fixture(1, mib << 20);
  std::vector<uint64_t> positions;
  while (fixture.Stats().merge_extents == 0) {
    std::vector<PutSpec> batch;
    for (; batch.size() < 200; positions.push_back(1)) {
      const std::string key = "key" + std::to_string(positions.size());
      batch.push_back({OpKind::kPut, key, 1, 1, 0, MakeValue(positions.size() + 1, kBytes)});
      batch.push_back({OpKind::kPut, "hot", 0, 0, 0, std::string(kBytes, 'h')});
    }
    PLOGDB_ASSERT(fixture.Run(batch) == StatusCode::kOk, "the store is half full");
  }
  fixture.RunFor(2);
  const StoreStats before = fixture.Stats();
  SimRandom random(settings().seed);
  SingleCaller seen;
  double puts = 0;
  for (; fixture.Stats().merge_extents < before.merge_extents + 4; ++puts, fixture.clock_us += 400) {
    const uint64_t number = random.Below(positions.size());
    const std::string key = "key" + std::to_string(number);
    const uint64_t at = ++positions[number];
    for (const PutSpec& op : {PutSpec{OpKind::kPut, key, at, at - 1, 0, MakeValue(number + at, kBytes)},
                              PutSpec{OpKind::kUpdateHeader, key, at, at, 1}}) {
      const uint64_t token = fixture.Submit({op});
      while (fixture.store->Step(nullptr)) seen.low_on_space += fixture.store->IsLowOnSpace() ? 1 : 0;
      fixture.Drain();
      PLOGDB_ASSERT(fixture.ended.at(token) == StatusCode::kOk, "the store is half full");
    }
  }
  const StoreStats after = fixture.Stats();
  seen.copies_per_put = static_cast<double>(after.merge_records_copied - before.merge_records_copied) / puts;
  seen.blocks_per_put = static_cast<double>(after.bytes_written - before.bytes_written) / kBlockBytes / puts;
  std::printf("     %" PRIu64 " MiB: %.2f copies and %.2f blocks per put, %" PRIu64 " steps low on space\n", mib,
              seen.copies_per_put, seen.blocks_per_put, seen.low_on_space);
  PLOGDB_ASSERT(fixture.Open().ok(), "a closed store opens");
  for (uint64_t key = 0; key < positions.size(); key += 41) {
    CHECK(fixture.Holds("key" + std::to_string(key), positions[key], MakeValue(key + positions[key], kBytes)));
  }
  return seen;
}

CASE("with a single caller, most copies cost no block, and the store is never low on space (D11, D12)") {
  const SingleCaller seen = WriteOneByOne(256);
  CHECK(seen.copies_per_put > 2 && seen.blocks_per_put < 1.25 && seen.low_on_space == 0);
}

CASE("copies that wait for padding do not make a small store low on space (D11, D12)") {
  for (const uint64_t mib : {uint64_t{64}, uint64_t{128}}) CHECK(WriteOneByOne(mib).low_on_space == 0);
}

CASE("a store that fills up reports that while values under way still fit (D12)") {
  Opened<UncachedFixture> fixture(1, uint64_t{256} << 20);
  const std::string value(100'000, 'v');
  uint64_t keys = 0;
  const auto put = [&] { return fixture.Put("key" + std::to_string(keys++), 1, 1, value); };
  while (!fixture.store->IsOutOfSpace()) REQUIRE(put() == StatusCode::kOk);
  for (int i = 0; i < 10; ++i) CHECK(!fixture.store->IsLowOnSpace() && put() == StatusCode::kOk);
}

}  // namespace
}  // namespace plogdb::test
