// A piece begins with words of 32 bits, and its bytes of the value follow:
//
//   the first piece   tag and flags, newer value, older value, [next piece]
//   any other piece   twice the piece before, next piece or 0
//
// The length of a value is in its key's entry, and determines the lengths of all pieces.
#include "index/value_cache.h"

#include <algorithm>
#include <bit>

namespace plogdb {
namespace {

constexpr uint32_t kFirstPiece = 1;
constexpr uint32_t kChained = 2;
constexpr uint32_t kVisited = 4;
static_assert((kFirstPiece | kChained | kVisited) == ValueCache::kLostTagBits);

constexpr size_t kNewerWord = 1;
constexpr size_t kOlderWord = 2;
constexpr size_t kSingleHeadBytes = 12;
constexpr size_t kFirstHeadBytes = 16;
constexpr size_t kLaterHeadBytes = 8;
// Larger items would leave too much of a page unused, unless they are a quarter of it, a half, or the whole.
constexpr size_t kLargestLastPiece = PagePool::kPageBytes / 8 - SlabArena::kReadAhead;

constexpr int kMostBitsCleared = 256;  // per eviction; then the next value is evicted even if it was visited

struct Piece {
  size_t from = 0;  // offset in the value
  size_t head_bytes = 0;
  size_t bytes = 0;  // of the value

