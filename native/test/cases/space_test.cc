// The count of live and dead bytes, and the work that merge does for them (D10 to D12). Each workload draws lengths of
// keys and values. What its records really take is measured by writing them into an empty store.
#include <algorithm>
#include <cinttypes>
#include <cmath>
#include <cstdio>
#include <cstring>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "format/echo.h"
#include "format/format.h"
#include "format/record.h"
#include "test/fixture.h"
#include "test/harness.h"

namespace plogdb::test {
namespace {

constexpr uint64_t kDrawnStoreBytes = uint64_t{32} << 20;
constexpr uint64_t kDrawnExtentBytes = kDrawnStoreBytes / 64;
constexpr uint64_t kCopiesPerDeadByte = 32;

struct DrawnShape {
  size_t prefix_bytes = 0;  // that all keys of the shape share
  size_t random_bytes = 0;
  size_t value_bytes = 0;
};

struct DrawnRecord {
  uint64_t write = 0;
  size_t value_bytes = 0;
};

struct EchoesOnDisk {
  double bytes = 0;
  double per_record = 0;  // 2 if none is left out
};

// Reads all blocks, whatever the store has counted.
EchoesOnDisk MeasureEchoes(Fixture* store) {
  uint64_t records = 0;
  uint64_t listed = 0;
  uint64_t bytes = 0;
  for (uint32_t number = 0; number < store->disk()->bytes() / kBlockBytes; ++number) {
    const std::vector<uint8_t> block = store->disk()->ReadSectors(uint64_t{number} * kBlockBytes);
    const auto header = ReadBlockHeader(block, {store->report.storage_id}, number);
    if (!header) continue;
    if (header->index == 0) {
      RunHead head{};
      std::memcpy(&head, &block[sizeof(BlockHeader)], sizeof(head));
      records += head.record_count;
    }
    auto padding = std::span(block).subspan(sizeof(BlockHeader) + header->payload_bytes);
    for (size_t left = padding.size(); const auto echo = TakeEcho(&padding); left = padding.size()) {
      bytes += left - padding.size();
      if (echo->kind == EchoKind::kKeys) listed += echo->count;
    }
  }
  return {static_cast<double>(bytes),
          static_cast<double>(listed) / static_cast<double>(std::max<uint64_t>(records, 1))};
}

// A store with records of up to three shapes, which take about equal parts of it.
class DrawnStore {
 public:
  explicit DrawnStore(uint64_t seed) : random_(seed), is_replica_(seed % 2 == 1) {
    for (uint64_t count = 1 + random_.Below(3); count > 0; --count) {
      const size_t prefix_bytes = random_.Chance(30) ? DrawLength(8) : 0;
      shapes_.push_back({prefix_bytes, 8 + DrawLength(9), random_.Chance(60) ? DrawLength(9) : 256 * DrawLength(8)});
    }
    Open(&fixture);
  }

  // Adds keys until the store is low on space or full, with nothing left for merge, or has `percent` of live data.
  void Fill(uint64_t percent) {
    for (StoreStats stats = fixture.Stats(); stats.live_bytes * 100 < stats.bytes_usable * percent;
         stats = fixture.Stats()) {
      if (fixture.store->IsOutOfSpace() || !Write(DrawBatch(0))) return;
    }
  }

