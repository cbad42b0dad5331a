// Generates scripts. Positions follow D5 as in a correct caller: no put goes below a decided record.
#include "test/search/script.h"

#include <algorithm>
#include <utility>

#include "format/record.h"

namespace plogdb::test {
namespace {

constexpr uint64_t kSequenceExtent = 128 << 10;

struct Reached {
  uint64_t position = 0;
  uint64_t decided = 0;
};

// Writes a script and tracks the positions of its keys.
class Author {
 public:
  Author(Script* script, uint64_t reached, uint64_t seed) : script_(script), first_{reached, 0}, random_(seed) {}

  SimRandom& random() { return random_; }

  void AddKeys(const std::string& prefix, size_t count) {
    for (size_t i = 0; i < count; ++i) script_->keys.push_back(prefix + std::to_string(i));
    reached_.resize(script_->keys.size(), first_);
  }
  void Do(ActionKind kind, uint64_t count) { script_->actions.push_back({kind, count, {}}); }
  void Submit(std::vector<PutSpec> batch) {
    uint64_t bytes = 0;
    for (const PutSpec& op : batch) bytes += RecordBound(op.key.size(), op.value.size());
    if (bytes > script_->extent_bytes / 8) script_->whole_batches = false;
    script_->actions.push_back({ActionKind::kSubmit, 0, std::move(batch)});
  }

  // A put at the next position, which can retain the record below.
  PutSpec Next(size_t key, bool retains_below, size_t bytes) {
    Reached& reached = reached_[key];
    ++reached.position;
    return PutAt(key, reached.position - (retains_below ? 1 : 0), bytes);
  }
  PutSpec Replace(size_t key, size_t bytes) {
    if (reached_[key].position == first_.position) return Next(key, false, bytes);
    return PutAt(key, reached_[key].position - (random_.Chance(50) ? 1 : 0), bytes);
  }
  // A put at position 0, as from callers that do not use positions.
  PutSpec Plain(size_t key, size_t bytes) {
    return {OpKind::kPut, script_->keys[key], 0, 0, random_.Next(), MakeValue(random_.Next(), bytes)};
  }
  PutSpec UpdateHeader(size_t key, bool decided) {
    Reached& reached = reached_[key];
    if (decided) reached.decided = reached.position;
    return {OpKind::kUpdateHeader,          script_->keys[key], reached.position,
            decided ? reached.position : 0, random_.Next(),     ""};
  }
  // Half of the deletions name a position.
  PutSpec Drop(size_t key) {
    const uint64_t position = std::exchange(reached_[key], first_).position;
    if (random_.Chance(50)) return {OpKind::kDrop, script_->keys[key]};
    return {OpKind::kDropThrough, script_->keys[key], position + random_.Below(2)};
  }
  // A deletion of the positions below the newest one, as if it had been decided before that was written (D41).
  PutSpec LateDrop(size_t key) {
    return {OpKind::kDropThrough, script_->keys[key], std::max<uint64_t>(reached_[key].position, 1) - 1};
  }

 private:
  PutSpec PutAt(size_t key, uint64_t lowest_retained, size_t bytes) {
    const Reached& reached = reached_[key];
    lowest_retained = std::max(lowest_retained, reached.decided);
    const uint64_t header = random_.Next();
    return {
        OpKind::kPut, script_->keys[key], reached.position, lowest_retained, header, MakeValue(random_.Next(), bytes)};
  }

