// Lists of names (D33). The hash table has the order of ranks, so a walk of it serves a prefix that many keys have. For
// any other prefix, the index of names says which entries to visit. A range sorts the names of each leaf that it
// reaches. If another one finds the leaf unchanged, the leaf keeps its order, and later ones look only at their keys.
#include <algorithm>
#include <numeric>

#include "index/key_index.h"

namespace plogdb {
namespace {

constexpr size_t kMostNameBytes = 256 << 10;
constexpr size_t kMostExamined = 16 << 10;  // entries for one page
constexpr size_t kFewLeaves = 64;
constexpr size_t kWalkedPerName = 8;  // a walk that finds fewer names gives up

// Fills a page from the entries that it is shown, in the order of hashes.
class NameCollector {
 public:
  NameCollector(const NameQuery& query, NamePage* page)
      : query_(query),
        page_(page),
        skipped_(NamespaceBytes(query.prefix) + 1),
        shift_(skipped_ > 1 ? 32 : 36),
        first_(skipped_ > 1 ? uint64_t{AsBytes(query.prefix)[1]} << 60 : 0) {}

  // The lowest hash of a rank.
  uint64_t HashOf(uint32_t rank) const {
    const uint64_t hash = first_ + (uint64_t{rank} << shift_);
    return rank == kRanks && hash == 0 ? kIterationEnd : hash;
  }
  uint32_t RankOf(uint64_t hash) const {
    return hash >= HashOf(kRanks) ? kRanks : static_cast<uint32_t>((hash - first_) >> shift_);
  }

  bool done() const {
    return page_->next == kRanks || page_->keys.size() >= query_.limit || page_->keys.bytes() >= kMostNameBytes;
  }

  // Takes all keys of the page's next rank, and skips the ranks without keys that follow.
  void TakeRank(const KeyIndex& index) {
    const uint32_t rank = page_->next;
    page_->next = RankOf(index.Walk(HashOf(rank), HashOf(rank + 1), UINT64_MAX, [&](const KeyEntry& entry) {
      if (!entry.key.starts_with(query_.prefix) || PresenceOf(entry) == Presence::kAbsent) return true;
      if (!query_.slots.empty() && query_.slots[SlotOfKey(entry.key.substr(skipped_))] == 0) return true;
      page_->keys.Add(entry.key);
      page_->facts.emplace_back(FactsOf(entry)).rank = rank;
      return true;
    }));
  }