  // Overwrites or deletes about `percent` of the keys. A store without space refuses the values.
  void Age(uint64_t percent, OpKind kind) {
    std::vector<PutSpec> batch;
    for (const auto& [key, value_bytes] : InOrderOfWrites()) {
      if (!random_.Chance(static_cast<uint32_t>(percent))) continue;
      batch.push_back(Spec(kind, key, kind == OpKind::kPut ? value_bytes : 0));
      if (batch.size() * (key.size() + value_bytes) > 20'000) (void)Write(std::exchange(batch, {}));
    }
  }

  // Returns the bytes that merge copies until it rests.
  uint64_t CopiedAfter(const auto& work) {
    const uint64_t before = fixture.Stats().merge_bytes_copied;
    work();
    fixture.RunFor(5);
    const uint64_t after = fixture.Stats().merge_bytes_copied;
    fixture.RunFor(5);
    CHECK(fixture.Stats().merge_bytes_copied == after);
    return after - before;
  }

  bool DropOne() { return Write({Spec(OpKind::kDrop, records_.begin()->first, 0)}); }

  void CheckFigures(const char* moment) {
    UncachedFixture dense(1, kDrawnStoreBytes);
    dense.options.merge.paused = true;
    Open(&dense);
    WriteAllInto(&dense);
    const StoreStats packed = dense.Stats();
    const StoreStats stats = fixture.Stats();
    const double left_out = EchoBytesLeftOut(&dense);
    const auto written = static_cast<double>(packed.bytes_written + packed.summary_bytes);
    const double live = written * kPayloadBytes / kBlockBytes - left_out;
    const double dead = static_cast<double>(stats.bytes_used) - static_cast<double>(packed.bytes_used) + left_out;
    const double live_error = std::abs(static_cast<double>(stats.live_bytes) - live);
    // Any part of each store's open extent can be free. And the gaps of copies are known only as well as merge needs.
    const double unknown = kDrawnExtentBytes + live / kCopiesPerDeadByte;
    const double dead_error = std::abs(static_cast<double>(stats.dead_bytes) - dead) - unknown;
    const bool is_close = live_error <= live / 10 && dead_error <= dead / 10;
    if (is_close && !settings().all) return;
    std::printf("     %s, %s: live %" PRIu64 " of %.0f, dead %" PRIu64 " of %.0f\n", Describe().c_str(), moment,
                stats.live_bytes, live, stats.dead_bytes, dead);
    CHECK(is_close);
  }

  std::string Describe() const {
    std::string text = is_replica_ ? "replica" : "store";
    for (const DrawnShape& shape : shapes_) {
      text += " " + std::to_string(shape.prefix_bytes) + "+" + std::to_string(shape.random_bytes) + ":" +
              std::to_string(shape.value_bytes);
    }
    return text;
  }

  UncachedFixture fixture{1, kDrawnStoreBytes};

 private:
  // Each number of bits is equally likely.
  size_t DrawLength(uint64_t most_bits) { return 1 + random_.Below(uint64_t{2} << random_.Below(most_bits)); }

  void Open(Fixture* store) const {
    if (is_replica_) store->options.digest_offset = 0;
    store->options.echoes = is_replica_;
    PLOGDB_ASSERT(store->Open().ok(), "a new store opens");
  }

  // A replica that lacks space leaves echoes out (D27). Its records then really take less than in `dense`.
  double EchoBytesLeftOut(Fixture* dense) {
    if (!is_replica_ || !has_lacked_space_) return 0;
    const EchoesOnDisk all = MeasureEchoes(dense);
    return all.bytes * std::max(0.0, 1 - MeasureEchoes(&fixture).per_record / all.per_record);
  }

  PutSpec Spec(OpKind kind, const std::string& key, size_t value_bytes) const {
    return {kind, key, 0, 0, is_replica_ ? 1u : 0u, std::string(value_bytes, 'v')};
  }

  std::vector<PutSpec> DrawBatch(uint64_t bytes) {
    const DrawnShape& shape = shapes_[random_.Below(shapes_.size())];
    std::vector<PutSpec> batch;
    for (const uint64_t wanted = 1 + random_.Below(40'000); bytes < wanted;) {
      const std::string key = std::string(shape.prefix_bytes, 'p') + MakeValue(random_.Next(), shape.random_bytes);
      batch.push_back(Spec(OpKind::kPut, key, shape.value_bytes / 2 + 1 + random_.Below(shape.value_bytes)));
      bytes += RecordBound(key.size(), shape.value_bytes);
    }
    return batch;
  }

  bool Write(const std::vector<PutSpec>& batch) {
    fixture.clock_us += 1'000;
    const uint64_t token = fixture.Submit(batch);
    // The level is `hard` only for some steps, until merge has emptied an extent.
    while (fixture.store->Step(nullptr)) has_lacked_space_ |= fixture.Stats().space_level >= SpaceLevel::kHard;
    fixture.StepAll();
    if (!fixture.ended.contains(token) || fixture.ended.at(token) != StatusCode::kOk) return false;
    for (const PutSpec& op : batch) {
      if (op.kind == OpKind::kPut) records_[op.key] = {++writes_, op.value.size()};
      if (op.kind == OpKind::kDrop) records_.erase(op.key);
    }
    return true;
  }

  // The keys and the lengths of their values. Neighbours affect each other's entries in summaries and echoes.
  std::vector<std::pair<std::string, size_t>> InOrderOfWrites() const {
    std::map<uint64_t, std::pair<std::string, size_t>> sorted;
    for (const auto& [key, record] : records_) sorted[record.write] = {key, record.value_bytes};
    std::vector<std::pair<std::string, size_t>> records;
    for (auto& [write, record] : sorted) records.push_back(std::move(record));
    return records;
  }

  // Batches are queued together, so that runs are long.
  void WriteAllInto(Fixture* store) {
    const auto records = InOrderOfWrites();
    std::vector<PutSpec> batch;
    uint64_t bytes = 0;
    for (size_t at = 0; at < records.size(); ++at) {
      batch.push_back(Spec(OpKind::kPut, records[at].first, records[at].second));
      const uint64_t before = std::exchange(bytes, bytes + RecordBound(records[at].first.size(), records[at].second));
      if (bytes / 8'192 > before / 8'192 || at + 1 == records.size()) store->Submit(std::exchange(batch, {}));
      if (bytes / 262'144 > before / 262'144) store->StepAll();
    }
    store->Idle();
    CHECK(store->Stats().keys == records.size());
  }

  SimRandom random_;
  const bool is_replica_;
  std::vector<DrawnShape> shapes_;
  std::map<std::string, DrawnRecord> records_;
  uint64_t writes_ = 0;
  bool has_lacked_space_ = false;
};

uint64_t DrawnStores() { return 2 + settings().workloads / 10; }

SLOW_CASE("space: live and dead bytes are within a tenth of the real ones, also after an opening (D10)") {
  const ExtentSize extents(kDrawnExtentBytes);
  for (uint64_t number = 0; number < DrawnStores(); ++number) {
    DrawnStore store(settings().seed * 1'001 + number);
    store.Fill(60);
    store.CheckFigures("filled");
    for (int round = 0; round < 2; ++round) store.Age(40, OpKind::kPut);
    store.CheckFigures("aged");
    REQUIRE(store.fixture.Open().ok());
    store.CheckFigures("opened");
  }
}

SLOW_CASE("space: merge copies in proportion to what has died, rests in a full store, and frees it again (D11, D12)") {
  const ExtentSize extents(kDrawnExtentBytes);
  for (uint64_t number = 0; number < DrawnStores(); ++number) {
    DrawnStore store(settings().seed * 1'001 + number);
    Fixture& fixture = store.fixture;
    (void)store.CopiedAfter([&] { store.Fill(200); });
    const StoreStats full = fixture.Stats();
    CHECK(full.live_bytes * 100 > full.bytes_usable * 80 && full.dead_bytes * 100 < full.bytes_usable * 5);
    // A small change can make one more extent worth a merge.
    uint64_t most = store.CopiedAfter([&] { CHECK(store.DropOne()); });
    most = std::max(most, store.CopiedAfter([&] { (void)fixture.Put("promise", 0, 0, ""); }));
    if (most > 3 * kDrawnExtentBytes) Failed(__FILE__, __LINE__, store.Describe() + ": " + std::to_string(most));
    REQUIRE(fixture.Open().ok());
    most = store.CopiedAfter([] {});
    if (most > 3 * kDrawnExtentBytes) Failed(__FILE__, __LINE__, store.Describe() + ": " + std::to_string(most));

    const StoreStats rested = fixture.Stats();
    uint64_t copied = 0;
    for (const uint64_t percent : {1, 3, 10, 30}) {
      copied += store.CopiedAfter([&] { store.Age(percent, OpKind::kDrop); });
      const StoreStats now = fixture.Stats();
      // A deletion makes its record obsolete, and later its tombstone.
      const double died = 1 - static_cast<double>(now.keys) / static_cast<double>(rested.keys);
      const auto dead = rested.dead_bytes + static_cast<uint64_t>(2 * died * static_cast<double>(rested.live_bytes));
      CHECK(copied <= kCopiesPerDeadByte * dead);
    }
    if (fixture.store->IsOutOfSpace()) Failed(__FILE__, __LINE__, store.Describe() + " stays full");
  }
}

CASE("space: a superseded record counts as dead (D5, D36)") {
  Opened<UncachedFixture> fixture;
  for (const std::string& key : MakeKeys(100)) {
    REQUIRE(fixture.Put(key, 1, 0, MakeValue(1, 10'000)) == StatusCode::kOk);
    REQUIRE(fixture.Put(key, 2, 1, MakeValue(2, 1'000)) == StatusCode::kOk);
  }
  const StoreStats before = fixture.Stats();
  for (const std::string& key : MakeKeys(100)) fixture.Run({{OpKind::kUpdateHeader, key, 2, 2, 1, ""}});
  const StoreStats after = fixture.Stats();
  CHECK(before.live_bytes > 1'100'000 && after.live_bytes < 130'000);
  CHECK(after.live_bytes + after.dead_bytes == before.live_bytes + before.dead_bytes);
}

}  // namespace
}  // namespace plogdb::test
