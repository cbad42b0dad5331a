// The calls for lists of names (D33), which src/storage/native/native-bulk.ts uses. Keys are strings with one character
// per byte.
#include <cstring>

#include "binding/arguments.h"
#include "binding/store_calls.h"
#include "format/format.h"

namespace plogdb::binding {
namespace {

// A prefix names at least a database.
bool ReadNamePrefix(const Napi::CallbackInfo& info, std::string* out, size_t at = 0) {
  size_t bytes = 0;
  if (napi_get_value_string_latin1(info.Env(), info[at], nullptr, 0, &bytes) != napi_ok || bytes == 0) return false;
  out->resize(bytes);
  if (napi_get_value_string_latin1(info.Env(), info[at], out->data(), bytes + 1, &bytes) != napi_ok) return false;
  return AsBytes(*out)[0] != kNamespacePrefix || (bytes > 2 && AsBytes(*out)[1] < 1u << kNamespaceBits);
}

std::string_view NamespaceOf(std::string_view key) {
  return key.substr(0, AsBytes(key)[0] == kNamespacePrefix ? 2 : 0);
}

// Without the prefix of its namespace.
Napi::Value NameOf(Napi::Env env, std::string_view key) {
  key.remove_prefix(NamespaceOf(key).size());
  napi_value name;
  return napi_create_string_latin1(env, key.data(), key.size(), &name) == napi_ok ? Napi::Value(env, name)
                                                                                  : env.Undefined();
}

Napi::Value NamesOf(Napi::Env env, const KeyList& keys) {
  Napi::Array names = Napi::Array::New(env, keys.size());
  for (uint32_t i = 0; i < keys.size() && !names.IsEmpty(); ++i) names.Set(i, NameOf(env, keys[i]));
  return names;
}

// The fields of a row are numbers of 32 bits.
template <typename Row>
Napi::Value RowsOf(Napi::Env env, const std::vector<Row>& rows) {
  Napi::Uint32Array numbers = Napi::Uint32Array::New(env, rows.size() * sizeof(Row) / sizeof(uint32_t));
  if (!numbers.IsEmpty() && !rows.empty()) std::memcpy(numbers.Data(), rows.data(), rows.size() * sizeof(Row));
  return numbers;
}

}  // namespace

Napi::Value StoreCalls::ListNames(const Napi::CallbackInfo& info) {
  const Napi::Env env = info.Env();
  if (!RequireStore(env, "listNames")) return env.Undefined();
  const Arguments arguments(info);
  std::string prefix;
  size_t from = 0;
  size_t limit = 0;
  std::span<uint8_t> slots;
  if (!ReadNamePrefix(info, &prefix) || !arguments.Size(1, kRanks - 1, &from) ||
      !arguments.Size(2, layout::kMaxScanKeys, &limit) || limit == 0 ||
      !(info[3].IsUndefined() || (arguments.Buffer(3, &slots) && slots.size() == kHashSlots))) {
    return Refuse(env, "listNames takes (prefix, from, keys, slots)");
  }
  NamePage page;
  store_->ListNames({prefix, static_cast<uint32_t>(from), limit, slots}, &page);
  Napi::Object result = Napi::Object::New(env);
  result.Set("keys", NamesOf(env, page.keys));
  result.Set("facts", RowsOf(env, page.facts));
  result.Set("next", page.next);
  return result;
}

Napi::Value StoreCalls::RangeNames(const Napi::CallbackInfo& info) {
  const Napi::Env env = info.Env();
  if (!RequireStore(env, "rangeNames")) return env.Undefined();
  const Arguments arguments(info);
  std::string low;
  std::string high;
  size_t limit = 0;
  std::span<uint8_t> slots;
  if (!ReadNamePrefix(info, &low) || !ReadNamePrefix(info, &high, 1) || NamespaceOf(low) != NamespaceOf(high) ||
      !info[2].IsBoolean() || !arguments.Size(3, layout::kMaxScanKeys, &limit) || limit == 0 ||
      !(info[4].IsUndefined() || (arguments.Buffer(4, &slots) && slots.size() == kHashSlots))) {
    return Refuse(env, "rangeNames takes (low, high, reverse, keys, slots)");
  }
  NameRange range;
  if (!store_->RangeNames({low, high, info[2].As<Napi::Boolean>().Value(), limit, slots}, &range)) return env.Null();
  Napi::Float64Array versions = Napi::Float64Array::New(env, range.versions.size());
  for (size_t i = 0; i < range.versions.size() && !versions.IsEmpty(); ++i)
    versions[i] = static_cast<double>(range.versions[i]);
  Napi::Object result = Napi::Object::New(env);
  result.Set("keys", NamesOf(env, range.keys));
  result.Set("facts", RowsOf(env, range.facts));
  result.Set("versions", versions);
  result.Set("rest", range.rest ? NameOf(env, *range.rest) : env.Null());
  return result;
}

Napi::Value StoreCalls::TallyNames(const Napi::CallbackInfo& info) {
  const Napi::Env env = info.Env();
  if (!RequireStore(env, "tallyNames")) return env.Undefined();
  std::string database;
  if (!ReadNamePrefix(info, &database)) return Refuse(env, "tallyNames takes the prefix of a database");
  NameTally tally;
  if (!store_->TallyNames(database, &tally)) return env.Null();
  Napi::Object result = Napi::Object::New(env);
  result.Set("slots", RowsOf(env, tally.slots));
  result.Set("tallies", RowsOf(env, tally.tallies));
  result.Set("doubtful", NamesOf(env, tally.doubtful));
  return result;
}

}  // namespace plogdb::binding
