// Unit tests of checksums, formats, extents (D10, D12) and the simulated disk.
#include <algorithm>
#include <array>
#include <cstring>
#include <numeric>
#include <string>
#include <utility>
#include <vector>

#include "base/crc32c.h"
#include "base/mutant.h"
#include "format/format.h"
#include "format/run_builder.h"
#include "format/run_parser.h"
#include "index/slot_counts.h"
#include "space/extent_map.h"
#include "test/fixture.h"
#include "test/harness.h"
#include "write/run_keys.h"

namespace plogdb::test {
namespace {

CASE("hash slots: match known ones, and only a hash tag counts") {
  CHECK(SlotOfKey("123456789") == 0x31c3 % kHashSlots);
  CHECK(SlotOfKey("foo") == 12'182 && SlotOfKey("") == 0);
  CHECK(SlotOfKey("{user1000}.following") == SlotOfKey("user1000"));
  CHECK(SlotOfKey("foo{}{bar}") != SlotOfKey("bar") && SlotOfKey("foo{{bar}}zap") == SlotOfKey("{bar"));
}

CASE("run keys: a small run after a large one uses few slots, and holds only its own keys") {
  const std::vector<std::string> names = MakeKeys(10'000);
  RunKeys keys;
  for (const size_t count : {size_t{10'000}, size_t{3}, size_t{500}}) {
    keys.Clear(count);
    CHECK(keys.used_slots() <= std::max<size_t>(16, 4 * count));
    for (size_t i = 0; i < count; ++i) keys.Add(names[i], KeyHash(AsBytes(names[i])), {.lowest_retained = i});
    size_t visited = 0;
    keys.ForEach([&visited](KeyState*) { ++visited; });
    CHECK(visited == count);
    for (size_t i = 0; i < names.size(); ++i) {
      const KeyState* state = keys.Find(names[i], KeyHash(AsBytes(names[i])));
      REQUIRE(i < count ? state != nullptr && state->lowest_retained == i : state == nullptr);
    }
  }
}

CASE("run keys: more keys than reserved keep their states") {
  const std::vector<std::string> names = MakeKeys(300);
  RunKeys keys;
  keys.Clear(1);
  for (size_t i = 0; i < names.size(); ++i) keys.Add(names[i], KeyHash(AsBytes(names[i])), {.lowest_retained = i});
  size_t visited = 0;
  keys.ForEach([&visited](KeyState*) { ++visited; });
  CHECK(visited == names.size());
  for (size_t i = 0; i < names.size(); ++i) {
    const KeyState* state = keys.Find(names[i], KeyHash(AsBytes(names[i])));
    REQUIRE(state != nullptr && state->lowest_retained == i);
  }
}

CASE("slot counts: keep databases apart, and ignore the prefix of a group's namespace") {
  SlotCounts counts;
  counts.Add("ufoo", 1);
  counts.Add(std::string_view("\xff\x03ufoo", 6), 1);
  counts.Add(
      "\x01"
      "foo",
      1);
  counts.Add("ufoo", -1);
  std::array<uint32_t, kHashSlots> live;
  for (const auto& [database, keys] : {std::pair<char, uint32_t>{'u', 1}, {'\x01', 1}, {'\x02', 0}}) {
    counts.Copy(static_cast<uint8_t>(database), live);
    CHECK(live[SlotOfKey("foo")] == keys && std::accumulate(live.begin(), live.end(), 0u) == keys);
  }
}

CASE("slot counts: count a page in the slot that its key names") {
  SlotCounts counts;
  counts.Add("p\x2f\x96{tag}", 1);
  std::array<uint32_t, kHashSlots> live;
  counts.Copy('p', live);
  CHECK(live[0x2f96] == 1);
}

CASE("crc32c: matches known results, and both versions agree for every length and split") {
  CHECK(Crc32c(AsBytes("123456789")) == 0xe3069283);
  const std::string zeros(32, '\0');
  CHECK(Crc32c(AsBytes(zeros)) == 0x8a9136aa);
  const std::string text = MakeValue(1, 12'500);
  for (size_t length = 0; length < text.size(); length += length < 300 ? 1 : 61) {
    const auto bytes = AsBytes(text).first(length);
    CHECK(Crc32c(bytes) == Crc32cExtendPortable(0, bytes));
    CHECK(Crc32cExtend(Crc32c(bytes.first(length / 3)), bytes.subspan(length / 3)) == Crc32c(bytes));
  }
}

CASE("geometry: an extent has a 64th of the volume, from 1 to 64 MiB, and superblocks are far apart") {
  CHECK(MakeGeometry(uint64_t{8} << 20).extent_bytes == uint64_t{1} << 20);
  CHECK(MakeGeometry(uint64_t{1} << 30).extent_bytes == uint64_t{16} << 20);
  CHECK(MakeGeometry(uint64_t{1} << 40).extent_bytes == uint64_t{64} << 20);
  const Geometry geometry = MakeGeometry((uint64_t{8} << 20) + 12345);
  CHECK(geometry.volume_bytes == uint64_t{8} << 20);
  for (size_t copy = 1; copy < kSuperCopies; ++copy) {
    CHECK(geometry.super_offset(copy) > geometry.super_offset(copy - 1));
  }
}

CASE("block: any flipped bit is detected, and so is a wrong store, address or volume") {
  AlignedBuffer buffer(kBlockBytes);
  const auto block = buffer.first(kBlockBytes);
  std::memset(block.data(), 7, block.size());
  StoreId id{};
  id[3] = 9;
  BlockHeader header{};
  header.magic = kBlockMagic;
  header.version = kFormatVersion;
  header.payload_bytes = 100;
  header.block_id = 12;
  header.generation = 10;
  header.store_id = id;
  header.block = 77;
  header.volume = 1;
  std::memcpy(block.data(), &header, sizeof(header));
  SealBlock(block);
  CHECK(ReadBlockHeader(block, {id, 1}, 77).has_value());
  CHECK(!ReadBlockHeader(block, {id, 1}, 78));
  CHECK(!ReadBlockHeader(block, {id, 0}, 77));
  CHECK(!ReadBlockHeader(block, {{}, 1}, 77));
  for (size_t at = 0; at < kBlockBytes; ++at) {
    block[at] ^= static_cast<uint8_t>(1u << (at % 8));
    CHECK(!ReadBlockHeader(block, {id, 1}, 77));
    block[at] ^= static_cast<uint8_t>(1u << (at % 8));
  }
}

CASE("directory: is read back unchanged, and refused with missing or additional bytes") {
  std::vector<uint8_t> bytes;
  AppendDirectoryEntry({{.lsn = 5, .position = 8, .lowest_retained = 7}, RecordKind::kPut, 3, "alpha"}, &bytes);
  AppendDirectoryEntry({{.lsn = uint64_t{1} << 52}, RecordKind::kDrop, 0, "b"}, &bytes);
  const auto entries = ParseDirectory(bytes, 2);
  REQUIRE(entries && entries->size() == 2);
  CHECK((*entries)[0].key == "alpha" && (*entries)[0].lowest_retained == 7 && (*entries)[0].erased_below == 3);
  CHECK((*entries)[1].kind == RecordKind::kDrop && (*entries)[1].lsn == uint64_t{1} << 52);
  CHECK(!ParseDirectory(bytes, 1) && !ParseDirectory(bytes, 3));
  std::vector<uint8_t> absurd;
  AppendDirectoryEntry({{.lsn = kMaxLsn + 1, .position = 8, .lowest_retained = 7}, RecordKind::kPut, 0, "c"}, &absurd);
  CHECK(!ParseDirectory(absurd, 1));
  for (size_t cut = 0; cut < bytes.size(); ++cut) CHECK(!ParseDirectory(std::span(bytes).first(cut), 2));
}

EncodedRecordHead HeadOf(Record record, std::string_view key, std::string_view value) {
  record.key = key;
  record.value_bytes = static_cast<uint32_t>(value.size());
  record.payload_crc = PayloadCrc(AsBytes(key), AsBytes(value));
  return EncodeRecordHead(record);
}

CASE("run: is parsed back unchanged, with values across several blocks") {
  RunBuilder builder;
  RunTicket ticket{100, 7, 6, false, 0, {RunReference{90, 3, 2}}};
  const std::string big = MakeValue(3, 10'000);
  const uint64_t stream = RunHeadBytes(1) + 2 * RecordHeadBytes({}, false) + 3 + big.size() + 2;
  builder.Begin(RunHead{}, ticket, {}, stream, 2, 50);
  const auto append = [&](uint64_t lsn, const std::string& key, const std::string& value) {
    return builder.Append(HeadOf({{.lsn = lsn}}, key, value), AsBytes(key), AsBytes(value));
  };
  const RecordPlace first = append(7, "abc", big);
  const RecordPlace second = append(8, "de", "");
  const auto bytes = builder.Finish({}, 100);
  CHECK(first.block == 50 && second.block == 52 && builder.blocks() == 3);
  std::vector<uint8_t> payload;
  for (uint32_t i = 0; i < 3; ++i) {
    const auto header = ReadBlockHeader(bytes.subspan(i * kBlockBytes, kBlockBytes), {}, 50 + i);
    REQUIRE(header.has_value());
    CHECK(header->block_id == 100 + i && header->follow == 2 - i);
    const auto part = bytes.subspan(i * kBlockBytes + sizeof(BlockHeader), header->payload_bytes);
    payload.insert(payload.end(), part.begin(), part.end());
  }
  const auto view = ParseRunHead(payload, 1);
  REQUIRE(view && view->head.stream_bytes == payload.size() && view->newest_runs[0].first_id == 90);
  const auto record = ParseRecord(payload, view->records_at);
  REQUIRE(record && !record->corrupt && AsText(record->content) == big);
  CHECK(!ParseRecord(payload, record->end())->corrupt);
  payload[view->records_at + 500] ^= 1;
  CHECK(ParseRecord(payload, view->records_at)->corrupt);
}

CASE("extents: used, read and kept ones are never freed, and reserved space is sufficient (D10, D12)") {
  const Geometry geometry = MakeGeometry(uint64_t{8} << 20);
  ExtentMap map(geometry);
  const uint32_t extent = map.ChooseNext();
  map.Open(extent);
  const uint32_t block = geometry.first_data_block(extent);
  map.AddLive(block, TallyOf(0, 0, 100));
  map.Seal(extent);
  CHECK(StatsOf(map).extents_freed == 0);
  map.PinForRead(block);
  map.ReleaseLive(block, TallyOf(0, 0, 100));
  CHECK(StatsOf(map).extents_freed == 0);
  map.UnpinForRead(block);
  CHECK(StatsOf(map).extents_freed == 1);
  uint64_t accepted = 0;
  const SpaceNeed need{10, 10, 100, 0, 1, SpaceClass::kOrdinary};
  CHECK(!map.Reserve(need));  // without an open or next extent, nothing can be written
  CHECK(map.ChooseNext() != kNoExtent);
  while (map.Reserve(need)) ++accepted;
  CHECK(accepted > 0 && accepted * 10 <= uint64_t{geometry.extents() - kReservedExtents} * geometry.data_blocks());
  SpaceNeed deletion = need;
  deletion.space_class = SpaceClass::kDeletions;
  CHECK(map.Reserve(deletion));
}

// Tombstones have no value. A value length would count in the extent's counters, so the parser refuses it.
CASE("record: a tombstone with a value is refused") {
  for (const size_t value_bytes : {size_t{0}, size_t{5}}) {
    const std::string value(value_bytes, 'v');
    const EncodedRecordHead head = HeadOf({{.lsn = 3}, RecordKind::kDrop}, "key", value);
    std::vector<uint8_t> stream(head.view().begin(), head.view().end());
    for (const char byte : "key" + value) stream.push_back(static_cast<uint8_t>(byte));
    CHECK(ParseRecord(stream, 0).has_value() == (value_bytes == 0));
  }
}

CASE("simulated disk: a power loss keeps flushed data and tears other writes by sectors") {
  SimDisk disk(1 << 20);
  std::vector<uint8_t> data(kBlockBytes, 1);
  CHECK(disk.Write(0, data).ok() && disk.Flush().ok());
  std::fill(data.begin(), data.end(), uint8_t{2});
  bool torn = false;
  for (uint64_t seed = 0; seed < 40; ++seed) {
    SimDisk copy(disk);
    CHECK(copy.Write(0, data).ok());
    SimRandom random(seed);
    copy.LosePower(&random);
    std::vector<uint8_t> found(kBlockBytes);
    CHECK(copy.Read(0, found).ok());
    const auto twos = std::count(found.begin(), found.end(), 2);
    CHECK(twos % kSectorBytes == 0);
    torn |= twos > 0 && twos < kBlockBytes;
  }
  CHECK(torn);
}

}  // namespace
}  // namespace plogdb::test
