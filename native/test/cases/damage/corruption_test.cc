// Disks with wrong contents. Every byte is flipped, and blocks are swapped, misdirected or replaced by older versions,
// each in its own copy of a store. The suite tests a sample, and `--all` everything.
#include <cinttypes>
#include <cstdio>
#include <functional>
#include <string>
#include <vector>

#include "test/harness.h"
#include "test/search/bad_block.h"
#include "test/search/corruption.h"

namespace plogdb::test {
namespace {

void Print(const char* what, const LossCounts& verdict) {
  std::printf("     %s: %" PRIu64 " stores, %" PRIu64 " corrupt keys, %" PRIu64 " losses of unknown keys, %" PRIu64
              " stores without a loss\n",
              what, verdict.stores, verdict.corrupt_keys, verdict.unknown, verdict.right);
}

// Runs every `step`th of `count` cases, or all with --all.
void ForSome(uint64_t count, uint64_t step, const std::function<void(uint64_t)>& run) {
  if (settings().all) step = 1;
  for (uint64_t i = settings().seed % step; i < count; i += step) run(i);
}

SLOW_CASE("damage: every opening reports the key of every flipped byte") {
  const ExtentSize small(kSmallExtent);
  const Subject subject = MakeSubject(1, settings().seed);
  LossCounts verdict;
  ForSome(kUsedBytes, 97, [&](uint64_t at) {
    CHECK_NO_VIOLATION("byte " + std::to_string(at), Judge(subject, Flipped(subject, at), &verdict));
  });
  Print("flips", verdict);
  CHECK(verdict.unknown == 0 && verdict.corrupt_keys > verdict.stores / 20);
}

CASE("damage: an opening without summaries reports flipped bytes too, also in the open extent (D17)") {
  const ExtentSize small(kSmallExtent);
  const Subject subject = WithoutSummaries(MakeSubject(1, settings().seed));
  LossCounts verdict;
  ForSome((kUsedBytes + kSmallExtent / 2) / 61, 17, [&](uint64_t number) {
    CHECK_NO_VIOLATION("byte " + std::to_string(number * 61), Judge(subject, Flipped(subject, number * 61), &verdict));
  });
  Print("flips", verdict);
  CHECK(verdict.corrupt_keys > verdict.stores / 20);
}

CASE("damage: misdirected, swapped and outdated blocks are reported") {
  const ExtentSize small(kSmallExtent);
  const Subject subject = MakeSubject(1, settings().seed + 1);
  const uint64_t blocks = kUsedBytes / kBlockBytes;
  LossCounts verdict;
  const auto judge = [&](const Disks& disks, const std::string& what) {
    CHECK_NO_VIOLATION(what, Judge(subject, disks, &verdict));
  };
  ForSome(blocks * blocks, 7, [&](uint64_t pair) {
    const uint64_t from = pair / blocks;
    const uint64_t to = pair % blocks;
    if (from == to) return;
    const std::string what = "blocks " + std::to_string(from) + " and " + std::to_string(to);
    Disks disks = Misdirected(subject, from, to);
    judge(disks, what + ", misdirected");
    disks[0]->WriteSectors(from * kBlockBytes, subject.whole[0]->ReadSectors(to * kBlockBytes));
    if (from < to) judge(disks, what + ", swapped");
  });
  for (uint64_t block = 0; block < blocks; ++block) {
    Disks disks = CopyOf(subject.whole);
    disks[0]->WriteSectors(block * kBlockBytes, subject.half[0]->ReadSectors(block * kBlockBytes));
    judge(disks, "block " + std::to_string(block) + ", as before");
  }
  Print("blocks", verdict);
  CHECK(verdict.corrupt_keys > 0);
}

CASE("damage: sectors of zeros and of random bytes are reported") {
  const ExtentSize small(kSmallExtent);
  const Subject subject = MakeSubject(1, settings().seed + 2);
  LossCounts verdict;
  ForSome(kUsedBytes / kSectorBytes * 2, 2, [&](uint64_t number) {
    std::vector<uint8_t> sector(kSectorBytes, 0);
    const std::string noise = MakeValue(number, kSectorBytes);
    if (number % 2 == 1) sector.assign(noise.begin(), noise.end());
    Disks disks = CopyOf(subject.whole);
    disks[0]->WriteSectors(number / 2 * kSectorBytes, sector);
    CHECK_NO_VIOLATION("sector " + std::to_string(number / 2), Judge(subject, disks, &verdict));
  });
  Print("sectors", verdict);
  CHECK(verdict.corrupt_keys > 0);
}

SLOW_CASE("damage: bad blocks anywhere cost few tries, and no power loss meanwhile makes things worse (D42, D43)") {
  const ExtentSize small(kSmallExtent);
  const Subject subject = MakeSubject(1, settings().seed + 3, 16);
  const uint64_t blocks = (kUsedBytes + kSmallExtent) / kBlockBytes;
  BadBlockCounts counts;
  ForSome(blocks * 12, 13, [&](uint64_t number) {
    const uint64_t block = number / 12;
    const BlockSpan bad{block, block + (number % 2 == 0 ? 1 : 3)};
    const BadBlockCase one{bad, static_cast<Finder>(number % 3), number % 12 >= 6};
    const std::string what = "blocks " + std::to_string(bad.from) + " to " + std::to_string(bad.to) + ", finder " +
                             std::to_string(number % 3) + (one.has_callers ? ", with callers" : "");
    CHECK_NO_VIOLATION(what, JudgeBadBlocks(subject, one, &counts));
  });
  std::printf("     %" PRIu64 " stores, %" PRIu64 " images, %" PRIu64 " corrupt keys, %" PRIu64
              " records moved, %" PRIu64 " stores without a bad block in the end\n",
              counts.stores, counts.images, counts.corrupt_keys, counts.records_moved, counts.replaced);
  CHECK(counts.corrupt_keys > 0 && counts.puts > 0 && counts.records_moved > 0);
  CHECK(counts.replaced > counts.stores / 4);
}

CASE("damage: the watermark or a damage report reveals a volume restored from an old copy (D18)") {
  const ExtentSize small(kSmallExtent);
  for (uint64_t seed = settings().seed; seed < settings().seed + 4; ++seed) {
    const Subject single = MakeSubject(1, seed);
    CHECK_NO_VIOLATION("", JudgeOldVolume(single));
    const Subject pair = MakeSubject(2, seed);
    for (size_t volume = 0; volume < 2; ++volume) {
      Disks disks = CopyOf(pair.whole);
      disks[volume] = std::make_shared<SimDisk>(*pair.half[volume]);
      const auto mixed = MakeFixture(pair.script, disks);
      REQUIRE(mixed->Open().ok());
      const bool reported = mixed->report.unknown_losses > 0 || mixed->report.corrupt_keys > 0;
      if (!reported) CHECK(mixed->report.recovered_watermark < pair.watermark);
    }
  }
}

CASE("damage: a truncated volume is refused and left unchanged") {
  const ExtentSize small(kSmallExtent);
  const Subject subject = MakeSubject(1, settings().seed);
  const uint64_t bytes = subject.whole[0]->bytes();
  for (uint64_t left = bytes / 8; left < bytes; left += bytes / 8) {
    auto shorter = std::make_shared<SimDisk>(left);
    const std::vector<uint8_t> content = subject.whole[0]->ReadSectors(0, left);
    shorter->WriteSectors(0, content);
    const auto fixture = MakeFixture(subject.script, {shorter});
    const StatusCode code = fixture->Open().code();
    CHECK(code == StatusCode::kForeign || code == StatusCode::kCorrupt);
    const std::vector<uint8_t> after = fixture->disk()->ReadSectors(0, left);
    CHECK(after == content);
  }
}

}  // namespace
}  // namespace plogdb::test
