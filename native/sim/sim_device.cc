// Pages are copied on write. So a copy of the disk, older contents, and the data that a power loss may undo cost one
// pointer per page.
#include "sim/sim_device.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "base/assert.h"
#include "base/crc32c.h"

namespace plogdb {
namespace {

// Returns true when the countdown ends with this call.
bool Hits(uint64_t* countdown) {
  if (*countdown == 0) return false;
  return --*countdown == 0;
}

Status NoPower() { return Status(StatusCode::kIoError, "simulated: no power"); }

class SimDevice : public BlockDevice {
 public:
  SimDevice(std::shared_ptr<SimDisk> disk, std::shared_ptr<std::atomic<bool>> dead, bool wants_zero_fill)
      : disk_(std::move(disk)), dead_(std::move(dead)), wants_zero_fill_(wants_zero_fill) {}
  ~SimDevice() override { disk_->ReleaseLock(); }

  Status Read(uint64_t offset, std::span<uint8_t> out) override { return *dead_ ? Dead() : disk_->Read(offset, out); }
  Status Write(uint64_t offset, std::span<const uint8_t> data) override {
    return *dead_ ? Dead() : disk_->Write(offset, data);
  }
  Status Flush() override { return *dead_ ? Dead() : disk_->Flush(); }
  bool grows() const override { return disk_->grows(); }
  Status Allocate(uint64_t offset, uint64_t bytes) override {
    Status status = *dead_ ? Dead() : disk_->Allocate(offset, bytes);
    if (!status.ok() || !unflushed_writes_) return status;
    // As the real device does: zeros where nothing was written, then a flush.
    std::vector<uint8_t> block(kBlockBytes);
    for (uint64_t at = offset; at < offset + bytes && status.ok(); at += kBlockBytes) {
      if (disk_->StateOf(at, kBlockBytes) != SpaceState::kWritten) status = disk_->Write(at, block);
    }
    return status.ok() ? disk_->Flush() : status;
  }
  SpaceState StateOf(uint64_t offset, uint64_t bytes) override { return disk_->StateOf(offset, bytes); }
  uint64_t SpareBytes() const override { return disk_->grows() ? disk_->spare_bytes() : UINT64_MAX; }
  Status PrepareForUnflushedWrites() override {
    unflushed_writes_ = true;
    return Status::Ok();
  }
  Status Extend(uint64_t bytes) override {
    if (*dead_) return Dead();
    if (disk_->grows()) disk_->Extend(bytes);
    return Status::Ok();
  }
  uint64_t bytes() const override { return disk_->bytes(); }
  IoMode io_mode() const override { return IoMode::kMemory; }
  bool wants_zero_fill() const override { return wants_zero_fill_; }

 private:
  static Status Dead() { return Status(StatusCode::kIoError, "simulated: the process was killed"); }

