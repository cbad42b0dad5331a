// The JavaScript object around one plogdb::Store. It owns the store, the thread that opens or closes it, and the
// wake-up function. Only Wake can be called from any thread; all other methods run on the thread of the JavaScript
// environment. Shutdown runs before the environment or the object ends, so no thread can call into either after its
// destruction.
#pragma once

#include <napi.h>

#include <memory>
#include <string>
#include <thread>

#include "binding/store_calls.h"
#include "include/store.h"

namespace plogdb::binding {

class StoreObject : public Napi::ObjectWrap<StoreObject> {
 public:
  static Napi::Function Define(Napi::Env env);

  explicit StoreObject(const Napi::CallbackInfo& info);
  ~StoreObject() override;
  StoreObject(const StoreObject&) = delete;
  StoreObject& operator=(const StoreObject&) = delete;

 private:
  // A failed opening or the end of the environment leads from kOpening to kClosed.
  enum class Phase { kIdle, kOpening, kOpen, kClosing, kClosed };

  // open(options) opens the store on a separate thread, then wakes JavaScript with kWakeOpened.
  Napi::Value Open(const Napi::CallbackInfo& info);
  // finishOpen() returns OpenResult.
  Napi::Value FinishOpen(const Napi::CallbackInfo& info);
  template <Napi::Value (StoreCalls::*kMethod)(const Napi::CallbackInfo&)>
  Napi::Value Forward(const Napi::CallbackInfo& info) {
    return (calls_.*kMethod)(info);
  }
  // close() closes the store on a separate thread, then wakes JavaScript with kWakeClosed.
  Napi::Value Close(const Napi::CallbackInfo& info);
  Napi::Value FinishClose(const Napi::CallbackInfo& info);
  // ref() and unref() decide whether this object keeps the event loop alive.
  Napi::Value Ref(const Napi::CallbackInfo& info);
  Napi::Value Unref(const Napi::CallbackInfo& info);

  // In another phase, returns false and leaves an error pending.
  bool Require(Napi::Env env, Phase phase, const char* method);
  // Callable from any thread until Shutdown has returned.
  void Wake(uint32_t reason);
  static void OnEnvironmentEnd(void* self);
  void Shutdown();

  napi_env env_;
  Phase phase_ = Phase::kIdle;
  std::unique_ptr<Store> store_;
  // This thread makes one call of Store::Open or Store::Close and then ends. report_ and open_status_ are valid after
  // it was joined.
  std::thread helper_;
  OpenReport report_;
  Status open_status_;
  napi_threadsafe_function wake_ = nullptr;
  bool environment_ended_ = false;

  StoreCalls calls_;
};

}  // namespace plogdb::binding
