// Lists and counts of the keys of a replica that may have a value (D33).
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "include/key_span.h"

namespace plogdb {

// The rank of a key is the top 28 bits of the hash of its name. It is the same in every namespace.
inline constexpr uint32_t kRanks = 1u << 28;

struct NameQuery {
  std::string_view prefix;         // with the prefix of the namespace, and at least the character of the database
  uint32_t from = 0;               // a rank
  size_t limit = 1;                // keys with equal ranks can exceed it
  std::span<const uint8_t> slots;  // one byte per hash slot, 0 = not wanted; empty = all are wanted
};

struct NameFacts {
  uint32_t rank = 0;
  // By its records, the key has a value of this kind before that second. 0: only a read can tell.
  uint32_t live_until = 0;
  uint32_t kind = 0;
};

struct NamePage {
  KeyList keys;  // by rising rank
  std::vector<NameFacts> facts;
  uint32_t next = kRanks;  // the page has all wanted keys below this rank
};

// The names from `low` up to `high`, without `high` itself. Both begin with the prefix of one namespace.
struct NameRangeQuery {
  std::string_view low;
  std::string_view high;
  bool reverse = false;
  size_t limit = 1;
  std::span<const uint8_t> slots;  // as in NameQuery
};

struct NameRange {
  KeyList keys;                    // in the order of the query
  std::vector<NameFacts> facts;    // without ranks
  std::vector<uint64_t> versions;  // 0: only a read can tell
  // If the range has a rest: its `low`, or in reverse its `high`.
  std::optional<std::string> rest;
};

struct SlotTally {
  uint32_t keys = 0;
  uint32_t hash_sum = 0;
  uint32_t unnamed = 0;  // doubtful keys that NameTally::doubtful lacks
};

struct NameTally {
  std::vector<uint32_t> slots;  // those with keys, rising
  std::vector<SlotTally> tallies;
  KeyList doubtful;
};

}  // namespace plogdb
