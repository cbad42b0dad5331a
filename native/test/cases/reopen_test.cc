// Openings after faults that crash_test.cc does not cover (D17, D18): torn first writes of reused extents, crashes
// during an opening, lost runs that only another volume names, and read errors. Afterwards, the store must have the
// right records and accept writes.
#include <memory>
#include <string>
#include <vector>

#include "format/format.h"
#include "sim/recorder_device.h"
#include "test/fixture.h"
#include "test/harness.h"

namespace plogdb::test {
namespace {

std::string KeyOnVolume(uint32_t volume) {
  for (int i = 0;; ++i) {
    std::string key = "k" + std::to_string(i);
    if (VolumeOfKey(KeyHash(AsBytes(key)), 2) == volume) return key;
  }
}

void PutDisk(Fixture* fixture, size_t volume, const SimDisk& disk) {
  fixture->factory->Put("disk" + std::to_string(volume), std::make_shared<SimDisk>(disk));
}

// A store that has just reused an extent for its hot key. `before` is volume 0 without that write.
struct Reuse {
  explicit Reuse(size_t volumes) : live(volumes), recorder(live.factory.get(), &recording) {
    live.options.device_factory = &recorder;
    live.options.cache_bytes = 0;
  }
  ~Reuse() { live.Close(); }  // closing still writes to the recorder

