// A disk in memory with the faults of real disks. At a power loss, unflushed writes are lost, reordered or torn at 512
// bytes. Bits rot, writes are lost or misdirected, calls fail, and the power can fail during a call. A seed makes every
// run repeatable. With a DiskModel, calls also take the time of a mechanical disk on the model's virtual clock, and
// a failed read takes seconds.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "base/seeded_random.h"
#include "device/disk_model.h"
#include "include/block_device.h"

namespace plogdb {

inline constexpr uint32_t kSectorBytes = 512;

// The scheduled faults. Each counter gives the number of calls until its fault occurs: 0 = never, 1 = the next call.
struct SimFaults {
  uint64_t fail_read_in = 0;
  uint64_t fail_write_in = 0;
  uint64_t fail_flush_in = 0;
  uint64_t short_write_in = 0;      // a part of the data reaches the disk, then the call fails
  uint64_t lose_write_in = 0;       // reports success, but the data are lost, even after a flush
  uint64_t lie_flush_in = 0;        // reports success, but a power loss destroys the data, even after later flushes
  uint64_t misdirect_write_in = 0;  // writes to misdirect_to instead; kAnywhere = a random place
  uint64_t misdirect_to = 0;
  uint64_t stale_read_in = 0;  // some blocks return their content before the last write
  uint64_t flip_read_in = 0;   // permanently flips a bit in the range of the read
  uint64_t bad_blocks_in = 0;  // some blocks of the range are unreadable until they are written
  uint64_t truncate_in = 0;    // at any call, the disk permanently loses its end
  uint64_t seed = 0;           // selects the places; 0 = continue the present random sequence

  static constexpr uint64_t kAnywhere = UINT64_MAX;
};

// The number of faults that took effect.
struct SimFaultHits {
  uint64_t reads_failed = 0;
  uint64_t writes_failed = 0;
  uint64_t flushes_failed = 0;
  uint64_t writes_short = 0;
  uint64_t writes_lost = 0;
  uint64_t flushes_lied = 0;
  uint64_t writes_misdirected = 0;
  uint64_t reads_stale = 0;
  uint64_t bits_flipped = 0;
  uint64_t stretches_bad = 0;  // ranges of unreadable blocks
  uint64_t beyond_end = 0;     // calls beyond the end of a truncated disk
  // These three count the writes that power losses affected. Lost: the write lost sectors. Torn: it lost some sectors
  // and kept others. Reordered: one of its blocks survived although part of an earlier block was lost.
  uint64_t unflushed_lost = 0;
  uint64_t writes_torn = 0;
  uint64_t writes_reordered = 0;
};

// The common power supply of a machine's disks. It fails at a chosen call of any of them, and all calls fail until it
// returns. Callable from any thread.
class SimPower {
 public:
  enum class Cut : uint8_t { kNone, kBefore, kWithin, kAfter, kOff };

  // `in` counts calls from now on; 0 = never.
  void Arm(uint64_t in, Cut when) {
    when_ = when;
    in_ = in;
  }
  // Returns how the power affects the present call.
  Cut NextCall() {
    if (off_) return Cut::kOff;
    if (in_ == 0 || --in_ > 0) return Cut::kNone;
    off_ = true;
    ++cuts_;
    return when_;
  }
  void Restore() {
    off_ = false;
    in_ = 0;
  }
  bool off() const { return off_; }
  uint64_t cuts() const { return cuts_; }

 private:
  // Sequentially consistent, because accesses are rare. Only single-threaded tests schedule a power cut.
  std::atomic<uint64_t> in_{0};
  std::atomic<Cut> when_{Cut::kBefore};
  std::atomic<bool> off_{false};
  std::atomic<uint64_t> cuts_{0};
};

// The storage medium. It outlives the stores that are opened on it. Callable from any thread. Copies of a disk share
// each page until that page is written.
class SimDisk {
 public:
  explicit SimDisk(uint64_t bytes);
  // Copies all data and unflushed writes, but not the lock, the faults or the power supply.
  SimDisk(const SimDisk& other);
  SimDisk& operator=(const SimDisk&) = delete;

  Status Read(uint64_t offset, std::span<uint8_t> out);
  Status Write(uint64_t offset, std::span<const uint8_t> data);
  Status Flush();

  // Simulates a power loss. The generator decides for each sector of each unflushed write whether it survives.
  void LosePower(SimRandom* random);
  // Makes all readable data durable, as on the target of a backup.
  void Harden();
  // Without a power supply, the power fails only by LosePower.
  void SetPower(std::shared_ptr<SimPower> power);

  // Every later call moves the model's clock, which the store's now_us should read. The model must outlive the disk, or
  // be removed with null. Copies of the disk have no model.
  void SetModel(DiskModel* model, const DiskPlacement& placement);

