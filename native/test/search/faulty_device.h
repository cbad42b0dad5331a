// Injects a fault into the nth read, write, flush or opening of a volume, once or permanently. An outage begins at the
// nth call of any kind. It wraps simulated disks and counts the calls of all of them.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "sim/sim_device.h"

namespace plogdb::test {

enum class FaultKind : uint8_t { kRead, kWrite, kFlush, kAllocation, kOutage };

struct Fault {
  FaultKind kind = FaultKind::kRead;
  uint64_t nth = 0;  // 1 = the first call of this kind; 0 = no fault
  bool lasting = false;
  uint64_t calls = 0;  // calls of this kind so far
  uint64_t hits = 0;
  uint64_t* clock_us = nullptr;  // a failed read moves it, as on the model of a disk

  bool Hits(FaultKind call) {
    const bool is_outage = kind == FaultKind::kOutage && call != FaultKind::kAllocation;
    if ((call != kind && !is_outage) || nth == 0) return false;
    ++calls;
    const uint64_t length = is_outage ? 2 + nth * 7 % 40 : 1;
    const bool hit = calls >= nth && (lasting || calls < nth + length);
    if (hit) ++hits;
    return hit;
  }
};

// The wrapped factory and the fault must outlive this object and its devices.
class FaultyFactory : public DeviceFactory {
 public:
  FaultyFactory(SimDeviceFactory* below, Fault* fault) : below_(below), fault_(fault) {}
  // A failed allocation leaves no volume.
  Status Open(const std::string& path, uint64_t bytes, std::unique_ptr<BlockDevice>* out, bool* created) override;

 private:
  SimDeviceFactory* const below_;
  Fault* const fault_;
};

}  // namespace plogdb::test
