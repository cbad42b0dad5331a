// The error's number cannot decide: multipath, RAID and file systems report an absent disk and a bad sector alike as
// EIO.
#include "device/patient_device.h"

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

#include "base/align.h"
#include "base/mutant.h"
#include "format/superblock.h"

namespace plogdb {
namespace {

// A path that fails every second call must not pass for a sound one.
constexpr int kWitnessReads = 8;
constexpr uint64_t kFirstPauseUs = 1'000;
constexpr uint64_t kLongestPauseUs = 100'000;

}  // namespace

PatientDevice::PatientDevice(std::unique_ptr<BlockDevice> below, Patience patience)
    : WrappedDevice(std::move(below)), patience_(std::move(patience)) {
  if (bytes() >= kBlockBytes) witnesses_ = {0};
  const Geometry geometry = MakeGeometry(std::min(bytes(), kLargestVolumeBytes));
  if (geometry.extents() >= kSuperCopies) witnesses_ = WitnessesOf(geometry);
}

// A witness can be a bad block itself. So after a failure, the next one has its turn.
bool PatientDevice::Answers(BlockSpan failing) {
  if (witnesses_.empty() || MutantOn(Mutant::kOutageTakenForDamage)) return true;
  size_t turn = witness_.load(std::memory_order_relaxed);
  const auto block_of = [this](size_t at) { return witnesses_[at % witnesses_.size()] / kBlockBytes; };
  if (failing.Overlaps({block_of(turn), block_of(turn) + 1})) ++turn;
  AlignedBuffer block(kBlockBytes);
  for (int i = 0; i < kWitnessReads; ++i) {
    if (WrappedDevice::Read(block_of(turn) * kBlockBytes, block.first(kBlockBytes)).ok()) continue;
    witness_.store(turn + 1, std::memory_order_relaxed);
    return false;
  }
  return true;
}

void PatientDevice::GiveUp(const Status& failure) {
  std::call_once(gives_up_, [&] {
    gone_ = Status(StatusCode::kIoError, failure.message() + ". The whole disk has not answered for " +
                                             std::to_string(kLongestOutageUs / 1'000'000) +
                                             " s, and its data may be intact; check the disk and its connection");
    if (patience_.on_gone) patience_.on_gone(gone_.message());
    is_gone_.store(true, std::memory_order_release);
  });
}

// Returns a failure of `call` only if the disk has answered right after it, or is gone.
template <typename Call>
Status PatientDevice::Outlast(const Call& call, BlockSpan failing) {
  if (is_gone()) return gone_;
  Status status = call();
  if (status.ok()) return status;
  const uint64_t began_us = patience_.clock.Now();
  uint64_t paused_us = 0;
  size_t silences = 0;
  for (bool is_away = false; !status.ok() && !is_gone();) {
    if (Answers(failing)) {
      if (!std::exchange(is_away, false)) return status;
      status = call();
      continue;
    }
    is_away = true;
    // One bad witness can use up the time, so each must have failed.
    const bool is_late = std::max(paused_us, patience_.clock.Now() - began_us) >= kLongestOutageUs;
    if (++silences >= witnesses_.size() && is_late) {
      GiveUp(status);
      break;
    }
    const uint64_t pause_us = std::clamp(paused_us, kFirstPauseUs, kLongestPauseUs);
    if (patience_.sleeps) std::this_thread::sleep_for(std::chrono::microseconds(pause_us));
    paused_us += pause_us;
  }
  return status.ok() ? status : gone_;
}

Status PatientDevice::Read(uint64_t offset, std::span<uint8_t> out) {
  const BlockSpan blocks{offset / kBlockBytes, (offset + out.size()) / kBlockBytes};
  return Outlast([&] { return WrappedDevice::Read(offset, out); }, blocks);
}

Status PatientDevice::Write(uint64_t offset, std::span<const uint8_t> data) {
  return Outlast([&] { return WrappedDevice::Write(offset, data); }, {});
}

}  // namespace plogdb