  const std::shared_ptr<SimDisk> disk_;
  const std::shared_ptr<std::atomic<bool>> dead_;
  const bool wants_zero_fill_;
  bool unflushed_writes_ = false;
};

}  // namespace

SimDisk::SimDisk(uint64_t bytes)
    : bytes_(bytes), pages_(bytes / kBlockBytes), older_(bytes / kBlockBytes), end_(bytes) {}

SimDisk::SimDisk(const SimDisk& other) : bytes_(other.bytes_), older_(other.bytes_ / kBlockBytes) {
  const std::lock_guard<std::mutex> lock(other.mutex_);
  pages_ = other.pages_;
  unflushed_ = other.unflushed_;
  doomed_ = other.doomed_;
  grows_ = other.grows_;
  spare_bytes_ = other.spare_bytes_;
  allocated_ = other.allocated_;
  unallocated_writes_ = other.unallocated_writes_;
  protects_cache_ = other.protects_cache_;
  unrecorded_ = other.unrecorded_;
  end_ = other.end_;
  unreadable_ = other.unreadable_;
}

void SimDisk::SetModel(DiskModel* model, const DiskPlacement& placement) {
  const std::lock_guard<std::mutex> lock(mutex_);
  PLOGDB_ASSERT(model == nullptr || placement.chunk_bytes > 0, "a model needs a place on the disk");
  model_ = model;
  placement_ = placement;
}

void SimDisk::SetPower(std::shared_ptr<SimPower> power) {
  const std::lock_guard<std::mutex> lock(mutex_);
  power_ = std::move(power);
}

void SimDisk::Spend(uint64_t offset, uint64_t bytes, bool write) {
  if (model_ == nullptr) return;
  commands_.clear();
  placement_.Map(offset, bytes, write, &commands_);
  model_->Run(commands_);
}

Status SimDisk::FailRead(uint64_t offset, const char* why) {
  if (model_ != nullptr) model_->FailRead(placement_.Address(offset));
  return Status(StatusCode::kIoError, why);
}

// Returns whether the range is within the remaining part of the disk.
bool SimDisk::Reaches(uint64_t offset, uint64_t bytes) {
  if (Hits(&faults_.truncate_in)) end_ = (1 + random_.Below(pages_.size())) * kBlockBytes;
  if (offset + bytes <= end_) return true;
  if (offset + bytes <= bytes_) ++hits_.beyond_end;
  return false;
}

void SimDisk::ReadPage(const PagePtr& page, size_t within, std::span<uint8_t> out) {
  if (page == nullptr) {
    std::memset(out.data(), 0, out.size());
  } else {
    std::memcpy(out.data(), page->data() + within, out.size());
  }
}

void SimDisk::CopyOut(uint64_t offset, std::span<uint8_t> out) const {
  while (!out.empty()) {
    const size_t within = offset % kBlockBytes;
    const size_t count = std::min<size_t>(out.size(), kBlockBytes - within);
    ReadPage(pages_[offset / kBlockBytes], within, out.first(count));
    out = out.subspan(count);
    offset += count;
  }
}

// Keeps the present page as the older one, and returns a new one to fill.
SimDisk::PagePtr SimDisk::FreshPage(uint64_t page) {
  PagePtr fresh = std::exchange(older_[page], std::move(pages_[page]));
  if (fresh == nullptr || fresh.use_count() > 1) fresh.reset(new Page);  // not zeroed, because the caller fills it
  return fresh;
}

void SimDisk::CopyIn(uint64_t offset, std::span<const uint8_t> data) {
  while (!data.empty()) {
    const size_t within = offset % kBlockBytes;
    const size_t count = std::min<size_t>(data.size(), kBlockBytes - within);
    const uint64_t number = offset / kBlockBytes;
    PagePtr fresh = FreshPage(number);
    if (count < kBlockBytes) ReadPage(older_[number], 0, *fresh);
    std::memcpy(fresh->data() + within, data.data(), count);
    pages_[number] = std::move(fresh);
    data = data.subspan(count);
    offset += count;
  }
}

// Replaces some blocks in `out` by their older content. If no block of the range was ever written, the fault is
// postponed to the next read.
void SimDisk::ReadStale(uint64_t offset, std::span<uint8_t> out) {
  std::vector<uint64_t> changed;
  for (size_t at = 0; at < out.size(); at += kBlockBytes) {
    if (pages_[(offset + at) / kBlockBytes] != nullptr) changed.push_back(at);
  }
  if (changed.empty()) {
    faults_.stale_read_in = 1;
    return;
  }
  const uint64_t sure = changed[random_.Below(changed.size())];
  for (const uint64_t at : changed) {
    if (at != sure && !random_.Chance(30)) continue;
    ReadPage(older_[(offset + at) / kBlockBytes], 0, out.subspan(at, kBlockBytes));
  }
  ++hits_.reads_stale;
}

bool SimDisk::IsUnreadable(uint64_t offset, std::span<uint8_t> out) {
  const uint64_t first = offset / kBlockBytes;
  const uint64_t end = first + out.size() / kBlockBytes;
  if (!out.empty() && Hits(&faults_.bad_blocks_in)) {
    ++hits_.stretches_bad;
    const uint64_t begin = first + random_.Below(end - first);
    const uint64_t count = 1 + random_.Below(4);
    for (uint64_t block = begin; block < std::min(end, begin + count); ++block) unreadable_.insert(block);
  }
  const auto bad = unreadable_.lower_bound(first);
  return bad != unreadable_.end() && *bad < end;
}

Status SimDisk::Read(uint64_t offset, std::span<uint8_t> out) {
  PLOGDB_ASSERT(offset % kBlockBytes == 0 && out.size() % kBlockBytes == 0, "aligned I/O");
  const std::lock_guard<std::mutex> lock(mutex_);
  if (power_ != nullptr && power_->NextCall() != SimPower::Cut::kNone) return NoPower();
  if (!Reaches(offset, out.size())) return Status(StatusCode::kIoError, "simulated: read past the end");
  if (IsUnreadable(offset, out)) return FailRead(offset, "simulated: bad blocks");
  if (Hits(&faults_.fail_read_in)) {
    ++hits_.reads_failed;
    return FailRead(offset, "simulated: read error");
  }
  Spend(offset, out.size(), false);
  if (!out.empty() && Hits(&faults_.flip_read_in)) {
    ++hits_.bits_flipped;
    const uint64_t at = offset + random_.Below(out.size());
    uint8_t byte = 0;
    CopyOut(at, {&byte, 1});
    byte = static_cast<uint8_t>(byte ^ (1u << random_.Below(8)));
    CopyIn(at, {&byte, 1});
  }
  CopyOut(offset, out);
  if (Hits(&faults_.stale_read_in)) ReadStale(offset, out);
  return Status::Ok();
}

// The data are readable immediately, but durable only after a flush.
void SimDisk::WriteToCache(uint64_t offset, std::span<const uint8_t> data) {
  Unflushed write{offset / kBlockBytes, {}, {}};
  const size_t count = data.size() / kBlockBytes;
  for (uint64_t page = write.first; protects_cache_ && page < write.first + count; ++page) {
    if (pages_[page] == nullptr) unrecorded_.insert(page);
  }
  unreadable_.erase(unreadable_.lower_bound(write.first), unreadable_.lower_bound(write.first + count));
  const auto first = pages_.begin() + static_cast<std::ptrdiff_t>(write.first);
  write.before.assign(first, first + static_cast<std::ptrdiff_t>(count));
  CopyIn(offset, data);
  write.after.assign(first, first + static_cast<std::ptrdiff_t>(count));
  unflushed_.push_back(std::move(write));
}

Status SimDisk::Write(uint64_t offset, std::span<const uint8_t> data) {
  PLOGDB_ASSERT(offset % kBlockBytes == 0 && data.size() % kBlockBytes == 0, "aligned I/O");
  const std::lock_guard<std::mutex> lock(mutex_);
  const SimPower::Cut cut = power_ == nullptr ? SimPower::Cut::kNone : power_->NextCall();
  if (cut == SimPower::Cut::kOff || cut == SimPower::Cut::kBefore) return NoPower();
  if (!Reaches(offset, data.size())) return Status(StatusCode::kIoError, "simulated: write past the end");
  if (cut != SimPower::Cut::kNone) {
    const uint64_t blocks = data.size() / kBlockBytes;
    const uint64_t kept = cut == SimPower::Cut::kAfter ? blocks : random_.Below(blocks + 1);
    WriteToCache(offset, data.first(kept * kBlockBytes));
    return NoPower();
  }
  if (grows_) {
    unallocated_writes_ += CountMissing(offset, data.size());
    if (!TakeSpace(offset, data.size())) return Status(StatusCode::kIoError, "simulated: no space for a write");
  }
  if (Hits(&faults_.fail_write_in)) {
    ++hits_.writes_failed;
    return Status(StatusCode::kIoError, "simulated: write error");
  }
  if (Hits(&faults_.short_write_in)) {
    ++hits_.writes_short;
    WriteToCache(offset, data.first(random_.Below(data.size() / kBlockBytes) * kBlockBytes));
    return Status(StatusCode::kIoError, "simulated: short write");
  }
  if (Hits(&faults_.lose_write_in)) {
    ++hits_.writes_lost;
    return Status::Ok();
  }
  if (Hits(&faults_.misdirect_write_in)) {
    ++hits_.writes_misdirected;
    const uint64_t last = bytes_ - data.size();
    const bool anywhere = faults_.misdirect_to == SimFaults::kAnywhere;
    offset = anywhere ? random_.Below(last / kBlockBytes + 1) * kBlockBytes : std::min(faults_.misdirect_to, last);
  }
  Spend(offset, data.size(), true);
  WriteToCache(offset, data);
  return Status::Ok();
}

// Marks the unflushed writes so that a power loss destroys them, even if later flushes succeed.
void SimDisk::Doom() {
  for (const Unflushed& write : unflushed_) {
    for (size_t i = 0; i < write.before.size(); ++i) doomed_.try_emplace(write.first + i, write.before[i]);
  }
  unflushed_.clear();
}

void SimDisk::MakeDurable() {
  unrecorded_.clear();
  if (!doomed_.empty()) {
    for (const Unflushed& write : unflushed_) {
      for (size_t i = 0; i < write.after.size(); ++i) doomed_.erase(write.first + i);
    }
  }
  unflushed_.clear();
}

Status SimDisk::Flush() {
  const std::lock_guard<std::mutex> lock(mutex_);
  const SimPower::Cut cut = power_ == nullptr ? SimPower::Cut::kNone : power_->NextCall();
  if (cut == SimPower::Cut::kAfter) MakeDurable();
  if (cut != SimPower::Cut::kNone) return NoPower();  // a cut within the flush: some unflushed sectors survive
  if (Hits(&faults_.fail_flush_in)) {
    ++hits_.flushes_failed;
    Doom();
    return Status(StatusCode::kIoError, "simulated: flush error");
  }
  if (!unflushed_.empty() && Hits(&faults_.lie_flush_in)) {
    ++hits_.flushes_lied;
    Doom();
    return Status::Ok();
  }
  if (model_ != nullptr) model_->Flush();
  MakeDurable();
  return Status::Ok();
}

void SimDisk::Harden() {
  const std::lock_guard<std::mutex> lock(mutex_);
  unflushed_.clear();
  doomed_.clear();
}

// Restores the surviving sectors of a write and returns their number. `gone` tells whether part of an earlier block is
// lost.
uint64_t SimDisk::Survive(const Unflushed& write, SimRandom* random, bool* gone) {
  const uint64_t fate = random->Below(4);  // lost, complete or torn
  uint64_t kept = 0;
  bool reordered = false;
  for (size_t i = 0; fate != 0 && i < write.after.size(); ++i) {
    const uint64_t before = kept;
    for (size_t at = 0; at < kBlockBytes; at += kSectorBytes) {
      if (fate != 1 && !random->Chance(50)) continue;
      CopyIn((write.first + i) * kBlockBytes + at, std::span(*write.after[i]).subspan(at, kSectorBytes));
      ++kept;
    }
    reordered |= *gone && kept > before;
    *gone |= kept - before < kBlockBytes / kSectorBytes;
  }
  *gone |= fate == 0;
  if (reordered) ++hits_.writes_reordered;
  return kept;
}

void SimDisk::LosePower(SimRandom* random) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (protects_cache_) {
    for (const uint64_t page : unrecorded_) pages_[page] = nullptr;
    unrecorded_.clear();
    unflushed_.clear();
    return;
  }
  for (auto write = unflushed_.rbegin(); write != unflushed_.rend(); ++write) {
    for (size_t i = 0; i < write->before.size(); ++i) pages_[write->first + i] = write->before[i];
  }
  for (const auto& [page, before] : doomed_) pages_[page] = before;
  doomed_.clear();
  const std::vector<Unflushed> writes = std::exchange(unflushed_, {});
  bool gone = false;
  for (const Unflushed& write : writes) {
    const uint64_t kept = Survive(write, random, &gone);
    const bool lost = kept < write.after.size() * (kBlockBytes / kSectorBytes);
    if (lost) ++hits_.unflushed_lost;
    if (lost && kept > 0) ++hits_.writes_torn;
  }
}

