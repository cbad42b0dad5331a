// Converts the arguments of plain I/O, of file locks, and of questions about a file.
#include "binding/disk_tools.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <climits>
#include <cstring>
#include <memory>

#include "binding/arguments.h"
#include "binding/sector_threads.h"
#include "binding/store_calls.h"
#include "device/content.h"
#include "device/direct_device.h"
#include "device/plain_io.h"
#include "device/written_space.h"

namespace plogdb::binding {
namespace {

// Reads the fields of a job and of its parts. One that is missing or out of its range clears `valid`.
class JobFields {
 public:
  JobFields(Napi::Value value, bool* valid) : value_(value), valid_(valid) {}

  JobFields operator[](const char* name) const {
    return {value_.IsObject() ? value_.As<Napi::Object>().Get(name) : value_.Env().Undefined(), valid_};
  }
  void Require(bool condition) const { *valid_ = *valid_ && condition; }
  bool Flag() const { return value_.ToBoolean(); }
  std::string Text() const { return value_.IsString() ? value_.As<Napi::String>().Utf8Value() : ""; }
  double Real(double min = 0, double max = 0x1p63) const {
    double number = 0;
    Require(napi_get_value_double(value_.Env(), value_, &number) == napi_ok && number >= min && number <= max);
    return *valid_ ? number : min;
  }
  uint64_t Whole(double min = 0, double max = 0x1p53) const { return static_cast<uint64_t>(Real(min, max)); }
  // A list must not be empty.
  std::vector<JobFields> Items() const {
    std::vector<JobFields> items;
    const uint32_t length = value_.IsArray() ? value_.As<Napi::Array>().Length() : 0;
    for (uint32_t i = 0; i < length; ++i) items.emplace_back(value_.As<Napi::Array>().Get(i), valid_);
    Require(length > 0);
    return items;
  }

