// The exports of the addon: the class of the store object, the constants of the packed buffers, a clock that Node
// does not offer, a write to sockets, a checksum, an exit, an fsync, and the tools of the disk benchmark.
#include <napi.h>
#include <time.h>
#include <unistd.h>

#include "base/crc32c.h"
#include "binding/batch_layout.h"
#include "binding/disk_tools.h"
#include "binding/file_sync.h"
#include "binding/sockets.h"
#include "binding/store_object.h"

namespace {

// Ends the process without waiting for the threads of Node's pool.
void ExitAtOnce(const Napi::CallbackInfo& info) { _exit(info[0].ToNumber().Int32Value()); }

// Microseconds on a monotonic clock that also counts while the machine is suspended. Node's own clock stops then.
Napi::Value ElapsedMicroseconds(const Napi::CallbackInfo& info) {
#ifdef CLOCK_BOOTTIME
  constexpr clockid_t kClock = CLOCK_BOOTTIME;
#else
  constexpr clockid_t kClock = CLOCK_MONOTONIC;
#endif
  timespec now{};
  clock_gettime(kClock, &now);
  const double microseconds = static_cast<double>(now.tv_sec) * 1e6 + static_cast<double>(now.tv_nsec / 1000);
  return Napi::Number::New(info.Env(), microseconds);
}

// crc32c(bytes) returns the checksum of a Uint8Array.
Napi::Value Checksum(const Napi::CallbackInfo& info) {
  void* data = nullptr;
  size_t length = 0;
  if (napi_get_typedarray_info(info.Env(), info[0], nullptr, &length, &data, nullptr, nullptr) != napi_ok) {
    return plogdb::binding::Refuse(info.Env(), "crc32c takes (bytes)");
  }
  return Napi::Number::New(info.Env(), plogdb::Crc32c({static_cast<const uint8_t*>(data), length}));
}

Napi::Object Init(Napi::Env env, Napi::Object exports) {
  Napi::Object constants = Napi::Object::New(env);
  for (const plogdb::layout::Constant& constant : plogdb::layout::Constants()) {
    constants.Set(constant.name, constant.value);
  }
  exports.Set("constants", constants);
  exports.Set("StoreHandle", plogdb::binding::StoreObject::Define(env));
  exports.Set("elapsedMicroseconds", Napi::Function::New<ElapsedMicroseconds>(env));
  exports.Set("exitAtOnce", Napi::Function::New<ExitAtOnce>(env));
  exports.Set("send", Napi::Function::New<plogdb::binding::Send>(env));
  exports.Set("crc32c", Napi::Function::New<Checksum>(env));
  exports.Set("accept", Napi::Function::New<plogdb::binding::Accept>(env));
  exports.Set("fsync", Napi::Function::New<plogdb::binding::Fsync>(env));
  plogdb::binding::ExportDiskTools(env, exports);
  return exports;
}

}  // namespace

NODE_API_MODULE(plogdb, Init)
