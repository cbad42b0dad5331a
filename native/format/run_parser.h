// Parses what run_builder writes: the stream of a run, its head and its records. Every length is checked, and invalid
// input gives an empty result. Recovery and readers use this parser.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "format/format.h"
#include "format/record.h"

namespace plogdb {

struct RunView {
  RunHead head;
  std::vector<RunReference> newest_runs;
  uint64_t lsns_follow = 0;  // all new LSNs of the opening that wrote the run are above this value
  std::span<const uint8_t> directory;
  uint64_t records_at = 0;  // offset in the stream
};

// `stream` may be incomplete if the run is damaged. The head, the references and the directory must be complete.
std::optional<RunView> ParseRunHead(std::span<const uint8_t> stream, size_t volumes);

// Returns nothing unless `bytes` contains exactly `count` entries. Keys point into `bytes`.
std::optional<std::vector<Record>> ParseDirectory(std::span<const uint8_t> bytes, uint32_t count);

// A record in a stream. It is corrupt if it is incomplete or its checksum is wrong.
struct ParsedRecord : Record {
  std::span<const uint8_t> content;  // the value; empty if incomplete
  uint64_t offset = 0;               // in the stream
  bool whole = false;

  uint64_t end() const { return offset + RecordBytes(*this); }
};

// Returns nothing if head or key are incomplete or invalid.
std::optional<ParsedRecord> ParseRecord(std::span<const uint8_t> stream, uint64_t offset);

}  // namespace plogdb
