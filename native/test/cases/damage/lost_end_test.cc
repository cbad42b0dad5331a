// Volumes that have lost their last runs (D45), and the acceptance of a loss (D46).
#include <memory>
#include <string>
#include <vector>

#include "format/superblock.h"
#include "test/harness.h"
#include "test/search/corruption.h"
#include "write/writer.h"

namespace plogdb::test {
namespace {

uint64_t BlockWith(SimDisk* disk, const std::string& text) { return disk->Find(AsBytes(text)).at(0) / kBlockBytes; }

void LoseEndFrom(Fixture* fixture, const std::string& text) {
  fixture->factory->Put("disk0", WithoutEnd({fixture->disk()}, 0, BlockWith(fixture->disk().get(), text))[0]);
}

StatusCode OpenWith(Fixture* fixture, OnLoss on_loss) {
  fixture->options.on_loss = on_loss;
  return fixture->Open().code();
}

CASE("damage: a closed store notices every lost end of every volume (D45, D46)") {
  const ExtentSize small(kSmallExtent);
  LossCounts verdict;
  for (size_t volumes = 1; volumes <= 2; ++volumes) {
    const Subject subject = MakeSubject(volumes, settings().seed + volumes);
    for (uint64_t number = 0; number < volumes * (kUsedBytes + kSmallExtent) / kBlockBytes; ++number) {
      const Disks disks = WithoutEnd(subject.whole, number % volumes, number / volumes);
      CHECK_NO_VIOLATION(std::to_string(volumes) + " volumes, case " + std::to_string(number),
                         Judge(subject, disks, &verdict));
    }
  }
  CHECK(verdict.unknown > verdict.stores / 3);
}

CASE("damage: a lost end is noticed although any one copy of the superblock is lost too (D45)") {
  for (size_t copy = 0; copy < kSuperCopies; ++copy) {
    Opened<Fixture> fixture;
    REQUIRE(fixture.Put("key", 1, 1, "the last value") == StatusCode::kOk);
    fixture.Close();
    LoseEndFrom(&fixture, "the last value");
    fixture.disk()->FlipBits(PlaceOfCopy(MakeGeometry(fixture.disk()->bytes()), copy) + 20, 1);
    CHECK(OpenWith(&fixture, OnLoss::kRefuse) == StatusCode::kLostWrites);
  }
}

CASE("damage: a closed store notices that any one volume is an old copy (D45)") {
  const ExtentSize small(kSmallExtent);
  const Subject subject = MakeSubject(3, settings().seed);
  for (size_t volume = 0; volume < 3; ++volume) {
    Disks disks = CopyOf(subject.whole);
    disks[volume] = subject.half[volume];
    CHECK(OpenWith(MakeFixture(subject.script, disks).get(), OnLoss::kRefuse) == StatusCode::kLostWrites);
  }
}

CASE("damage: after a crash, a lost end is noticed if it is older than a second, with and without later writes (D45)") {
  constexpr uint64_t kSteps = 20;
  for (const bool is_busy : {false, true}) {
    Opened<Fixture> fixture;
    REQUIRE(fixture.Put("key", 1, 1, "the marked value") == StatusCode::kOk);
    for (uint64_t i = 0; i < kSteps; ++i) {
      fixture.clock_us += kEndMarkUs / kSteps;
      if (is_busy) fixture.Submit({{OpKind::kPut, "other", i, i, i, "later"}});
      fixture.StepAll();
    }
    fixture.Crash(1);
    LoseEndFrom(&fixture, "the marked value");
    CHECK(OpenWith(&fixture, OnLoss::kRefuse) == StatusCode::kLostWrites);
  }
}

CASE("damage: the runs that a crash has left unmarked are marked after the next opening (D45)") {
  Opened<Fixture> fixture;
  REQUIRE(fixture.Put("key", 1, 1, "the last value") == StatusCode::kOk);
  fixture.Crash(1);
  REQUIRE(fixture.Open().ok());
  fixture.RunFor(2);
  fixture.Crash(2);
  LoseEndFrom(&fixture, "the last value");
  CHECK(OpenWith(&fixture, OnLoss::kRefuse) == StatusCode::kLostWrites);
}

CASE("damage: a power loss at any call of the opening that accepts a loss hides no loss (D45, D46)") {
  Opened<Fixture> damaged;
  REQUIRE(damaged.Put("key", 1, 1, "the first value") == StatusCode::kOk);
  REQUIRE(damaged.Put("key", 2, 2, "the second value") == StatusCode::kOk);
  damaged.Close();
  LoseEndFrom(&damaged, "the second value");
  uint64_t refusals = 0;
  for (uint64_t number = 3, cuts = 1; cuts > 0; ++number) {
    Fixture fixture;
    fixture.CopyDisks(damaged);
    const auto power = std::make_shared<SimPower>();
    fixture.disk()->SetPower(power);
    power->Arm(number / 3, static_cast<SimPower::Cut>(1 + number % 3));
    const bool is_accepted = OpenWith(&fixture, OnLoss::kAccept) == StatusCode::kOk;
    fixture.Close();
    cuts = power->cuts();
    fixture.Crash(number);
    const bool is_refused = OpenWith(&fixture, OnLoss::kRefuse) == StatusCode::kLostWrites;
    refusals += is_refused ? 1 : 0;
    CHECK(!is_refused || !is_accepted);
    REQUIRE(OpenWith(&fixture, OnLoss::kReport) == StatusCode::kOk);
    CHECK(fixture.report.unknown_losses == 1 && fixture.Holds("key", 1, "the first value"));
  }
  CHECK(refusals > 0);
}

CASE("damage: a refusal changes nothing, and an acceptance lasts, but covers no later loss (D46)") {
  Opened<Fixture> fixture(1, uint64_t{16} << 20);
  REQUIRE(fixture.Put("key", 1, 1, "the first value") == StatusCode::kOk);
  REQUIRE(fixture.Put("key", 2, 2, "the second value") == StatusCode::kOk);
  fixture.Close();
  LoseEndFrom(&fixture, "the second value");
  const uint64_t before = fixture.disk()->Fingerprint();
  CHECK(OpenWith(&fixture, OnLoss::kRefuse) == StatusCode::kLostWrites);
  CHECK(fixture.disk()->Fingerprint() == before);
  REQUIRE(OpenWith(&fixture, OnLoss::kAccept) == StatusCode::kOk);
  CHECK(fixture.Holds("key", 1, "the first value"));
  for (uint64_t i = 0; i < 400; ++i) {
    REQUIRE(fixture.Put("hot", i, i, MakeValue(i, 100'000)) == StatusCode::kOk);
    if (i % 100 != 0) continue;
    fixture.Crash(i);
    REQUIRE(OpenWith(&fixture, OnLoss::kRefuse) == StatusCode::kOk);
  }
  REQUIRE(fixture.Put("key", 3, 3, "the third value") == StatusCode::kOk);
  fixture.Close();
  LoseEndFrom(&fixture, "the third value");
  CHECK(OpenWith(&fixture, OnLoss::kRefuse) == StatusCode::kLostWrites);
}

}  // namespace
}  // namespace plogdb::test
