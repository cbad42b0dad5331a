// Every key of a leaf omits the longest prefix that it shares with the key before. So a search compares only the keys
// that share exactly as much with their predecessor as the wanted key does.
#include "index/key_order.h"

#include <algorithm>
#include <iterator>

#include "base/varint.h"
#include "format/format.h"
#include "include/heap_bytes.h"

namespace plogdb {
namespace {

constexpr size_t kLeafBytes = 768;        // a longer leaf is split, if it has enough keys
constexpr size_t kLeastKeysToSplit = 16;  // so that long keys share their prefixes too
constexpr size_t kLeafSlackBytes = 64;    // a leaf grows in such steps
constexpr size_t kMostListedBytes = 256 << 10;

struct LeafEntry {
  size_t shared = 0;
  std::string_view rest;
  size_t end = 0;  // offset of the next entry
};

LeafEntry EntryAt(std::span<const uint8_t> leaf, size_t at) {
  uint64_t shared = leaf[at];
  uint64_t bytes = leaf[at + 1];
  std::span<const uint8_t> left = leaf.subspan(at + 2);
  if ((shared | bytes) >= 0x80) {
    left = leaf.subspan(at);
    ReadVarint(&left, &shared);
    ReadVarint(&left, &bytes);
  }
  return {shared, AsText(left.first(bytes)), leaf.size() - left.size() + bytes};
}

void AppendEntry(size_t shared, std::string_view rest, std::string_view more, std::vector<uint8_t>* out) {
  AppendVarint(shared, out);
  AppendVarint(rest.size() + more.size(), out);
  for (const std::string_view part : {rest, more}) out->insert(out->end(), part.begin(), part.end());
}

size_t CommonBytes(std::string_view a, std::string_view b) {
  return static_cast<size_t>(std::ranges::mismatch(a, b).in1 - a.begin());
}

// The first entry that is not below a key.
struct LeafPlace {
  size_t at = 0;
  size_t shared = 0;  // by the key and the entry before
  bool found = false;
};

LeafPlace Seek(std::span<const uint8_t> leaf, std::string_view key) {
  LeafPlace place;
  while (place.at < leaf.size()) {
    const LeafEntry entry = EntryAt(leaf, place.at);
    if (entry.shared < place.shared) break;
    if (entry.shared == place.shared) {
      const std::string_view wanted = key.substr(place.shared);
      const size_t common = CommonBytes(entry.rest, wanted);
      place.found = common == wanted.size() && common == entry.rest.size();
      if (common == wanted.size()) break;
      if (common < entry.rest.size() && AsBytes(entry.rest)[common] > AsBytes(wanted)[common]) break;
      place.shared += common;
    }
    place.at = entry.end;
  }
  return place;
}

// Turns `key` from the key before the entry at `at` into that entry's key. Returns the offset of the next entry.
size_t NextKey(std::span<const uint8_t> leaf, size_t at, std::string* key) {
  const LeafEntry entry = EntryAt(leaf, at);
  key->resize(entry.shared);
  key->append(entry.rest);
  return entry.end;
}

// Of a node of the map: its links, name and vector. Short names lie inside the string.
uint64_t NodeBytes(const std::string& name) {
  return HeapBytes(88) + (name.size() > 15 ? HeapBytes(name.size() + 1) : 0);
}

bool IsFull(const KeyList& list, size_t limit) { return list.size() >= limit || list.bytes() >= kMostListedBytes; }

}  // namespace

// Replaces a part of a leaf. A vector that doubles its capacity would waste a third of the memory.
void KeyOrder::Splice(Leaf* leaf, size_t from, size_t to, std::span<const uint8_t> bytes) {
  memory_bytes_ -= HeapBytes(leaf->capacity());
  const size_t size = leaf->size() - (to - from) + bytes.size();
  if (size > leaf->capacity()) leaf->reserve(size + kLeafSlackBytes);
  const auto at = leaf->erase(leaf->begin() + static_cast<ptrdiff_t>(from), leaf->begin() + static_cast<ptrdiff_t>(to));
  leaf->insert(at, bytes.begin(), bytes.end());
  if (leaf->capacity() > size + 2 * kLeafSlackBytes) *leaf = Leaf(*leaf);
  memory_bytes_ += HeapBytes(leaf->capacity());
}

void KeyOrder::Insert(std::string_view key) {
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto named = std::prev(leaves_.upper_bound(key));
  Leaf& leaf = named->second;
  const LeafPlace place = Seek(leaf, key);
  if (place.found) return;
  patch_.clear();
  AppendEntry(place.shared, key.substr(place.shared), {}, &patch_);
  size_t end = place.at;
  if (end < leaf.size()) {
    const LeafEntry next = EntryAt(leaf, end);
    const size_t common = CommonBytes(next.rest, key.substr(next.shared));
    AppendEntry(next.shared + common, next.rest.substr(common), {}, &patch_);
    end = next.end;
  }
  Splice(&leaf, place.at, end, patch_);
  if (leaf.size() > kLeafBytes) Split(named);
}

void KeyOrder::Split(Leaves::iterator named) {
  Leaf& leaf = named->second;
  size_t keys = 0;
  for (size_t at = 0; at < leaf.size(); at = EntryAt(leaf, at).end) ++keys;
  if (keys < kLeastKeysToSplit) return;
  std::string key;
  size_t middle = 0;
  for (size_t i = 0; i < keys / 2; ++i) middle = NextKey(leaf, middle, &key);
  const size_t end = NextKey(leaf, middle, &key);
  patch_.clear();
  AppendEntry(0, key, {}, &patch_);
  patch_.insert(patch_.end(), leaf.begin() + static_cast<ptrdiff_t>(end), leaf.end());
  // The shortest name that separates the two halves.
  const auto upper = leaves_.emplace_hint(std::next(named), key.substr(0, EntryAt(leaf, middle).shared + 1), Leaf());
  memory_bytes_ += NodeBytes(upper->first);
  Splice(&upper->second, 0, 0, patch_);
  Splice(&leaf, middle, leaf.size(), {});
}

void KeyOrder::Erase(std::string_view key) {
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto named = std::prev(leaves_.upper_bound(key));
  Leaf& leaf = named->second;
  const LeafPlace place = Seek(leaf, key);
  if (!place.found) return;
  patch_.clear();
  size_t end = EntryAt(leaf, place.at).end;
  if (end < leaf.size()) {
    const LeafEntry next = EntryAt(leaf, end);
    const size_t shared = std::min(place.shared, next.shared);
    AppendEntry(shared, key.substr(shared, next.shared - shared), next.rest, &patch_);
    end = next.end;
  }
  Splice(&leaf, place.at, end, patch_);
  if (named == leaves_.begin() || leaf.size() > kLeafBytes / 4) return;
  if (leaf.empty() || leaf.size() + std::prev(named)->second.size() < kLeafBytes * 3 / 4) JoinWithPrevious(named);
}

void KeyOrder::JoinWithPrevious(Leaves::iterator named) {
  const Leaf& leaf = named->second;
  Leaf& previous = std::prev(named)->second;
  if (!leaf.empty()) {
    const LeafEntry first = EntryAt(leaf, 0);
    const size_t shared = Seek(previous, first.rest).shared;
    patch_.clear();
    AppendEntry(shared, first.rest.substr(shared), {}, &patch_);
    patch_.insert(patch_.end(), leaf.begin() + static_cast<ptrdiff_t>(first.end), leaf.end());
    Splice(&previous, previous.size(), previous.size(), patch_);
  }
  memory_bytes_ -= NodeBytes(named->first) + HeapBytes(leaf.capacity());
  leaves_.erase(named);
}

bool KeyOrder::List(const KeySpan& span, size_t limit, KeyList* out) const {
  const std::lock_guard<std::mutex> lock(mutex_);
  out->Clear();
  if (span.reverse) return ListBackwards(span, limit, out);
  auto named = std::prev(leaves_.upper_bound(span.low));
  std::string key(span.low);  // it has the prefix that the first entry omits
  for (size_t at = Seek(named->second, span.low).at; named != leaves_.end(); ++named, at = 0) {
    while (at < named->second.size()) {
      at = NextKey(named->second, at, &key);
      if (span.high && key >= *span.high) return false;
      if (IsFull(*out, limit)) return true;
      out->Add(key);
    }
  }
  return false;
}

bool KeyOrder::ListBackwards(const KeySpan& span, size_t limit, KeyList* out) const {
  KeyList keys;
  std::string key;
  for (auto named = span.high ? leaves_.lower_bound(*span.high) : leaves_.end(); named != leaves_.begin();) {
    const Leaf& leaf = (--named)->second;
    const size_t end = span.high ? Seek(leaf, *span.high).at : leaf.size();
    keys.Clear();
    for (size_t at = 0; at < end; keys.Add(key)) at = NextKey(leaf, at, &key);
    for (size_t i = keys.size(); i-- > 0;) {
      if (keys[i] < span.low) return false;
      if (IsFull(*out, limit)) return true;
      out->Add(keys[i]);
    }
  }
  return false;
}

uint64_t KeyOrder::memory_bytes() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return memory_bytes_;
}

}  // namespace plogdb
