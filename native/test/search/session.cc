// Records a session, and compares the open store with the oracle.
#include "test/search/session.h"

#include <algorithm>
#include <map>
#include <utility>

#include "format/format.h"
#include "test/search/store_probe.h"

namespace plogdb::test {
namespace {

// Returns the digests of all buckets, or nothing if the store has none.
std::vector<uint64_t> DigestsOf(const Store& store) {
  std::vector<uint64_t> digests(kDigestBuckets);
  if (!store.Digests(0, digests).ok()) digests.clear();
  return digests;
}

class SessionRecorder {
 public:
  SessionRecorder(const Script& script, const Disks& disks, Oracle* oracle)
      : script_(script),
        oracle_(oracle),
        fixture_(MakeFixture(script, disks)),
        recorder_(fixture_->factory.get(), &recording_) {
    fixture_->options.device_factory = &recorder_;
    base_ = oracle->batches();
    known_ = {base_, base_, std::make_shared<std::vector<size_t>>(script.keys.size(), base_)};
    for (size_t i = 0; i < script.keys.size(); ++i) key_numbers_[script.keys[i]] = i;
  }

  Session Run() {
    if (!fixture_->Open().ok()) Fail("cannot open");
    Note();
    for (size_t i = 0; i < script_.actions.size() && session_.failure.empty(); ++i) {
      if (i > 0 && i == script_.explore_from) session_.explore_from = session_.before.size();
      Do(script_.actions[i]);
    }
    if (session_.failure.empty()) {
      UpdateOracle();
      Match();
    }
    session_.end = known_;
    session_.calls = recording_.Take();
    fixture_->Close();
    return std::move(session_);
  }

 private:
  void Fail(const std::string& why) {
    if (session_.failure.empty()) session_.failure = "while open: " + why;
  }

  // Assigns the present progress to all calls recorded since the last call of Note.
  void Note() {
    session_.before.resize(recording_.size(), known_);
    fixture_->Drain();
    known_.watermark = fixture_->store->Watermark();
    for (const auto& [token, status] : fixture_->ended) {
      const bool allowed = status == StatusCode::kOk || (status == StatusCode::kDiskFull && script_.may_fill_up);
      if (!allowed) Fail("a batch ended with " + std::string(StatusCodeName(status)));
      // A rejected batch completes early, so it says nothing about earlier ones.
      if (status == StatusCode::kOk) known_.acknowledged = std::max(known_.acknowledged, base_ + token);
    }
    if (fixture_->ended.size() != noted_) NoteByKey();
  }

  void NoteByKey() {
    noted_ = fixture_->ended.size();
    auto by_key = std::make_shared<std::vector<size_t>>(*known_.by_key);
    for (const auto& [token, status] : fixture_->ended) {
      if (token > submitted_.size() || status != StatusCode::kOk) continue;
      for (const PutSpec& op : *submitted_[token - 1]) {
        size_t& newest = (*by_key)[key_numbers_.at(op.key)];
        newest = std::max<size_t>(newest, base_ + token);
      }
    }
    known_.by_key = std::move(by_key);
  }

  void Step(uint64_t count) {
    for (; count > 0; --count) {
      const bool worked = fixture_->store->Step(nullptr);
      Note();
      if (!worked) break;
    }
  }

  void Do(const Action& action) {
    switch (action.kind) {
      case ActionKind::kSubmit:
        submitted_.push_back(&action.batch);
        fixture_->Submit(action.batch);
        ++known_.submitted;
        break;
      case ActionKind::kStep:
        return Step(action.count);
      case ActionKind::kStepAll:
        return Step(UINT64_MAX);
      case ActionKind::kAdvance:
        fixture_->clock_us += action.count;
        break;
      case ActionKind::kReopen:
        return Reopen();
      case ActionKind::kMerge: {
        MergeOptions options = fixture_->options.merge;
        options.paused = action.count == 0;
        options.bytes_per_second = action.count;
        return fixture_->store->SetMerge(options);
      }
      case ActionKind::kScrub: {
        ScrubOptions options;
        options.bytes_per_second = action.count;
        return fixture_->store->SetScrub(options);
      }
    }
  }

  void Reopen() {
    fixture_->store->Close();
    Note();
    UpdateOracle();
    oracle_->ForgetHeaderUpdates();
    const std::vector<uint64_t> digests = DigestsOf(*fixture_->store);
    if (!fixture_->Open().ok()) return Fail("cannot open again");
    noted_ = 0;
    Note();
    Match();
    if (DigestsOf(*fixture_->store) != digests) Fail("other digests after opening again (D20)");
  }

