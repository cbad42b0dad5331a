// A workload is a sequence of sessions of one store. Each session records a script and checks its crash images, and the
// next one continues from one of them. Random choices never depend on results of checks, so a single image can be
// replayed alone.
#include "test/search/crash.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "format/format.h"
#include "test/search/image.h"
#include "test/search/session.h"
#include "test/search/store_probe.h"
#include "write/writer.h"

namespace plogdb::test {
namespace {

// Sets how early the next run is composed: as soon as any batch is waiting, or as in production.
class ComposedAhead {
 public:
  explicit ComposedAhead(bool soon) { g_ahead_bytes = soon ? 1 : kMaxRunBytes; }
  ~ComposedAhead() { g_ahead_bytes = kMaxRunBytes; }
};

// Makes merge's copies wait for padding that they can fill. Otherwise small stores write them at once.
class CopiesFill {
 public:
  CopiesFill() { g_max_copied_bytes = 0; }
  ~CopiesFill() { g_max_copied_bytes = kMaxCopiedBytes; }
};

uint64_t Mix(uint64_t a, uint64_t b) {
  const uint64_t words[2] = {a, b};
  return KeyHash({reinterpret_cast<const uint8_t*>(words), sizeof(words)});
}

class Explorer {
 public:
  Explorer(uint64_t seed, const CrashOptions& options) : seed_(seed), options_(options) {}

  // Explores the scripts in order, each from an image of the one before.
  CrashOutcome Explore(const std::vector<Script>& scripts) {
    for (size_t i = 0; i < scripts.front().volumes; ++i) {
      disks_.push_back(std::make_shared<SimDisk>(scripts.front().volume_bytes()));
    }
    for (const Script& script : scripts) {
      script_ = &script;
      session_ = RecordSession(script, disks_, &oracle_);
      outcome_.extents_freed += session_.extents_freed;
      outcome_.records_copied += session_.records_copied;
      outcome_.records_filling += session_.records_filling;
      if (!session_.failure.empty()) Fail(session_.failure);
      if (outcome_.violations.empty()) TryAllImages();
      if (&script != &scripts.back() && outcome_.violations.empty()) ContinueFromImage();
    }
    return std::move(outcome_);
  }

 private:
  void TryAllImages();
  void TryEpoch(const Playback& playback, const Progress& progress);
  void TryImage(const Disks& disks, const Progress& progress);
  void TryOpenings(const Playback& playback, const ImagePlan& plan, const Progress& progress, size_t most);
  void TryKilled(const Playback& playback, const Progress& progress, size_t most);
  void TryCutsOf(const std::vector<RecordedCall>& opening, Playback playback, const Progress& progress, size_t most);
  std::vector<RecordedCall> RecordOpening(const Disks& disks);
  void Judge(const Disks& disks, const Progress& progress);
  bool OpenAndMatch(Fixture* fixture, const Progress& progress, const char* when);
  void WriteAfterRecovery(Fixture* fixture, SimRandom* random);
  void ContinueFromImage();
  void Fail(const std::string& why) { outcome_.violations.push_back("image " + std::to_string(image_) + ": " + why); }