void SimDisk::SetFaults(const SimFaults& faults) { StallWithFaults(faults).unlock(); }

std::unique_lock<std::mutex> SimDisk::StallWithFaults(const SimFaults& faults) {
  std::unique_lock<std::mutex> lock(mutex_);
  faults_ = faults;
  if (faults.seed != 0) random_ = SimRandom(faults.seed);
  return lock;
}

SimFaults SimDisk::faults() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return faults_;
}

SimFaultHits SimDisk::hits() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return hits_;
}

void SimDisk::FlipBits(uint64_t offset, uint8_t mask) {
  const std::lock_guard<std::mutex> lock(mutex_);
  uint8_t byte = 0;
  CopyOut(offset, {&byte, 1});
  byte = static_cast<uint8_t>(byte ^ mask);
  CopyIn(offset, {&byte, 1});
}

void SimDisk::MakeUnreadable(uint64_t block) {
  const std::lock_guard<std::mutex> lock(mutex_);
  unreadable_.insert(block);
}

void SimDisk::MakeReadable(uint64_t block) {
  const std::lock_guard<std::mutex> lock(mutex_);
  unreadable_.erase(block);
}

std::vector<uint8_t> SimDisk::ReadSectors(uint64_t offset, size_t bytes) const {
  const std::lock_guard<std::mutex> lock(mutex_);
  std::vector<uint8_t> out(bytes);
  CopyOut(offset, out);
  return out;
}

