// An image must be as good as the store was when its blocks went bad. In every second image, the blocks that were not
// overwritten are readable again.
#include "test/search/bad_block.h"

#include <memory>
#include <vector>

#include "base/align.h"
#include "test/search/store_probe.h"

namespace plogdb::test {
namespace {

constexpr uint64_t kSettleNs = 90'000'000'000;  // failed reads come on top
constexpr uint64_t kTickNs = 250'000'000;
constexpr uint32_t kPutPercent = 10;  // of the steps

class BadBlockScenario {
 public:
  BadBlockScenario(const Subject& subject, const BadBlockCase& what, BadBlockCounts* counts)
      : script_(subject.script),
        oracle_(subject.oracle),
        bad_(what.blocks),
        has_callers_(what.has_callers),
        random_(what.blocks.from),
        counts_(counts),
        fixture_(MakeFixture(subject.script, subject.whole)) {
    fixture_->clock = &model_;
    fixture_->options.scrub.bytes_per_second = 1 << 20;
    const uint64_t disk_bytes = model_.options().disk_bytes;
    fixture_->disk()->SetModel(&model_, DiskPlacement::Over(script_.volume_bytes(), kSmallExtent, disk_bytes, 0.25));
  }

  std::string Run(Finder finder) {
    if (finder == Finder::kOpening) Spoil();
    if (!fixture_->Open().ok()) return "cannot open";
    if (finder != Finder::kOpening) Spoil();
    uint64_t corrupt = 0;
    if (finder == Finder::kCaller) Fail(oracle_.FindUnreported(fixture_.get(), script_.keys, &corrupt));
    Settle();
    // Reads must find no damage that the store has not reported by itself.
    const uint64_t reported = fixture_->Stats().damaged_records;
    Fail(oracle_.FindUnreported(fixture_.get(), script_.keys, &counts_->corrupt_keys));
    if (fixture_->Stats().damaged_records != reported) Fail("a damaged record was not reported");
    if (fixture_->report.unknown_losses == 0) Repair();
    Settle();
    const uint64_t tries = model_.stats().failed_reads;
    if (tries > 2 * (bad_.to - bad_.from)) Fail(std::to_string(tries) + " reads have failed");
    Fail(StoreProbe::Check(*fixture_->store));
    Count();
    return why_;
  }

 private:
  void Fail(const std::string& why) {
    if (why_.empty()) why_ = why;
  }

  void Spoil() {
    for (uint64_t block = bad_.from; block < bad_.to; ++block) fixture_->disk()->MakeUnreadable(block);
    const auto opened = MakeFixture(script_, {fixture_->disk()});
    may_lose_unknown_ = !opened->Open().ok() || opened->report.unknown_losses > 0;
  }

  uint64_t Changes() const { return model_.stats().writes + model_.stats().flushes; }

  void Settle() {
    for (uint64_t idle_ns = 0; idle_ns < kSettleNs && why_.empty();) {
      const uint64_t changes = Changes();
      const bool worked = fixture_->store->Step(nullptr);
      if (Changes() != changes) CheckImage();
      if (has_callers_ && random_.Chance(kPutPercent)) PutAnyKey();
      if (worked) continue;
      model_.AdvanceTo(model_.now_ns() + kTickNs);
      idle_ns += kTickNs;
    }
    CheckImage();
  }

  void CheckImage() {
    const auto image = MakeFixture(script_, {fixture_->disk()});
    SimRandom random(++counts_->images);
    image->disk()->LosePower(&random);
    const bool heals = random.Chance(50);
    for (uint64_t block = bad_.from; heals && block < bad_.to; ++block) image->disk()->MakeReadable(block);
    if (!image->Open().ok()) return Fail("an image does not open");
    if (image->report.unknown_losses > 0 && !may_lose_unknown_) return Fail("an image has lost unknown keys");
    uint64_t corrupt = 0;
    Fail(oracle_.FindUnreported(image.get(), script_.keys, &corrupt));
    Fail(StoreProbe::Check(*image->store));
  }

  // The store stops at the completion, so that what follows has images again.
  void Write(const std::vector<PutSpec>& batch) {
    const uint64_t token = fixture_->Submit(batch);
    while (!fixture_->ended.contains(token) && fixture_->store->Step(nullptr)) fixture_->Drain();
    if (!fixture_->ended.contains(token) || fixture_->ended[token] != StatusCode::kOk) Fail("a batch has failed");
    oracle_.Apply(batch);
  }

  // Only once the store knows all bad blocks. An unknown one ahead of the writer looks like a loss to an opening (D17).
  void PutAnyKey() {
    if (fixture_->Stats().bad_blocks < bad_.to - bad_.from) return;
    const std::string& key = script_.keys[random_.Below(script_.keys.size())];
    Write({{OpKind::kDrop, key}, {OpKind::kPut, key, 1, 1, 1, MakeValue(random_.Next(), random_.Below(9'000))}});
    ++counts_->puts;
    CheckImage();
  }

  // As a replica does it.
  void Repair() {
    std::vector<PutSpec> batch;
    for (const std::string& key : script_.keys) {
      if (!fixture_->Load(key).corrupt) continue;
      batch.push_back({OpKind::kDrop, key});
      batch.push_back({OpKind::kPut, key, 1, 1, 1, "repaired"});
    }
    if (batch.empty()) return;
    Write(batch);
    if (fixture_->Stats().corrupt_keys > 0) Fail("a repaired key is corrupt");
  }

  void Count() {
    ++counts_->stores;
    counts_->records_moved += fixture_->Stats().merge_records_copied;
    const size_t bytes = (bad_.to - bad_.from) * kBlockBytes;
    AlignedBuffer blocks(bytes);
    if (fixture_->disk()->Read(bad_.from * kBlockBytes, blocks.first(bytes)).ok()) ++counts_->replaced;
  }

  const Script& script_;
  Oracle oracle_;
  const BlockSpan bad_;
  const bool has_callers_;
  SimRandom random_;
  BadBlockCounts* const counts_;
  DiskModel model_{{}};
  const std::unique_ptr<Fixture> fixture_;
  bool may_lose_unknown_ = false;  // an opening right after the damage does
  std::string why_;
};

}  // namespace

std::string JudgeBadBlocks(const Subject& subject, const BadBlockCase& what, BadBlockCounts* counts) {
  return BadBlockScenario(subject, what, counts).Run(what.finder);
}

}  // namespace plogdb::test
