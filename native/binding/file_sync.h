// An fsync for processes under Node's permission model, which switches Node's own off.
#pragma once

#include <napi.h>
#include <unistd.h>

#include <cerrno>

#include "binding/store_calls.h"

namespace plogdb::binding {

// Returns 0, or the negative errno.
inline int SyncDescriptor(int fd) { return fsync(fd) == 0 ? 0 : -errno; }

// Runs on a thread of Node's pool, and deletes itself after its callback.
class SyncWorker : public Napi::AsyncWorker {
 public:
  SyncWorker(int fd, const Napi::Function& on_end) : Napi::AsyncWorker(on_end, "plogdb fsync"), fd_(fd) {}

 private:
  void Execute() override { result_ = SyncDescriptor(fd_); }
  void OnOK() override { Callback().Call({Napi::Number::New(Env(), result_)}); }

  const int fd_;
  int result_ = 0;
};

// fsync(fd) returns 0 or the negative errno. fsync(fd, onEnd) returns at once, and passes that number to `onEnd`.
inline Napi::Value Fsync(const Napi::CallbackInfo& info) {
  if (!info[0].IsNumber()) return Refuse(info.Env(), "fsync takes (fd, onEnd?)");
  const int fd = info[0].As<Napi::Number>().Int32Value();
  if (!info[1].IsFunction()) return Napi::Number::New(info.Env(), SyncDescriptor(fd));
  (new SyncWorker(fd, info[1].As<Napi::Function>()))->Queue();
  return info.Env().Undefined();
}

}  // namespace plogdb::binding