void SimDisk::WriteSectors(uint64_t offset, std::span<const uint8_t> data) {
  PLOGDB_ASSERT(offset % kSectorBytes == 0 && data.size() % kSectorBytes == 0, "sectors do not tear");
  const std::lock_guard<std::mutex> lock(mutex_);
  CopyIn(offset, data);
}

std::vector<uint64_t> SimDisk::Find(std::span<const uint8_t> wanted) const {
  const std::lock_guard<std::mutex> lock(mutex_);
  std::vector<uint64_t> found;
  for (size_t number = 0; number < pages_.size(); ++number) {
    if (pages_[number] == nullptr) continue;
    const Page& page = *pages_[number];
    auto at = page.begin();
    while ((at = std::search(at, page.end(), wanted.begin(), wanted.end())) != page.end()) {
      found.push_back(number * kBlockBytes + static_cast<uint64_t>(at - page.begin()));
      ++at;
    }
  }
  return found;
}

uint64_t SimDisk::Fingerprint() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  uint64_t hash = end_;
  const auto add = [&hash](uint64_t number, const PagePtr& page) {
    const uint64_t crc = page == nullptr ? 0 : Crc32c(*page);
    hash = (hash ^ (number << 32 | crc)) * 0x9e3779b97f4a7c15ull;
    hash ^= hash >> 29;
  };
  for (size_t number = 0; number < pages_.size(); ++number) {
    if (pages_[number] != nullptr) add(number, pages_[number]);
  }
  for (const Unflushed& write : unflushed_) {
    for (size_t i = 0; i < write.before.size(); ++i) add(write.first + i, write.before[i]);
  }
  for (const auto& [number, page] : doomed_) add(number, page);
  return hash;
}