 private:
  Napi::Value value_;
  bool* valid_;
};

PlainPattern::Direction ReadPlainDirection(const JobFields& from) {
  std::vector<uint64_t> sizes;
  for (const JobFields& size : from["sizes"].Items()) sizes.push_back(size.Whole(1, 0x1p30));
  std::ranges::sort(sizes);
  return {sizes, from["alignBytes"].Whole(1), from["perSecond"].Real()};
}

PlainPattern ReadPlainPattern(const JobFields& from) {
  return {
      .directions = {ReadPlainDirection(from["reads"]), ReadPlainDirection(from["writes"])},
      .read_share = from["readShare"].Real(0, 1),
      .random_share = from["randomShare"].Real(0, 1),
      .skew = from["skew"].Real(0, 10),
      .visits_once = from["visitsOnce"].Flag(),
      .takes_next = from["takesNext"].Flag(),
      .poisson = from["poisson"].Flag(),
      .passes = from["passes"].Whole(),
      .operations = from["operations"].Whole(),
      .open_regions = from["openRegions"].Whole(1),
      .turn_operations = from["turnOperations"].Whole(1),
      .random_turns = from["randomTurns"].Flag(),
      .fsync_every = from["fsyncEvery"].Whole(),
      .fdatasync_every = from["fdatasyncEvery"].Whole(),
      .flushes_regions = from["flushesRegions"].Flag(),
      .flushes_passes = from["flushesPasses"].Flag(),
      .drops_cache = from["dropsCache"].Flag(),
      .think_every = from["thinkEvery"].Whole(1),
      .think_ns = from["thinkNs"].Real(),
  };
}

PlainStream ReadPlainStream(const JobFields& from, const PlainPattern& pattern) {
  PlainStream stream{{}, from["totalBytes"].Whole()};
  for (const JobFields& region : from["regions"].Items()) {
    const uint64_t bytes = region["bytes"].Whole();
    for (const auto& direction : pattern.directions)
      from.Require(!direction.sizes.empty() && direction.sizes[0] <= bytes);
    stream.regions.push_back(
        {static_cast<int>(region["fd"].Real(-1, INT_MAX)), region["offset"].Whole(), bytes, region["path"].Text()});
  }
  return stream;
}

// An absent list is empty.
std::vector<int> ReadErrors(const JobFields& from) {
  std::vector<int> errors;
  if (!from.Flag()) return errors;
  for (const JobFields& error : from.Items()) errors.push_back(static_cast<int>(error.Whole(1, INT_MAX)));
  return errors;
}

PlainJob ReadPlainJob(const JobFields& from) {
  constexpr uint64_t kMaxThreads = 1024;
  PlainJob job;
  job.pattern = ReadPlainPattern(from["pattern"]);
  for (const JobFields& stream : from["streams"].Items()) job.streams.push_back(ReadPlainStream(stream, job.pattern));
  job.queue = static_cast<PlainQueue::Kind>(from["queue"].Whole(0, PlainQueue::kUring));
  job.depth = from["depth"].Whole(1, 0x1p16);
  job.low_depth = from["lowDepth"].Whole();
  job.submit_batch = from["submitBatch"].Whole(1);
  job.reap_least = from["reapLeast"].Whole(1);
  job.reap_most = from["reapMost"].Whole();
  job.run_ns = from["runNs"].Real(0, 0x1p80);
  job.advice = static_cast<int>(from["advice"].Real(-1, POSIX_FADV_SEQUENTIAL));
  job.open_flags = static_cast<int>(from["openFlags"].Whole(0, INT_MAX));
  job.noise_bytes = from["noiseBytes"].Whole(0, 512);
  for (const JobFields& byte : from["filler"].Items()) job.filler.push_back(static_cast<uint8_t>(byte.Whole(0, 255)));
  job.refills = from["refills"].Flag();
  job.ignored_errors = {ReadErrors(from["ignoredReadErrors"]), ReadErrors(from["ignoredWriteErrors"])};
  job.seed = from["seed"].Whole();
  from.Require(job.pattern.skew != 1);
  from.Require(job.streams.size() * (job.queue == PlainQueue::kBlocking ? job.depth : 1) <= kMaxThreads);
  return job;
}

// A row consists of doubles.
template <typename Row>
Napi::Float64Array NumbersOfRows(Napi::Env env, const std::vector<Row>& rows) {
  auto numbers = Napi::Float64Array::New(env, rows.size() * (sizeof(Row) / sizeof(double)));
  if (!rows.empty()) std::memcpy(numbers.Data(), rows.data(), numbers.ByteLength());
  return numbers;
}

class PlainIoObject : public Napi::ObjectWrap<PlainIoObject> {
 public:
  static Napi::Function Define(Napi::Env env) {
    return DefineClass(env, "PlainIo",
                       {InstanceMethod<&PlainIoObject::Take>("take"), InstanceMethod<&PlainIoObject::Stop>("stop")});
  }

  explicit PlainIoObject(const Napi::CallbackInfo& info) : ObjectWrap(info) {
    bool valid = true;
    PlainJob job = ReadPlainJob({info[0], &valid});
    if (valid) {
      io_ = std::make_unique<PlainIo>(std::move(job));
      info.This().As<Napi::Object>().Set("refusal", io_->refusal());
    } else {
      (void)Refuse(info.Env(), "plain I/O takes a job with numbers within their ranges");
    }
  }

