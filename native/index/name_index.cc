// src/codec/record.ts defines the headers. src/sim/store/memory-names.ts has the same rules for the store in memory.
#include "index/name_index.h"

#include <algorithm>
#include <cstring>
#include <iterator>
#include <utility>

#include "base/assert.h"
#include "include/heap_bytes.h"
#include "index/entry_codec.h"
#include "index/slot_counts.h"

namespace plogdb {
namespace {

constexpr uint8_t kIntentFlag = 16;
constexpr unsigned kKindShift = 5;
constexpr size_t kVersionByteAt = 38;
constexpr size_t kOutlineCodeAt = 39;

constexpr size_t kSpareHashes = 16;  // a leaf grows in such steps
constexpr uint64_t kMostDoubtfulBytes = 256 << 10;
constexpr uint64_t kMapNodeBytes = 144;

// False if the class of the record may be wrong, or if the replica has lost a vote above the record (P31).
bool IsPlain(const Slot& slot) {
  return (slot.header[kFlagsOffset] & kIntentFlag) == 0 && HasVote(slot.header, slot.position);
}

bool IsFlaggedChosen(const Slot& slot) { return (slot.header[kFlagsOffset] & kChosenFlag) != 0; }

std::vector<std::string_view> ViewsOf(const KeyList& keys) {
  std::vector<std::string_view> names(keys.size());
  for (size_t i = 0; i < keys.size(); ++i) names[i] = keys[i];
  return names;
}

// The shortest name above `lower` that is not above `upper`.
std::string Separator(std::string_view lower, std::string_view upper) {
  return {upper.begin(), std::ranges::mismatch(upper, lower).in1 + 1};
}

template <typename Leaves, typename Visit>
void VisitLeaves(const Leaves& leaves, std::string_view prefix, Visit visit) {
  auto named = std::prev(leaves.upper_bound(prefix));
  while (visit(named->second) && ++named != leaves.end() && named->first.starts_with(prefix)) {
  }
}

}  // namespace

Presence PresenceOf(const KeyEntry& entry) {
  if (entry.key.empty() || entry.key[NamespaceBytes(entry.key)] == kPagePrefix) return Presence::kAbsent;
  if (entry.corrupt()) return Presence::kDoubtful;
  if (entry.slots == 0) return Presence::kAbsent;
  const Slot& top = entry.slot[entry.slots - 1];
  if (!IsPlain(top)) return Presence::kDoubtful;
  const bool live = top.header[0] == kLiveClass;
  if (IsFlaggedChosen(top)) return live ? Presence::kLive : Presence::kAbsent;
  const Slot& base = entry.slot[0];
  const bool was_live = base.position + 1 == top.position && IsPlain(base) && base.header[0] == kLiveClass;
  return live && was_live ? Presence::kLive : Presence::kDoubtful;
}

NameFacts FactsOf(const KeyEntry& entry) {
  if (PresenceOf(entry) != Presence::kLive) return {};
  const Slot& top = entry.slot[entry.slots - 1];
  NameFacts facts{0, UINT32_MAX, uint32_t{top.header[kFlagsOffset]} >> kKindShift};
  for (const Slot* slot : {&top, IsFlaggedChosen(top) ? &top : &entry.slot[0]}) {
    const auto& header = slot->header;
    if (header[kHeaderFormatOffset] != kDeadlineFormat || uint32_t{header[kFlagsOffset]} >> kKindShift != facts.kind)
      return {};
    facts.live_until = std::min(facts.live_until, DeadlineOf(header.data()) - 1);  // deadlines are rounded up
  }
  return facts;
}

uint64_t VersionOf(const KeyEntry& entry) {
  if (PresenceOf(entry) != Presence::kLive) return 0;
  const auto& header = entry.slot[entry.slots - 1].header;
  if (header[kHeaderFormatOffset] != kDeadlineFormat || header[kOutlineCodeAt] == 0) return 0;
  uint64_t rest = 0;
  std::memcpy(&rest, &header[kVotesFromOffset], sizeof(rest));
  return rest << 8 | header[kVersionByteAt];
}

void NameIndex::Divide(const KeyList& sample) {
  constexpr size_t kSamplesPerLeaf = kLeafKeys / 2 / kKeysPerSample;
  std::vector<std::string_view> names = ViewsOf(sample);
  std::ranges::sort(names);
  Leaves leaves{{"", Leaf{}}};
  uint64_t bytes = 0;
  for (size_t i = kSamplesPerLeaf; i < names.size(); i += kSamplesPerLeaf)
    bytes += kMapNodeBytes + leaves.try_emplace(leaves.end(), Separator(names[i - 1], names[i]))->first.size();
  const std::lock_guard<std::mutex> lock(mutex_);
  PLOGDB_ASSERT(version_ == 0, "D33");
  leaves_ = std::move(leaves);
  memory_bytes_ += bytes;
}

void NameIndex::Change(std::string_view key, uint64_t hash, Presence before, Presence after) {
  if (before == after) return;
  const std::lock_guard<std::mutex> lock(mutex_);
  SlotTally& tally = TallyOf(key);
  if (before == Presence::kAbsent) {
    Insert(key, ShortHash(hash));
    ++tally.keys;
    tally.hash_sum += static_cast<uint32_t>(hash);
  } else if (after == Presence::kAbsent) {
    Erase(key, ShortHash(hash));
    --tally.keys;
    tally.hash_sum -= static_cast<uint32_t>(hash);
  }
  if (before == Presence::kDoubtful || after == Presence::kDoubtful)
    SetDoubtful(key, after == Presence::kDoubtful, &tally);
}

SlotTally& NameIndex::TallyOf(std::string_view key) {
  const std::string_view database = key.substr(0, NamespaceBytes(key) + 1);
  auto found = tallies_.find(database);
  if (found == tallies_.end()) {
    found = tallies_.try_emplace(std::string(database)).first;
    memory_bytes_ += sizeof(Chunks);
  }
  const uint32_t slot = SlotOfKey(key.substr(database.size()));
  auto& chunk = found->second[slot / kChunkSlots];
  if (chunk == nullptr) {
    chunk = std::make_unique<Chunk>();
    memory_bytes_ += HeapBytes(sizeof(Chunk));
  }
  return (*chunk)[slot % kChunkSlots];
}

void NameIndex::SetDoubtful(std::string_view key, bool doubtful, SlotTally* tally) {
  const uint64_t bytes = kMapNodeBytes + key.size();
  if (doubtful && doubtful_bytes_ + bytes > kMostDoubtfulBytes) {
    ++tally->unnamed;
  } else if (doubtful) {
    doubtful_.emplace(key);
    doubtful_bytes_ += bytes;
  } else if (const auto found = doubtful_.find(key); found != doubtful_.end()) {
    doubtful_.erase(found);
    doubtful_bytes_ -= bytes;
  } else {
    --tally->unnamed;
  }
}

// A vector that doubles its capacity would waste a third of the memory.
void NameIndex::Assign(Leaf* leaf, std::span<const uint32_t> hashes) {
  std::vector<uint32_t> fitted;
  fitted.reserve(hashes.size() + kSpareHashes);
  fitted.assign(hashes.begin(), hashes.end());
  memory_bytes_ += (fitted.capacity() - leaf->hashes.capacity()) * sizeof(uint32_t);
  leaf->hashes = std::move(fitted);
  OnChanged(leaf);
}

void NameIndex::OnChanged(Leaf* leaf) {
  leaf->version = ++version_;
  leaf->was_reached = false;
  order_bytes_ -= std::exchange(leaf->order, {}).size();
}

void NameIndex::Insert(std::string_view key, uint32_t hash) {
  auto& [name, leaf] = *std::prev(leaves_.upper_bound(key));
  if (leaf.hashes.size() == leaf.hashes.capacity()) Assign(&leaf, leaf.hashes);
  leaf.hashes.insert(std::ranges::lower_bound(leaf.hashes, hash), hash);
  OnChanged(&leaf);
  if (leaf.hashes.size() <= kLeafKeys) return;
  crowded_.insert(name);
  has_crowded_.store(true, std::memory_order_relaxed);
}

void NameIndex::Erase(std::string_view key, uint32_t hash) {
  const auto named = std::prev(leaves_.upper_bound(key));
  std::vector<uint32_t>& hashes = named->second.hashes;
  const auto found = std::ranges::lower_bound(hashes, hash);
  PLOGDB_ASSERT(found != hashes.end() && *found == hash, "D33");
  hashes.erase(found);
  OnChanged(&named->second);
  if (named == leaves_.begin() || hashes.size() > kLeafKeys / 4) return;
  Leaf& previous = std::prev(named)->second;
  if (!hashes.empty() && hashes.size() + previous.hashes.size() > kLeafKeys * 3 / 4) return;
  std::vector<uint32_t> both;
  std::ranges::merge(previous.hashes, hashes, std::back_inserter(both));
  Assign(&previous, both);
  memory_bytes_ -= kMapNodeBytes + named->first.size() + hashes.capacity() * sizeof(uint32_t);
  leaves_.erase(named);
}

NameIndex::LeafCopy NameIndex::CopyOf(Leaves::const_iterator named) const {
  LeafCopy copy{named->first, std::nullopt, named->second.version, named->second.hashes, named->second.order};
  copy.hashes.erase(std::ranges::unique(copy.hashes).begin(), copy.hashes.end());
  if (++named != leaves_.end()) copy.high = named->first;
  return copy;
}

NameIndex::LeafCopy NameIndex::LeafAt(std::string_view name, bool below) const {
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto named = std::prev(below ? leaves_.lower_bound(name) : leaves_.upper_bound(name));
  LeafCopy copy = CopyOf(named);
  copy.was_reached = std::exchange(named->second.was_reached, true);
  return copy;
}

const NameIndex::Leaf* NameIndex::CurrentOf(const LeafCopy& leaf) const {
  const auto named = leaves_.find(leaf.low);
  return named != leaves_.end() && named->second.version == leaf.version ? &named->second : nullptr;
}

void NameIndex::KeepOrder(const LeafCopy& leaf) const {
  const std::lock_guard<std::mutex> lock(mutex_);
  const Leaf* current = CurrentOf(leaf);
  if (current == nullptr || !current->order.empty()) return;
  current->order = leaf.order;
  order_bytes_ += leaf.order.size();
}

bool NameIndex::IsCurrent(const LeafCopy& leaf) const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return CurrentOf(leaf) != nullptr;
}

