// Calls on the sockets of Node.js, where Node's own calls cost too much.
#pragma once

#include <napi.h>
#include <sys/socket.h>

#include <cstdint>

#include "binding/arguments.h"
#include "binding/store_calls.h"

namespace plogdb::binding {

// send(descriptor, bytes, from, to) returns the number of bytes that the kernel took. It never waits. After an error it
// returns 0.
inline Napi::Value Send(const Napi::CallbackInfo& info) {
  const Arguments arguments(info);
  void* data = nullptr;
  size_t length = 0;
  size_t descriptor = 0;
  size_t from = 0;
  size_t to = 0;
  if (napi_get_typedarray_info(info.Env(), info[1], nullptr, &length, &data, nullptr, nullptr) != napi_ok ||
      !arguments.Size(0, INT32_MAX, &descriptor) || !arguments.Size(3, length, &to) || !arguments.Size(2, to, &from)) {
    return Refuse(info.Env(), "send takes (descriptor, bytes, from, to)");
  }
  const ssize_t sent =
      send(static_cast<int>(descriptor), static_cast<uint8_t*>(data) + from, to - from, MSG_DONTWAIT | MSG_NOSIGNAL);
  return Napi::Number::New(info.Env(), sent < 0 ? 0 : static_cast<double>(sent));
}

// accept(descriptor) returns the descriptor of a connection that waits at a listening socket, or -1. The socket must
// not block.
inline Napi::Value Accept(const Napi::CallbackInfo& info) {
  size_t descriptor = 0;
  if (!Arguments(info).Size(0, INT32_MAX, &descriptor)) return Refuse(info.Env(), "accept takes (descriptor)");
  const int accepted = accept4(static_cast<int>(descriptor), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
  return Napi::Number::New(info.Env(), accepted);
}

}  // namespace plogdb::binding
