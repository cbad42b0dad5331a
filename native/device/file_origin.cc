// The name of a mark is the id of a run, a dot, and a number that keeps it apart from the names of earlier marks.
#include "device/file_origin.h"

#include <dirent.h>
#include <fcntl.h>
#include <linux/btrfs.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <climits>
#include <cstdio>
#include <cstdlib>
#include <cstring>

namespace plogdb {
namespace {

constexpr std::chrono::milliseconds kRenamePause{100};
// From a rename to the flush of the folder. ext4 commits its journal as often by itself.
constexpr std::chrono::seconds kFlushDelay{5};
constexpr size_t kRunDigits = 20;
// In nanoseconds, 1973. Smaller ids in the superblocks of release 0.10.0 are numbers of inodes.
constexpr uint64_t kEarliestBirth = 100'000'000'000'000'000;

// The kernel's struct statx, which musl and older versions of glibc do not declare.
struct ExtendedFacts {
  uint32_t mask;
  uint32_t block_bytes;
  uint64_t attributes;
  uint8_t before[64];
  uint64_t birth_seconds;
  uint32_t birth_nanoseconds;
  uint8_t after[164];
};
static_assert(sizeof(ExtendedFacts) == 256 && offsetof(ExtendedFacts, birth_seconds) == 80);
constexpr uint32_t kBirthTimeMask = 0x800;
constexpr uint64_t kMountRootAttribute = 0x2000;  // since Linux 5.8
constexpr uint64_t kNanosecondsPerSecond = 1'000'000'000;

// All 0 if the call fails.
ExtendedFacts ExtendedFactsOf(int fd) {
  ExtendedFacts facts{};
  return syscall(SYS_statx, fd, "", AT_EMPTY_PATH, kBirthTimeMask, &facts) == 0 ? facts : ExtendedFacts{};
}

FileIdentity IdentityOf(int fd) {
  FileIdentity identity;
  struct stat facts {};
  if (fstat(fd, &facts) == 0) identity.inode = facts.st_ino;
  uint64_t generation = 0;
  if (ioctl(fd, FS_IOC_GETVERSION, &generation) == 0) identity.generation = generation & UINT32_MAX;
  const ExtendedFacts extended = ExtendedFactsOf(fd);
  if ((extended.mask & kBirthTimeMask) != 0 && extended.birth_seconds != 0) {
    identity.birth = extended.birth_seconds * kNanosecondsPerSecond + extended.birth_nanoseconds;
  }
  return identity;
}

bool IsOnBtrfs(int fd) {
  struct statfs file_system {};
  return fstatfs(fd, &file_system) == 0 && static_cast<uint32_t>(file_system.f_type) == BTRFS_SUPER_MAGIC;
}

// Release 0.10.0 noted one number: the time of birth, or else the inode.
bool IsNotedFile(const Superblock& super, const FileIdentity& file) {
  if (super.file.is_known()) return IsSameFile(super.file, file);
  if (super.file_id == 0 || super.file_id == file.birth || super.file_id == file.inode) return true;
  return super.file_id >= kEarliestBirth && file.birth == 0;
}

// Release 0.11.0 noted no file system. A copy on a new one was born between the noted file and now. The time that btrfs
// reports after it has lost the real one is hardly ever in that span.
bool IsBornSince(const FileIdentity& noted, const FileIdentity& file) {
  const std::chrono::nanoseconds now = std::chrono::system_clock::now().time_since_epoch();
  return noted.birth >= kEarliestBirth && file.birth > noted.birth && file.birth <= static_cast<uint64_t>(now.count());
}

bool IsNameOfMark(const std::string& name) {
  return name.find_first_not_of("0123456789") == kRunDigits && name[kRunDigits] == '.';
}

uint64_t RunOf(const std::string& name) { return std::strtoull(name.c_str(), nullptr, 10); }

// All names of a mark have the same length, so its folder never has to grow.
std::string DigitsOf(uint64_t run) {
  const std::string digits = std::to_string(run);
  return std::string(kRunDigits - digits.size(), '0') + digits;
}

// The log of btrfs can omit the generation of a renamed file. A commit of the whole file system has it.
bool FlushNewFile(int fd) { return (IsOnBtrfs(fd) ? syncfs(fd) : fsync(fd)) == 0; }

bool FlushParentOf(int folder) {
  const int parent = openat(folder, "..", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (parent < 0) return false;
  const bool flushed = fsync(parent) == 0;
  close(parent);
  return flushed;
}

}  // namespace

// A new file often gets the inode of a removed one, and btrfs can lose the time of birth in a power failure.
bool IsSameFile(const FileIdentity& a, const FileIdentity& b) {
  if (a.generation != 0 && b.generation != 0) return a.inode == b.inode && a.generation == b.generation;
  if (a.birth != 0 && b.birth != 0) return a.birth == b.birth;
  return a.inode == b.inode;
}

FileOrigin::~FileOrigin() {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    ends_ = true;
  }
  changed_.notify_one();
  if (thread_.joinable()) thread_.join();
  if (folder_ >= 0) close(folder_);
}

FileIdentity FileOrigin::file() const { return IdentityOf(fd_); }

// ext4 and XFS draw generations at random, so their files need no such id, and an operator may change their UUIDs.
// btrfs counts inodes and generations from the start on each new disk, and a snapshot keeps them.
FileSystemId FileOrigin::file_system() const {
  FileSystemId id{};
  btrfs_ioctl_get_subvol_info_args subvolume{};
  if (!IsOnBtrfs(fd_) || ioctl(fd_, BTRFS_IOC_GET_SUBVOL_INFO, &subvolume) < 0) return id;  // success can be above 0
  std::memcpy(id.data(), subvolume.uuid, id.size());
  // Old versions of mkfs gave the top subvolume no UUID.
  btrfs_ioctl_fs_info_args whole{};
  if (IsZero(id) && ioctl(fd_, BTRFS_IOC_FS_INFO, &whole) >= 0) std::memcpy(id.data(), whole.fsid, id.size());
  return id;
}

bool FileOrigin::is_mounted_alone() const { return (ExtendedFactsOf(fd_).attributes & kMountRootAttribute) != 0; }

bool FileOrigin::IsOnNotedFileSystem(const Superblock& super) const {
  const FileSystemId present = file_system();
  if (IsZero(present)) return true;
  return IsZero(super.file_system) ? !IsBornSince(super.file, file()) : super.file_system == present;
}

bool FileOrigin::has_space() const {
  struct statvfs file_system {};
  if (fstatvfs(fd_, &file_system) != 0 || file_system.f_blocks == 0) return true;  // some report no sizes
  return uint64_t{file_system.f_bavail} * file_system.f_frsize >= kMinExtentBytes;
}

// The folder lies beside the file itself, not beside a symbolic link to it.
void FileOrigin::OpenFolder() {
  char real[PATH_MAX];
  if (folder_ >= 0 || realpath(path_.c_str(), real) == nullptr) return;
  folder_path_ = std::string(real) + ".mark";
  folder_ = open(folder_path_.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
}

std::vector<FileOrigin::Mark> FileOrigin::Marks() const {
  std::vector<Mark> marks;
  DIR* const entries = folder_ < 0 ? nullptr : opendir(folder_path_.c_str());
  if (entries == nullptr) return marks;
  while (const dirent* entry = readdir(entries)) {
    if (!IsNameOfMark(entry->d_name)) continue;
    const int fd = openat(folder_, entry->d_name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    marks.push_back({entry->d_name, fd < 0 ? FileIdentity{} : IdentityOf(fd)});
    if (fd >= 0) close(fd);
  }
  closedir(entries);
  return marks;
}

bool FileOrigin::IsCopy(const Superblock& super, uint64_t newest_run) {
  OpenFolder();
  const std::vector<Mark> marks = Marks();
  const auto is_later = [&](const Mark& mark) { return RunOf(mark.name) > newest_run; };
  const auto is_noted = [&](const Mark& mark) { return IsSameFile(mark.identity, super.mark); };
  if (!IsNotedFile(super, file()) || !IsOnNotedFileSystem(super) || std::ranges::any_of(marks, is_later)) return true;
  return super.mark.is_known() && !is_mounted_alone() && std::ranges::none_of(marks, is_noted);
}

FileIdentity FileOrigin::AddMark() {
  struct stat volume {};
  if (folder_path_.empty() || is_mounted_alone() || !has_space() || fstat(fd_, &volume) != 0) return {};
  if (folder_ < 0 && mkdir(folder_path_.c_str(), 0700) == 0) OpenFolder();
  if (folder_ < 0) return {};
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  const std::string name = DigitsOf(0) + "." + std::to_string(now.count());
  const int fd = openat(folder_, name.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (fd < 0) return {};
  // The owner of the volume must be able to continue after root has opened it.
  for (const int created : {folder_, fd}) {
    [[maybe_unused]] const int ignored = fchown(created, volume.st_uid, volume.st_gid);
  }
  // Before Linux 5.8, only the device shows that a volume is mounted alone.
  struct stat mark {};
  const bool lasts = fstat(fd, &mark) == 0 && mark.st_dev == volume.st_dev && FlushNewFile(fd) && fsync(folder_) == 0 &&
                     FlushParentOf(folder_);
  const FileIdentity identity = lasts ? IdentityOf(fd) : FileIdentity{};
  close(fd);
  return identity;
}

void FileOrigin::Follow(const FileIdentity& mark) {
  std::string name;
  bool removed = false;
  for (const Mark& found : Marks()) {
    if (name.empty() && mark.is_known() && IsSameFile(found.identity, mark)) {
      name = found.name;
    } else {
      removed |= unlinkat(folder_, found.name.c_str(), 0) == 0;
    }
  }
  if (removed) (void)fsync(folder_);
  if (name.empty()) return;
  run_ = RunOf(name);
  thread_ = std::thread([this, name] { KeepRenaming(name); });
}

void FileOrigin::Advance(uint64_t run) {
  const std::lock_guard<std::mutex> lock(mutex_);
  run_ = run;
  if (awaits_run_) changed_.notify_one();
}

// A rename that fails is tried again after the pause. Until then the mark is too early, which never looks like a copy.
void FileOrigin::KeepRenaming(std::string name) {
  using Time = std::chrono::steady_clock;
  constexpr Time::time_point kNever = Time::time_point::max();
  Time::time_point flush_due = kNever;
  const auto has_work = [&] { return ends_ || run_ != RunOf(name); };
  std::unique_lock<std::mutex> lock(mutex_);
  for (bool is_last = false; !is_last;) {
    awaits_run_ = true;
    if (flush_due != kNever) {
      changed_.wait_until(lock, flush_due, has_work);
    } else {
      changed_.wait(lock, has_work);
    }
    awaits_run_ = false;
    is_last = ends_;
    const std::string next = DigitsOf(run_) + name.substr(kRunDigits);
    lock.unlock();
    if (next != name && renameat(folder_, name.c_str(), folder_, next.c_str()) == 0) {
      name = next;
      flush_due = std::min(flush_due, Time::now() + kFlushDelay);
    }
    if (flush_due != kNever && (is_last || Time::now() >= flush_due)) {
      (void)fsync(folder_);
      flush_due = kNever;
    }
    lock.lock();
    changed_.wait_for(lock, kRenamePause, [this] { return ends_; });
  }
}

}  // namespace plogdb
