// Converts the arguments of plain I/O and of file locks.
#include "binding/disk_tools.h"

#include <climits>
#include <cstring>
#include <memory>

#include "binding/arguments.h"
#include "binding/store_calls.h"
#include "device/direct_device.h"
#include "device/plain_io.h"

namespace plogdb::binding {
namespace {

template <typename Number>
bool ReadWithin(Napi::Object from, const char* name, double min, double max, Number* out) {
  double value = 0;
  if (napi_get_value_double(from.Env(), from.Get(name), &value) != napi_ok) return false;
  if (!(value >= min && value <= max)) return false;
  *out = static_cast<Number>(value);
  return true;
}

bool ReadPlainJob(Napi::Object from, PlainJob* job) {
  constexpr double kAny = 0x1p53;
  constexpr uint64_t kMaxThreads = 1024;
  job->random = from.Get("random").ToBoolean();
  job->flushes_metadata = from.Get("flushesMetadata").ToBoolean();
  return ReadWithin(from, "fd", 0, INT_MAX, &job->fd) && ReadWithin(from, "blockBytes", 1, 0x1p30, &job->block_bytes) &&
         ReadWithin(from, "allocateBytes", 0, kAny, &job->allocate_bytes) &&
         ReadWithin(from, "blocks", 1, kAny, &job->blocks) &&
         ReadWithin(from, "streams", 1, kMaxThreads, &job->streams) &&
         ReadWithin(from, "strideBytes", 0, kAny, &job->stride_bytes) &&
         ReadWithin(from, "depth", 1, kMaxThreads, &job->depth) &&
         ReadWithin(from, "operations", 0, kAny, &job->operations) &&
         ReadWithin(from, "flushEvery", 0, kAny, &job->flush_every) && ReadWithin(from, "skew", 0, 10, &job->skew) &&
         ReadWithin(from, "readShare", 0, 1, &job->read_share) &&
         ReadWithin(from, "perSecond", 0, kAny, &job->per_second) && ReadWithin(from, "seed", 0, kAny, &job->seed) &&
         job->skew != 1 && job->streams * job->depth <= kMaxThreads;
}

class PlainIoObject : public Napi::ObjectWrap<PlainIoObject> {
 public:
  static Napi::Function Define(Napi::Env env) {
    return DefineClass(env, "PlainIo",
                       {InstanceMethod<&PlainIoObject::Take>("take"), InstanceMethod<&PlainIoObject::Stop>("stop")});
  }

  explicit PlainIoObject(const Napi::CallbackInfo& info) : ObjectWrap(info) {
    PlainJob job;
    if (info[0].IsObject() && ReadPlainJob(info[0].As<Napi::Object>(), &job)) {
      io_ = std::make_unique<PlainIo>(job);
    } else {
      (void)Refuse(info.Env(), "plain I/O takes a job with numbers within their ranges");
    }
  }

 private:
  Napi::Value Take(const Napi::CallbackInfo& info) {
    Napi::Object result = Napi::Object::New(info.Env());
    result.Set("running", io_->running());  // first: after "false", no sample may be left
    result.Set("errno", io_->error());
    const std::vector<PlainIo::Sample> samples = io_->Take();
    auto numbers = Napi::Float64Array::New(info.Env(), samples.size() * sizeof(PlainIo::Sample) / sizeof(double));
    if (!samples.empty()) std::memcpy(numbers.Data(), samples.data(), numbers.ByteLength());
    result.Set("samples", numbers);
    return result;
  }

  void Stop(const Napi::CallbackInfo& /*info*/) { io_->Stop(); }

  std::unique_ptr<PlainIo> io_;
};

Napi::Value TryLock(const Napi::CallbackInfo& info) {
  size_t fd = 0;
  if (!Arguments(info).Size(0, INT_MAX, &fd)) return Refuse(info.Env(), "tryLock takes a file descriptor");
  return Napi::Boolean::New(info.Env(), LockFile(static_cast<int>(fd), "").ok());
}

}  // namespace

void ExportDiskTools(Napi::Env env, Napi::Object exports) {
  exports.Set("PlainIo", PlainIoObject::Define(env));
  exports.Set("tryLock", Napi::Function::New(env, TryLock));
}

}  // namespace plogdb::binding
