// Converts the arguments of plain I/O, of file locks, and of questions about a file.
#include "binding/disk_tools.h"

#include <unistd.h>

#include <climits>
#include <cstring>
#include <memory>

#include "binding/arguments.h"
#include "binding/store_calls.h"
#include "device/content.h"
#include "device/direct_device.h"
#include "device/plain_io.h"
#include "device/written_space.h"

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

bool ReadBlockSizes(Napi::Value from, PlainJob* job) {
  if (!from.IsArray()) return false;
  const auto sizes = from.As<Napi::Array>();
  for (uint32_t i = 0; i < sizes.Length(); ++i) {
    uint64_t& size = job->sizes.emplace_back();
    if (!ReadWithin(sizes, std::to_string(i).c_str(), 1, 0x1p30, &size)) return false;
    if ((size - 1) / job->block_bytes >= job->blocks) return false;
  }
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
         ReadWithin(from, "offsetBytes", 0, kAny, &job->offset_bytes) && ReadBlockSizes(from.Get("sizes"), job) &&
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

template <Napi::Value (*kCall)(Napi::Env, int)>
Napi::Value WithDescriptor(const Napi::CallbackInfo& info) {
  size_t fd = 0;
  if (!Arguments(info).Size(0, INT_MAX, &fd)) return Refuse(info.Env(), "the call takes a file descriptor");
  return kCall(info.Env(), static_cast<int>(fd));
}

Napi::Value TryLock(Napi::Env env, int fd) { return Napi::Boolean::New(env, LockFile(fd, "").ok()); }

Napi::Value FileCopiesOnWrite(Napi::Env env, int fd) { return Napi::Boolean::New(env, CopiesOnWrite(fd)); }

Napi::Value InspectFile(Napi::Env env, int fd) {
  const off_t size = lseek(fd, 0, SEEK_END);
  if (size < 0) return Refuse(env, "inspectContent takes a file or block device");
  constexpr const char* kKinds[] = {"empty", "volume", "foreign", "unknown"};
  const Content content = InspectContent(fd, static_cast<uint64_t>(size));
  Napi::Object result = Napi::Object::New(env);
  result.Set("kind", kKinds[content.kind]);
  result.Set("description", content.description);
  return result;
}

Napi::Value EraseFile(Napi::Env env, int fd) {
  const off_t size = lseek(fd, 0, SEEK_END);
  return Napi::Boolean::New(env, size >= 0 && EraseContent(fd, "", static_cast<uint64_t>(size)).ok());
}

}  // namespace

void ExportDiskTools(Napi::Env env, Napi::Object exports) {
  exports.Set("PlainIo", PlainIoObject::Define(env));
  exports.Set("tryLock", Napi::Function::New(env, WithDescriptor<TryLock>));
  exports.Set("copiesOnWrite", Napi::Function::New(env, WithDescriptor<FileCopiesOnWrite>));
  exports.Set("inspectContent", Napi::Function::New(env, WithDescriptor<InspectFile>));
  exports.Set("eraseContent", Napi::Function::New(env, WithDescriptor<EraseFile>));
}

}  // namespace plogdb::binding
