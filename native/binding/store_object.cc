// The life cycle of a store object. A separate thread opens and closes the store, because both wait for the disk.
#include "binding/store_object.h"

#include <cstdint>
#include <utility>

#include "binding/options.h"
#include "device/memory_device.h"

namespace plogdb::binding {
namespace {

using namespace layout;

// Runs the JavaScript callback. Without an environment it does nothing. Node would swallow an exception of the
// callback, so this function reports it as uncaught.
void CallWake(napi_env env, napi_value callback, void* /*context*/, void* data) {
  if (env == nullptr || callback == nullptr) return;
  napi_value receiver = nullptr;
  napi_value reason = nullptr;
  if (napi_get_undefined(env, &receiver) != napi_ok) return;
  if (napi_create_uint32(env, static_cast<uint32_t>(reinterpret_cast<uintptr_t>(data)), &reason) != napi_ok) return;
  if (napi_call_function(env, receiver, callback, 1, &reason, nullptr) != napi_pending_exception) return;
  napi_value error = nullptr;
  if (napi_get_and_clear_last_exception(env, &error) == napi_ok) napi_fatal_exception(env, error);
}

// Null: the real files and block devices.
DeviceFactory* DevicesOf(Napi::Value medium) {
  const std::string name = medium.IsString() ? medium.As<Napi::String>().Utf8Value() : "";
  if (name == "copy-on-write") return CopyOnWriteDevices();
  return name == "simulated-hdd" ? SimulatedHardDisks() : nullptr;
}

}  // namespace

Napi::Function StoreObject::Define(Napi::Env env) {
  return DefineClass(env, "NativeStoreHandle",
                     {
                         InstanceMethod<&StoreObject::Open>("open"),
                         InstanceMethod<&StoreObject::FinishOpen>("finishOpen"),
                         InstanceMethod<&StoreObject::Forward<&StoreCalls::Load>>("load"),
                         InstanceMethod<&StoreObject::Forward<&StoreCalls::Get>>("get"),
                         InstanceMethod<&StoreObject::Forward<&StoreCalls::Submit>>("submit"),
                         InstanceMethod<&StoreObject::Forward<&StoreCalls::Drain>>("drain"),
                         InstanceMethod<&StoreObject::Forward<&StoreCalls::Watermark>>("watermark"),
                         InstanceMethod<&StoreObject::Forward<&StoreCalls::IsOutOfSpace>>("isFull"),
                         InstanceMethod<&StoreObject::Forward<&StoreCalls::IsLowOnSpace>>("isShort"),
                         InstanceMethod<&StoreObject::Forward<&StoreCalls::Headroom>>("headroom"),
                         InstanceMethod<&StoreObject::Forward<&StoreCalls::Stats>>("stats"),
                         InstanceMethod<&StoreObject::Forward<&StoreCalls::Iterate>>("iterate"),
                         InstanceMethod<&StoreObject::Forward<&StoreCalls::HashOfKey>>("keyHash"),
                         InstanceMethod<&StoreObject::Forward<&StoreCalls::Digests>>("digests"),
                         InstanceMethod<&StoreObject::Forward<&StoreCalls::CountLive>>("countLive"),
                         InstanceMethod<&StoreObject::Forward<&StoreCalls::BuildOrder>>("buildOrder"),
                         InstanceMethod<&StoreObject::Forward<&StoreCalls::SumParts>>("sumParts"),
                         InstanceMethod<&StoreObject::Forward<&StoreCalls::ListNames>>("listNames"),
                         InstanceMethod<&StoreObject::Forward<&StoreCalls::RangeNames>>("rangeNames"),
                         InstanceMethod<&StoreObject::Forward<&StoreCalls::TallyNames>>("tallyNames"),
                         InstanceMethod<&StoreObject::Forward<&StoreCalls::Range>>("range"),
                         InstanceMethod<&StoreObject::Forward<&StoreCalls::SetMerge>>("setMerge"),
                         InstanceMethod<&StoreObject::Forward<&StoreCalls::SetScrub>>("setScrub"),
                         InstanceMethod<&StoreObject::Forward<&StoreCalls::LimitMemory>>("limitMemory"),
                         InstanceMethod<&StoreObject::Forward<&StoreCalls::LoadCache>>("loadCache"),
                         InstanceMethod<&StoreObject::Forward<&StoreCalls::ReadBulk>>("readBulk"),
                         InstanceMethod<&StoreObject::Forward<&StoreCalls::ListPlaces>>("listPlaces"),
                         InstanceMethod<&StoreObject::Forward<&StoreCalls::VisitHandles>>("visitHandles"),
                         InstanceMethod<&StoreObject::Forward<&StoreCalls::ListUndecided>>("listUndecided"),
                         InstanceMethod<&StoreObject::Forward<&StoreCalls::MarkChosen>>("markChosen"),
                         InstanceMethod<&StoreObject::Close>("close"),
                         InstanceMethod<&StoreObject::FinishClose>("finishClose"),
                         InstanceMethod<&StoreObject::Ref>("ref"),
                         InstanceMethod<&StoreObject::Unref>("unref"),
                     });
}

StoreObject::StoreObject(const Napi::CallbackInfo& info) : ObjectWrap(info), env_(info.Env()) {
  if (info.Length() != 1 || !info[0].IsFunction()) {
    (void)Refuse(info.Env(), "a store handle takes one callback function");
    return;
  }
  const Napi::String name = Napi::String::New(info.Env(), "plogdb");
  const napi_status made =
      napi_create_threadsafe_function(env_, info[0], nullptr, name, 0, 1, nullptr, nullptr, nullptr, CallWake, &wake_);
  if (made != napi_ok) {
    wake_ = nullptr;
    Napi::Error::New(info.Env(), "cannot create the wake-up function of a store").ThrowAsJavaScriptException();
    return;
  }
  (void)napi_unref_threadsafe_function(env_, wake_);
  // Cleanup hooks run in reverse order of registration. So Shutdown runs while the wake-up function is still usable.
  napi_add_env_cleanup_hook(env_, OnEnvironmentEnd, this);
}

StoreObject::~StoreObject() {
  if (wake_ == nullptr) return;
  if (!environment_ended_) napi_remove_env_cleanup_hook(env_, OnEnvironmentEnd, this);
  Shutdown();
  // Abort drops queued wake-ups, because their object no longer exists. If the environment has ended, it has already
  // released the function.
  if (!environment_ended_) (void)napi_release_threadsafe_function(wake_, napi_tsfn_abort);
}

void StoreObject::OnEnvironmentEnd(void* self) {
  StoreObject* object = static_cast<StoreObject*>(self);
  object->environment_ended_ = true;
  object->Shutdown();
}

void StoreObject::Shutdown() {
  if (helper_.joinable()) helper_.join();
  calls_.Detach();
  if (store_ != nullptr) store_->Close();
  store_.reset();
  phase_ = Phase::kClosed;
}

void StoreObject::Wake(uint32_t reason) {
  // An unbounded, non-blocking call fails only while the environment ends, and then nobody needs the wake-up.
  (void)napi_call_threadsafe_function(wake_, reinterpret_cast<void*>(uintptr_t{reason}), napi_tsfn_nonblocking);
}

bool StoreObject::Require(Napi::Env env, Phase phase, const char* method) {
  if (phase_ == phase) return true;
  (void)RefuseState(env, method);
  return false;
}

Napi::Value StoreObject::Open(const Napi::CallbackInfo& info) {
  const Napi::Env env = info.Env();
  if (!Require(env, Phase::kIdle, "open")) return env.Undefined();
  StoreOptions options;
  if (!ReadOptions(env, info[0], &options)) return env.Undefined();
  options.device_factory = DevicesOf(info[0].As<Napi::Object>().Get("medium"));
  options.wake = [](void* self) { static_cast<StoreObject*>(self)->Wake(kWakeCompletions); };
  options.wake_context = this;
  phase_ = Phase::kOpening;
  (void)napi_ref_threadsafe_function(env_, wake_);
  helper_ = std::thread([this, options = std::move(options)] {
    open_status_ = Store::Open(options, &store_, &report_);
    Wake(kWakeOpened);
  });
  return env.Undefined();
}

Napi::Value StoreObject::FinishOpen(const Napi::CallbackInfo& info) {
  const Napi::Env env = info.Env();
  if (!Require(env, Phase::kOpening, "finishOpen")) return env.Undefined();
  helper_.join();
  (void)napi_unref_threadsafe_function(env_, wake_);
  phase_ = open_status_.ok() ? Phase::kOpen : Phase::kClosed;
  calls_.Attach(store_.get());  // null after a failure
  return OpenResult(env, open_status_, report_);
}

Napi::Value StoreObject::Close(const Napi::CallbackInfo& info) {
  const Napi::Env env = info.Env();
  if (!Require(env, Phase::kOpen, "close")) return env.Undefined();
  phase_ = Phase::kClosing;
  calls_.Detach();  // the thread below owns the store now; finishClose collects its completions
  (void)napi_ref_threadsafe_function(env_, wake_);
  helper_ = std::thread([this] {
    store_->Close();
    Wake(kWakeClosed);
  });
  return env.Undefined();
}

Napi::Value StoreObject::FinishClose(const Napi::CallbackInfo& info) {
  const Napi::Env env = info.Env();
  if (!Require(env, Phase::kClosing, "finishClose")) return env.Undefined();
  helper_.join();
  (void)napi_unref_threadsafe_function(env_, wake_);
  phase_ = Phase::kClosed;
  calls_.KeepCompletions(store_.get());
  store_.reset();
  return env.Undefined();
}

Napi::Value StoreObject::Ref(const Napi::CallbackInfo& info) {
  (void)napi_ref_threadsafe_function(env_, wake_);
  return info.Env().Undefined();
}

Napi::Value StoreObject::Unref(const Napi::CallbackInfo& info) {
  (void)napi_unref_threadsafe_function(env_, wake_);
  return info.Env().Undefined();
}

}  // namespace plogdb::binding
