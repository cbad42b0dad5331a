// Damage in many places at once: the engine names the lost keys, and continues to work (D17, D27).
#include <algorithm>
#include <cinttypes>
#include <cstdio>
#include <string>
#include <vector>

#include "format/echo.h"
#include "test/harness.h"
#include "test/search/scattered.h"
#include "test/search/store_probe.h"

namespace plogdb::test {
namespace {

// Flips a bit in each block that contains `text`, and returns their number.
uint32_t DamageBlocksWith(Fixture* fixture, const std::string& text, uint32_t most = UINT32_MAX) {
  uint32_t damaged = 0;
  for (uint64_t at = 0; at < fixture->disk()->bytes() && damaged < most; at += kBlockBytes) {
    const std::vector<uint8_t> block = fixture->disk()->ReadSectors(at);
    if (AsText(block).find(text) == std::string::npos) continue;
    fixture->disk()->FlipBits(at + 100, 1);
    ++damaged;
  }
  return damaged;
}

void PutFiller(Fixture* fixture, uint64_t runs, uint64_t bytes = 10) {
  for (uint64_t i = 0; i < runs; ++i) REQUIRE(fixture->Put("filler", 1, 1, MakeValue(i, bytes)) == StatusCode::kOk);
}

constexpr uint64_t kStoresOfLargeSample = 600;

// Damages each store in all four ways. Returns whether few enough stores have unknown keys.
bool AreUnknownKeysRare(uint64_t stores) {
  const char* names[] = {"bits", "bursts", "boundaries", "heavy"};
  ScatterCounts counts[4];
  for (uint64_t seed = settings().seed; seed < settings().seed + stores; ++seed) {
    const ShortReach short_reach(seed % 5 < 2);
    const ScatteredStore store(seed);
    for (uint64_t i = 0; i < 8; ++i) {
      const std::string where = "--seed " + std::to_string(seed) + ", " + names[i % 4];
      CHECK_NO_VIOLATION(where, store.Judge(static_cast<Scatter>(i % 4), seed * 8 + i, &counts[i % 4]));
    }
  }
  for (size_t i = 0; i < 4; ++i) {
    std::printf("     %s: %" PRIu64 " stores, %" PRIu64 " corrupt keys, %" PRIu64 " stores with unknown keys\n",
                names[i], counts[i].stores, counts[i].corrupt_keys, counts[i].unknown);
  }
  CHECK(counts[0].corrupt_keys > counts[0].stores && counts[1].corrupt_keys > counts[1].stores);
  return counts[0].unknown <= 1 + counts[0].stores / 50 && counts[1].unknown <= 2 + counts[1].stores / 10;
}

CASE("echoes: scattered damage is reported key by key (D27)") {
  // A small sample can exceed the rates by chance. Then a large one decides.
  const bool has_passed = !settings().all && AreUnknownKeysRare(std::max<uint64_t>(3, settings().workloads / 4));
  CHECK(has_passed || AreUnknownKeysRare(kStoresOfLargeSample));
}

CASE("echoes: a key is known until its record, the directory and both echoes are damaged (D27)") {
  Opened<ReplicaFixture> written;
  REQUIRE(written.Put("the-key", 1, 1, "value") == StatusCode::kOk);
  PutFiller(&written, 220);
  written.Close();
  for (uint32_t places = 1; places <= 4; ++places) {
    ReplicaFixture fixture;
    fixture.CopyDisks(written);
    REQUIRE(DamageBlocksWith(&fixture, "the-key", places) == places);
    REQUIRE(fixture.Open().ok());
    CHECK(fixture.Load("the-key").corrupt == (places < 4));
    CHECK(fixture.report.unknown_losses == (places < 4 ? 0 : 1));
  }
}

CASE("echoes: a damaged record without a value keeps its header (D27)") {
  Opened<ReplicaFixture> fixture;
  REQUIRE(fixture.Run({{OpKind::kPut, "the-note", 3, 3, 77, ""}}) == StatusCode::kOk);
  PutFiller(&fixture, 50);
  fixture.Close();
  REQUIRE(DamageBlocksWith(&fixture, "the-note", 2) == 2);
  REQUIRE(fixture.Open().ok());
  const LoadedKey note = fixture.Load("the-note");
  REQUIRE(!note.corrupt && note.slots == 1 && fixture.report.unknown_losses == 0);
  CHECK(note.slot[0].position == 3 && std::ranges::equal(note.slot[0].header, MakeHeader(77)));
}

CASE("echoes: small runs carry them without a further block (D27)") {
  Opened<ReplicaFixture> fixture;
  PutFiller(&fixture, 600);
  CHECK(fixture.Stats().bytes_written == fixture.Stats().runs * kBlockBytes);
}

CASE("echoes: decoding returns what was encoded, and refuses every shorter input") {
  SimRandom random(settings().seed);
  for (int i = 0; i < 300; ++i) {
    const auto below = [&](uint64_t end) { return static_cast<uint32_t>(random.Below(end)); };
    const std::string content = MakeValue(i, below(200));
    const Echo echo{EchoKind::kKeys,  random.Next() >> 2, below(1u << 31),
                    1 + below(9'000), below(4'000),       AsBytes(content)};
    const std::vector<uint8_t> bytes = EncodeEcho(echo);
    for (size_t length = 0; length <= bytes.size(); ++length) {
      std::span<const uint8_t> padding(bytes.data(), length);
      const auto read = TakeEcho(&padding);
      REQUIRE(read.has_value() == (length == bytes.size()));
      if (read) CHECK(padding.empty() && EncodeEcho(*read) == bytes);
    }
  }
}

CASE("damage: one block of the last run proves that the damaged runs before it were durable (D17)") {
  Opened<UncachedFixture> fixture;
  for (const char* key : {"a", "b", "c"}) {
    REQUIRE(fixture.Put(key, 1, 1, MakeValue(1, 9'000) + "the-end") == StatusCode::kOk);
  }
  fixture.Crash(1);
  REQUIRE(DamageBlocksWith(&fixture, "the-end") == 3);
  for (int opening = 0; opening < 2; ++opening) {
    REQUIRE(fixture.Open().ok());
    CHECK(fixture.Load("a").corrupt && fixture.Load("b").corrupt && fixture.report.unknown_losses == 0);
  }
}

CASE("damage: extents whose lost keys are known are used again (D10)") {
  Opened<ReplicaFixture> fixture;
  PutFiller(&fixture, 400, 50'000);
  fixture.Close();
  for (uint64_t at = kBlockBytes; at < fixture.disk()->bytes(); at += kMinExtentBytes) fixture.disk()->FlipBits(at, 1);
  REQUIRE(fixture.Open().ok());
  CHECK(fixture.report.unknown_losses == 0 && fixture.Stats().kept_extents == 0);
  PutFiller(&fixture, 400, 50'000);
}

CASE("damage: a read of a damaged record that was replaced meanwhile does not report a healthy key as corrupt (D16)") {
  for (const uint64_t position : {1, 2}) {
    Opened<UncachedFixture> fixture;
    REQUIRE(fixture.Put("key", 1, 1, "the-old-value") == StatusCode::kOk);
    REQUIRE(DamageBlocksWith(&fixture, "the-old-value") == 1);
    REQUIRE(fixture.store->Read(AsBytes("key"), 1, 999).ok());
    fixture.Submit({{OpKind::kPut, "key", position, position, 0, "new"}});
    StoreProbe::FinishWrites(fixture.store.get());
    fixture.StepAll();
    fixture.Drain();
    const auto read = std::ranges::find(fixture.completions, CompletionKind::kRead, &Completion::kind);
    REQUIRE(read != fixture.completions.end());
    CHECK(read->status == StatusCode::kNotFound);
    CHECK(fixture.Holds("key", position, "new"));
  }
}

}  // namespace
}  // namespace plogdb::test
