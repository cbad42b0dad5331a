// Merge's copies take the place of padding, and wait for such padding while the store has enough space (D11).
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

// Fills extents until `free` ones are left, the open one not counted. The first has `live_bytes` in one record.
void UseExtents(ExtentMap* map, const Geometry& geometry, uint32_t free, uint64_t live_bytes) {
  for (uint32_t used = 1;; ++used) {
    const uint32_t extent = map->ChooseNext();
    map->Open(extent);
    if (used + free == geometry.extents()) return;
    map->AddLive(geometry.first_data_block(extent), used == 1 ? live_bytes : geometry.extent_bytes);
    map->Seal(extent);
  }
}

CASE("merge's copies wait only while a single extent is missing, and the next one leaves enough space (D11, D12)") {
  const auto may_wait = [](uint64_t mib, uint32_t missing) {
    const Geometry geometry = MakeGeometry(mib << 20);
    ExtentMap map(geometry);
    UseExtents(&map, geometry, map.wanted_free() - missing, geometry.extent_bytes / 4);
    CHECK(!map.MergeLead().has_value());  // no extent is being emptied
    CHECK(map.PickVictim().extent != kNoExtent);
    return map.MergeLead().has_value();
  };
  CHECK(may_wait(256, 1) && may_wait(8192, 1));
  CHECK(!may_wait(256, 0) && !may_wait(256, 2) && !may_wait(8192, 2));
  CHECK(!may_wait(32, 1));  // five free extents
}

CASE("merge's copies are due before the open extent is too full for them (D11)") {
  const Geometry geometry = MakeGeometry(uint64_t{256} << 20);
  ExtentMap map(geometry);
  UseExtents(&map, geometry, map.wanted_free() - 1, geometry.extent_bytes / 4);
  REQUIRE(map.PickVictim().extent != kNoExtent);
  map.SetFreeBlocks(geometry.data_blocks() / 2, 0);
  CHECK(map.MergeLead().value_or(0) > 0);
  map.SetFreeBlocks(geometry.data_blocks() * 3 / 8, 0);
  CHECK(map.MergeLead().value_or(0) < 0);
}

// Each run of the caller is one block, of which it needs a tenth.
CASE("with a single caller, most copies cost no block, and the store is never low on space (D11, D12)") {
  constexpr size_t kBytes = 300;
  Opened<UncachedFixture> fixture(1, uint64_t{256} << 20);
  uint64_t keys = 0;
  while (fixture.Stats().merge_extents == 0) {  // every second record stays current
    std::vector<PutSpec> batch;
    for (; batch.size() < 400; ++keys) {
      batch.push_back({OpKind::kPut, "key" + std::to_string(keys), 0, 0, 0, MakeValue(keys, kBytes)});
      batch.push_back({OpKind::kPut, "hot", 0, 0, 0, std::string(kBytes, 'h')});
    }
    REQUIRE(fixture.Run(batch) == StatusCode::kOk);
  }
  fixture.RunFor(2);
  const StoreStats before = fixture.Stats();
  uint64_t puts = 0;
  for (; fixture.Stats().merge_extents < before.merge_extents + 4; ++puts) {
    fixture.clock_us += 200;
    REQUIRE(fixture.Put("hot", 0, 0, MakeValue(puts, kBytes)) == StatusCode::kOk);
    REQUIRE(!fixture.store->IsLowOnSpace());
  }
  const StoreStats after = fixture.Stats();
  const uint64_t copied = after.merge_records_copied - before.merge_records_copied;
  const double blocks =
      static_cast<double>(after.bytes_written - before.bytes_written) / static_cast<double>(puts * kBlockBytes);
  std::printf("     %.2f copies and %.2f blocks per put\n", static_cast<double>(copied) / static_cast<double>(puts),
              blocks);
  CHECK(copied > puts && blocks < 1.25);
  REQUIRE(fixture.Open().ok());
  for (uint64_t key = 0; key < keys; key += 41) {
    CHECK(fixture.Holds("key" + std::to_string(key), 0, MakeValue(key, kBytes)));
  }
}

}  // namespace
}  // namespace plogdb::test
