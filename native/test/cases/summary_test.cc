// Summaries of sealed extents (D17). For any content of the disks, an opening with summaries and one with a full scan
// must give the same results in every field that can have an effect. Replay: run --seed S "summaries"
#include <algorithm>
#include <cinttypes>
#include <cstdio>
#include <memory>
#include <string>
#include <vector>

#include "base/mutant.h"
#include "format/format.h"
#include "format/summary.h"
#include "index/key_index.h"
#include "recovery/recovery.h"
#include "test/fixture.h"
#include "test/harness.h"
#include "test/search/store_probe.h"

namespace plogdb::test {
namespace {

constexpr uint64_t kExtentBytes = uint64_t{1} << 20;
constexpr uint32_t kExtentBlocks = kExtentBytes / kBlockBytes;

// Merge moves no record.
class PausedFixture : public UncachedFixture {
 public:
  PausedFixture() { options.merge.paused = true; }
};

struct Recovered {
  std::string text;
  uint64_t summarized = 0;
};

void Append(std::string* text, const char* name, uint64_t value) {
  *text += std::string(name) + "=" + std::to_string(value) + " ";
}

std::string Describe(const RecoveryResult& result, KeyIndex* index, const std::vector<std::string>& keys,
                     const std::vector<std::unique_ptr<ExtentMap>>& maps) {
  std::string text;
  Append(&text, "next_id", result.next_id);
  Append(&text, "next_lsn", result.next_lsn);
  Append(&text, "watermark", result.watermark);
  Append(&text, "unknown", result.unknown_losses);
  for (size_t i = 0; i < maps.size(); ++i) {
    const WriterStart& start = result.start[i];
    Append(&text, "\nextent", start.extent);
    Append(&text, "next_block", start.next_block);
    Append(&text, "generation", start.generation);
    Append(&text, "next_extent", start.next_extent);
    Append(&text, "directory", start.directory_entries);
    Append(&text, "bytes", KeyHash(start.directory));
    Append(&text, "complete", start.directory_complete ? 1 : 0);
    Append(&text, "keep", start.keep_first_extent ? 1 : 0);
    Append(&text, "newest_run", result.newest_runs[i].first_id);
    Append(&text, "live", StatsOf(*maps[i]).live_bytes);
    Append(&text, "used", StatsOf(*maps[i]).bytes_used);
    text += StoreProbe::Describe(*maps[i]);
  }
  for (const std::string& key : keys) {
    LoadedKey loaded;
    index->Load(AsBytes(key), KeyHash(AsBytes(key)), &loaded);
    text += "\n" + key + (loaded.corrupt ? " corrupt" : "");
    for (uint32_t i = 0; i < loaded.slots; ++i) {
      const SlotView& slot = loaded.slot[i];
      text += " " + std::to_string(slot.position) + "/" + std::to_string(slot.lowest_retained) + "/" +
              std::to_string(slot.lsn) + "/" + std::to_string(slot.value_bytes) + "/" +
              std::to_string(KeyHash(slot.header));
    }
    const uint64_t hash = KeyHash(AsBytes(key));
    const KeyState state = index->StateOf(AsBytes(key), hash);
    // No record that this deletion erased is on the disk (D13). Recovery leaves its tombstone out, unless it reads the
    // extent a second time, as it does after the summary of one that may have been reused.
    const bool is_swept = state.erased_below <= maps[VolumeOfKey(hash, maps.size())]->OldestWatermark();
    text += " " + std::to_string(is_swept && !state.tombstone_only ? 0 : state.erased_below);
    text += state.tombstone_only ? " deleted" : "";
  }
  return text;
}

// Runs only recovery, which writes nothing.
Recovered Recover(Fixture* fixture, const std::vector<std::string>& keys, const RecoveryOptions& options) {
  const Geometry geometry = MakeGeometry(uint64_t{8} << 20);
  std::vector<std::unique_ptr<TrackedDevice>> devices(fixture->options.volumes.size());
  std::vector<std::unique_ptr<ExtentMap>> maps;
  std::vector<VolumeParts> volumes;
  Superblock whole{};
  for (uint32_t i = 0; i < devices.size(); ++i) {
    bool created = false;
    const std::string& path = fixture->options.volumes[i].path;
    std::unique_ptr<BlockDevice> device;
    if (!fixture->factory->Open(path, geometry.volume_bytes, &device, &created).ok()) return {"cannot open", 0};
    devices[i] = std::make_unique<TrackedDevice>(std::move(device), Clock{}, [] {});
    maps.push_back(std::make_unique<ExtentMap>(geometry));
    volumes.push_back(
        {{fixture->report.storage_id, i, devices.size(), geometry}, devices[i].get(), maps.back().get(), &whole});
  }
  KeyIndex index(0);
  RecoveryResult result;
  Recovery(volumes, &index, options).Run(&result);
  return {Describe(result, &index, keys, maps), result.summarized_extents};
}

// Returns the difference between the ways of opening, or nothing.
std::string Differs(Fixture* fixture, const std::vector<std::string>& keys, uint64_t* summarized) {
  const Recovered scanned = Recover(fixture, keys, {1, true});
  const Recovered by_summary = Recover(fixture, keys, {1, false});
  const Recovered parallel = Recover(fixture, keys, {3, false});
  *summarized += by_summary.summarized;
  if (scanned.summarized != 0) return "a summary was used although a scan was forced";
  if (by_summary.text != scanned.text) return "by scan: " + scanned.text + "\nby summary: " + by_summary.text;
  if (parallel.text != by_summary.text) return "by one thread: " + by_summary.text + "\nby three: " + parallel.text;
  return "";
}

// Fills and seals extents with many small records and deletions, and writes some deleted keys again.
std::vector<std::string> FillExtents(Fixture* fixture, uint64_t batches) {
  std::vector<std::string> keys;
  for (uint64_t batch = 0; batch < batches; ++batch) {
    std::vector<PutSpec> ops;
    for (uint64_t i = 0; i < 100; ++i) {
      keys.push_back("key" + std::to_string(batch * 80 + i));
      const OpKind kind = i % 17 == 5 ? OpKind::kDrop : OpKind::kPut;
      ops.push_back({kind, keys.back(), batch + 2, batch + 1 + i % 2, i, MakeValue(i, 10 + i * 9)});
    }
    CHECK(fixture->Run(ops) == StatusCode::kOk);
  }
  fixture->Idle();
  std::sort(keys.begin(), keys.end());
  keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
  return keys;
}

// Returns the first block of the extent's summary according to its trailer, or 0 without a summary.
uint32_t SummaryStartOf(Fixture* fixture, uint32_t extent) {
  const uint32_t number = (extent + 1) * kExtentBlocks - 1;
  const auto block = fixture->disk()->ReadSectors(uint64_t{number} * kBlockBytes);
  const auto header = ReadBlockHeader(block, {fixture->report.storage_id}, number, kSummaryMagic);
  return header ? number - header->index : 0;
}

CASE("summaries: the store writes one for every sealed extent, and openings use them") {
  Opened<PausedFixture> fixture;
  const auto keys = FillExtents(&fixture, 40);
  CHECK(fixture.Stats().summary_bytes > 8 * kBlockBytes);
  uint64_t summarized = 0;
  Fixture copy;
  copy.CopyDisks(fixture);
  CHECK_NO_VIOLATION("", Differs(&copy, keys, &summarized));
  CHECK(summarized >= 2 && SummaryStartOf(&copy, 0) != 0 && SummaryStartOf(&copy, 1) != 0);
  CHECK(copy.Open().ok() && copy.report.summarized_extents == summarized);
}

// Damages the summary of extent 0 at `at` in one of four ways.
void Damage(SimDisk* disk, uint64_t at, uint64_t way, uint64_t other) {
  const uint64_t sector = at / kSectorBytes * kSectorBytes;
  const std::vector<uint8_t> zeros(kBlockBytes, 0);
  if (way == 0) return disk->FlipBits(at, static_cast<uint8_t>(1u << (at % 8)));
  if (way == 1) return disk->WriteSectors(sector, std::span(zeros).first(kSectorBytes));  // torn
  if (way == 2) return disk->WriteSectors(at / kBlockBytes * kBlockBytes, zeros);         // missing
  disk->WriteSectors(at / kBlockBytes * kBlockBytes, disk->ReadSectors(other));           // from elsewhere
}

// Damages one byte in every `step` bytes of a summary. Returns the first difference.
std::string DamageSummary(uint64_t step, uint64_t* places, uint64_t* refused) {
  Fixture base;
  if (!base.Open().ok()) return "open";
  const auto keys = FillExtents(&base, 50);
  base.Close();
  const uint32_t start = SummaryStartOf(&base, 0);
  if (start == 0) return "no summary";
  uint64_t all = 0;
  std::string why = Differs(&base, keys, &all);
  for (uint64_t at = uint64_t{start} * kBlockBytes; at < kExtentBytes && why.empty(); at += step) {
    PausedFixture fixture;
    fixture.CopyDisks(base);
    const uint64_t other = uint64_t{SummaryStartOf(&base, 1)} * kBlockBytes;
    Damage(fixture.disk().get(), at, at / step % 4, other);
    uint64_t summarized = 0;
    why = Differs(&fixture, keys, &summarized);
    ++*places;
    *refused += summarized + 1 == all ? 1 : 0;
  }
  return why;
}

SLOW_CASE("summaries: with torn, flipped, missing or misplaced ones, an opening finds the same as a scan") {
  uint64_t places = 0;
  uint64_t refused = 0;
  CHECK_NO_VIOLATION("", DamageSummary(487, &places, &refused));
  std::printf("     %" PRIu64 " damages, %" PRIu64 " summaries refused\n", places, refused);
  CHECK(places > 100 && refused + 3 >= places);  // zeroing a sector of padding changes nothing
}

CASE("mutant: the test detects that a summary with an invalid block is accepted") {
  g_mutant = Mutant::kSummaryNotChecked;
  uint64_t places = 0;
  uint64_t refused = 0;
  CHECK(!DamageSummary(1009, &places, &refused).empty());
}

// Overwrites, deletes and idles at random over all extents of one or two volumes. The power fails at many moments, and
// all ways of opening must agree. Extents are reused often, so they have leftovers of all kinds.
std::string Churn(uint64_t seed, uint64_t* images, uint64_t* summarized) {
  SimRandom random(seed);
  Fixture fixture(1 + seed % 2);
  std::vector<std::string> keys = MakeKeys(60);
  if (!fixture.Open().ok()) return "open";
  for (uint64_t i = 1; i < 160; ++i) {
    std::vector<PutSpec> ops;
    for (uint64_t count = random.Below(12); count-- > 0;) {
      const size_t k = random.Below(random.Chance(70) ? 8 : keys.size());
      const OpKind kind = random.Chance(10) ? OpKind::kDrop : OpKind::kPut;
      const uint64_t bytes = random.Below(random.Chance(20) ? 60'000 : 3'000);
      ops.push_back({kind, keys[k], i, i - random.Below(2), random.Next(), MakeValue(random.Next(), bytes)});
    }
    fixture.Submit(ops);
    for (uint64_t steps = random.Below(6); steps-- > 0;) fixture.store->Step(nullptr);
    if (random.Chance(40)) fixture.StepAll();
    if (random.Chance(5)) fixture.Idle();
    if (!random.Chance(20)) continue;
    Fixture image(fixture.options.volumes.size());
    image.CopyDisks(fixture);
    if (random.Chance(70)) image.Crash(random.Next());
    ++*images;
    const std::string why = Differs(&image, keys, summarized);
    if (!why.empty()) return "operation " + std::to_string(i) + ": " + why;
    if (!random.Chance(15)) continue;
    fixture.Crash(random.Next());  // continue after a crash
    if (!fixture.Open().ok()) return "cannot open";
  }
  return "";
}

CASE("summaries: after any power loss, an opening with summaries finds the same as a scan") {
  uint64_t images = 0;
  uint64_t summarized = 0;
  for (uint64_t seed = settings().seed; seed < settings().seed + settings().workloads; ++seed) {
    CHECK_NO_VIOLATION("seed " + std::to_string(seed), Churn(seed, &images, &summarized));
  }
  std::printf("     %" PRIu64 " images, %" PRIu64 " summaries used\n", images, summarized);
  CHECK(images > 10 && summarized > images / 2);
}

// The summary of a new generation was lost, and the complete one of the previous generation is still there.
std::string ShowOldSummary() {
  PausedFixture fixture;
  if (!fixture.Open().ok()) return "open";
  std::vector<std::string> keys = MakeKeys(200);
  std::unique_ptr<SimDisk> earlier;
  uint64_t start = 0;
  uint64_t bytes = 0;
  uint64_t old_generation = 0;
  for (uint64_t i = 0; i < 4000; ++i) {
    if (fixture.Put(keys[i % 200], i, i, MakeValue(i, 3'000)) != StatusCode::kOk) return "put";
    if (i % 10 != 0 || SummaryStartOf(&fixture, 1) == 0) continue;
    const std::vector<uint8_t> block = fixture.disk()->ReadSectors(kExtentBytes + kBlockBytes);
    const auto header = ReadBlockHeader(block, {fixture.report.storage_id}, kExtentBlocks + 1);
    if (!header) return "no first block";
    if (earlier == nullptr) {
      earlier = std::make_unique<SimDisk>(*fixture.disk());
      old_generation = header->generation;
      start = uint64_t{SummaryStartOf(&fixture, 1)} * kBlockBytes;
      bytes = 2 * kExtentBytes - start;
    } else if (header->generation != old_generation) {
      break;  // the extent was just reused
    }
  }
  if (earlier == nullptr) return "no summary";
  // One rarely written key keeps the new generation in use. Later, no run names the extent as the next one any more.
  keys.push_back("cold");
  if (fixture.Put("cold", 1, 1, "cold") != StatusCode::kOk) return "put";
  const std::vector<uint8_t> summary = earlier->ReadSectors(start, bytes);
  std::string why;
  for (uint64_t i = 4000; i < 6000 && why.empty(); ++i) {
    if (fixture.Put(keys[i % 200], i, i, MakeValue(i, 3'000)) != StatusCode::kOk) return "put";
    if (i % 70 != 0) continue;
    fixture.Idle();
    Fixture image;
    image.CopyDisks(fixture);
    image.disk()->WriteSectors(start, summary);
    uint64_t summarized = 0;
    why = Differs(&image, keys, &summarized);
  }
  return why;
}

CASE("summaries: a valid one of an earlier generation is ignored") { CHECK_NO_VIOLATION("", ShowOldSummary()); }

CASE("mutant: the test detects that a summary of an earlier generation is accepted") {
  g_mutant = Mutant::kSummaryNotChecked;
  CHECK(!ShowOldSummary().empty());
}

CASE("summaries: an extent gets none if all its records are obsolete before the summary is written") {
  Opened<PausedFixture> fixture;
  for (uint64_t i = 1; i < 60; ++i) CHECK(fixture.Put("hot", i, i, MakeValue(i, 100'000)) == StatusCode::kOk);
  const StoreStats stats = fixture.Stats();
  CHECK(stats.extents_freed >= 5 && stats.summary_bytes == 0);
}

CASE("summaries: the next opening writes those that a crash prevented") {
  Opened<PausedFixture> fixture;
  const auto keys = FillExtents(&fixture, 40);
  const uint32_t start = SummaryStartOf(&fixture, 0);
  REQUIRE(start != 0);
  Fixture next;
  next.CopyDisks(fixture);
  const uint64_t bytes = kExtentBytes - uint64_t{start} * kBlockBytes;
  const std::vector<uint8_t> before = next.disk()->ReadSectors(uint64_t{start} * kBlockBytes, bytes);
  next.disk()->WriteSectors(uint64_t{start} * kBlockBytes, std::vector<uint8_t>(bytes, 0));
  REQUIRE(next.Open().ok());
  const uint64_t summarized = next.report.summarized_extents;
  next.Idle();
  next.Close();
  const std::vector<uint8_t> after = next.disk()->ReadSectors(uint64_t{start} * kBlockBytes, bytes);
  CHECK(after == before);  // a summary built from a scan is identical
  REQUIRE(next.Open().ok());
  CHECK(next.report.summarized_extents == summarized + 1);
}

CASE("summaries: a damaged extent gets none, and every opening reports the damage") {
  Opened<PausedFixture> fixture;
  CHECK(fixture.Put("lost", 1, 1, "x") == StatusCode::kOk);
  CHECK(fixture.Put("kept", 1, 1, "y") == StatusCode::kOk);
  fixture.Close();
  fixture.disk()->FlipBits(2 * kBlockBytes + 200, 1);
  REQUIRE(fixture.Open().ok());
  CHECK(fixture.report.corrupt_keys == 1);
  FillExtents(&fixture, 40);
  CHECK(SummaryStartOf(&fixture, 0) == 0 && SummaryStartOf(&fixture, 1) != 0);
  fixture.Close();
  REQUIRE(fixture.Open().ok());
  CHECK(fixture.Load("lost").corrupt && fixture.report.corrupt_keys == 1 && fixture.report.unknown_losses == 0);
}

CASE("summaries: reads detect damage in a summarized extent, with its key, after every opening (D16)") {
  Opened<PausedFixture> fixture;
  CHECK(fixture.Put("first", 1, 1, "x") == StatusCode::kOk);
  FillExtents(&fixture, 40);
  fixture.Close();
  // Destroys a run and the following one with its directory. A scan reports an unknown loss.
  fixture.disk()->WriteSectors(2 * kBlockBytes, std::vector<uint8_t>(2 * kBlockBytes, 0));
  for (int opening = 0; opening < 2; ++opening) {
    REQUIRE(fixture.Open().ok());
    CHECK(fixture.report.unknown_losses == 0 && fixture.report.corrupt_keys == 0);
    CHECK(fixture.ReadValue("first", 1) == StatusCode::kCorrupt && fixture.Load("first").corrupt);
  }
}

CASE("summaries: the trailer reveals a lost first write, although the extent looks unused") {
  Opened<PausedFixture> fixture;
  const auto keys = FillExtents(&fixture, 40);
  fixture.Close();
  fixture.disk()->WriteSectors(kExtentBytes + kBlockBytes, std::vector<uint8_t>(1 << 19, 0));
  REQUIRE(fixture.Open().ok());
  CHECK(fixture.report.unknown_losses + fixture.report.corrupt_keys > 0);
}

SLOW_CASE("summaries: the smallest records can fill a store completely within the reserved space (D12)") {
  Opened<PausedFixture> fixture;
  SimRandom random(settings().seed);
  StatusCode status = StatusCode::kOk;
  uint64_t keys = 0;
  for (uint64_t batch = 0; status == StatusCode::kOk && batch < 2000; ++batch) {
    std::vector<PutSpec> ops;
    for (uint64_t i = 1 + random.Below(700); i-- > 0;) {
      ops.push_back({OpKind::kPut, std::to_string(keys++), 1, 1, i, random.Chance(95) ? "" : "v"});
    }
    status = fixture.Run(ops);
    if (batch % 37 != 36) continue;
    fixture.Crash(batch);
    REQUIRE(fixture.Open().ok());
  }
  CHECK(status == StatusCode::kDiskFull && fixture.Stats().state == StoreState::kOpen);
  fixture.Idle();
  fixture.Close();
  uint64_t summarized = 0;
  CHECK_NO_VIOLATION("", Differs(&fixture, {"0", "1", "1000"}, &summarized));
  CHECK(summarized >= 3);
}

}  // namespace
}  // namespace plogdb::test
