// Builds stores with a history, and checks them after damage.
#include "test/search/corruption.h"

#include <cstring>
#include <memory>
#include <vector>

#include "base/assert.h"
#include "format/summary.h"
#include "test/search/store_probe.h"

namespace plogdb::test {
namespace {

Disks DisksOf(Fixture* fixture) {
  Disks disks;
  for (size_t i = 0; i < fixture->options.volumes.size(); ++i) {
    disks.push_back(std::make_shared<SimDisk>(*fixture->disk(i)));
  }
  return disks;
}

}  // namespace

Subject MakeSubject(size_t volumes, uint64_t seed, uint64_t extents) {
  Subject subject;
  subject.script.extents = extents;
  subject.script.volumes = volumes;
  subject.script.extent_bytes = kSmallExtent;
  SimRandom random(seed);
  subject.script.keys = MakeKeys(24);
  std::vector<uint64_t> position(subject.script.keys.size(), 0);
  const auto fixture = MakeFixture(subject.script, {});
  PLOGDB_ASSERT(fixture->Open().ok(), "a fresh store opens");
  while (fixture->Stats().bytes_written < volumes * kUsedBytes * 9 / 10) {
    const size_t k = random.Below(subject.script.keys.size());
    const bool drop = random.Chance(8);
    position[k] = drop ? 0 : position[k] + 1;
    const OpKind kind = drop ? OpKind::kDrop : OpKind::kPut;
    PutSpec op{kind, subject.script.keys[k], position[k], position[k], random.Next(), ""};
    if (!drop) op.value = MakeValue(random.Next(), random.Below(random.Chance(25) ? 9'000 : 1'500));
    if (!drop && random.Chance(50)) --op.lowest_retained;
    const StatusCode done = fixture->Run({op});
    PLOGDB_ASSERT(done == StatusCode::kOk, "the store has free space");
    subject.oracle.Apply({op});
    if (!subject.half.empty() || fixture->Stats().bytes_written < volumes * kUsedBytes / 2) continue;
    fixture->Idle();
    subject.half = DisksOf(fixture.get());
    subject.half_watermark = fixture->store->Watermark();
  }
  subject.watermark = fixture->store->Watermark();
  fixture->store->Close();
  subject.whole = DisksOf(fixture.get());
  return subject;
}

Subject WithoutSummaries(Subject subject) {
  subject.whole = CopyOf(subject.whole);
  const std::vector<uint8_t> zeros(kBlockBytes);
  for (const auto& disk : subject.whole) {
    for (uint64_t offset = 0; offset < disk->bytes(); offset += kBlockBytes) {
      uint32_t magic = 0;
      std::memcpy(&magic, disk->ReadSectors(offset).data(), sizeof(magic));
      if (magic == kSummaryMagic) disk->WriteSectors(offset, zeros);
    }
  }
  return subject;
}

std::string Judge(const Subject& subject, const Disks& disks, LossCounts* verdict) {
  const auto fixture = MakeFixture(subject.script, disks);
  ++verdict->stores;
  for (int opening = 0; opening < 2; ++opening) {
    if (opening == 1) fixture->options.cache_bytes = 1 << 20;
    fixture->options.on_loss = OnLoss::kRefuse;
    Status status = fixture->Open();
    const bool is_refused = opening == 0 && status.code() == StatusCode::kLostWrites;
    if (is_refused) {
      fixture->options.on_loss = OnLoss::kAccept;
      status = fixture->Open();
    }
    if (!status.ok()) return "cannot open: " + status.message();
    if (opening == 0 && is_refused != (fixture->report.unknown_losses > 0)) {
      return is_refused ? "a refusal without a loss" : "it opens with a loss that nobody has accepted";
    }
    std::string why = StoreProbe::Check(*fixture->store);
    if (!why.empty()) return why;
    if (opening == 1) fixture->LoadCache();
    uint64_t corrupt = 0;
    why = subject.oracle.FindUnreported(fixture.get(), subject.script.keys, &corrupt);
    if (!why.empty()) return "opening " + std::to_string(opening) + ", a loss was not reported: " + why;
    if (opening == 1) continue;
    verdict->corrupt_keys += corrupt;
    verdict->unknown += fixture->report.unknown_losses > 0 ? 1 : 0;
    verdict->right += corrupt + fixture->report.unknown_losses == 0 ? 1 : 0;
  }
  return "";
}

Disks Flipped(const Subject& subject, uint64_t byte) {
  Disks disks = CopyOf(subject.whole);
  disks[0]->FlipBits(byte, static_cast<uint8_t>(1u << (byte * 7 % 8)));
  return disks;
}

Disks Misdirected(const Subject& subject, uint64_t from, uint64_t to) {
  Disks disks = CopyOf(subject.whole);
  disks[0]->WriteSectors(to * kBlockBytes, subject.whole[0]->ReadSectors(from * kBlockBytes));
  return disks;
}

Disks WithoutEnd(const Disks& disks, size_t volume, uint64_t block) {
  Disks copies = CopyOf(disks);
  SimDisk& disk = *copies[volume];
  const auto id_of = [&disk](uint64_t number) {
    BlockHeader header;
    std::memcpy(&header, disk.ReadSectors(number * kBlockBytes).data(), sizeof(header));
    return header.magic == kBlockMagic || header.magic == kSummaryMagic ? header.block_id : 0;
  };
  const uint64_t first_id = id_of(block);
  const std::vector<uint8_t> zeros(kBlockBytes);
  for (uint64_t number = 0; first_id != 0 && number < disk.bytes() / kBlockBytes; ++number) {
    if (id_of(number) >= first_id) disk.WriteSectors(number * kBlockBytes, zeros);
  }
  return copies;
}

std::string JudgeOldVolume(const Subject& subject) {
  const auto old = MakeFixture(subject.script, subject.half);
  // Repeated openings must not raise the watermark, because they add no durable records.
  for (uint64_t opening = 1; opening <= 3; ++opening) {
    if (!old->Open().ok()) return "cannot open";
    if (old->report.recovered_watermark < subject.half_watermark) return "the old copy itself is damaged";
    if (old->report.recovered_watermark >= subject.watermark) {
      return "opening " + std::to_string(opening) + ": the watermark does not reveal the old copy";
    }
    old->Crash(opening);
  }
  return "";
}

}  // namespace plogdb::test
