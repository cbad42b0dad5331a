// Directories and summaries are counted exactly. The space of echoes follows from the rules of write/echo_queue.cc.
#include "format/extent_fill.h"

#include <algorithm>

#include "format/run_builder.h"

namespace plogdb {
namespace {

constexpr uint64_t kEchoCopies = 2;
constexpr uint64_t kUsualEchoHeadBytes = 11;

// An echo lies within one block, so it also takes its share of the rest that is too short for another one.
uint64_t SpaceOfEchoes(uint64_t content_bytes) {
  const uint64_t per_block = kPayloadBytes / (kUsualEchoHeadBytes + content_bytes);
  return content_bytes == 0 || per_block == 0 ? 0 : kEchoCopies * kPayloadBytes / per_block;
}

}  // namespace

void ExtentFill::Add(const Record& record) {
  const uint32_t entry_bytes = DirectoryEntryBytes(record);
  records += TallyOf(record);
  directory_bytes += entry_bytes;
  largest_record_bytes = std::max(largest_record_bytes, static_cast<uint32_t>(RecordBytes(record)));
  if (record.place.block != last_block_) {
    earlier_echo_bytes_ = echo_bytes();
    last_block_ = record.place.block;
    last_entry_bytes_ = 0;
  }
  last_entry_bytes_ += entry_bytes;
  const bool is_echoed_whole = record.kind == RecordKind::kPut && record.value_bytes == 0;
  if (is_echoed_whole) earlier_echo_bytes_ += SpaceOfEchoes(RecordBytes(record));
}

uint64_t ExtentFill::echo_bytes() const { return earlier_echo_bytes_ + SpaceOfEchoes(last_entry_bytes_); }

}  // namespace plogdb