  // Iteration in steps must visit the same keys as a single one.
  void Iterate() {
    using Seen = std::map<std::string, uint64_t>;
    const auto visit = [](void* context, std::span<const uint8_t> key, uint64_t position, std::span<const uint8_t>) {
      (*static_cast<Seen*>(context))[std::string(AsText(key))] += position + 1;
    };
    Seen at_once;
    (void)fixture_->store->Iterate(0, kIterationEnd, SIZE_MAX, visit, &at_once);
    Seen by_part;
    uint64_t cursor = 0;
    for (size_t calls = 0; cursor != kIterationEnd && calls <= at_once.size() + 1; ++calls) {
      cursor = fixture_->store->Iterate(cursor, kIterationEnd, 3, visit, &by_part);
    }
    if (cursor != kIterationEnd || by_part != at_once) Fail("iteration shows other keys");
  }

  // A rejected batch changes nothing (D12).
  void UpdateOracle() {
    for (size_t i = 0; i < submitted_.size(); ++i) {
      const auto ended = fixture_->ended.find(i + 1);
      if (ended == fixture_->ended.end()) Fail("a batch never ended");
      const bool done = ended != fixture_->ended.end() && ended->second == StatusCode::kOk;
      oracle_->Apply(done ? *submitted_[i] : std::vector<PutSpec>{});
    }
    submitted_.clear();
    base_ = oracle_->batches();
    known_.acknowledged = known_.submitted;
  }

  void Match() {
    const StoreStats stats = fixture_->Stats();
    session_.extents_freed += stats.extents_freed;
    session_.records_copied += stats.merge_records_copied;
    session_.records_filling += stats.merge_records_filling;
    std::string why = StoreProbe::Check(*fixture_->store);
    if (!why.empty()) return Fail(why);
    if (MatchAll(script_, *oracle_, fixture_.get(), known_, false, &why) == SIZE_MAX) Fail(why);
    Iterate();
  }

  const Script& script_;
  Oracle* const oracle_;
  std::unique_ptr<Fixture> fixture_;
  Recording recording_;
  RecorderDeviceFactory recorder_;
  Session session_;
  Progress known_;
  std::map<std::string, size_t> key_numbers_;
  size_t noted_ = 0;  // completed batches that Note has processed
  size_t base_ = 0;   // batches of the oracle at the latest opening
  std::vector<const std::vector<PutSpec>*> submitted_;
};

}  // namespace

Disks CopyOf(const Disks& disks) {
  Disks copy;
  for (const auto& disk : disks) copy.push_back(std::make_shared<SimDisk>(*disk));
  return copy;
}

std::unique_ptr<Fixture> MakeFixture(const Script& script, const Disks& disks) {
  auto fixture = std::make_unique<Fixture>(script.volumes, script.volume_bytes());
  fixture->options.cache_bytes = script.cache_bytes;
  fixture->options.echoes = script.echoes;
  fixture->options.hides_superseded = script.echoes;  // a node has both
  fixture->options.large_value_bytes = script.large_value_bytes;
  fixture->options.merge.bytes_per_second = uint64_t{1} << 30;
  fixture->options.merge.operations_per_second = 1'000'000;
  fixture->factory->set_wants_zero_fill(script.zero_fill);
  for (size_t i = 0; i < disks.size(); ++i) {
    fixture->factory->Put(fixture->options.volumes[i].path, std::make_shared<SimDisk>(*disks[i]));
  }
  return fixture;
}

Session RecordSession(const Script& script, const Disks& disks, Oracle* oracle) {
  return SessionRecorder(script, disks, oracle).Run();
}

size_t MatchAll(const Script& script, const Oracle& oracle, Fixture* fixture, const Progress& progress, bool recovered,
                std::string* why) {
  std::vector<std::vector<std::string>> together(script.whole_batches ? script.volumes : script.keys.size());
  for (size_t i = 0; i < script.keys.size(); ++i) {
    const size_t volume = VolumeOfKey(KeyHash(AsBytes(script.keys[i])), script.volumes);
    together[script.whole_batches ? volume : i].push_back(script.keys[i]);
  }
  size_t lowest = SIZE_MAX;
  for (size_t i = 0; i < together.size(); ++i) {
    const std::vector<std::string>& keys = together[i];
    if (keys.empty()) continue;
    std::string reason;
    const bool by_key = !script.whole_batches && progress.by_key != nullptr;
    const size_t acknowledged = by_key ? (*progress.by_key)[i] : progress.acknowledged;
    const auto at = oracle.Match(fixture, acknowledged, progress.submitted, keys, recovered, &reason);
    if (!at) {
      *why = "no state from " + std::to_string(acknowledged) + " to " + std::to_string(progress.submitted) + " fits; " +
             reason;
      return SIZE_MAX;
    }
    lowest = std::min(lowest, *at);
  }
  return lowest;
}

}  // namespace plogdb::test
