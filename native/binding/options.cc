// Converts options and reports between JavaScript objects and the engine's structures.
#include "binding/options.h"

#include <string>

#include "binding/batch_codec.h"

namespace plogdb::binding {
namespace {

using layout::kMaxSafeInteger;

bool RefuseOption(Napi::Env env, const std::string& text) {
  Napi::TypeError::New(env, text).ThrowAsJavaScriptException();
  return false;
}

template <typename Number>
bool ReadInteger(Napi::Object from, const char* name, uint64_t max, Number* out) {
  const Napi::Value value = from.Get(name);
  uint64_t integer = 0;
  if (!value.IsNumber() || !ToSafeInteger(value.As<Napi::Number>().DoubleValue(), &integer) || integer > max) {
    return RefuseOption(from.Env(), std::string(name) + " must be an integer within its range");
  }
  *out = static_cast<Number>(integer);
  return true;
}

bool ReadString(Napi::Object from, const char* name, std::string* out) {
  const Napi::Value value = from.Get(name);
  if (!value.IsString()) return RefuseOption(from.Env(), std::string(name) + " must be a string");
  *out = value.As<Napi::String>().Utf8Value();
  if (out->find('\0') != std::string::npos) {
    return RefuseOption(from.Env(), std::string(name) + " must not contain a zero byte");
  }
  return true;
}

bool ReadBoolean(Napi::Object from, const char* name, bool* out) {
  const Napi::Value value = from.Get(name);
  if (!value.IsBoolean()) return RefuseOption(from.Env(), std::string(name) + " must be a boolean");
  *out = value.As<Napi::Boolean>().Value();
  return true;
}

// Reads an optional boolean. If the property is absent, `*out` keeps its default, which is false.
bool ReadFlag(Napi::Object from, const char* name, bool* out) {
  return from.Get(name).IsUndefined() || ReadBoolean(from, name, out);
}

// A negative offset selects the engine's own checksum for digests (D20).
bool ReadDigestOffset(Napi::Object from, uint32_t* out) {
  const Napi::Value value = from.Get("digestOffset");
  if (value.IsNumber() && value.As<Napi::Number>().DoubleValue() < 0) {
    *out = kNoDigestOffset;
    return true;
  }
  if (!ReadInteger(from, "digestOffset", kHeaderBytes - 8, out)) return false;
  return *out % 8 == 0 || RefuseOption(from.Env(), "digestOffset must be a multiple of 8");
}

bool ReadVolumes(Napi::Object from, StoreOptions* out) {
  const Napi::Value value = from.Get("volumes");
  if (!value.IsArray()) return RefuseOption(from.Env(), "volumes must be an array");
  const Napi::Array volumes = value.As<Napi::Array>();
  const uint32_t count = volumes.Length();
  if (count < 1 || count > kMaxVolumes) return RefuseOption(from.Env(), "volumes must have 1 to 16 entries");
  for (uint32_t i = 0; i < count; i++) {
    const Napi::Value item = volumes.Get(i);
    if (!item.IsObject()) return RefuseOption(from.Env(), "a volume must be an object");
    VolumeOptions volume;
    const Napi::Object object = item.As<Napi::Object>();
    if (!ReadString(object, "path", &volume.path)) return false;
    if (!ReadInteger(object, "bytes", kMaxSafeInteger, &volume.bytes)) return false;
    if (!ReadFlag(object, "grows", &volume.grows)) return false;
    out->volumes.push_back(std::move(volume));
  }
  return true;
}

}  // namespace

bool ReadMerge(Napi::Env env, Napi::Value from, MergeOptions* out) {
  if (!from.IsObject()) return RefuseOption(env, "merge must be an object");
  const Napi::Object object = from.As<Napi::Object>();
  if (!ReadInteger(object, "bytesPerSecond", kMaxSafeInteger, &out->bytes_per_second)) return false;
  if (!ReadInteger(object, "operationsPerSecond", kMaxSafeInteger, &out->operations_per_second)) return false;
  if (!ReadBoolean(object, "paused", &out->paused)) return false;
  return ReadInteger(object, "hours", 0x00ffffff, &out->hours);
}

bool ReadScrub(Napi::Env env, Napi::Value from, ScrubOptions* out) {
  if (!from.IsObject()) return RefuseOption(env, "scrub must be an object");
  return ReadInteger(from.As<Napi::Object>(), "bytesPerSecond", kMaxSafeInteger, &out->bytes_per_second);
}

bool ReadOptions(Napi::Env env, Napi::Value from, StoreOptions* out) {
  if (!from.IsObject()) return RefuseOption(env, "open takes an object");
  const Napi::Object object = from.As<Napi::Object>();
  if (!ReadVolumes(object, out)) return false;
  if (!ReadInteger(object, "durability", static_cast<uint64_t>(Durability::kNone), &out->durability)) return false;
  bool refuses_loss = false;
  bool accepts_loss = false;
  if (!ReadFlag(object, "refusesLoss", &refuses_loss) || !ReadFlag(object, "acceptsLoss", &accepts_loss)) return false;
  out->on_loss = accepts_loss ? OnLoss::kAccept : refuses_loss ? OnLoss::kRefuse : OnLoss::kReport;
  if (!ReadInteger(object, "cacheBytes", kMaxSafeInteger, &out->cache_bytes)) return false;
  if (!ReadInteger(object, "leastCacheBytes", kMaxSafeInteger, &out->least_cache_bytes)) return false;
  if (!ReadInteger(object, "maxValueBytes", 1 << 30, &out->max_value_bytes)) return false;
  if (!ReadInteger(object, "largeValueBytes", kMaxSafeInteger, &out->large_value_bytes)) return false;
  if (!ReadInteger(object, "readerThreads", 64, &out->reader_threads)) return false;
  if (!ReadFlag(object, "preallocate", &out->preallocate)) return false;
  if (!ReadString(object, "nodeId", &out->node_id)) return false;
  if (out->node_id.empty() || out->node_id.size() > kMaxNodeIdBytes)
    return RefuseOption(env, "nodeId must have 1 to 64 bytes");
  if (!ReadMerge(env, object.Get("merge"), &out->merge)) return false;
  if (!ReadScrub(env, object.Get("scrub"), &out->scrub)) return false;
  if (!ReadDigestOffset(object, &out->digest_offset)) return false;
  out->echoes = out->is_replica();  // a loss of unknown keys costs a replica all its votes
  out->hides_superseded = out->is_replica();
  return ReadFlag(object, "guardsVotes", &out->guards_votes);
}

Napi::Object OpenResult(Napi::Env env, const Status& status, const OpenReport& report) {
  Napi::Object object = Napi::Object::New(env);
  if (!status.ok()) {
    object.Set("status", static_cast<double>(status.code()));
    object.Set("message", status.message());
    return object;
  }
  static constexpr char kHex[] = "0123456789abcdef";
  std::string id;
  for (const uint8_t byte : report.storage_id) {
    id += kHex[byte >> 4];
    id += kHex[byte & 15];
  }
  Napi::Array volumes = Napi::Array::New(env, report.volumes.size());
  for (uint32_t i = 0; i < report.volumes.size(); i++) {
    const VolumeReport& volume = report.volumes[i];
    Napi::Object item = Napi::Object::New(env);
    item.Set("path", volume.path);
    item.Set("bytes", static_cast<double>(volume.bytes));
    item.Set("extentBytes", static_cast<double>(volume.extent_bytes));
    item.Set("ioMode", static_cast<double>(volume.io_mode));
    item.Set("blockBytes", static_cast<double>(volume.block_bytes));
    volumes.Set(i, item);
  }
  object.Set("fresh", report.fresh);
  object.Set("storageId", id);
  object.Set("volumes", volumes);
  object.Set("recoveredWatermark", static_cast<double>(report.recovered_watermark));
  object.Set("recoveredKeys", static_cast<double>(report.recovered_keys));
  object.Set("corruptKeys", static_cast<double>(report.corrupt_keys));
  object.Set("droppedRuns", static_cast<double>(report.dropped_runs));
  object.Set("unknownLosses", static_cast<double>(report.unknown_losses));
  Napi::Array lost = Napi::Array::New(env, report.lost_places.size());
  for (uint32_t i = 0; i < report.lost_places.size(); i++) {
    const LostPlace& place = report.lost_places[i];
    Napi::Object item = Napi::Object::New(env);
    item.Set("volume", static_cast<double>(place.volume));
    item.Set("life", static_cast<double>(place.generation));
    item.Set("from", static_cast<double>(place.from));
    item.Set("to", static_cast<double>(place.to));
    lost.Set(i, item);
  }
  object.Set("lostPlaces", lost);
  object.Set("timesCopied", static_cast<double>(report.times_copied));
  object.Set("recoveryUs", static_cast<double>(report.recovery_us));
  return object;
}

}  // namespace plogdb::binding