 private:
  const NameQuery& query_;
  NamePage* const page_;
  const size_t skipped_;
  const unsigned shift_;
  const uint64_t first_;
};

// Sorts the names of one leaf into a page. Returns false if the page has no room for all, and then sets its rest.
bool AppendSorted(const NameRange& found, const NameRangeQuery& query, NameRange* page) {
  std::vector<size_t> order(found.keys.size());
  std::iota(order.begin(), order.end(), 0);
  const size_t needed = std::min(order.size(), query.limit - page->keys.size() + 1);
  std::ranges::partial_sort(order, order.begin() + static_cast<ptrdiff_t>(needed), [&](size_t a, size_t b) {
    return query.reverse ? found.keys[b] < found.keys[a] : found.keys[a] < found.keys[b];
  });
  for (const size_t i : order) {
    if (page->keys.size() == query.limit || page->keys.bytes() >= kMostNameBytes) {
      page->rest = std::string(found.keys[i]).append(query.reverse ? 1 : 0, '\0');
      return false;
    }
    page->keys.Add(found.keys[i]);
    page->facts.push_back(found.facts[i]);
    page->versions.push_back(found.versions[i]);
  }
  return true;
}

}  // namespace

void KeyIndex::PrefetchNames(std::span<const uint32_t> hashes) const {
  for (const uint32_t hash : hashes) Prefetch(uint64_t{hash} << 32);
  for (const uint32_t hash : hashes) Lock(uint64_t{hash} << 32)->PrefetchFrom(TagOfHash(uint64_t{hash} << 32));
}

template <typename Visit>
void KeyIndex::VisitHash(const NameIndex::LeafCopy& leaf, uint32_t hash, Visit visit) const {
  Walk(uint64_t{hash} << 32, uint64_t{hash} << 32 | UINT32_MAX, UINT64_MAX, [&](const KeyEntry& entry) {
    const bool in_leaf = entry.key >= leaf.low && (!leaf.high || entry.key < *leaf.high);
    if (in_leaf && PresenceOf(entry) != Presence::kAbsent) visit(entry);
    return true;
  });
}

// In the order of its hashes. It finds each key that has been in the bounds of the leaf since the copy was made.
template <typename Visit>
void KeyIndex::VisitLeaf(const NameIndex::LeafCopy& leaf, Visit visit) const {
  PrefetchNames(leaf.hashes);
  for (const uint32_t hash : leaf.hashes) VisitHash(leaf, hash, visit);
}

// A leaf in which two keys share their short hash gets no order.
void KeyIndex::SortLeaf(NameIndex::LeafCopy* leaf) const {
  if (leaf->hashes.size() > NameIndex::kLeafKeys) return;
  KeyList keys;
  VisitLeaf(*leaf, [&](const KeyEntry& entry) { keys.Add(entry.key); });
  if (keys.size() != leaf->hashes.size()) return;
  leaf->order.resize(keys.size());
  std::iota(leaf->order.begin(), leaf->order.end(), 0);
  std::ranges::sort(leaf->order, {}, [&](uint8_t i) { return keys[i]; });
  names_.KeepOrder(*leaf);
}

// Reduces a copy with an order to the bounds and hashes of its first `keys` keys from a name on, or below it. The names
// that it looks up are those of the order only if the leaf is still the same afterwards. Otherwise the copy stays
// whole.
void KeyIndex::NarrowLeaf(std::string_view from, bool reverse, size_t keys, NameIndex::LeafCopy* leaf) const {
  const std::span<const uint8_t> order = leaf->order;
  std::string name;
  const auto name_of = [&](uint8_t i) -> const std::string& {
    VisitHash(*leaf, leaf->hashes[i], [&](const KeyEntry& entry) { name = entry.key; });
    return name;
  };
  size_t at = reverse ? order.size() : 0;
  if (from != (reverse ? leaf->high : leaf->low))
    at = static_cast<size_t>(std::ranges::lower_bound(order, from, {}, name_of) - order.begin());
  const size_t first = reverse ? at - std::min(at, keys) : at;
  const size_t end = reverse ? at : std::min(order.size(), at + keys);
  const bool is_cut = reverse ? first > 0 : end < order.size();
  if (is_cut) name_of(order[reverse ? first : end]);
  if (!names_.IsCurrent(*leaf)) return;
  if (is_cut && reverse) leaf->low = name;
  if (is_cut && !reverse) leaf->high = name;
  std::vector<uint32_t> hashes(end - first);
  for (size_t i = first; i < end; ++i) hashes[i - first] = leaf->hashes[order[i]];
  leaf->hashes = std::move(hashes);
}

void KeyIndex::SplitNames() {
  // Other writers wait here before their next record, so they cannot spoil each attempt.
  const std::lock_guard<std::mutex> lock(split_mutex_);
  KeyList keys;
  for (NameIndex::LeafCopy leaf; names_.NextCrowded(&leaf); keys.Clear()) {
    VisitLeaf(leaf, [&](const KeyEntry& entry) { keys.Add(entry.key); });
    names_.Split(leaf, keys);
  }
}

// With leaves of about the right size from the beginning, few are split. Returns true when the leaves are made.
bool KeyIndex::SampleNames(size_t limit) {
  if (sample_cursor_ == kIterationEnd) return true;
  sample_cursor_ = VisitSome(sample_cursor_, limit, [this](const KeyEntry& entry) {
    if (PresenceOf(entry) != Presence::kAbsent && ++sampled_ % NameIndex::kKeysPerSample == 0) sample_.Add(entry.key);
  });
  if (sample_cursor_ != kIterationEnd) return false;
  names_.Divide(std::exchange(sample_, {}));
  return true;
}

bool KeyIndex::IndexNames(size_t limit) {
  if (!SampleNames(kWalkedPerName * limit)) return false;
  while (named_shards_ < kShards && Locked(*shards_[named_shards_])->IndexNames(&names_, &limit)) ++named_shards_;
  SplitNames();
  return named_shards_ == kShards;
}

void KeyIndex::ListNames(const NameQuery& query, NamePage* out) const {
  NameCollector collector(query, out);
  out->next = query.from;
  const bool indexed = named_shards_ == kShards;
  if (!indexed || names_.HasMoreLeaves(query.prefix, kFewLeaves)) {
    const size_t most = indexed ? std::min(kMostExamined, kWalkedPerName * query.limit) : kMostExamined;
    for (size_t walked = 0; walked < most && !collector.done(); ++walked) collector.TakeRank(*this);
  }
  if (!indexed || collector.done()) return;
  // The first and the last leaf have other keys too.
  const size_t count = (query.slots.empty() ? 1 : kWalkedPerName) * query.limit + 2 * NameIndex::kLeafKeys + 1;
  const auto hashes = names_.Lowest(query.prefix, ShortHash(collector.HashOf(out->next)), count);
  for (const uint32_t hash : hashes) {
    const uint32_t rank = collector.RankOf(uint64_t{hash} << 32);
    if (rank < out->next) continue;
    out->next = rank;
    if (collector.done()) return;
    collector.TakeRank(*this);
  }
  if (hashes.size() < count) out->next = kRanks;
}

bool KeyIndex::RangeNames(const NameRangeQuery& query, NameRange* out) const {
  if (named_shards_ != kShards) return false;
  const size_t skipped = NamespaceBytes(query.low) + 1;
  std::string low(query.low);
  std::string high(query.high);
  std::string& next = query.reverse ? high : low;
  for (size_t examined = 0; low < high;) {
    if (examined >= kMostExamined) {
      out->rest = next;
      break;
    }
    NameIndex::LeafCopy leaf = names_.LeafAt(next, query.reverse);
    if (leaf.was_reached && leaf.order.empty()) SortLeaf(&leaf);
    const size_t passed = examined - std::min(examined, out->keys.size());  // as many may be of other slots again
    if (!leaf.order.empty()) NarrowLeaf(next, query.reverse, query.limit - out->keys.size() + 1 + passed, &leaf);
    leaf.low = std::max(leaf.low, low);
    leaf.high = std::min(leaf.high.value_or(high), high);
    NameRange found;
    VisitLeaf(leaf, [&](const KeyEntry& entry) {
      if (!query.slots.empty() && query.slots[SlotOfKey(entry.key.substr(skipped))] == 0) return;
      found.keys.Add(entry.key);
      found.facts.push_back(FactsOf(entry));
      found.versions.push_back(VersionOf(entry));
    });
    if (!AppendSorted(found, query, out)) break;
    examined += leaf.hashes.size() + 1;
    next = query.reverse ? leaf.low : *leaf.high;
  }
  return true;
}

bool KeyIndex::TallyNames(std::string_view database, NameTally* out) const {
  if (named_shards_ == kShards) names_.Tally(database, out);
  return named_shards_ == kShards;
}

}  // namespace plogdb