  Script* const script_;
  const Reached first_;
  SimRandom random_;
  std::vector<Reached> reached_;
};

// The ten operations of systematic sequences. All use the first key, so that they interact. The batch of operation 4
// also writes all other keys.
void Operate(Author* author, Script* script, uint64_t operation) {
  switch (operation) {
    case 0:
      return author->Submit({author->Next(0, false, 100)});
    case 1:
      return author->Submit({author->Next(0, true, 200)});
    case 2:
      return author->Submit({author->Replace(0, 300)});
    case 3:
      return author->Submit({author->Next(0, true, 10'000)});
    case 4: {
      std::vector<PutSpec> batch;
      for (size_t key = 0; key < script->keys.size(); ++key) batch.push_back(author->Next(key, key % 2 == 0, 700));
      return author->Submit(std::move(batch));
    }
    case 5:
      return author->Submit({author->UpdateHeader(0, true)});
    case 6:
      return author->Submit({author->Drop(0)});
    case 7:
      return author->Submit({author->Next(0, false, script->extent_bytes / 4)});
    case 8:
      return author->Do(ActionKind::kAdvance, 100'000);
    case 9:
      return author->Do(ActionKind::kReopen, 0);
  }
}

size_t ValueBytes(SimRandom* random, const Script& script) {
  const uint64_t extent = script.extent_bytes;
  const uint64_t kind = random->Below(10);
  if (script.load == Load::kReuse) {
    return kind < 3 ? random->Below(extent / 350) : extent / 10 + random->Below(extent / 7);
  }
  if (kind == 0) return 0;
  if (kind < 7) return random->Below(300);
  return random->Below(kind < 9 ? 6'000 : std::min(extent / 6, uint64_t{20'000}));
}

PutSpec RandomOp(Author* author, const Script& script, size_t key) {
  SimRandom& random = author->random();
  const size_t bytes = ValueBytes(&random, script);
  if (key + 1 == script.keys.size()) return random.Chance(15) ? author->Drop(key) : author->Plain(key, bytes);
  const uint64_t kind = random.Below(22);
  if (kind == 0) return author->Drop(key);
  if (kind >= 20) return author->LateDrop(key);
  if (kind < 4) return author->UpdateHeader(key, random.Chance(60));
  if (kind < 14) return author->Next(key, random.Chance(70), bytes);
  return author->Replace(key, bytes);
}

std::vector<PutSpec> RandomBatch(Author* author, const Script& script) {
  SimRandom& random = author->random();
  const bool reuse = script.load == Load::kReuse;
  std::vector<PutSpec> batch;
  const uint64_t count = 1 + random.Below(reuse ? 2 : 5);
  for (uint64_t i = 0; i < count; ++i) {
    // For extent reuse: one key is written rarely, so its extent stays in use for long.
    batch.push_back(RandomOp(author, script, random.Below(reuse && random.Chance(95) ? 3 : script.keys.size())));
  }
  return batch;
}

void Pause(Author* author) {
  SimRandom& random = author->random();
  author->Do(ActionKind::kStep, random.Below(4));
  if (random.Chance(15)) author->Do(ActionKind::kAdvance, 600'000);  // two of them make an end mark due
  if (random.Chance(3)) author->Do(ActionKind::kReopen, 0);
}

// Fills the store to 60 to 90 % with values of one or two blocks, then overwrites and deletes at random.
void WriteNearlyFull(Author* author, Script* script) {
  SimRandom& random = author->random();
  const uint64_t usable = script->volumes * 4 * script->extent_bytes;
  const size_t bytes = script->extent_bytes / 128 + random.Below(script->extent_bytes / 43);
  const size_t keys = std::max<size_t>(8, usable * (60 + random.Below(31)) / 100 / (bytes + 150));
  author->AddKeys("k", keys);
  for (size_t key = 0; key < keys;) {
    std::vector<PutSpec> batch;
    for (size_t left = script->extent_bytes / 8 / (bytes + 150); left > 0 && key < keys; --left, ++key) {
      batch.push_back(author->Next(key, false, bytes));
    }
    author->Submit(std::move(batch));
    author->Do(ActionKind::kStep, 2);
  }
  author->Do(ActionKind::kStepAll, 0);
  script->explore_from = script->actions.size();
  for (uint64_t i = 0; i < 60; ++i) {
    std::vector<PutSpec> batch;
    for (uint64_t count = 1 + random.Below(3); count > 0; --count) {
      const size_t key = random.Below(keys);
      const bool drop = random.Chance(12);
      batch.push_back(drop ? author->Drop(key) : author->Next(key, random.Chance(20), random.Below(2 * bytes)));
      if (random.Chance(15)) batch.push_back(author->UpdateHeader(key, true));
      if (random.Chance(10)) batch.push_back(author->LateDrop(key));
    }
    author->Submit(std::move(batch));
    author->Do(ActionKind::kAdvance, random.Below(5'000));
    if (random.Chance(8)) author->Do(ActionKind::kMerge, random.Below(3) * (uint64_t{64} << 20));
    if (random.Chance(8)) author->Do(ActionKind::kScrub, random.Below(2) * (uint64_t{8} << 20));
    Pause(author);
  }
  author->Do(ActionKind::kMerge, uint64_t{1} << 30);
}

// Names that are used once, next to data that never change. The names are long, so their tombstones soon take so much
// space that merge must remove them.
void WriteUsedOnce(Author* author, Script* script) {
  constexpr size_t kLive = 16;
  constexpr size_t kNames = 120;
  SimRandom& random = author->random();
  author->AddKeys("live", kLive);
  author->AddKeys(std::string(script->extent_bytes / 100, 'n'), kNames * script->volumes);
  for (size_t key = 0; key < kLive; ++key) author->Submit({author->Next(key, false, script->extent_bytes / 16)});
  for (size_t key = kLive; key < script->keys.size(); ++key) {
    if (key == script->keys.size() * 3 / 4) script->explore_from = script->actions.size();
    author->Submit({author->Plain(key, random.Below(100))});
    author->Do(ActionKind::kStep, random.Below(4));
    author->Submit({author->Drop(key)});
    Pause(author);
  }
}

// Small records that rarely change, between large ones that soon are obsolete. A batch waits whenever a run is
// composed, so merge's copies join the runs of the caller.
void WriteSmallBetweenLarge(Author* author, Script* script) {
  constexpr size_t kSmall = 80;
  SimRandom& random = author->random();
  author->AddKeys("key", kSmall + 1);
  const auto large = [&] { return author->Next(kSmall, false, random.Below(script->extent_bytes / 10)); };
  for (size_t key = 0; key < kSmall; ++key) {
    author->Submit({author->Next(key, false, random.Below(400)), author->Next(key, true, random.Below(400))});
    if (random.Chance(50)) author->Submit({author->UpdateHeader(key, true)});
    if (key % 4 == 3) author->Do(ActionKind::kStepAll, 0);
  }
  for (size_t i = 0; i < 120; ++i) {
    if (i == 40) script->explore_from = script->actions.size();
    const size_t key = random.Below(kSmall);
    const uint64_t kind = random.Below(4);
    author->Submit({large(), kind == 0   ? author->Drop(key)
                             : kind == 1 ? author->UpdateHeader(key, true)
                                         : author->Next(key, kind == 2, random.Below(400))});
    author->Do(ActionKind::kStep, 1 + random.Below(3));
  }
}

}  // namespace

Script MakeSequence(uint64_t index, uint64_t seed) {
  Script script;
  script.extent_bytes = kSequenceExtent;
  script.cache_bytes = index % 2 == 0 ? 0 : 1 << 20;
  Author author(&script, 0, seed);
  author.AddKeys("key", 6);
  uint64_t length = 0;
  for (uint64_t count = 1; index >= count; count *= kOperations, ++length) index -= count;
  std::vector<uint64_t> operations;
  if (length > 0) author.Do(ActionKind::kStepAll, 0);  // the empty sequence covers the writes of the opening
  for (; operations.size() < length; index /= kOperations) operations.push_back(index % kOperations);
  for (const uint64_t operation : operations) {
    script.explore_from = script.actions.size();
    Operate(&author, &script, operation);
    author.Do(ActionKind::kStepAll, 0);
  }
  return script;
}

Script MakeRandomScript(Load load, uint64_t extent_bytes, uint64_t reached, uint64_t seed) {
  Script script;
  script.load = load;
  script.extent_bytes = extent_bytes;
  Author author(&script, reached, seed);
  SimRandom& random = author.random();
  const bool two = load == Load::kTwoVolumes || (load != Load::kSmall && load != Load::kFilling && random.Chance(40));
  script.volumes = two ? 2 : 1;
  script.cache_bytes = random.Chance(50) ? 0 : 1 << 20;
  script.zero_fill = random.Chance(15);
  script.echoes = SimRandom(~seed).Chance(50);
  script.may_fill_up = load == Load::kReuse || load == Load::kNearlyFull;
  if (load == Load::kNearlyFull) {
    WriteNearlyFull(&author, &script);
  } else if (load == Load::kUsedOnce) {
    WriteUsedOnce(&author, &script);
  } else if (load == Load::kFilling) {
    WriteSmallBetweenLarge(&author, &script);
  } else {
    author.AddKeys("key", load == Load::kReuse ? 5 : 8);
    const uint64_t batches = load == Load::kReuse ? 50 * script.volumes + 10 : 14;
    for (uint64_t i = 0; i < batches; ++i) {
      author.Submit(RandomBatch(&author, script));
      Pause(&author);
    }
  }
  author.Do(ActionKind::kStepAll, 0);
  return script;
}

}  // namespace plogdb::test
