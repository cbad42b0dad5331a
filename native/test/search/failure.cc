// Runs a scenario against the oracle, and tolerates only the effects of the injected fault.
#include "test/search/failure.h"

#include <memory>
#include <vector>

#include "test/search/corruption.h"
#include "test/search/session.h"
#include "test/search/store_probe.h"

namespace plogdb::test {
namespace {

// Runs one scenario. It ends early if the store cannot be opened.
class FailureScenario {
 public:
  FailureScenario(const Script& script, Fault* fault)
      : script_(script), fixture_(MakeFixture(script, {})), faulty_(fixture_->factory.get(), fault), fault_(fault) {
    fixture_->options.device_factory = &faulty_;
    fault_->clock_us = &fixture_->clock_us;
  }
  ~FailureScenario() { fault_->clock_us = nullptr; }

  // Returns the violation, or nothing.
  std::string Run(uint64_t seed) {
    const size_t half = script_.actions.size() / 2;
    if (OpenAndCheck()) {
      for (size_t i = 0; i < script_.actions.size() && why_.empty(); ++i) {
        if (i == half && !CloseAndOpen()) break;
        Do(script_.actions[i]);
      }
      if (fixture_->store != nullptr && !failed_) End();
    }
    return why_.empty() ? Recover(seed) : why_;
  }

 private:
  bool is_outage() const { return fault_->kind == FaultKind::kOutage; }
  // It may cost nothing but time (D44).
  bool is_short_outage() const { return is_outage() && !fault_->lasting; }

  bool OpenAndCheck() {
    const uint64_t before = fault_->hits;
    const Status status = fixture_->Open();
    oracle_.ForgetHeaderUpdates();
    // A read error can appear as damage. Unknown losses are not checked until the fault has ended.
    damage_reported_ |= status.ok() && (fixture_->report.corrupt_keys > 0 || fixture_->report.unknown_losses > 0);
    if (damage_reported_ && is_outage()) why_ = "an outage is taken for damage";
    const bool fault = fault_->hits > before && !is_short_outage();
    if (!status.ok() && !fault) why_ = "cannot open without a fault: " + status.message();
    const StatusCode code = status.code();
    const bool proper = status.ok() || code == StatusCode::kIoError ||
                        (!is_outage() && (code == StatusCode::kDiskFull || code == StatusCode::kCorrupt));
    if (!proper) why_ = std::string("opening ends with ") + StatusCodeName(code);
    return status.ok() && why_.empty();
  }

  bool CloseAndOpen() {
    End();
    fixture_->Close();
    return why_.empty() && !failed_ && OpenAndCheck();
  }

  void Do(const Action& action) {
    if (action.kind == ActionKind::kAdvance) fixture_->clock_us += action.count;
    if (action.kind == ActionKind::kSubmit) {
      submitted_.push_back(&action.batch);
      fixture_->Submit(action.batch);
    }
    if (action.kind == ActionKind::kStep) {
      for (uint64_t i = 0; i < action.count; ++i) fixture_->store->Step(nullptr);
    }
    if (action.kind == ActionKind::kStepAll) ReadAll();
  }

  // Every read returns the correct value or corrupt (D16).
  void ReadAll() {
    fixture_->StepAll();
    for (const std::string& key : script_.keys) {
      const LoadedKey loaded = fixture_->Load(key);
      for (uint32_t i = 0; i < loaded.slots; ++i) {
        std::string value;
        const StatusCode status = fixture_->ReadValue(key, loaded.slot[i].position, &value);
        if (status == StatusCode::kCorrupt && fault_->kind == FaultKind::kRead) continue;
        if (status == StatusCode::kFailed && is_outage() && fault_->lasting) continue;
        if (status != StatusCode::kOk) why_ = "a read ends with " + std::string(StatusCodeName(status));
      }
    }
  }

  // Passes acknowledged batches to the oracle. After the first failure, there must be none (D8).
  void End() {
    fixture_->StepAll();
    bool failed = false;
    for (size_t i = 0; i < submitted_.size(); ++i) {
      const auto ended = fixture_->ended.find(i + 1);
      if (ended == fixture_->ended.end()) {
        why_ = "a batch never ended";
        return;
      }
      oracle_.Apply(*submitted_[i]);
      if (damage_reported_ && ended->second == StatusCode::kDiskFull)
        continue;  // unreadable extents are not reused, so space can run out
      const bool done = ended->second == StatusCode::kOk;
      if (done && failed) why_ = "something was acknowledged after a failure";
      if (!done && ended->second != StatusCode::kFailed) why_ = StatusCodeName(ended->second);
      failed |= !done;
      if (!failed) acknowledged_ = oracle_.batches();
    }
    submitted_.clear();
    const StoreState state = fixture_->Stats().state;
    if (failed && state == StoreState::kOpen) why_ = "the store has not failed, although batches have";
    if (state != StoreState::kOpen && is_short_outage()) why_ = "a short outage has made the store fail";
    failed_ |= failed;
    std::string why;
    const Progress known{acknowledged_, acknowledged_, nullptr};
    const bool same = MatchAll(script_, oracle_, fixture_.get(), known, false, &why) != SIZE_MAX;
    const StoreStats stats = fixture_->Stats();
    if (is_outage() && stats.bad_blocks + stats.corrupt_keys > 0) why_ = "an outage is taken for damage";
    if (is_outage() && fault_->lasting) failed_ |= stats.state == StoreState::kFailed;
    if (!same && !failed_ && !damage_reported_ && fault_->kind != FaultKind::kRead) why_ = "while open: " + why;
  }

  // Simulates a power loss, removes the fault and checks the store.
  std::string Recover(uint64_t seed) {
    const uint64_t hits = fault_->hits;
    fault_->nth = 0;
    fixture_->Crash(seed);
    const Status status = fixture_->Open();
    if (!status.ok()) return "cannot open afterwards: " + status.message();
    std::string why = StoreProbe::Check(*fixture_->store);
    if (!why.empty()) return why;
    // The store reported unreadable data earlier. Later writes are then not checked, because they depend on these data.
    if (hits > 0 && damage_reported_) return "";
    const Progress progress{oracle_.batches(), acknowledged_, nullptr};
    if (MatchAll(script_, oracle_, fixture_.get(), progress, true, &why) == SIZE_MAX) return "afterwards: " + why;
    if (fixture_->report.unknown_losses + fixture_->report.corrupt_keys > 0) return "afterwards damage is reported";
    if (fixture_->Put("after", 1, 1, "x") != StatusCode::kOk) return "afterwards it cannot be written";
    return "";
  }

  const Script& script_;
  std::unique_ptr<Fixture> fixture_;
  FaultyFactory faulty_;
  Fault* const fault_;
  Oracle oracle_;
  std::vector<const std::vector<PutSpec>*> submitted_;
  size_t acknowledged_ = 0;
  bool damage_reported_ = false;
  bool failed_ = false;
  std::string why_;
};

}  // namespace

Script MakeScenario(uint64_t number, uint64_t seed) {
  const Load load = number % 2 == 0 ? Load::kTwoVolumes : Load::kSmall;
  Script script = MakeRandomScript(load, kSmallExtent, 0, seed + number);
  script.cache_bytes = 0;
  std::erase_if(script.actions, [](const Action& action) { return action.kind == ActionKind::kReopen; });
  script.actions.push_back({ActionKind::kStepAll, 0, {}});
  return script;
}

std::string RunScenario(const Script& script, Fault* fault, uint64_t seed) {
  return FailureScenario(script, fault).Run(seed);
}

}  // namespace plogdb::test