 private:
  Napi::Value Take(const Napi::CallbackInfo& info) {
    Napi::Object result = Napi::Object::New(info.Env());
    result.Set("running", io_->running());  // first: after "false", no sample may be left
    result.Set("hasFailed", io_->failed());
    result.Set("samples", NumbersOfRows(info.Env(), io_->Take()));
    result.Set("usages", NumbersOfRows(info.Env(), io_->Usages()));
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

Napi::Value AllocateFile(const Napi::CallbackInfo& info) {
  size_t fd = 0;
  uint64_t bytes = 0;
  if (!Arguments(info).Size(0, INT_MAX, &fd) || !Arguments(info).SafeInteger(1, &bytes)) {
    return Refuse(info.Env(), "allocate takes a file descriptor and a size");
  }
  return Napi::Boolean::New(info.Env(), fallocate(static_cast<int>(fd), 0, 0, static_cast<off_t>(bytes)) == 0);
}

Napi::Value DropFileCache(Napi::Env env, int fd) {
  (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
  return env.Undefined();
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

Napi::Value RefusalOf(Napi::Env env, const Status& status) {
  return status.ok() ? env.Null() : Napi::String::New(env, status.message());
}

Napi::Object DescribeVolume(Napi::Env env, const ListedVolume& volume, const Status& status) {
  Napi::Object result = Napi::Object::New(env);
  result.Set("path", volume.path);
  result.Set("refusal", RefusalOf(env, status));
  result.Set("wantedBytes", static_cast<double>(volume.wanted_bytes));
  if (!status.ok() || volume.is_blank()) return result;
  const Superblock& super = volume.identity.super;
  const Geometry geometry = GeometryOf(super);
  Napi::Array copies = Napi::Array::New(env);
  for (const uint64_t place : PlacesOfCopies(geometry, volume.device_bytes)) {
    copies.Set(copies.Length(), static_cast<double>(place));
  }
  Napi::Object format = Napi::Object::New(env);
  format.Set("nodeId", NodeIdOf(super));
  format.Set("storeId", Napi::Buffer<uint8_t>::Copy(env, super.store_id.data(), super.store_id.size()));
  format.Set("number", super.volume);
  format.Set("count", super.volume_count);
  format.Set("reachBytes", static_cast<double>(ExtentsWithin(geometry, super.reach) * super.extent_bytes));
  format.Set("superblocks", copies);
  result.Set("format", format);
  return result;
}

Napi::Value InspectVolumes(const Napi::CallbackInfo& info) {
  const Napi::Env env = info.Env();
  constexpr const char* kUsage = "inspectVolumes takes paths, the size of each volume, and a node id";
  uint64_t bytes = 0;
  if (!info[0].IsArray() || !Arguments(info).SafeInteger(1, &bytes) || !info[2].IsString()) return Refuse(env, kUsage);
  const auto paths = info[0].As<Napi::Array>();
  std::vector<ListedVolume> listed;
  Napi::Array volumes = Napi::Array::New(env);
  Status all;
  for (uint32_t i = 0; i < paths.Length(); ++i) {
    const Napi::Value path = paths.Get(i);
    if (!path.IsString()) return Refuse(env, kUsage);
    listed.push_back({path.As<Napi::String>().Utf8Value(), VolumeBytesFor(bytes)});
    const Status status = InspectVolume(&listed.back());
    volumes.Set(i, DescribeVolume(env, listed.back(), status));
    if (all.ok()) all = status;
  }
  if (all.ok()) all = CheckVolumeList(listed, info[2].As<Napi::String>().Utf8Value());
  Napi::Object result = Napi::Object::New(env);
  result.Set("refusal", RefusalOf(env, all));
  result.Set("volumes", volumes);
  return result;
}

Napi::Value ContentSamples(const Napi::CallbackInfo& info) {
  uint64_t size = 0;
  if (!Arguments(info).SafeInteger(0, &size)) return Refuse(info.Env(), "contentSamples takes the size of a device");
  std::vector<double> bounds;
  for (uint64_t at = 0; at < size; at = SampleAfter(at, size)) {
    bounds.push_back(static_cast<double>(at));
    bounds.push_back(static_cast<double>(std::min(at + kContentSampleBytes, size)));
  }
  return NumbersOfRows(info.Env(), bounds);
}

Napi::Value EraseFile(Napi::Env env, int fd) {
  const off_t size = lseek(fd, 0, SEEK_END);
  return Napi::Boolean::New(env, size >= 0 && EraseContent(fd, "", static_cast<uint64_t>(size)).ok());
}

}  // namespace

void ExportDiskTools(Napi::Env env, Napi::Object exports) {
  exports.Set("PlainIo", PlainIoObject::Define(env));
  exports.Set("SectorThreads", DefineSectorThreads(env));
  exports.Set("allocate", Napi::Function::New(env, AllocateFile));
  exports.Set("dropCache", Napi::Function::New(env, WithDescriptor<DropFileCache>));
  exports.Set("tryLock", Napi::Function::New(env, WithDescriptor<TryLock>));
  exports.Set("copiesOnWrite", Napi::Function::New(env, WithDescriptor<FileCopiesOnWrite>));
  exports.Set("inspectContent", Napi::Function::New(env, WithDescriptor<InspectFile>));
  exports.Set("inspectVolumes", Napi::Function::New(env, InspectVolumes));
  exports.Set("contentSamples", Napi::Function::New(env, ContentSamples));
  exports.Set("eraseContent", Napi::Function::New(env, WithDescriptor<EraseFile>));
}

}  // namespace plogdb::binding