bool NameIndex::NextCrowded(LeafCopy* out) {
  const std::lock_guard<std::mutex> lock(mutex_);
  for (; !crowded_.empty(); crowded_.erase(crowded_.begin())) {
    auto named = leaves_.find(*crowded_.begin());
    if (named == leaves_.end() || named->second.hashes.size() <= kLeafKeys) continue;
    *out = CopyOf(named);
    return true;
  }
  has_crowded_.store(false, std::memory_order_relaxed);
  return false;
}

void NameIndex::Split(const LeafCopy& leaf, const KeyList& keys) {
  std::vector<std::string_view> names = ViewsOf(keys);
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto lower = leaves_.find(leaf.low);
  if (lower == leaves_.end() || lower->second.version != leaf.version) return;
  PLOGDB_ASSERT(names.size() == lower->second.hashes.size(), "D33");
  const auto middle = names.begin() + static_cast<ptrdiff_t>(names.size() / 2);
  std::ranges::nth_element(names, middle);
  const auto upper =
      leaves_.try_emplace(std::next(lower), Separator(*std::max_element(names.begin(), middle), *middle));
  memory_bytes_ += kMapNodeBytes + upper->first.size();
  std::array<std::vector<uint32_t>, 2> halves;  // the keys come in the order of their hashes
  for (size_t i = 0; i < keys.size(); ++i)
    halves[keys[i] < *middle ? 0 : 1].push_back(ShortHash(KeyHash(AsBytes(keys[i]))));
  Assign(&lower->second, halves[0]);
  Assign(&upper->second, halves[1]);
  if (halves[1].size() > kLeafKeys) crowded_.insert(upper->first);
}

