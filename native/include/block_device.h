// The engine's only access to disks (D22). device/ implements it for files and block devices, sim/ for simulated disks.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>

#include "include/status.h"

namespace plogdb {

class FileOrigin;

inline constexpr uint32_t kBlockBytes = 4096;

enum class IoMode : uint8_t {
  kDirect = 0,    // O_DIRECT
  kBuffered = 1,  // page cache, because the file system refuses O_DIRECT
  kMemory = 2,    // tmpfs, or simulated: a restart of the machine loses the data
};

// Whether the file system has allocated the blocks of a range, and whether they were written. kMissing: some blocks are
// not allocated, or their state is unknown. kReserved: all blocks are allocated, but some were never written.
enum class SpaceState : uint8_t { kMissing = 0, kReserved = 1, kWritten = 2 };

// Read is thread-safe, also during a Write or Flush. Only one thread at a time may call Write, Flush or Allocate.
class BlockDevice {
 public:
  virtual ~BlockDevice() = default;

  // Offset, size and buffer address are multiples of kBlockBytes. After an error, the content of `out` or of the
  // written range is undefined.
  virtual Status Read(uint64_t offset, std::span<uint8_t> out) = 0;
  virtual Status Write(uint64_t offset, std::span<const uint8_t> data) = 0;

  // With Durability::kDevice, the store never flushes and relies on completed writes. It calls this method once, before
  // the first write. The call fails if the file system itself could lose a completed write in a power loss. After a
  // success, completed writes are safe in all ranges that Allocate has prepared.
  virtual Status PrepareForUnflushedWrites() { return Status::Ok(); }

  // Makes all completed writes durable. After a failure, they may be lost even if a later flush succeeds (D8).
  virtual Status Flush() = 0;

  // Runs `steps`, and runs them again if an outage of the disk has made them fail (D44). So they must write all that
  // their flushes are to make durable.
  virtual Status Repeatable(const std::function<Status()>& steps) { return steps(); }
  // An error once the disk has been away for too long. From then on, all reads, writes and flushes fail. Thread-safe.
  virtual Status presence() const { return Status::Ok(); }

  // For noticing copies of a file (D47). Null for anything else.
  virtual FileOrigin* origin() { return nullptr; }

  // True for a file whose space is allocated in steps (D25). Then Allocate comes before the first write to a range.
  virtual bool grows() const { return false; }
  // Reserves disk space for a range and keeps its content. Later writes to the range cannot fail for lack of space.
  // kDiskFull: the file system has too little space at present, and the caller can try again later.
  virtual Status Allocate(uint64_t /*offset*/, uint64_t /*bytes*/) { return Status::Ok(); }
  // True for a file that shared blocks with a copy when it was opened. Such blocks are missing, although they have
  // data.
  virtual bool shares_blocks() const { return false; }
  virtual SpaceState StateOf(uint64_t /*offset*/, uint64_t /*bytes*/) { return SpaceState::kWritten; }
  // Free space of the file system that contains the file; UINT64_MAX = unknown or irrelevant. Thread-safe.
  virtual uint64_t SpareBytes() const { return UINT64_MAX; }

  // Makes a file longer. Block devices keep their size. Called before any other thread uses the device.
  virtual Status Extend(uint64_t /*bytes*/) { return Status::Ok(); }
  virtual uint64_t bytes() const = 0;
  virtual IoMode io_mode() const = 0;

  // True when the first write to a range is slow, as in a preallocated file. The store then fills each range with zeros
  // before it uses the range (D1).
  virtual bool wants_zero_fill() const = 0;
};

class DeviceFactory {
 public:
  virtual ~DeviceFactory() = default;

  // Opens and locks `path`; kLocked when it is open elsewhere (D9). If it does not exist, creates a file of `bytes`
  // zeros and sets `*created`. The file need not have space on the disk yet: see BlockDevice::grows.
  virtual Status Open(const std::string& path, uint64_t bytes, std::unique_ptr<BlockDevice>* out, bool* created) = 0;
};

}  // namespace plogdb
