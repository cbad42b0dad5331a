// Reads the ballots of a replica's headers, and compares the records of one key.
#include "index/votes.h"

#include <cstring>

namespace plogdb {
namespace {

constexpr size_t kEntryHashOffset = 40;
constexpr size_t kBaseHashOffset = 48;
constexpr size_t kLossBytes = 3;

// A ballot is its round, one byte for the replica, and the incarnation.
struct BallotLayout {
  size_t promised;
  size_t accepted;
  size_t round_bytes;
  size_t incarnation_bytes;
};
constexpr uint8_t kFirstHeaderFormat = 1;
constexpr BallotLayout kFirstBallots = {8, 24, 7, 8};
constexpr BallotLayout kDeadlineBallots = {12, 25, 5, 7};

uint64_t NumberAt(std::span<const uint8_t, kHeaderBytes> header, size_t at, size_t bytes) {
  uint64_t number = 0;
  std::memcpy(&number, &header[at], sizeof(number));
  return bytes == sizeof(number) ? number : number & ((uint64_t{1} << (8 * bytes)) - 1);
}

Votes::Ballot BallotAt(std::span<const uint8_t, kHeaderBytes> header, const BallotLayout& layout, size_t at) {
  const uint64_t round = NumberAt(header, at, layout.round_bytes);
  if (round == 0) return {};
  const size_t replica_at = at + layout.round_bytes;
  return {round, header[replica_at], NumberAt(header, replica_at + 1, layout.incarnation_bytes)};
}

const char* StepBackAtPosition(const Votes& held, const Votes& next) {
  if (held.chosen) return next.chosen && next.entry_hash == held.entry_hash ? nullptr : "a chosen entry";
  if (next.chosen) return nullptr;
  if (next.promised < held.promised) return "a promise";
  if (next.accepted < held.accepted) return "a vote";
  if (next.accepted == held.accepted && next.entry_hash != held.entry_hash) return "a vote";
  return next.base_hash == held.base_hash ? nullptr : "a chosen entry";
}

}  // namespace

Votes VotesOf(std::span<const uint8_t, kHeaderBytes> header) {
  const uint8_t format = header[kHeaderFormatOffset];
  if (header[0] == 0 || (format != kFirstHeaderFormat && format != kDeadlineFormat)) return {};
  const BallotLayout& ballots = format == kDeadlineFormat ? kDeadlineBallots : kFirstBallots;
  return {.known = true,
          .chosen = (header[kFlagsOffset] & kChosenFlag) != 0,
          .learner = (header[kFlagsOffset] & kLearnerFlag) != 0,
          .loss = static_cast<uint32_t>(NumberAt(header, kLossOffset, kLossBytes)),
          .entry_hash = NumberAt(header, kEntryHashOffset, sizeof(uint64_t)),
          .base_hash = NumberAt(header, kBaseHashOffset, sizeof(uint64_t)),
          .promised = BallotAt(header, ballots, ballots.promised),
          .accepted = BallotAt(header, ballots, ballots.accepted)};
}

const char* StepBack(const Votes& held, uint64_t top, const Votes& next, uint64_t position) {
  if (position > top || !held.known) return nullptr;
  // Nobody counts the votes of a learner, or those from before a loss (P30, P31).
  if (held.learner || held.loss < next.loss) return nullptr;
  if (position == top) return StepBackAtPosition(held, next);
  // The chosen entry below an undecided position may be written again. The record above it stays.
  const bool is_base = !held.chosen && position + 1 == top && next.chosen && next.entry_hash == held.base_hash;
  return is_base ? nullptr : "a higher position";
}

bool Confirms(std::span<const uint8_t, kHeaderBytes> update, std::span<const uint8_t, kHeaderBytes> header) {
  return (update[kFlagsOffset] & kChosenFlag) != 0 &&
         NumberAt(update, kEntryHashOffset, sizeof(uint64_t)) == NumberAt(header, kEntryHashOffset, sizeof(uint64_t));
}

}  // namespace plogdb