bool SimDisk::TakeLock() {
  const std::lock_guard<std::mutex> lock(mutex_);
  return !std::exchange(locked_, true);
}

void SimDisk::ReleaseLock() {
  const std::lock_guard<std::mutex> lock(mutex_);
  locked_ = false;
}

bool SimDisk::locked() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return locked_;
}

Status SimDeviceFactory::Open(const std::string& path, uint64_t bytes, std::unique_ptr<BlockDevice>* out,
                              bool* created) {
  std::shared_ptr<SimDisk> disk = Find(path);
  *created = disk == nullptr;
  if (disk == nullptr) {
    disk = std::make_shared<SimDisk>(bytes);
    Put(path, disk);
  }
  if (!disk->TakeLock()) return Status(StatusCode::kLocked, path + " is in use by another running store");
  *out = std::make_unique<SimDevice>(std::move(disk), dead_, wants_zero_fill_);
  return Status::Ok();
}

std::shared_ptr<SimDisk> SimDeviceFactory::Find(const std::string& path) {
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto found = disks_.find(path);
  return found == disks_.end() ? nullptr : found->second;
}

void SimDeviceFactory::Put(const std::string& path, std::shared_ptr<SimDisk> disk) {
  const std::lock_guard<std::mutex> lock(mutex_);
  disks_[path] = std::move(disk);
}

}  // namespace plogdb
