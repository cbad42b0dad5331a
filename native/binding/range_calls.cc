// The calls for keys in byte order (D28). src/storage/native/ordered-pages.ts reads the pages that they write.
#include <algorithm>
#include <cstring>

#include "binding/arguments.h"
#include "binding/store_calls.h"
#include "format/format.h"

namespace plogdb::binding {
namespace {

// A page is a byte that says whether more keys follow, and then its items. Key and value follow each head.
struct ItemHead {
  uint32_t value_bytes;
  uint16_t key_bytes;
  uint8_t state;
  uint8_t header_class;
};
static_assert(sizeof(ItemHead) == 8);
enum ItemState : uint8_t { kItemWithValue, kItemWithoutValue, kItemGone };
enum RangeFlag : size_t { kRangeHasHigh = 1, kRangeReverse = 2, kRangeValues = 4 };

// The caller reads the values that are not cached all at once.
constexpr uint64_t kMostUncachedBytes = 4 << 20;

// Returns the end of the page, or the negated number of bytes that its first item needs.
double EncodePage(Store* store, const KeyList& keys, bool more, bool values, const Slab& slab) {
  size_t at = slab.at + 1;
  uint64_t uncached = 0;
  size_t count = 0;
  for (LoadedKey loaded; count < keys.size() && uncached < kMostUncachedBytes; ++count) {
    const auto key = AsBytes(keys[count]);
    ValueSpace space{slab.bytes.subspan(std::min(at + sizeof(ItemHead) + key.size(), slab.bytes.size()))};
    store->Load(key, &loaded, values ? 1 : 0, &space);
    ItemHead head{0, static_cast<uint16_t>(key.size()), loaded.corrupt ? kItemWithoutValue : kItemGone, 0};
    if (loaded.slots > 0 && !loaded.corrupt) {
      const SlotView& newest = loaded.slot[loaded.slots - 1];
      head.header_class = newest.header[0];
      head.state = newest.copy != nullptr ? kItemWithValue : kItemWithoutValue;
      head.value_bytes = static_cast<uint32_t>(space.needed);
      if (values) uncached += newest.value_bytes - head.value_bytes;
    }
    const size_t bytes = sizeof(head) + key.size() + head.value_bytes;
    if (at + bytes > slab.bytes.size() && count == 0) return -static_cast<double>(1 + bytes);
    if (at + bytes > slab.bytes.size()) break;
    std::memcpy(&slab.bytes[at], &head, sizeof(head));
    std::ranges::copy(key, &slab.bytes[at + sizeof(head)]);
    at += bytes;
  }
  slab.bytes[slab.at] = more || count < keys.size() ? 1 : 0;
  return static_cast<double>(at);
}

}  // namespace

Napi::Value StoreCalls::BuildOrder(const Napi::CallbackInfo& info) {
  if (!RequireStore(info.Env(), "buildOrder")) return info.Env().Undefined();
  size_t keys = 0;
  if (!Arguments(info).Size(0, UINT32_MAX, &keys)) return Refuse(info.Env(), "buildOrder takes a number of keys");
  return Napi::Boolean::New(info.Env(), store_->BuildOrder(keys));
}

Napi::Value StoreCalls::Range(const Napi::CallbackInfo& info) {
  const Napi::Env env = info.Env();
  if (!RequireStore(env, "range")) return env.Undefined();
  const Arguments arguments(info);
  std::span<uint8_t> bounds;
  size_t low_bytes = 0;
  size_t flags = 0;
  size_t limit = 0;
  Slab slab;
  if (!arguments.Prefix(0, 1, &bounds) || !arguments.Size(2, bounds.size(), &low_bytes) ||
      !arguments.Size(3, 7, &flags) || !arguments.Size(4, UINT32_MAX, &limit) || !arguments.TakeSlab(5, 6, &slab) ||
      slab.at == slab.bytes.size()) {
    return Refuse(env, "range takes (bounds, boundsBytes, lowBytes, flags, keys, slab, slabAt)");
  }
  KeySpan span{AsText(bounds.first(low_bytes)), {}, (flags & kRangeReverse) != 0};
  if ((flags & kRangeHasHigh) != 0) span.high = AsText(bounds.subspan(low_bytes));
  const bool more = store_->ListOrdered(span, limit, &listed_);
  return Napi::Number::New(env, EncodePage(store_, listed_, more, (flags & kRangeValues) != 0, slab));
}

}  // namespace plogdb::binding
