// Composes a run in memory. The directory and the records form one stream of bytes. That stream is divided among
// consecutive blocks, each with its own header (D2, D3).
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <vector>

#include "base/align.h"
#include "format/format.h"
#include "format/record.h"

namespace plogdb {

// All bytes of a record before its key.
struct EncodedRecordHead {
  std::array<uint8_t, kMaxRecordHeadBytes> bytes;
  size_t size = 0;

  std::span<const uint8_t> view() const { return std::span(bytes).first(size); }
};

size_t RecordHeadBytes(const StoredRecord& record, bool has_erased_below);
EncodedRecordHead EncodeRecordHead(const Record& record);

// A directory lists the records of the preceding run, without header and value. An entry has at most this many bytes.
inline constexpr uint64_t DirectoryEntryBound(size_t key_bytes) { return 1 + 4 * 10 + 3 + key_bytes; }
uint32_t DirectoryEntryBytes(const Record& record);
void AppendDirectoryEntry(const Record& record, std::vector<uint8_t>* out);

// The ids and the store-wide state that are written into a run. The sequencer issues the ticket when the run is
// composed.
struct RunTicket {
  uint64_t first_id = 0;
  uint64_t first_lsn = 0;
  uint64_t watermark = 0;
  bool nothing_new = false;               // no record of this opening was durable yet
  uint64_t lsns_follow = 0;               // all new LSNs of this opening are above this value
  std::vector<RunReference> newest_runs;  // per volume
};

// Not thread-safe.
class RunBuilder {
 public:
  // The caller sets kind, next extent and the directory's fields of `head`; Begin fills in the rest. `stream_bytes`
  // must be exact. `echo_blocks` without a payload follow the stream.
  void Begin(const RunHead& head, const RunTicket& ticket, std::span<const uint8_t> directory, uint64_t stream_bytes,
             uint32_t record_count, uint32_t first_block, uint32_t echo_blocks = 0);

  // Appends a record and returns its place.
  RecordPlace Append(const EncodedRecordHead& head, std::span<const uint8_t> key, std::span<const uint8_t> value);

  // Puts an echo into the padding of one block. Returns false if it does not fit.
  bool Pad(std::span<const uint8_t> echo);

  // Adds the block headers and returns the complete run.
  std::span<const uint8_t> Finish(const VolumePlace& volume, uint64_t generation);

  uint32_t blocks() const { return blocks_; }

 private:
  void Put(std::span<const uint8_t> bytes);

  AlignedBuffer buffer_;
  std::vector<uint16_t> first_record_;
  uint64_t stream_bytes_ = 0;
  uint64_t at_ = 0;      // offset in the stream
  uint64_t padded_ = 0;  // end of the last echo, as if the stream continued
  uint32_t blocks_ = 0;
  uint32_t first_block_ = 0;
  uint64_t first_id_ = 0;
};

}  // namespace plogdb
