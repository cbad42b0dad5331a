// The calls for bulk work, which src/storage/native/native-bulk.ts uses. Lists of numbers are arrays of doubles.
#include <algorithm>
#include <cstring>

#include "binding/arguments.h"
#include "binding/store_calls.h"

namespace plogdb::binding {
namespace {

bool ReadNumbers(const Arguments& arguments, size_t at, std::vector<uint64_t>* out) {
  std::span<uint8_t> bytes;
  if (!arguments.Buffer(at, &bytes) || bytes.size() % sizeof(double) != 0) return false;
  out->resize(bytes.size() / sizeof(double));
  for (size_t i = 0; i < out->size(); ++i) {
    double number;
    std::memcpy(&number, &bytes[i * sizeof(double)], sizeof(double));
    if (!ToSafeInteger(number, &(*out)[i])) return false;
  }
  return true;
}

Napi::Value BufferOf(Napi::Env env, std::span<const std::byte> bytes) {
  Napi::ArrayBuffer buffer = Napi::ArrayBuffer::New(env, bytes.size());
  if (!buffer.IsEmpty() && !bytes.empty()) std::memcpy(buffer.Data(), bytes.data(), bytes.size());
  return buffer;
}

// For calls whose first arguments are a cursor and a number of keys. Returns the numbers that `step` has found.
template <typename Step>
Napi::Value AdvanceCursor(const Napi::CallbackInfo& info, Step step) {
  const Arguments arguments(info);
  std::span<uint8_t> state;
  size_t limit = 0;
  if (!arguments.Buffer(0, &state) || state.size() < layout::kCursorBytes ||
      !arguments.Size(1, layout::kMaxScanKeys, &limit)) {
    return Refuse(info.Env(), "a walk takes (cursor, keys)");
  }
  uint64_t cursor = 0;
  uint64_t until = 0;
  std::memcpy(&cursor, state.data(), sizeof(cursor));
  std::memcpy(&until, state.data() + layout::kCursorUntil, sizeof(until));
  std::vector<uint64_t> found;
  cursor = step(cursor, until, limit, &found);
  std::memcpy(state.data(), &cursor, sizeof(cursor));
  std::vector<double> numbers(found.size());
  std::ranges::transform(found, numbers.begin(), [](uint64_t it) { return static_cast<double>(it); });
  return BufferOf(info.Env(), std::as_bytes(std::span(numbers)));
}

}  // namespace

Napi::Value StoreCalls::LoadCache(const Napi::CallbackInfo& info) {
  if (RequireStore(info.Env(), "loadCache")) store_->LoadCache();
  return info.Env().Undefined();
}

Napi::Value StoreCalls::ReadBulk(const Napi::CallbackInfo& info) {
  const Napi::Env env = info.Env();
  if (!RequireStore(env, "readBulk")) return env.Undefined();
  std::span<uint8_t> bytes;
  if (!Arguments(info).Prefix(0, 1, &bytes) || DecodeRequest(bytes, &request_) != nullptr || !request_.ops.empty())
    return Refuse(env, "readBulk takes (request with reads, requestBytes)");
  const Status status = store_->ReadAll(request_.reads, ReadClass::kBulk);
  return status.ok() ? env.Undefined() : Refuse(env, "readBulk: " + status.message());
}

Napi::Value StoreCalls::ListPlaces(const Napi::CallbackInfo& info) {
  if (!RequireStore(info.Env(), "listPlaces")) return info.Env().Undefined();
  const Arguments arguments(info);
  size_t header_class = 0;
  size_t databases = 0;
  std::span<uint8_t> slots;
  PlaceQuery query;
  if (!arguments.Size(2, UINT8_MAX, &header_class) || !arguments.SafeInteger(3, &query.least_lsn) ||
      !(info[4].IsUndefined() || (arguments.Buffer(4, &slots) && slots.size() == kHashSlots)) ||
      !(info[6].IsUndefined() || arguments.Size(6, UINT16_MAX, &databases))) {
    return Refuse(info.Env(), "listPlaces takes a class, an LSN, slots and databases");
  }
  query.header_class = static_cast<uint8_t>(header_class);
  query.slots = slots;
  query.valueless_in = static_cast<uint16_t>(databases);
  if (info[5].IsBoolean()) query.in_namespace = info[5].As<Napi::Boolean>().Value();
  return AdvanceCursor(info, [&](uint64_t cursor, uint64_t until, size_t limit, std::vector<uint64_t>* out) {
    return store_->ListPlaces(cursor, until, limit, query, out);
  });
}

Napi::Value StoreCalls::VisitHandles(const Napi::CallbackInfo& info) {
  if (!RequireStore(info.Env(), "visitHandles")) return info.Env().Undefined();
  std::vector<uint64_t> handles;
  if (!ReadNumbers(Arguments(info), 0, &handles)) return Refuse(info.Env(), "visitHandles takes a list of numbers");
  std::vector<uint8_t> keys;
  store_->VisitHandles(handles, EncodeScanned, &keys);
  return BufferOf(info.Env(), std::as_bytes(std::span(keys)));
}

Napi::Value StoreCalls::SumParts(const Napi::CallbackInfo& info) {
  if (!RequireStore(info.Env(), "sumParts")) return info.Env().Undefined();
  constexpr size_t kMostParts = 1 << 20;
  const Arguments arguments(info);
  std::vector<uint64_t> buckets;
  size_t bits = 0;
  size_t least_loss = 0;
  size_t in_namespace = 0;
  if (!ReadNumbers(arguments, 0, &buckets) || !arguments.Size(1, kMaxPartBits, &bits) ||
      !arguments.Size(2, UINT32_MAX, &least_loss) || !arguments.Size(3, 1, &in_namespace) ||
      buckets.size() > kMostParts >> bits ||
      std::ranges::any_of(buckets, [](uint64_t bucket) { return bucket >= kDigestBuckets; })) {
    return Refuse(info.Env(), "sumParts takes (buckets, bits, leastLoss, inNamespace)");
  }
  const PartQuery query{static_cast<unsigned>(bits), static_cast<uint32_t>(least_loss), in_namespace == 1};
  std::vector<uint64_t> sums;
  for (const uint64_t bucket : buckets) store_->SumParts(static_cast<uint32_t>(bucket), query, &sums);
  return BufferOf(info.Env(), std::as_bytes(std::span(sums)));
}

Napi::Value StoreCalls::ListUndecided(const Napi::CallbackInfo& info) {
  if (!RequireStore(info.Env(), "listUndecided")) return info.Env().Undefined();
  return AdvanceCursor(info, [&](uint64_t cursor, uint64_t, size_t limit, std::vector<uint64_t>* out) {
    return store_->ListUndecided(cursor, limit, out);
  });
}

Napi::Value StoreCalls::MarkChosen(const Napi::CallbackInfo& info) {
  if (!RequireStore(info.Env(), "markChosen")) return info.Env().Undefined();
  std::vector<uint64_t> bounds;
  if (!ReadNumbers(Arguments(info), 2, &bounds) || bounds.size() % 2 != 0 || !std::ranges::is_sorted(bounds))
    return Refuse(info.Env(), "markChosen takes pairs of rising numbers");
  return AdvanceCursor(info, [&](uint64_t cursor, uint64_t, size_t limit, std::vector<uint64_t>*) {
    return store_->MarkChosen(cursor, limit, bounds);
  });
}

}  // namespace plogdb::binding