  size_t item_bytes() const { return head_bytes + bytes; }
};

bool IsSinglePiece(size_t size) { return kSingleHeadBytes + size <= kLargestLastPiece; }

template <typename Visit>
void CutIntoPieces(size_t size, Visit visit) {
  if (IsSinglePiece(size)) return visit(Piece{0, kSingleHeadBytes, size});
  for (size_t from = 0; from < size;) {
    const size_t head_bytes = from == 0 ? kFirstHeadBytes : kLaterHeadBytes;
    size_t item_bytes = head_bytes + size - from;
    if (item_bytes > kLargestLastPiece) {
      const size_t part_of_page = std::min(std::bit_floor(item_bytes + SlabArena::kReadAhead), PagePool::kPageBytes);
      item_bytes = part_of_page - SlabArena::kReadAhead;
    }
    visit(Piece{from, head_bytes, item_bytes - head_bytes});
    from += item_bytes - head_bytes;
  }
}

}  // namespace

uint64_t CacheCharge(size_t size) {
  uint64_t charge = sizeof(CacheRef);
  CutIntoPieces(size, [&](const Piece& piece) { charge += SlabArena::CostOf(piece.item_bytes()); });
  return charge;
}

CacheRef& ValueCache::NextOf(CacheRef piece) const {
  uint32_t* const words = Words(piece);
  return words[((words[0] & kFirstPiece) != 0 ? kFirstHeadBytes : kLaterHeadBytes) / sizeof(uint32_t) - 1];
}

CacheRef& ValueCache::LinkFromNewer(CacheRef ref) {
  const CacheRef newer = Words(ref)[kNewerWord];
  return newer == 0 ? newest_ : Words(newer)[kOlderWord];
}

CacheRef& ValueCache::LinkFromOlder(CacheRef ref) {
  const CacheRef older = Words(ref)[kOlderWord];
  return older == 0 ? oldest_ : Words(older)[kNewerWord];
}

// `visit` may free the piece.
template <typename Visit>
void ValueCache::ForEachPiece(CachedValue value, Visit visit) const {
  CacheRef next = value.ref;
  CutIntoPieces(value.bytes, [&](const Piece& piece) {
    const CacheRef ref = next;
    if (piece.from + piece.bytes < value.bytes) Prefetch(next = NextOf(ref));
    visit(ref, piece);
  });
}

CacheRef ValueCache::Insert(std::span<const uint8_t> value, uint32_t tag) {
  const uint64_t charge = CacheCharge(value.size());
  if (!budget_->Admits(charge) || !budget_->Take(charge)) return 0;
  const bool chained = !IsSinglePiece(value.size());
  CacheRef before = 0;
  CutIntoPieces(value.size(), [&](const Piece& piece) {
    const CacheRef ref = arena_.Allocate(piece.item_bytes());
    uint32_t* const words = Words(ref);
    if (before == 0) {
      words[0] = (tag & ~kLostTagBits) | kFirstPiece | (chained ? kChained : 0);
      words[kNewerWord] = 0;
      words[kOlderWord] = newest_;
      LinkFromOlder(ref) = ref;
      newest_ = ref;
    } else {
      words[0] = before << 1;
      NextOf(before) = ref;
    }
    if (chained) NextOf(ref) = 0;
    std::copy_n(value.data() + piece.from, piece.bytes, arena_.At(ref) + piece.head_bytes);
    before = ref;
  });
  bytes_ += charge;
  ++count_;
  return newest_;
}

void ValueCache::Remove(CachedValue value) {
  const uint32_t* const words = Words(value.ref);
  LinkFromNewer(value.ref) = words[kOlderWord];
  LinkFromOlder(value.ref) = words[kNewerWord];
  if (hand_ == value.ref) hand_ = words[kNewerWord];
  ForEachPiece(value, [this](CacheRef ref, const Piece& piece) { arena_.Free(ref, piece.item_bytes()); });
  const uint64_t charge = CacheCharge(value.bytes);
  bytes_ -= charge;
  --count_;
  budget_->Give(charge);
}

bool ValueCache::Overwrite(CachedValue old, std::span<const uint8_t> value) {
  const bool same_item = IsSinglePiece(old.bytes) && IsSinglePiece(value.size()) &&
                         SlabArena::SameSize(kSingleHeadBytes + old.bytes, kSingleHeadBytes + value.size());
  if (!same_item && old.bytes != value.size()) return false;
  ForEachPiece({old.ref, static_cast<uint32_t>(value.size())}, [&](CacheRef ref, const Piece& piece) {
    std::copy_n(value.data() + piece.from, piece.bytes, arena_.At(ref) + piece.head_bytes);
  });
  NoteHit(old.ref);
  return true;
}

void ValueCache::CopyTo(CachedValue value, uint8_t* to) const {
  ForEachPiece(value, [&](CacheRef ref, const Piece& piece) {
    std::copy_n(arena_.At(ref) + piece.head_bytes, piece.bytes, to + piece.from);
  });
}

ValueRef ValueCache::Copy(CachedValue value) const {
  if (value.ref == 0) return {};
  ValueRef copy = ValueRef::Allocate(value.bytes);
  CopyTo(value, copy.mutable_bytes().data());
  return copy;
}

void ValueCache::NoteHit(CacheRef ref) {
  if ((Words(ref)[0] & kVisited) == 0) Words(ref)[0] |= kVisited;  // most hits leave the cache line clean
}

uint32_t ValueCache::LowestTagOf(CacheRef ref) const { return Words(ref)[0] & ~kLostTagBits; }

CacheRef ValueCache::Victim() {
  CacheRef at = hand_ == 0 ? oldest_ : hand_;
  for (int taken = 0; at != 0 && (Words(at)[0] & kVisited) != 0 && taken < kMostBitsCleared; ++taken) {
    uint32_t* const words = Words(at);
    words[0] &= ~kVisited;
    at = words[kNewerWord] == 0 ? oldest_ : words[kNewerWord];
  }
  hand_ = at;
  return at;
}

bool ValueCache::Relink(CacheRef old, CacheRef now) {
  const uint32_t front = Words(now)[0];
  const bool first = (front & kFirstPiece) != 0;
  if (first) {
    LinkFromNewer(now) = now;
    LinkFromOlder(now) = now;
    if (hand_ == old) hand_ = now;
  } else {
    NextOf(front >> 1) = now;
  }
  if ((!first || (front & kChained) != 0) && NextOf(now) != 0) Words(NextOf(now))[0] = now << 1;
  return first;
}

}  // namespace plogdb