  const uint64_t seed_;
  const CrashOptions& options_;
  const Script* script_ = nullptr;
  Disks disks_;
  Oracle oracle_;
  Session session_;
  uint64_t image_ = 0;  // number of the present image, counted over all sessions
  std::string after_;   // value written after recovery
  CrashOutcome outcome_;
};

void Explorer::TryAllImages() {
  Playback playback(disks_);
  for (size_t i = 0; i <= session_.calls.size() && outcome_.violations.empty(); ++i) {
    const bool end = i == session_.calls.size();
    // Just before a flush returns, the most writes are unflushed and none of them is acknowledged.
    const bool explored = end || session_.calls[i].kind == RecordedKind::kFlush;
    if (explored && i >= session_.explore_from) TryEpoch(playback, end ? session_.end : session_.before[i]);
    if (!end) playback.Play(session_.calls[i]);
  }
}

void Explorer::TryEpoch(const Playback& playback, const Progress& progress) {
  ++outcome_.epochs;
  SimRandom random(Mix(seed_, outcome_.epochs));
  const auto plans = MakePlans(playback.pending().size(), options_.images_per_epoch, true, &random);
  for (const ImagePlan& plan : plans) {
    if (outcome_.violations.empty()) TryImage(playback.Image(plan), progress);
  }
  // Includes one level of nesting: crashes of the opening that follows a crash or a killed process.
  const size_t most = std::max<size_t>(2, options_.images_per_epoch / 4);
  TryOpenings(playback, plans[random.Below(plans.size())], progress, most / 2);
  TryKilled(playback, progress, most - most / 2);
}

void Explorer::TryImage(const Disks& disks, const Progress& progress) {
  ++image_;
  if (options_.image != nullptr) *options_.image = image_;
  if (!outcome_.violations.empty() || (options_.only_image && *options_.only_image != image_)) return;
  ++outcome_.images;
  Judge(disks, progress);
}

std::vector<RecordedCall> Explorer::RecordOpening(const Disks& disks) {
  const auto fixture = MakeFixture(*script_, disks);
  Recording recording;
  RecorderDeviceFactory recorder(fixture->factory.get(), &recording);
  fixture->options.device_factory = &recorder;
  const bool opened = fixture->Open().ok();
  std::vector<RecordedCall> calls = recording.Take();
  fixture->Close();
  if (!opened && !options_.only_image) Fail("cannot open to record the opening");
  return calls;
}

// Simulates a power loss, and another one during the next opening.
void Explorer::TryOpenings(const Playback& playback, const ImagePlan& plan, const Progress& progress, size_t most) {
  if (most == 0 || !outcome_.violations.empty()) return;
  const Disks image = playback.Image(plan);
  TryCutsOf(RecordOpening(image), Playback(image), progress, most);
}

// Simulates a killed process, and a power loss during the next opening. Unflushed writes can still be in the device's
// cache.
void Explorer::TryKilled(const Playback& playback, const Progress& progress, size_t most) {
  if (most == 0 || !outcome_.violations.empty()) return;
  TryCutsOf(RecordOpening(playback.EverythingWritten()), playback, progress, most);
}

void Explorer::TryCutsOf(const std::vector<RecordedCall>& opening, Playback playback, const Progress& progress,
                         size_t most) {
  std::vector<Disks> images;
  SimRandom random(Mix(seed_, ~image_));
  for (const RecordedCall& call : opening) {
    playback.Play(call);
    for (const ImagePlan& plan : MakePlans(playback.pending().size(), 6, false, &random)) {
      images.push_back(playback.Image(plan));
    }
  }
  for (size_t i = 0; i < most && i < images.size(); ++i) {
    std::swap(images[i], images[i + random.Below(images.size() - i)]);
    const uint64_t before = outcome_.images;
    TryImage(images[i], progress);
    outcome_.nested_images += outcome_.images - before;
  }
}

bool Explorer::OpenAndMatch(Fixture* fixture, const Progress& progress, const char* when) {
  const auto fail = [&](const std::string& why) {
    Fail(std::string(when) + ": " + why);
    return false;
  };
  const Status status = fixture->Open();
  if (!status.ok()) return fail(status.message());
  if (fixture->report.recovered_watermark < progress.watermark) return fail("the watermark is below a reported one");
  if (fixture->report.unknown_losses > 0) return fail("a loss where nothing was lost");
  if (fixture->report.had_stale_reach) return fail("a run was written before the reach covered it");
  if (fixture->report.corrupt_keys > 0) return fail("a corrupt key, although nothing was damaged");
  std::string why = StoreProbe::Check(*fixture->store);
  if (!why.empty()) return fail(why);
  if (image_ % 3 == 0) fixture->LoadCache();
  if (MatchAll(*script_, oracle_, fixture, progress, true, &why) == SIZE_MAX) return fail(why);
  return true;
}

// Checks that a recovered store accepts writes, and that they leave other keys unchanged.
void Explorer::WriteAfterRecovery(Fixture* fixture, SimRandom* random) {
  after_ = MakeValue(random->Next(), random->Below(script_->extent_bytes / (random->Chance(80) ? 100 : 5)));
  const StatusCode status = fixture->Put("after", 1, 0, after_);
  if (status != StatusCode::kOk) after_.clear();
  if (status != StatusCode::kOk && !(status == StatusCode::kDiskFull && script_->may_fill_up)) {
    Fail(std::string("a put after recovery ends with ") + StatusCodeName(status));
  }
}

void Explorer::Judge(const Disks& disks, const Progress& progress) {
  SimRandom random(Mix(seed_, image_));
  const auto fixture = MakeFixture(*script_, disks);
  if (!OpenAndMatch(fixture.get(), progress, "first opening")) return;
  outcome_.dropped_runs += fixture->report.dropped_runs;
  const std::string first = Dump(fixture.get(), script_->keys);
  const bool writes = image_ % 2 == 0;
  after_.clear();
  if (writes) WriteAfterRecovery(fixture.get(), &random);
  if (!outcome_.violations.empty()) return;
  const uint64_t watermark = fixture->store->Watermark();
  fixture->Crash(random.Next());
  if (!OpenAndMatch(fixture.get(), progress, writes ? "opening after a write" : "second opening")) return;
  if (fixture->report.recovered_watermark < watermark) return Fail("the watermark is lower at the second opening");
  if (Dump(fixture.get(), script_->keys) != first) return Fail("the second opening shows another state");
  if (!after_.empty() && !fixture->Holds("after", 1, after_)) Fail("the value written after recovery is lost");
}

// Selects an image from the second half for the next session.
void Explorer::ContinueFromImage() {
  SimRandom random(Mix(seed_, 0x90));
  const size_t cut = session_.calls.size() / 2 + random.Below(session_.calls.size() / 2);
  Playback playback(disks_);
  for (size_t i = 0; i < cut; ++i) playback.Play(session_.calls[i]);
  const auto plans = MakePlans(playback.pending().size(), 8, false, &random);
  const auto fixture = MakeFixture(*script_, playback.Image(plans[random.Below(plans.size())]));
  const Progress progress = session_.before[cut];
  if (!OpenAndMatch(fixture.get(), progress, "opening for the next session")) return;
  std::string why;
  const size_t at = MatchAll(*script_, oracle_, fixture.get(), progress, true, &why);
  oracle_.Rewind(at, fixture.get());
  fixture->Crash(random.Next());
  for (size_t i = 0; i < disks_.size(); ++i) disks_[i] = fixture->disk(i);
}

// With `passing`, most batches with a value count as large, and small batches overtake them (D14).
std::vector<Script> RandomScripts(Load load, uint64_t extent_bytes, bool passing, uint64_t seed) {
  std::vector<Script> scripts = {MakeRandomScript(load, extent_bytes, 0, seed)};
  if (passing) {
    scripts[0].large_value_bytes = 600;
    scripts[0].whole_batches = false;
  }
  // With one volume and atomic batches, a single number describes the content of an image, so a second session can
  // continue from it.
  const bool again = load == Load::kSmall && scripts[0].whole_batches;
  if (again) scripts.push_back(MakeRandomScript(load, extent_bytes, 100, Mix(seed, 2)));
  return scripts;
}

}  // namespace

void CrashCounts::Add(const CrashCounts& other) {
  images += other.images;
  nested_images += other.nested_images;
  epochs += other.epochs;
  extents_freed += other.extents_freed;
  dropped_runs += other.dropped_runs;
  records_copied += other.records_copied;
  records_filling += other.records_filling;
}

void CrashOutcome::Add(const CrashOutcome& other) {
  CrashCounts::Add(other);
  violations.insert(violations.end(), other.violations.begin(), other.violations.end());
}

CrashOutcome ExploreLoad(Load load, bool passing, uint64_t seed, const CrashOptions& options) {
  constexpr uint64_t kExtent = 128 << 10;
  const ExtentSize extents(kExtent);
  return Explorer(seed, options).Explore(RandomScripts(load, kExtent, passing, seed));
}

CrashOutcome ExploreFilling(bool composes_ahead, uint64_t seed, const CrashOptions& options) {
  const ComposedAhead ahead(composes_ahead);
  const CopiesFill filling;
  return ExploreLoad(Load::kFilling, false, seed, options);
}

CrashOutcome ExploreWorkload(uint64_t workload, const CrashOptions& options) {
  const ShortReach short_reach(workload % 3 == 0);
  if (workload < kSequences) {
    const Script script = MakeSequence(workload, options.seed);
    const ExtentSize extents(script.extent_bytes);
    return Explorer(Mix(options.seed, workload), options).Explore({script});
  }
  const uint64_t number = workload - kSequences;
  // One workload in 64 fills padding. It replaces a kind of workload that the remainders 12, 28 and 44 also run.
  if (number % 64 == 60) return ExploreFilling(number / 64 % 2 == 1, Mix(options.seed, workload), options);
  const Load load = number % 32 == 31 ? Load::kUsedOnce : kRandomLoads[number % std::size(kRandomLoads)];
  // Some workloads use extents of the real minimum size.
  const uint64_t extent_bytes = number % 16 < 4 && number / 16 % 4 == 3 ? kMinExtentBytes : 128 << 10;
  const ExtentSize extents(extent_bytes);
  const ComposedAhead ahead(number / 4 % 2 == 1);
  const uint64_t seed = Mix(options.seed, workload);
  return Explorer(seed, options).Explore(RandomScripts(load, extent_bytes, number / 8 % 2 == 1, seed));
}

CrashOutcome ExploreImages(uint64_t images, uint64_t first, uint64_t stride, const CrashOptions& options,
                           uint64_t* workload) {
  CrashOutcome sum;
  for (*workload = first; sum.images < images && sum.violations.size() < 10; *workload += stride) {
    CrashOutcome one = ExploreWorkload(*workload, options);
    for (std::string& violation : one.violations) {
      violation = "workload " + std::to_string(*workload) + ", " + violation;
    }
    sum.Add(one);
  }
  return sum;
}

bool JudgePutBehindDeletion() {
  const ComposedAhead ahead(true);
  Fixture fixture;
  if (!fixture.Open().ok() || fixture.Put("key", 5, 5, "old") != StatusCode::kOk) return false;
  fixture.Submit({{OpKind::kDrop, "key"}});
  (void)fixture.store->Step(nullptr);  // written, not flushed
  fixture.Submit({{OpKind::kPut, "key", 1, 1, 1, "new"}});
  fixture.StepAll();
  fixture.Crash(1);
  if (!fixture.Open().ok()) return false;
  const LoadedKey loaded = fixture.Load("key");
  return loaded.slots == 1 && loaded.slot[0].position == 1;
}

size_t ImagesPerEpoch(uint64_t images) { return std::clamp<size_t>(images / 5'000, 8, 1'100); }

}  // namespace plogdb::test
