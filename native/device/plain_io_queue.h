// The three ways in which `plogdb bench disk` hands reads and writes to the kernel. A queue does not know what they are
// for, and does not time them.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <vector>

namespace plogdb {

// One thread at a time calls the methods. Those that return an int return an errno, or 0.
class PlainQueue {
 public:
  enum Kind : uint8_t { kBlocking, kAio, kUring };
  struct Request {
    uint64_t slot;  // below the depth, and not in flight
    int fd;
    bool read;
    std::span<uint8_t> bytes;
    uint64_t offset;
  };
  struct Completion {
    uint64_t slot;
    int64_t result;  // bytes, or a negative errno
  };

  // Null: the kernel refuses, and errno says why. A blocking queue has the depth 1.
  static std::unique_ptr<PlainQueue> Open(Kind kind, uint64_t depth);
  virtual ~PlainQueue() = default;

  virtual void Add(const Request& request) = 0;
  // Submits all that was added.
  [[nodiscard]] virtual int Submit() = 0;
  // Appends `least` to `most` completions; fewer after a signal or the timeout. A negative timeout is none.
  [[nodiscard]] virtual int Reap(uint64_t least, uint64_t most, double timeout_ns, std::vector<Completion>* out) = 0;
};

// Calls pread or pwrite until all bytes are done. Returns an errno, or 0.
int TransferPlainly(PlainQueue::Request request);

}  // namespace plogdb
