// The store of a replica takes no vote back (D40), and a late deletion has no effect (D41). Each case runs with both
// operations in one run, in runs that overlap, and with a restart in between.
#include <array>
#include <string>
#include <vector>

#include "test/fixture.h"
#include "test/harness.h"
#include "write/writer.h"

namespace plogdb::test {
namespace {

struct Vote {
  uint8_t position = 0;
  uint8_t promised = 0;  // rounds; 0 = none
  uint8_t accepted = 0;
  uint8_t entry = 0;  // hashes
  uint8_t base = 0;
  uint8_t flags = 0;
  uint8_t loss = 0;
};

std::array<uint8_t, kHeaderBytes> HeaderOfVote(const Vote& vote) {
  std::array<uint8_t, kHeaderBytes> header{kLiveClass, vote.flags, kDeadlineFormat};
  header[kLossOffset] = vote.loss;
  header[12] = vote.promised;
  header[25] = vote.accepted;
  header[40] = vote.entry;
  header[48] = vote.base;
  return header;
}

uint64_t SubmitVote(Fixture* fixture, const Vote& vote, OpKind kind = OpKind::kPut) {
  const auto header = HeaderOfVote(vote);
  const uint64_t lowest_retained = vote.position - ((vote.flags & kChosenFlag) != 0 ? 0u : 1u);
  const BatchOp op{kind, AsBytes("key"), vote.position, lowest_retained, header, {}};
  CHECK(fixture->store->SubmitBatch({&op, 1}, ++fixture->last_token).ok());
  return fixture->last_token;
}

bool IsHighest(Fixture* fixture, const Vote& vote) {
  const LoadedKey loaded = fixture->Load("key");
  if (loaded.slots == 0) return false;
  const SlotView& top = loaded.slot[loaded.slots - 1];
  return top.position == vote.position && top.header == HeaderOfVote(vote);
}

struct TwoVotes {
  Vote first;
  Vote second;
};

enum class Gap : uint8_t { kSameRun, kOverlappingRuns, kRestart };
constexpr Gap kGaps[] = {Gap::kSameRun, Gap::kOverlappingRuns, Gap::kRestart};

// Writes `first`, and then the batch of `submit_second`. Returns the status of that batch, after a restart.
template <typename Submit>
StatusCode RunBehind(Fixture* fixture, const Vote& first, Gap gap, Submit submit_second) {
  fixture->options.guards_votes = true;
  CHECK(fixture->Open().ok());
  g_ahead_bytes = 1;
  SubmitVote(fixture, first);
  if (gap == Gap::kOverlappingRuns) (void)fixture->store->Step(nullptr);  // written, not flushed
  if (gap == Gap::kRestart) CHECK(fixture->Open().ok());
  const uint64_t token = submit_second();
  fixture->StepAll();
  g_ahead_bytes = kMaxRunBytes;
  const StatusCode status = fixture->ended.at(token);
  CHECK((fixture->Stats().state == StoreState::kFailed) == (status == StatusCode::kFailed));
  CHECK(fixture->Open().ok());
  return status;
}

constexpr Vote kAccepted = {.position = 5, .promised = 3, .accepted = 2, .entry = 7, .base = 6, .flags = kEntryFlag};
constexpr Vote kChosen = {.position = 5, .entry = 7, .flags = kEntryFlag | kChosenFlag};

CASE("votes: a put that would undo a promise, a vote or a chosen entry is not written, and the store fails (D40)") {
  const std::vector<TwoVotes> steps_back = {
      {kAccepted, {5, 2, 2, 7, 6, kEntryFlag}},
      {kAccepted, {5, 4, 0, 0, 6}},
      {kAccepted, {5, 3, 2, 8, 6, kEntryFlag}},
      {kAccepted, {5, 4, 4, 7, 9, kEntryFlag}},
      {kAccepted, {4, 0, 0, 9, 0, kEntryFlag | kChosenFlag}},
      {kAccepted, {1, 9}},
      {kChosen, {5, 9, 9, 7, 6, kEntryFlag}},
      {kChosen, {5, 0, 0, 8, 0, kEntryFlag | kChosenFlag}},
  };
  for (const auto& step : steps_back) {
    for (const Gap gap : kGaps) {
      Fixture fixture;
      CHECK(RunBehind(&fixture, step.first, gap, [&] { return SubmitVote(&fixture, step.second); }) ==
            StatusCode::kFailed);
      CHECK(gap == Gap::kSameRun ? fixture.Load("key").slots == 0 : IsHighest(&fixture, step.first));
    }
  }
}

CASE("votes: higher ballots and positions are written, and so is anything over votes that nobody counts (D40)") {
  const std::vector<TwoVotes> steps = {
      {kAccepted, {5, 4, 2, 7, 6, kEntryFlag}},
      {kAccepted, {5, 4, 4, 8, 6, kEntryFlag}},
      {kAccepted, {5, 0, 0, 8, 0, kEntryFlag | kChosenFlag}},
      {kAccepted, {6, 1, 0, 0, 7}},
      {kAccepted, {5, 0, 0, 0, 0, kLearnerFlag, 1}},
      {{5, 3, 0, 0, 0, kLearnerFlag}, {5, 1}},
      {kChosen, kChosen},
  };
  for (const auto& step : steps) {
    for (const Gap gap : kGaps) {
      Fixture fixture;
      CHECK(RunBehind(&fixture, step.first, gap, [&] { return SubmitVote(&fixture, step.second); }) == StatusCode::kOk);
      CHECK(IsHighest(&fixture, step.second));
    }
  }
}

CASE("votes: a header update about another entry has no effect (D40)") {
  Fixture fixture;
  fixture.options.guards_votes = true;
  REQUIRE(fixture.Open().ok());
  SubmitVote(&fixture, kAccepted);
  SubmitVote(&fixture, {5, 0, 0, 8, 0, kEntryFlag | kChosenFlag}, OpKind::kUpdateHeader);
  fixture.StepAll();
  CHECK(IsHighest(&fixture, kAccepted));
  SubmitVote(&fixture, kChosen, OpKind::kUpdateHeader);
  fixture.StepAll();
  CHECK(IsHighest(&fixture, kChosen));
}

CASE("votes: a deletion that names a position spares a key with a higher record (D41)") {
  for (const uint64_t through : {uint64_t{4}, uint64_t{5}}) {
    for (const Gap gap : kGaps) {
      Fixture fixture;
      const auto drop = [&] { return fixture.Submit({{OpKind::kDropThrough, "key", through}}); };
      CHECK(RunBehind(&fixture, kAccepted, gap, drop) == StatusCode::kOk);
      CHECK(through == 4 ? IsHighest(&fixture, kAccepted) : fixture.Load("key").slots == 0);
    }
  }
}

}  // namespace
}  // namespace plogdb::test
