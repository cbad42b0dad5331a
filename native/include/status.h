// All results of the engine. Errors are values, and nothing throws. The codes up to kClosed have the same numbers as
// StoreStatus in src/storage/store.ts.
#pragma once

#include <cstdint>
#include <iterator>
#include <string>
#include <utility>

namespace plogdb {

enum class StatusCode : uint8_t {
  kOk = 0,
  kDiskFull = 1,  // rejected before anything was written (D12)
  kFailed = 2,    // a write or flush failed, and the store accepts no writes until it is opened again (D8)
  kCorrupt = 3,   // a checksum, address, id or key is wrong (D16)
  kTooLarge = 4,
  kClosed = 5,
  kNotFound = 6,         // the record is not live
  kInvalidArgument = 7,  // nothing was done
  kLocked = 8,           // the volume is open elsewhere (D9)
  kForeign = 9,          // the volume belongs to another store or node, or to another place in this store (D9)
  kIoError = 10,
  kLostWrites = 11,  // an opening has found a loss of unknown keys that nobody has accepted (D46)
};

inline const char* StatusCodeName(StatusCode code) {
  static constexpr const char* kNames[] = {"ok",        "disk-full", "failed",    "corrupt",
                                           "too-large", "closed",    "not-found", "invalid-argument",
                                           "locked",    "foreign",   "io-error",  "lost-writes"};
  static_assert(std::size(kNames) == static_cast<size_t>(StatusCode::kLostWrites) + 1);
  return kNames[static_cast<size_t>(code)];
}

// A code with a message for operators. An OK status allocates nothing.
class [[nodiscard]] Status {
 public:
  Status() = default;
  Status(StatusCode code, std::string message) : code_(code), message_(std::move(message)) {}

  static Status Ok() { return Status(); }

  bool ok() const { return code_ == StatusCode::kOk; }
  StatusCode code() const { return code_; }
  const std::string& message() const { return message_; }

 private:
  StatusCode code_ = StatusCode::kOk;
  std::string message_;
};

}  // namespace plogdb
