// The JavaScript object for the disk of one simulated replica: one or two volumes with a common power switch. It
// outlives the stores that are opened on it one after another. SimDisk implements the faults. They are numbered as in
// test/verification/swarm/engine-disk.ts.
#pragma once

#include <napi.h>

#include <cstdint>
#include <memory>
#include <vector>

#include "sim/sim_device.h"

namespace plogdb::binding {

class DiskObject : public Napi::ObjectWrap<DiskObject> {
 public:
  static Napi::Function Define(Napi::Env env);
  // Returns null and leaves an error pending if the value is not a disk.
  static DiskObject* Of(Napi::Env env, Napi::Value value);

  // new Disk(volumes, volumeBytes, extentBytes); extentBytes is the minimum size of an extent.
  explicit DiskObject(const Napi::CallbackInfo& info);
  ~DiskObject() override;
  DiskObject(const DiskObject&) = delete;
  DiskObject& operator=(const DiskObject&) = delete;

  const std::vector<std::shared_ptr<SimDisk>>& volumes() const { return volumes_; }
  uint64_t volume_bytes() const { return volume_bytes_; }
  uint64_t extent_bytes() const { return extent_bytes_; }

 private:
  // copyFrom(disk) replaces the content with that of a backup of `disk`.
  Napi::Value CopyFrom(const Napi::CallbackInfo& info);
  // losePower(seed)
  Napi::Value LosePower(const Napi::CallbackInfo& info);
  // arm(fault, in, seed, volume) injects a fault at call number `in` from now.
  Napi::Value Arm(const Napi::CallbackInfo& info);
  // armPowerCut(in, when, seed): `when` is 0 before, 1 within and 2 after the call.
  Napi::Value ArmPowerCut(const Napi::CallbackInfo& info);
  Napi::Value Disarm(const Napi::CallbackInfo& info);
  // hits() returns counters in the order of DISK_HITS.
  Napi::Value Hits(const Napi::CallbackInfo& info);
  Napi::Value PowerIsOff(const Napi::CallbackInfo& info);
  Napi::Value Locked(const Napi::CallbackInfo& info);
  // fingerprint() returns a hexadecimal string.
  Napi::Value Fingerprint(const Napi::CallbackInfo& info);
  // flip(bytes, at) finds all occurrences of `bytes` and flips the lowest bit of the byte at offset `at` in each.
  // Returns their number.
  Napi::Value Flip(const Napi::CallbackInfo& info);
  // flipAt(offset) flips the lowest bit of a byte of the first volume.
  Napi::Value FlipAt(const Napi::CallbackInfo& info);

  // discard() frees the memory immediately instead of waiting for the garbage collector. The disk is unusable
  // afterwards.
  Napi::Value Discard(const Napi::CallbackInfo& info);

  napi_env env_;
  uint64_t volume_bytes_ = 0;
  uint64_t extent_bytes_ = 0;
  std::vector<std::shared_ptr<SimDisk>> volumes_;
  std::shared_ptr<SimPower> power_;
};

}  // namespace plogdb::binding
