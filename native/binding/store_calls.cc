// Checks the arguments of each call, then passes it to the engine.
#include "binding/store_calls.h"

#include <cstring>
#include <memory>
#include <string>

#include "binding/arguments.h"
#include "binding/options.h"
#include "format/format.h"

namespace plogdb::binding {

using namespace layout;

Napi::Value Refuse(Napi::Env env, const std::string& text) {
  Napi::TypeError::New(env, text).ThrowAsJavaScriptException();
  return env.Undefined();
}

Napi::Value RefuseState(Napi::Env env, const char* method) {
  Napi::Error::New(env, std::string(method) + " is not possible in this state of the store")
      .ThrowAsJavaScriptException();
  return env.Undefined();
}

void StoreCalls::DropCompletions() {
  completions_.clear();
  next_completion_ = 0;
}

bool StoreCalls::RequireStore(Napi::Env env, const char* method) const {
  if (store_ != nullptr) return true;
  (void)RefuseState(env, method);
  return false;
}

Napi::Value StoreCalls::Load(const Napi::CallbackInfo& info) {
  const Napi::Env env = info.Env();
  if (!RequireStore(env, "load")) return env.Undefined();
  const Arguments arguments(info);
  std::span<uint8_t> request;
  std::span<uint8_t> result;
  Slab slab;
  size_t count = 0;
  if (!arguments.Prefix(0, 1, &request) || !arguments.Size(2, kMaxLoadKeys, &count) || !arguments.Buffer(3, &result) ||
      !arguments.TakeSlab(4, 5, &slab)) {
    return Refuse(env, "load takes (request, requestBytes, keys, result, slab, slabAt)");
  }
  size_t newest_values = Store::kAllValues;
  if (!info[6].IsUndefined() && !arguments.Size(6, count, &newest_values))
    return Refuse(env, "load: more values than keys");
  if (result.size() / kLoadedBytes < count) return Refuse(env, "load: the result buffer is too small for all keys");
  const char* error = DecodeKeys(request, count, &keys_);
  if (error != nullptr) return Refuse(env, error);
  if (loaded_.size() < count) loaded_.resize(count);
  // JavaScript reads the values beyond kMaxInlineBytes separately.
  ValueSpace space{slab.bytes.subspan(slab.at), kMaxInlineBytes};
  store_->LoadAll(keys_, newest_values, loaded_.data(), &space);
  const size_t needed = AlignUp(space.needed, kSlabAlign);
  if (needed > space.bytes.size()) return Napi::Number::New(env, -static_cast<double>(needed));
  EncodeLoaded({loaded_.data(), count}, result, slab);
  return Napi::Number::New(env, static_cast<double>(slab.at + needed));
}

Napi::Value StoreCalls::Get(const Napi::CallbackInfo& info) {
  const Napi::Env env = info.Env();
  if (!RequireStore(env, "get")) return env.Undefined();
  const Arguments arguments(info);
  Slab slab;
  size_t key_bytes = 0;
  if (!arguments.TakeSlab(0, 2, &slab) || !arguments.Size(1, kGetFirst, &key_bytes) || key_bytes == 0 ||
      slab.at < kGetFirst) {
    return Refuse(env, "get takes (slab with the key, keyBytes, slabAt)");
  }
  const NewestValue newest = store_->CopyNewest(slab.bytes.first(key_bytes), slab.bytes.subspan(slab.at));
  return Napi::Number::New(env, EncodeNewest(newest));
}

Napi::Value StoreCalls::Submit(const Napi::CallbackInfo& info) {
  const Napi::Env env = info.Env();
  if (!RequireStore(env, "submit")) return env.Undefined();
  const Arguments arguments(info);
  std::span<uint8_t> bytes;
  uint64_t token = 0;
  if (!arguments.Prefix(0, 1, &bytes) || !arguments.SafeInteger(2, &token)) {
    return Refuse(env, "submit takes (request, requestBytes, token)");
  }
  const char* error = DecodeRequest(bytes, &request_);
  if (error != nullptr) return Refuse(env, error);
  if ((token == 0) != request_.ops.empty())
    return Refuse(env, "submit: a batch needs a token above 0, and reads alone need token 0");
  if (!request_.reads.empty()) {
    const Status status = store_->ReadAll(request_.reads, ReadClass::kUrgent);
    if (!status.ok()) return Refuse(env, "read: " + status.message());
  }
  if (token != 0) {
    const Status status = store_->SubmitBatch(request_.ops, token);
    if (!status.ok()) return Refuse(env, "submit: " + status.message());
  }
  return env.Undefined();
}

bool StoreCalls::TakeCompletions() {
  if (next_completion_ < completions_.size()) return true;
  completions_.clear();
  next_completion_ = 0;
  return store_ != nullptr && store_->DrainCompletions(&completions_) > 0;
}

Napi::Value StoreCalls::Drain(const Napi::CallbackInfo& info) {
  const Napi::Env env = info.Env();
  const Arguments arguments(info);
  std::span<uint8_t> events;
  Slab slab;
  if (!arguments.Buffer(0, &events) || !arguments.TakeSlab(1, 2, &slab) || events.size() < kEventsFirst + kEventBytes) {
    return Refuse(env, "drain takes (events, slab, slabAt)");
  }
  if (!TakeCompletions()) return Napi::Number::New(env, 0);
  size_t needed = 0;
  const size_t count =
      EncodeEvents(std::span<const Completion>(completions_).subspan(next_completion_), events, &slab, &needed);
  for (size_t i = 0; i < count; i++) completions_[next_completion_ + i].value = ValueRef();
  next_completion_ += count;
  return Napi::Number::New(env, count > 0 ? static_cast<double>(count) : -static_cast<double>(needed));
}

Napi::Value StoreCalls::Watermark(const Napi::CallbackInfo& info) {
  if (!RequireStore(info.Env(), "watermark")) return info.Env().Undefined();
  return Napi::Number::New(info.Env(), static_cast<double>(store_->Watermark()));
}

Napi::Value StoreCalls::IsOutOfSpace(const Napi::CallbackInfo& info) {
  if (!RequireStore(info.Env(), "isFull")) return info.Env().Undefined();
  return Napi::Boolean::New(info.Env(), store_->IsOutOfSpace());
}

Napi::Value StoreCalls::IsLowOnSpace(const Napi::CallbackInfo& info) {
  if (!RequireStore(info.Env(), "isShort")) return info.Env().Undefined();
  return Napi::Boolean::New(info.Env(), store_->IsLowOnSpace());
}

Napi::Value StoreCalls::Headroom(const Napi::CallbackInfo& info) {
  if (!RequireStore(info.Env(), "headroom")) return info.Env().Undefined();
  return Napi::Number::New(info.Env(), static_cast<double>(store_->Headroom()));
}

Napi::Value StoreCalls::Stats(const Napi::CallbackInfo& info) {
  const Napi::Env env = info.Env();
  if (!RequireStore(env, "stats")) return env.Undefined();
  std::span<uint8_t> to;
  if (!Arguments(info).Buffer(0, &to) || to.size() < kStatCount * sizeof(double)) {
    return Refuse(env, "stats takes a buffer for all statistics");
  }
  StoreStats stats;
  store_->Stats(&stats);
  EncodeStats(stats, std::span<double, kStatCount>(reinterpret_cast<double*>(to.data()), kStatCount));
  return env.Undefined();
}

Napi::Value StoreCalls::Iterate(const Napi::CallbackInfo& info) {
  const Napi::Env env = info.Env();
  if (!RequireStore(env, "iterate")) return env.Undefined();
  const Arguments arguments(info);
  std::span<uint8_t> position;
  size_t limit = 0;
  if (!arguments.Buffer(0, &position) || position.size() < kCursorBytes || !arguments.Size(1, kMaxScanKeys, &limit) ||
      limit == 0) {
    return Refuse(env, "iterate takes (cursor, keys)");
  }
  uint64_t cursor = 0;
  uint64_t until = kIterationEnd;
  std::memcpy(&cursor, position.data(), sizeof(cursor));
  std::memcpy(&until, position.data() + kCursorUntil, sizeof(until));
  size_t now = 0;
  const bool due = info.Length() > 2;
  if (due && !arguments.Size(2, UINT32_MAX - 1, &now)) return Refuse(env, "iterate takes a time of 32 bits");
  if (cursor == kIterationEnd) return Napi::ArrayBuffer::New(env, 0);
  std::vector<uint8_t> keys;
  cursor = due ? store_->IterateDue(cursor, until, limit, static_cast<uint32_t>(now), EncodeScanned, &keys)
               : store_->Iterate(cursor, until, limit, EncodeScanned, &keys);
  const uint32_t done = cursor == kIterationEnd ? 1 : 0;
  std::memcpy(position.data(), &cursor, sizeof(cursor));
  std::memcpy(position.data() + kCursorDone, &done, sizeof(done));
  // A copy: Node frees external memory only between turns, so a long walk would keep all its names (D36).
  Napi::ArrayBuffer copy = Napi::ArrayBuffer::New(env, keys.size());
  if (!keys.empty()) std::memcpy(copy.Data(), keys.data(), keys.size());
  return copy;
}

Napi::Value StoreCalls::HashOfKey(const Napi::CallbackInfo& info) {
  const Napi::Env env = info.Env();
  if (!RequireStore(env, "keyHash")) return env.Undefined();
  std::span<uint8_t> key;
  if (!Arguments(info).Prefix(0, 1, &key)) return Refuse(env, "keyHash takes (buffer, keyBytes)");
  return Napi::BigInt::New(env, KeyHash(key));
}

Napi::Value StoreCalls::Digests(const Napi::CallbackInfo& info) {
  const Napi::Env env = info.Env();
  if (!RequireStore(env, "digests")) return env.Undefined();
  const Arguments arguments(info);
  size_t first = 0;
  size_t count = 0;
  std::span<uint8_t> to;
  if (!arguments.Size(0, kDigestBuckets, &first) || !arguments.Size(1, kDigestBuckets - first, &count) ||
      !arguments.Buffer(2, &to) || to.size() < count * sizeof(uint64_t) ||
      reinterpret_cast<uintptr_t>(to.data()) % alignof(uint64_t) != 0) {
    return Refuse(env, "digests takes (first, count, buffer with 8 bytes for each)");
  }
  const std::span<uint64_t> out(reinterpret_cast<uint64_t*>(to.data()), count);
  const Status status = store_->Digests(static_cast<uint32_t>(first), out);
  if (!status.ok()) return Refuse(env, "digests: " + status.message());
  return env.Undefined();
}

Napi::Value StoreCalls::CountLive(const Napi::CallbackInfo& info) {
  const Napi::Env env = info.Env();
  if (!RequireStore(env, "countLive")) return env.Undefined();
  const Arguments arguments(info);
  size_t database = 0;
  std::span<uint8_t> to;
  if (!arguments.Size(0, UINT8_MAX, &database) || !arguments.Buffer(1, &to) ||
      to.size() < kHashSlots * sizeof(uint32_t) || reinterpret_cast<uintptr_t>(to.data()) % alignof(uint32_t) != 0) {
    return Refuse(env, "countLive takes (database, buffer with 4 bytes for each slot)");
  }
  store_->CountLive(static_cast<uint8_t>(database),
                    std::span<uint32_t, kHashSlots>(reinterpret_cast<uint32_t*>(to.data()), kHashSlots));
  return env.Undefined();
}

Napi::Value StoreCalls::SetMerge(const Napi::CallbackInfo& info) {
  MergeOptions options;
  if (!RequireStore(info.Env(), "setMerge") || !ReadMerge(info.Env(), info[0], &options)) return info.Env().Undefined();
  store_->SetMerge(options);
  return info.Env().Undefined();
}

Napi::Value StoreCalls::LimitMemory(const Napi::CallbackInfo& info) {
  const Napi::Env env = info.Env();
  if (!RequireStore(env, "limitMemory")) return env.Undefined();
  const Arguments arguments(info);
  uint64_t total_bytes = 0;
  size_t need = 0;
  if (!arguments.SafeInteger(0, &total_bytes) || !arguments.Size(1, 2, &need))
    return Refuse(env, "limitMemory takes (bytes, need from 0 to 2)");
  store_->LimitMemory({total_bytes, static_cast<MemoryNeed>(need)});
  return env.Undefined();
}

Napi::Value StoreCalls::SetScrub(const Napi::CallbackInfo& info) {
  ScrubOptions options;
  if (!RequireStore(info.Env(), "setScrub") || !ReadScrub(info.Env(), info[0], &options)) return info.Env().Undefined();
  store_->SetScrub(options);
  return info.Env().Undefined();
}

}  // namespace plogdb::binding
