// What a replica has promised, accepted or stored as chosen, as the header of a key's highest record states it, and the
// rule that no later record takes any of it back (D40). src/codec/record.ts defines the header.
#pragma once

#include <compare>
#include <cstdint>
#include <span>

#include "include/store.h"

namespace plogdb {

struct Votes {
  struct Ballot {
    uint64_t round = 0;  // 0 = no ballot
    uint8_t replica = 0;
    uint64_t incarnation = 0;

    auto operator<=>(const Ballot&) const = default;
  };

  // False if the header is not a replica's: the key has no record, or it is damaged, or is a note of the node.
  bool known = false;
  bool chosen = false;
  bool learner = false;
  uint32_t loss = 0;
  uint64_t entry_hash = 0;
  uint64_t base_hash = 0;
  Ballot promised;
  Ballot accepted;
};

Votes VotesOf(std::span<const uint8_t, kHeaderBytes> header);

// Returns what a record with the votes `next` at `position` would take back of the record at `top`, or null.
const char* StepBack(const Votes& held, uint64_t top, const Votes& next, uint64_t position);

// True if `update` only declares the entry of the record chosen.
bool Confirms(std::span<const uint8_t, kHeaderBytes> update, std::span<const uint8_t, kHeaderBytes> header);

}  // namespace plogdb