  Fixture live;
  Recording recording;
  RecorderDeviceFactory recorder;
  std::string hot = KeyOnVolume(0);
  uint64_t newest = 0;  // position that was being written
  std::unique_ptr<SimDisk> before;
  RecordedCall write;
};

// Overwrites the hot key until an unflushed run is at the start of a reused extent.
bool WriteUntilReuse(Reuse* reuse) {
  Fixture& live = reuse->live;
  if (!live.Open().ok()) return false;
  const uint64_t extent_bytes = live.report.volumes[0].extent_bytes;
  for (uint64_t i = 1; i < 200; ++i) {
    reuse->newest = i;
    live.Submit({{OpKind::kPut, reuse->hot, i, i, i, MakeValue(i, 100'000)}});
    for (;;) {
      auto before = std::make_unique<SimDisk>(*live.disk(0));
      reuse->recording.Take();
      if (!live.store->Step(nullptr)) break;
      for (RecordedCall& call : reuse->recording.Take()) {
        if (call.kind != RecordedKind::kWrite || call.offset % extent_bytes != kBlockBytes) continue;
        if (IsZero(before->ReadSectors(call.offset))) continue;
        reuse->before = std::move(before);
        reuse->write = std::move(call);
        return true;
      }
    }
    live.Drain();
  }
  return false;
}

CASE("a store accepts writes after a torn first write to a reused extent (D17)") {
  Reuse reuse(1);
  REQUIRE(WriteUntilReuse(&reuse));
  for (const size_t kept : {size_t{0}, size_t{kSectorBytes}, size_t{3 * kSectorBytes}, size_t{9 * kSectorBytes}}) {
    Fixture fixture;
    PutDisk(&fixture, 0, *reuse.before);
    fixture.disk()->WriteSectors(reuse.write.offset, std::span(reuse.write.data).first(kept));
    for (uint64_t opening = 1; opening <= 3; ++opening) {
      REQUIRE(fixture.Open().ok());
      CHECK(fixture.report.unknown_losses == 0 && fixture.report.corrupt_keys == 0);
      const LoadedKey loaded = fixture.Load(reuse.hot);
      CHECK(loaded.slots == 1 && loaded.slot[0].position == reuse.newest - 1);
      CHECK(fixture.Put("other", opening, opening, MakeValue(opening, 30'000)) == StatusCode::kOk);
      fixture.Crash(opening);
    }
  }
}

CASE("a lost first run of a new generation is reported, even if only another volume names it (D17)") {
  Reuse reuse(2);
  REQUIRE(WriteUntilReuse(&reuse));
  reuse.live.StepAll();
  CHECK(reuse.live.Load(reuse.hot).slot[0].position == reuse.newest);  // acknowledged
  CHECK(reuse.live.Put(KeyOnVolume(1), 1, 1, "names the newest run of volume 0") == StatusCode::kOk);
  Fixture fixture(2);
  PutDisk(&fixture, 0, *reuse.before);
  PutDisk(&fixture, 1, *reuse.live.disk(1));
  for (uint64_t opening = 1; opening <= 3; ++opening) {
    REQUIRE(fixture.Open().ok());
    CHECK(fixture.report.unknown_losses > 0 || fixture.Load(reuse.hot).corrupt);
    CHECK(fixture.Put(KeyOnVolume(1), 1 + opening, 1 + opening, "life goes on") == StatusCode::kOk);
    for (uint64_t i = 0; i < 40; ++i) {
      const std::string other = "other" + std::to_string(i % 2);
      CHECK(fixture.Put(other, opening * 100 + i, opening * 100 + i, MakeValue(i, 100'000)) == StatusCode::kOk);
    }
  }
}

// A process is killed with an unflushed run in the device's cache. The next process finds the run, but fails during the
// opening, and then the power fails. The run was never acknowledged, so its loss must not be reported.
CASE("an interrupted opening never names a run that is not durable (D17)") {
  for (uint32_t volume = 0; volume < 2; ++volume) {
    for (uint64_t flush = 1; flush <= 2; ++flush) {
      Opened<Fixture> fixture(2);
      CHECK(fixture.Put(KeyOnVolume(volume), 1, 1, "acknowledged") == StatusCode::kOk);
      fixture.Submit({{OpKind::kPut, KeyOnVolume(volume), 2, 2, 1, "in the cache"}});
      CHECK(fixture.store->Step(nullptr));
      Fixture next(2);
      next.CopyDisks(fixture);
      next.disk(volume)->SetFaults({.fail_flush_in = flush});
      CHECK(!next.Open().ok());
      next.Crash(flush);
      REQUIRE(next.Open().ok());
      CHECK(next.report.unknown_losses == 0 && next.report.corrupt_keys == 0);
      const LoadedKey loaded = next.Load(KeyOnVolume(volume));
      CHECK(loaded.slots == 1 && loaded.slot[0].position >= 1);
    }
  }
}

// The place of the last acknowledged put: any run, or the first run of an extent that is new or reused.
enum class LastRun { kAnywhere, kOpensNewExtent, kOpensOldExtent };

// One block per run for the first run of an extent, so that one lost block destroys the whole run.
size_t ValueBytes(LastRun last) { return last == LastRun::kAnywhere ? 90'000 : 2'500; }

// Returns the number of the last put. The puts use eight keys in turn.
uint64_t PutUntil(Fixture* fixture, LastRun last) {
  const uint64_t least = last == LastRun::kOpensOldExtent ? 2'500 : 4;
  for (uint64_t i = 1;; ++i) {
    const uint64_t free = fixture->Stats().free_extents;
    if (fixture->Put("key" + std::to_string(i % 8), i, i, MakeValue(i, ValueBytes(last))) != StatusCode::kOk) return 0;
    if (i >= least && (last == LastRun::kAnywhere || fixture->Stats().free_extents < free)) return i;
  }
}

// An opening rewrites the newest run and appends its own. A single wrong read must not end up on the disk, or appear as
// the end of the data.
SLOW_CASE("a single wrong read during an opening loses nothing (D3, D16)") {
  for (const LastRun last_run : {LastRun::kAnywhere, LastRun::kOpensNewExtent, LastRun::kOpensOldExtent}) {
    uint64_t struck = 0;
    for (uint64_t nth = 1;; ++nth) {
      Opened<Fixture> fixture;
      const uint64_t last = PutUntil(&fixture, last_run);
      REQUIRE(last > 0);
      fixture.Crash(nth);
      fixture.disk()->SetFaults({.stale_read_in = nth});
      const uint64_t before = fixture.disk()->hits().reads_stale;
      const bool opened = fixture.Open().ok();
      if (fixture.disk()->hits().reads_stale == before) break;
      ++struck;
      if (opened) fixture.Crash(nth);
      fixture.disk()->SetFaults({});
      REQUIRE(fixture.Open().ok());
      CHECK(fixture.report.unknown_losses == 0);
      for (uint64_t i = last < 8 ? 1 : last - 7; i <= last; ++i) {
        CHECK(fixture.Holds("key" + std::to_string(i % 8), i, MakeValue(i, ValueBytes(last_run))));
      }
    }
    CHECK(struck > 10);
  }
}

// One of two volumes loses its flushed last run. The other one has higher LSNs, so the highest LSN alone does not
// reveal the loss.
CASE("the watermark reveals the lost last run of one volume, whatever the others have (D18)") {
  for (const bool reopened : {false, true}) {
    Opened<Fixture> fixture(2);
    CHECK(fixture.Put(KeyOnVolume(0), 1, 1, "x") == StatusCode::kOk &&
          fixture.Put(KeyOnVolume(1), 1, 1, "x") == StatusCode::kOk);
    if (reopened) fixture.Crash(1);
    if (reopened) REQUIRE(fixture.Open().ok());
    fixture.disk(0)->SetFaults({.lie_flush_in = 1});
    fixture.Submit({{OpKind::kPut, KeyOnVolume(0), 2, 2, 1, "lost"}});
    fixture.Submit({{OpKind::kPut, KeyOnVolume(1), 2, 2, 1, "kept"}});
    fixture.StepAll();
    CHECK(fixture.ended[fixture.last_token] == StatusCode::kOk &&
          fixture.ended[fixture.last_token - 1] == StatusCode::kOk);
    const uint64_t before = fixture.store->Watermark();
    fixture.Crash(2);
    REQUIRE(fixture.Open().ok());
    REQUIRE(fixture.Load(KeyOnVolume(0)).slot[0].position == 1);
    CHECK(fixture.report.recovered_watermark < before);
  }
}

CASE("the watermark never exceeds what the next opening finds (D18)") {
  Opened<Fixture> fixture;
  CHECK(fixture.Put("a", 1, 1, "x") == StatusCode::kOk);
  for (uint64_t opening = 1; opening <= 4; ++opening) {
    fixture.Idle();
    const uint64_t before = fixture.store->Watermark();
    fixture.Crash(opening);
    REQUIRE(fixture.Open().ok());
    CHECK(fixture.report.recovered_watermark >= before);
    if (opening == 2) CHECK(fixture.Put("a", 2, 2, "y") == StatusCode::kOk);
  }
}

// Each opening writes one block. When all are used, the store can no longer write, but must still read.
SLOW_CASE("a completely full store can be opened any number of times and refuses writes (D12)") {
  Opened<UncachedFixture> fixture;
  uint64_t keys = 0;
  for (StatusCode status = StatusCode::kOk; status == StatusCode::kOk;) {
    std::vector<PutSpec> batch;
    for (uint64_t i = 0; i < 50; ++i) {
      batch.push_back({OpKind::kPut, "key" + std::to_string(keys + i), 1, 1, i, MakeValue(i, 1'000)});
    }
    status = fixture.Run(batch);
    if (status == StatusCode::kOk) keys += batch.size();
    if (status != StatusCode::kOk) CHECK(status == StatusCode::kDiskFull);
  }
  for (uint64_t opening = 1; opening <= 400; ++opening) {
    fixture.Crash(opening);
    REQUIRE(fixture.Open().ok());
    if (opening % 50 != 0) continue;
    CHECK(fixture.report.recovered_keys == keys && fixture.report.corrupt_keys + fixture.report.unknown_losses == 0);
    CHECK(fixture.Put("key0", 2, 2, MakeValue(1, 2'000)) == StatusCode::kDiskFull);
    const StatusCode small = fixture.Put("key1", opening, opening, "small");
    CHECK(small == StatusCode::kOk || small == StatusCode::kDiskFull);
    CHECK(fixture.Stats().state == StoreState::kOpen);
  }
  CHECK(fixture.Holds("key7", 1, MakeValue(7, 1'000)));
}

CASE("a read error does not prevent an opening and loses nothing (D17)") {
  Opened<Fixture> base;
  for (uint64_t i = 1; i <= 60; ++i) {
    CHECK(base.Put("key" + std::to_string(i % 5), i, i, MakeValue(i, 60'000)) == StatusCode::kOk);
  }
  base.Close();
  uint64_t hits = 1;
  for (uint64_t which = 1; hits > 0; ++which) {
    Fixture fixture;
    fixture.CopyDisks(base);
    fixture.disk()->SetFaults({.fail_read_in = which});
    const Status status = fixture.Open();
    if (!status.ok()) Failed(__FILE__, __LINE__, "read " + std::to_string(which) + ": " + status.message());
    REQUIRE(status.ok());
    hits = fixture.disk()->hits().reads_failed;
    CHECK(fixture.report.unknown_losses == 0 && fixture.report.corrupt_keys == 0 && fixture.report.recovered_keys == 5);
  }
}

// Recovery reserves memory for as many keys as there are records, and must free the unused part.
CASE("opening: the index of an overwritten store needs no more memory than before (D15)") {
  constexpr uint64_t kKeys = 5000;
  constexpr uint64_t kAtOnce = 500;
  Opened<Fixture> fixture(1, uint64_t{32} << 20);
  for (uint64_t round = 1; round <= 20; ++round) {
    for (uint64_t first = 0; first < kKeys; first += kAtOnce) {
      std::vector<PutSpec> puts;
      for (uint64_t i = first; i < first + kAtOnce; ++i) {
        puts.push_back({OpKind::kPut, "key" + std::to_string(i), round, round, 0, MakeValue(i, 100)});
      }
      REQUIRE(fixture.Run(puts) == StatusCode::kOk);
    }
  }
  const uint64_t before = fixture.Stats().index_bytes;
  fixture.Close();
  REQUIRE(fixture.Open().ok());
  CHECK(fixture.report.recovered_keys == kKeys && fixture.report.summarized_extents > 0);
  CHECK(fixture.Stats().index_bytes < before + before / 10);
}

}  // namespace
}  // namespace plogdb::test
