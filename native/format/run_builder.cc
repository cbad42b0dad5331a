// The stream is written directly into the blocks, so each byte is copied once.
#include "format/run_builder.h"

#include <algorithm>
#include <cstring>

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/varint.h"

namespace plogdb {

size_t RecordHeadBytes(const StoredRecord& record, bool has_erased_below) {
  return sizeof(RecordHead) + (has_erased_below ? 8 : 0) + TrimmedHeaderBytes(record.header);
}

EncodedRecordHead EncodeRecordHead(const Record& record) {
  PLOGDB_ASSERT(record.position - record.lowest_retained <= 1, "D5");
  EncodedRecordHead out;
  RecordHead head{};
  head.key_bytes = static_cast<uint16_t>(record.key.size());
  head.flags = static_cast<uint8_t>((record.kind == RecordKind::kDrop ? kRecordDrop : 0) |
                                    (record.lowest_retained != record.position ? kRecordRetainsBelow : 0) |
                                    (record.erased_below != 0 ? kRecordErasedBelow : 0));
  head.header_bytes = static_cast<uint8_t>(TrimmedHeaderBytes(record.header));
  head.value_bytes = record.value_bytes;
  head.lsn = record.lsn;
  head.position = record.position;
  out.size = sizeof(head);
  if (record.erased_below != 0) {
    std::memcpy(out.bytes.data() + out.size, &record.erased_below, 8);
    out.size += 8;
  }
  std::memcpy(out.bytes.data() + out.size, record.header.data(), head.header_bytes);
  out.size += head.header_bytes;
  std::memcpy(out.bytes.data(), &head, sizeof(head));
  head.crc = Crc32cExtend(record.payload_crc, out.view().subspan(sizeof(head.crc)));
  std::memcpy(out.bytes.data(), &head.crc, sizeof(head.crc));
  return out;
}

uint32_t DirectoryEntryBytes(const Record& record) {
  return 1 + VarintBytes(record.lsn) + VarintBytes(record.position) + VarintBytes(record.erased_below) +
         VarintBytes(record.key.size()) + static_cast<uint32_t>(record.key.size());
}

void AppendDirectoryEntry(const Record& record, std::vector<uint8_t>* out) {
  // One byte holds the kind and `above`, the distance from the lowest retained position, which is 0 or 1.
  const uint64_t above = record.kind == RecordKind::kPut ? record.position - record.lowest_retained : 0;
  PLOGDB_ASSERT(above <= 1, "D5");
  out->push_back(static_cast<uint8_t>(static_cast<uint64_t>(record.kind) | above << 1));
  AppendVarint(record.lsn, out);
  AppendVarint(record.position, out);
  AppendVarint(record.erased_below, out);
  AppendVarint(record.key.size(), out);
  const auto key = AsBytes(record.key);
  out->insert(out->end(), key.begin(), key.end());
}

void RunBuilder::Begin(const RunHead& head, const RunTicket& ticket, std::span<const uint8_t> directory,
                       uint64_t stream_bytes, uint32_t record_count, uint32_t first_block, uint32_t echo_blocks) {
  stream_bytes_ = stream_bytes;
  blocks_ = BlocksForStream(stream_bytes) + echo_blocks;
  padded_ = stream_bytes;
  first_block_ = first_block;
  first_id_ = ticket.first_id;
  at_ = 0;
  buffer_.Reserve(size_t{blocks_} * kBlockBytes);
  const size_t used = stream_bytes + size_t{BlocksForStream(stream_bytes)} * sizeof(BlockHeader);
  std::memset(buffer_.data() + used, 0, size_t{blocks_} * kBlockBytes - used);
  first_record_.assign(blocks_, kNoRecord);
  RunHead full = head;
  full.record_count = record_count;
  full.directory_bytes = static_cast<uint32_t>(directory.size());
  full.stream_bytes = static_cast<uint32_t>(stream_bytes);
  full.watermark = ticket.watermark;
  if (ticket.nothing_new) full.flags |= kNothingNew;
  full.volume_count = static_cast<uint16_t>(ticket.newest_runs.size());
  Put({reinterpret_cast<const uint8_t*>(&full), sizeof(full)});
  Put({reinterpret_cast<const uint8_t*>(ticket.newest_runs.data()), ticket.newest_runs.size() * sizeof(RunReference)});
  if (ticket.nothing_new) Put({reinterpret_cast<const uint8_t*>(&ticket.lsns_follow), sizeof(ticket.lsns_follow)});
  Put(directory);
}

void RunBuilder::Put(std::span<const uint8_t> bytes) {
  PLOGDB_ASSERT(at_ + bytes.size() <= stream_bytes_, "D3");
  while (!bytes.empty()) {
    const uint64_t block = at_ / kPayloadBytes;
    const uint64_t within = at_ % kPayloadBytes;
    const size_t count = std::min<size_t>(bytes.size(), kPayloadBytes - within);
    std::memcpy(buffer_.data() + block * kBlockBytes + sizeof(BlockHeader) + within, bytes.data(), count);
    bytes = bytes.subspan(count);
    at_ += count;
  }
}

RecordPlace RunBuilder::Append(const EncodedRecordHead& head, std::span<const uint8_t> key,
                               std::span<const uint8_t> value) {
  const uint32_t block = static_cast<uint32_t>(at_ / kPayloadBytes);
  const uint16_t offset = static_cast<uint16_t>(at_ % kPayloadBytes);
  if (first_record_[block] == kNoRecord) first_record_[block] = offset;
  Put(head.view());
  Put(key);
  Put(value);
  return {first_block_ + block, offset};
}

bool RunBuilder::Pad(std::span<const uint8_t> echo) {
  PLOGDB_ASSERT(echo.size() <= kPayloadBytes, "D27");
  const bool fits = padded_ % kPayloadBytes + echo.size() <= kPayloadBytes;
  const uint64_t block = padded_ / kPayloadBytes + (fits ? 0 : 1);
  const uint64_t within = fits ? padded_ % kPayloadBytes : 0;
  if (block >= blocks_) return false;
  std::memcpy(buffer_.data() + block * kBlockBytes + sizeof(BlockHeader) + within, echo.data(), echo.size());
  padded_ = block * kPayloadBytes + within + echo.size();
  return true;
}

std::span<const uint8_t> RunBuilder::Finish(const VolumePlace& volume, uint64_t generation) {
  PLOGDB_ASSERT(at_ == stream_bytes_, "D3");
  uint64_t left = stream_bytes_;
  for (uint32_t i = 0; i < blocks_; ++i) {
    BlockHeader header{};
    header.magic = kBlockMagic;
    header.version = kFormatVersion;
    header.flags = i == 0 ? kFirstOfRun : 0;
    header.payload_bytes = static_cast<uint16_t>(std::min<uint64_t>(left, kPayloadBytes));
    left -= header.payload_bytes;
    header.first_record = first_record_[i];
    header.block_id = first_id_ + i;
    header.generation = generation;
    header.store_id = volume.store_id;
    header.block = first_block_ + i;
    header.volume = static_cast<uint16_t>(volume.number);
    header.follow = blocks_ - i - 1;
    header.index = i;
    const auto block = buffer_.first(size_t{blocks_} * kBlockBytes).subspan(size_t{i} * kBlockBytes, kBlockBytes);
    std::memcpy(block.data(), &header, sizeof(header));
    SealBlock(block);
  }
  return buffer_.first(size_t{blocks_} * kBlockBytes);
}

}  // namespace plogdb