  void SetFaults(const SimFaults& faults);
  // Like SetFaults. All calls to the disk wait until the returned lock is released.
  [[nodiscard]] std::unique_lock<std::mutex> StallWithFaults(const SimFaults& faults);
  SimFaults faults() const;
  SimFaultHits hits() const;
  // From now on, the disk is a file that grows (D25), on a file system with `bytes` of free space. Each copy of the
  // disk has its own free space.
  void SetSpare(uint64_t bytes);
  bool grows() const;
  uint64_t spare_bytes() const;
  Status Allocate(uint64_t offset, uint64_t bytes);
  SpaceState StateOf(uint64_t offset, uint64_t bytes) const;
  // Blocks that were written before they were allocated. Only superblocks may be written that way.
  uint64_t unallocated_writes() const;
  // From now on, completed writes survive a power loss, as Durability::kDevice assumes. The exception is the first
  // write to a block: until a flush follows it, a power loss turns the block into zeros, as on a real file system.
  void ProtectCache();
  void FlipBits(uint64_t offset, uint8_t mask);
  // All reads of the block fail until it is written.
  void MakeUnreadable(uint64_t block);
  void MakeReadable(uint64_t block);
  // For building crash images. ReadSectors reads without faults, and WriteSectors writes whole sectors durably.
  std::vector<uint8_t> ReadSectors(uint64_t offset, size_t bytes = kBlockBytes) const;
  void WriteSectors(uint64_t offset, std::span<const uint8_t> data);
  // Returns the sorted offsets of all occurrences of `wanted` that do not cross blocks.
  std::vector<uint64_t> Find(std::span<const uint8_t> wanted) const;
  // A checksum of all readable data, and of the data that a power loss would leave.
  uint64_t Fingerprint() const;
  void Extend(uint64_t bytes);
  uint64_t bytes() const { return bytes_; }

  bool TakeLock();
  void ReleaseLock();
  bool locked() const;

 private:
  using Page = std::array<uint8_t, kBlockBytes>;
  using PagePtr = std::shared_ptr<Page>;  // written only while it is not shared
  struct Unflushed {
    uint64_t first;  // page
    std::vector<PagePtr> before;
    std::vector<PagePtr> after;
  };

  void Spend(uint64_t offset, uint64_t bytes, bool write);
  Status FailRead(uint64_t offset, const char* why);
  bool Reaches(uint64_t offset, uint64_t bytes);
  static void ReadPage(const PagePtr& page, size_t within, std::span<uint8_t> out);
  void CopyOut(uint64_t offset, std::span<uint8_t> out) const;
  void CopyIn(uint64_t offset, std::span<const uint8_t> data);
  PagePtr FreshPage(uint64_t page);
  void WriteToCache(uint64_t offset, std::span<const uint8_t> data);
  uint64_t Survive(const Unflushed& write, SimRandom* random, bool* gone);
  bool IsUnreadable(uint64_t offset, std::span<uint8_t> out);
  void ReadStale(uint64_t offset, std::span<uint8_t> out);
  void Doom();
  void MakeDurable();
  uint64_t CountMissing(uint64_t offset, uint64_t bytes) const;
  bool TakeSpace(uint64_t offset, uint64_t bytes);

  uint64_t bytes_;              // changes only before the disk is used by several threads
  mutable std::mutex mutex_;    // guards all below
  std::vector<PagePtr> pages_;  // null = zeros
  std::vector<PagePtr> older_;  // the previous content of each page
  std::vector<Unflushed> unflushed_;
  // Pages that a failed flush has lost. They are still readable, but a power loss restores this older content.
  std::map<uint64_t, PagePtr> doomed_;
  bool grows_ = false;
  uint64_t spare_bytes_ = 0;
  std::vector<bool> allocated_;  // by page
  uint64_t unallocated_writes_ = 0;
  bool protects_cache_ = false;
  std::set<uint64_t> unrecorded_;  // pages whose first write was not flushed yet
  uint64_t end_;                   // the end of the disk; below bytes_ after a truncation
  SimFaults faults_;
  SimFaultHits hits_;
  std::set<uint64_t> unreadable_;  // blocks
  SimRandom random_{1};
  std::shared_ptr<SimPower> power_;
  bool locked_ = false;
  DiskModel* model_ = nullptr;
  DiskPlacement placement_;
  std::vector<DiskCommand> commands_;
};

// Paths are names of simulated disks. Callable from any thread.
class SimDeviceFactory : public DeviceFactory {
 public:
  Status Open(const std::string& path, uint64_t bytes, std::unique_ptr<BlockDevice>* out, bool* created) override;

  // Returns null if no disk has this name.
  std::shared_ptr<SimDisk> Find(const std::string& path);
  void Put(const std::string& path, std::shared_ptr<SimDisk> disk);
  void set_wants_zero_fill(bool wants) { wants_zero_fill_ = wants; }
  // Simulates the death of the process: none of its later calls reaches a disk.
  void Kill() { *dead_ = true; }

 private:
  std::mutex mutex_;
  std::map<std::string, std::shared_ptr<SimDisk>> disks_;
  bool wants_zero_fill_ = false;
  const std::shared_ptr<std::atomic<bool>> dead_ = std::make_shared<std::atomic<bool>>(false);
};

}  // namespace plogdb