bool NameIndex::HasMoreLeaves(std::string_view prefix, size_t leaves) const {
  const std::lock_guard<std::mutex> lock(mutex_);
  size_t seen = 0;
  VisitLeaves(leaves_, prefix, [&](const Leaf&) { return ++seen <= leaves; });
  return seen > leaves;
}

std::vector<uint32_t> NameIndex::Lowest(std::string_view prefix, uint32_t from, size_t count) const {
  using Rest = std::span<const uint32_t>;
  const auto later = [](Rest a, Rest b) { return a[0] > b[0]; };
  const std::lock_guard<std::mutex> lock(mutex_);
  std::vector<Rest> heap;
  VisitLeaves(leaves_, prefix, [&](const Leaf& leaf) {
    const auto first = std::ranges::lower_bound(leaf.hashes, from);
    if (first != leaf.hashes.end()) heap.emplace_back(first, leaf.hashes.end());
    return true;
  });
  std::ranges::make_heap(heap, later);
  std::vector<uint32_t> lowest;
  while (!heap.empty() && lowest.size() < count) {
    std::ranges::pop_heap(heap, later);
    Rest& rest = heap.back();
    if (lowest.empty() || lowest.back() != rest[0]) lowest.push_back(rest[0]);
    rest = rest.subspan(1);
    if (rest.empty()) {
      heap.pop_back();
    } else {
      std::ranges::push_heap(heap, later);
    }
  }
  return lowest;
}

void NameIndex::Tally(std::string_view database, NameTally* out) const {
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto found = tallies_.find(database);
  for (size_t first = 0; found != tallies_.end() && first < kHashSlots; first += kChunkSlots) {
    const Chunk* chunk = found->second[first / kChunkSlots].get();
    for (size_t i = 0; chunk != nullptr && i < kChunkSlots; ++i) {
      if ((*chunk)[i].keys == 0) continue;
      out->slots.push_back(static_cast<uint32_t>(first + i));
      out->tallies.push_back((*chunk)[i]);
    }
  }
  for (auto key = doubtful_.lower_bound(database); key != doubtful_.end() && key->starts_with(database); ++key)
    out->doubtful.Add(*key);
}

uint64_t NameIndex::memory_bytes() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return memory_bytes_ + doubtful_bytes_ + order_bytes_;
}

}  // namespace plogdb
