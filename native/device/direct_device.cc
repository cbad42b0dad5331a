// Direct I/O with pread, pwrite and fdatasync (D23). Partial reads and writes are continued.
#include "device/direct_device.h"

#include <fcntl.h>
#include <linux/fs.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <thread>
#include <utility>

#include "base/align.h"
#include "base/assert.h"
#include "device/content.h"
#include "device/file_origin.h"
#include "device/patient_device.h"
#include "device/written_space.h"
#include "format/format.h"
#include "format/superblock.h"

namespace plogdb {
namespace {

// With Durability::kDevice, a larger preallocated file is filled with zeros in steps, as if it grew (D25).
constexpr uint64_t kFilledAtOnceBytes = uint64_t{4} << 30;
// A child process holds a block device between its fork and its exec, although the store has closed it.
constexpr int kBusyTries = 20;
constexpr std::chrono::milliseconds kBusyPause{10};

class FileDescriptor {
 public:
  explicit FileDescriptor(int fd) : fd_(fd) {}
  FileDescriptor(FileDescriptor&& other) noexcept { *this = std::move(other); }
  FileDescriptor& operator=(FileDescriptor&& other) noexcept {
    std::swap(fd_, other.fd_);
    std::swap(has_lock_, other.has_lock_);
    return *this;
  }
  // Closing alone would leave the lock to a child process that is between its fork and its exec.
  ~FileDescriptor() {
    struct flock unlock {};
    unlock.l_type = F_UNLCK;
    if (has_lock_) fcntl(fd_, F_OFD_SETLK, &unlock);
    if (fd_ >= 0) close(fd_);
  }
  int get() const { return fd_; }
  Status Lock(const std::string& path) {
    Status status = LockFile(fd_, path);
    has_lock_ = status.ok();
    return status;
  }

 private:
  int fd_ = -1;
  bool has_lock_ = false;
};

// Allocates the whole file. Checks the free space first: ext4 allocates all that is left before it reports an error,
// and does not release it. `blank` states that the file has no data yet. Otherwise the file may have data up to its
// present length.
Status Preallocate(int fd, const std::string& path, uint64_t bytes, bool blank) {
  const Status no_space(StatusCode::kDiskFull,
                        "too little free space for the " + std::to_string(bytes) + " bytes of " + path);
  struct statvfs file_system {};
  struct stat facts {};
  if (fstatvfs(fd, &file_system) != 0 || fstat(fd, &facts) != 0) return SystemError("cannot inspect " + path, errno);
  const uint64_t free = uint64_t{file_system.f_bfree} * file_system.f_frsize;
  const bool known = file_system.f_blocks > 0;  // some file systems report no sizes
  if (known && bytes > free + static_cast<uint64_t>(facts.st_blocks) * 512) return no_space;
  const int error = fallocate(fd, 0, 0, static_cast<off_t>(bytes)) == 0 ? 0 : errno;
  Status status = error == 0 ? Status::Ok() : SystemError("cannot allocate " + path, error);
  if (error == ENOSPC) status = no_space;
  if (error == EOPNOTSUPP) {  // as on ext2 and ext3
    const uint64_t size = blank ? 0 : std::min(static_cast<uint64_t>(facts.st_size), bytes);
    status = FillHoles(fd, path, 0, size);
    if (status.ok() || status.code() == StatusCode::kInvalidArgument) status = FillWithZeros(fd, path, size, bytes);
  }
  if (!status.ok() && ftruncate(fd, facts.st_size) != 0) {
    return SystemError("cannot release the space of " + path, errno);
  }
  if (!status.ok()) return status;
  return fsync(fd) == 0 ? Status::Ok() : SystemError("cannot flush " + path, errno);
}

bool HasHoles(int fd) {
  struct stat facts {};
  return fstat(fd, &facts) == 0 && facts.st_blocks * 512 < facts.st_size;
}

class DirectDevice : public BlockDevice {
 public:
  DirectDevice(FileDescriptor fd, std::string path, uint64_t bytes, IoMode mode, bool is_file, bool preallocate)
      : fd_(std::move(fd)),
        path_(std::move(path)),
        bytes_(bytes),
        mode_(mode),
        is_file_(is_file),
        preallocate_(preallocate),
        shares_(is_file && SharesBlocks(fd_.get(), bytes)),
        grows_(shares_ || (is_file && !preallocate && HasHoles(fd_.get()))) {}

  Status Read(uint64_t offset, std::span<uint8_t> out) override {
    PLOGDB_ASSERT(offset % kBlockBytes == 0 && out.size() % kBlockBytes == 0, "aligned I/O");
    while (!out.empty()) {
      const ssize_t got = pread(fd_.get(), out.data(), out.size(), static_cast<off_t>(offset));
      if (got < 0 && errno == EINTR) continue;
      if (got < 0) return Failure("cannot read " + path_);
      if (got == 0) return Status(StatusCode::kIoError, "cannot read " + path_ + ": it has become shorter");
      out = out.subspan(static_cast<size_t>(got));
      offset += static_cast<uint64_t>(got);
    }
    return Status::Ok();
  }

  Status Write(uint64_t offset, std::span<const uint8_t> data) override {
    PLOGDB_ASSERT(offset % kBlockBytes == 0 && data.size() % kBlockBytes == 0, "aligned I/O");
    PLOGDB_ASSERT(offset + data.size() <= bytes_, "a write ends within the device");
    while (!data.empty()) {
      const ssize_t put = pwrite(fd_.get(), data.data(), data.size(), static_cast<off_t>(offset));
      if (put < 0 && errno == EINTR) continue;
      if (put < 0 && (errno == ENOSPC || errno == EDQUOT)) {
        const int error = errno;
        return SystemError("cannot write " + path_ + " (with copy-on-write or thin provisioning, overwriting needs " +
                               "space too; free some and start again)",
                           error);
      }
      if (put < 0) return Failure("cannot write " + path_);
      if (put == 0) return Status(StatusCode::kIoError, "cannot write " + path_ + ": the system accepted no data");
      data = data.subspan(static_cast<size_t>(put));
      offset += static_cast<uint64_t>(put);
    }
    return Status::Ok();
  }

  Status Flush() override {
    if (fdatasync(fd_.get()) == 0) return Status::Ok();
    return Failure("cannot flush " + path_);
  }

  FileOrigin* origin() override { return is_file_ ? &origin_ : nullptr; }

  Status PrepareForUnflushedWrites() override {
    if (mode_ == IoMode::kMemory) return Status::Ok();
    if (mode_ != IoMode::kDirect) {
      return Status(StatusCode::kInvalidArgument, "durability \"device\" cannot be kept for " + path_ +
                                                      ": the file system refuses direct I/O. Use durability \"flush\"");
    }
    if (!is_file_) return Status::Ok();
    is_written_ = true;
    return FillReserved();
  }

  bool grows() const override { return grows_ || fills_in_steps(); }
  bool shares_blocks() const override { return shares_; }

  Status Allocate(uint64_t offset, uint64_t bytes) override {
    if (is_written_) return WriteUnwrittenSpace(fd_.get(), path_, offset, offset + bytes);
    if (fallocate(fd_.get(), 0, static_cast<off_t>(offset), static_cast<off_t>(bytes)) == 0) {
      return shares_ ? UnshareBlocks(fd_.get(), path_, offset, offset + bytes) : Status::Ok();
    }
    if (errno == EOPNOTSUPP) return AllocateByWriting(offset, bytes);
    if (errno != ENOSPC && errno != EDQUOT) return SystemError("cannot allocate space for " + path_, errno);
    return Status(StatusCode::kDiskFull, "too little free space for " + path_);
  }

  SpaceState StateOf(uint64_t offset, uint64_t bytes) override {
    const SpaceState state = is_file_ ? SpaceStateOf(fd_.get(), offset, offset + bytes) : SpaceState::kWritten;
    return is_written_ && state == SpaceState::kReserved ? SpaceState::kMissing : state;
  }

  uint64_t SpareBytes() const override {
    if (fills_in_steps()) return UINT64_MAX;  // the file has all of its space
    struct statvfs file_system {};
    if (!is_file_ || fstatvfs(fd_.get(), &file_system) != 0 || file_system.f_blocks == 0) return UINT64_MAX;
    const uint64_t spare = uint64_t{file_system.f_bavail} * file_system.f_frsize;
    if (spare < kMaxExtentBytes) ReleaseFreedSpace(fd_.get());
    return spare;
  }

  Status Extend(uint64_t bytes) override {
    if (!is_file_ || bytes <= bytes_) return Status::Ok();
    // Allocation makes the file longer, and restores its length if there is too little space.
    Status status = preallocate_ ? Preallocate(fd_.get(), path_, bytes, false) : Status::Ok();
    if (!status.ok()) return status;
    if (ftruncate(fd_.get(), static_cast<off_t>(bytes)) != 0) return SystemError("cannot enlarge " + path_, errno);
    if (fsync(fd_.get()) != 0) return SystemError("cannot flush " + path_, errno);
    bytes_ = bytes;
    grows_ = shares_ || !preallocate_;
    return is_written_ ? FillReserved() : Status::Ok();
  }

  uint64_t bytes() const override { return bytes_; }
  IoMode io_mode() const override { return mode_; }
  bool wants_zero_fill() const override { return is_file_ && !is_written_ && !writes_zeros_; }

 private:
  // The reads that follow a failure must show whether the disk is there, so the page cache may not answer them (D44).
  Status Failure(const std::string& what) {
    const Status status = SystemError(what, errno);
    if (mode_ == IoMode::kBuffered) posix_fadvise(fd_.get(), 0, 0, POSIX_FADV_DONTNEED);
    return status;
  }

  bool fills_in_steps() const { return is_written_ && !grows_ && bytes_ > kFilledAtOnceBytes; }
  Status FillReserved() { return PrepareReservedSpace(fd_.get(), path_, fills_in_steps() ? kBlockBytes : bytes_); }

  // On ext2 and ext3, a block is allocated only when it is written, so this function fills the holes with zeros. If the
  // file system does not report its holes, nothing is allocated. A full disk then shows only when a run is written.
  Status AllocateByWriting(uint64_t offset, uint64_t bytes) {
    const Status status = FillHoles(fd_.get(), path_, offset, offset + bytes);
    writes_zeros_ = status.code() != StatusCode::kInvalidArgument;
    return writes_zeros_ ? status : Status::Ok();
  }

  FileDescriptor fd_;
  const std::string path_;
  FileOrigin origin_{fd_.get(), path_};  // ends before the lock is released
  uint64_t bytes_;
  const IoMode mode_;
  const bool is_file_;
  const bool preallocate_;
  const bool shares_;  // some blocks also belonged to a copy when the file was opened; they count as missing
  bool grows_;
  bool is_written_ = false;    // a block counts as allocated when it has been written, if only with zeros
  bool writes_zeros_ = false;  // allocation writes zeros, because the file system cannot reserve space
};

// Makes the file's name durable: after a power loss, all volumes of a store must exist or none.
Status SyncDirectoryOf(const std::string& path) {
  const size_t slash = path.rfind('/');
  const std::string directory = slash == std::string::npos ? "." : slash == 0 ? "/" : path.substr(0, slash);
  const FileDescriptor fd(open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (fd.get() < 0 || fsync(fd.get()) != 0) return SystemError("cannot flush the directory " + directory, errno);
  return Status::Ok();
}

// `bytes` is the configured size, and `size` the real one.
Status IdentifyFile(int fd, const std::string& path, uint64_t size, uint64_t bytes, VolumeIdentity* identity) {
  FileDescriptor own(fcntl(fd, F_DUPFD_CLOEXEC, 0));
  PatientDevice device(std::make_unique<DirectDevice>(std::move(own), path, size, IoMode::kDirect, false, false), {});
  return ReadVolumeIdentity(&device, path, bytes, identity);
}

// Refuses all but an empty device and a volume (D9).
Status RefuseOtherData(int fd, const std::string& path, uint64_t size, uint64_t bytes, Content* content) {
  *content = InspectContent(fd, size);
  if (content->kind == Content::kUnknown) {
    VolumeIdentity identity;
    Status status = IdentifyFile(fd, path, size, bytes, &identity);
    if (!status.ok() || identity.content == VolumeContent::kFormatted) return status;
    *content = InspectContent(fd, size);  // the first look may have met an outage, which is over now (D44)
  }
  if (content->kind == Content::kEmpty || content->kind == Content::kVolume) return Status::Ok();
  return NotAVolume(path, content->description);
}

// O_EXCL on a block device excludes every other user in the system, under any name: mounted file systems, swap, RAID
// and other stores.
FileDescriptor OpenFile(const std::string& path, int access, IoMode* mode) {
  struct stat facts {};
  const bool is_device = stat(path.c_str(), &facts) == 0 && S_ISBLK(facts.st_mode);
  const int flags = access | O_CLOEXEC | (is_device ? O_EXCL : access == O_RDWR ? O_CREAT : 0);
  *mode = IoMode::kDirect;
  FileDescriptor fd(open(path.c_str(), flags | O_DIRECT, 0600));
  if (fd.get() < 0 && errno == EINVAL) {
    *mode = IoMode::kBuffered;
    fd = FileDescriptor(open(path.c_str(), flags, 0600));
  }
  return fd;
}

// Sets the length of the file. Disk space is allocated later, in steps (D25), unless `preallocate` is set or the file
// system cannot allocate ranges.
Status Create(int fd, const std::string& path, uint64_t bytes, bool preallocate) {
  PreferWritesInPlace(fd);
  const bool in_steps = !preallocate && (fallocate(fd, 0, 0, kBlockBytes) == 0 || errno != EOPNOTSUPP);
  if (!in_steps) {
    Status status = Preallocate(fd, path, bytes, true);
    if (!status.ok()) return status;
  } else if (ftruncate(fd, static_cast<off_t>(bytes)) != 0 || fsync(fd) != 0) {
    return SystemError("cannot create " + path, errno);
  }
  return SyncDirectoryOf(path);
}

}  // namespace

// An open-file-description lock conflicts with a second open in the same process, too. It lasts until the last I/O in
// progress has ended.
Status LockFile(int fd, const std::string& path) {
  struct flock lock {};
  lock.l_type = (fcntl(fd, F_GETFL) & O_ACCMODE) == O_RDONLY ? F_RDLCK : F_WRLCK;
  lock.l_whence = SEEK_SET;
  if (fcntl(fd, F_OFD_SETLK, &lock) == 0) return Status::Ok();
  if (errno == EAGAIN || errno == EACCES) {
    return Status(StatusCode::kLocked, path + " is in use by another running store; stop that store first");
  }
  return SystemError("cannot lock " + path, errno);
}

Status OpenForReading(const std::string& path, std::unique_ptr<BlockDevice>* out) {
  IoMode mode = IoMode::kDirect;
  FileDescriptor fd = OpenFile(path, O_RDONLY, &mode);
  if (fd.get() < 0) return SystemError("cannot open " + path, errno);
  Status status = fd.Lock(path);
  if (!status.ok()) return status;
  struct stat facts {};
  const off_t size = lseek(fd.get(), 0, SEEK_END);
  if (size < 0 || fstat(fd.get(), &facts) != 0) return SystemError("cannot inspect " + path, errno);
  *out = std::make_unique<DirectDevice>(std::move(fd), path, static_cast<uint64_t>(size), mode, S_ISREG(facts.st_mode),
                                        false);
  return Status::Ok();
}

Status InspectVolume(ListedVolume* volume) {
  const std::string& path = volume->path;
  volume->device_bytes = volume->wanted_bytes;
  // The page cache of a device can be older than what a store has written.
  FileDescriptor fd(open(path.c_str(), O_RDONLY | O_CLOEXEC | O_DIRECT));
  if (fd.get() < 0 && errno == EINVAL) fd = FileDescriptor(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (fd.get() < 0) return errno == ENOENT ? Status::Ok() : SystemError("cannot open " + path, errno);
  struct stat facts {};
  const off_t end = lseek(fd.get(), 0, SEEK_END);
  if (end < 0 || fstat(fd.get(), &facts) != 0) return SystemError("cannot inspect " + path, errno);
  const auto size = static_cast<uint64_t>(end);
  Content content;
  Status status = RefuseOtherData(fd.get(), path, size, volume->wanted_bytes, &content);
  const bool is_new = S_ISREG(facts.st_mode) && size < volume->wanted_bytes && content.kind == Content::kEmpty;
  if (!status.ok() || is_new) return status;
  volume->device_bytes = size;
  return IdentifyFile(fd.get(), path, size, volume->wanted_bytes, &volume->identity);
}

Status DirectDeviceFactory::Open(const std::string& path, uint64_t bytes, std::unique_ptr<BlockDevice>* out,
                                 bool* created) {
  *created = false;
  IoMode mode = IoMode::kDirect;
  FileDescriptor fd = OpenFile(path, O_RDWR, &mode);
  for (int tries = 1; fd.get() < 0 && errno == EBUSY && tries < kBusyTries; ++tries) {
    std::this_thread::sleep_for(kBusyPause);
    fd = OpenFile(path, O_RDWR, &mode);
  }
  if (fd.get() < 0 && errno == EBUSY) {
    return Status(StatusCode::kLocked, path + " is in use by the system or another running store");
  }
  if (fd.get() < 0) return SystemError("cannot open " + path, errno);
  struct stat facts {};
  if (fstat(fd.get(), &facts) != 0) return SystemError("cannot inspect " + path, errno);
  const bool is_file = S_ISREG(facts.st_mode);
  if (!is_file && !S_ISBLK(facts.st_mode)) {
    return Status(StatusCode::kInvalidArgument, path + " is neither a file nor a block device");
  }
  Status status = fd.Lock(path);
  if (!status.ok()) return status;
  // Inspect the file again: another process may have created the file before the lock was acquired.
  if (fstat(fd.get(), &facts) != 0) return SystemError("cannot inspect " + path, errno);
  uint64_t size = static_cast<uint64_t>(facts.st_size);
  if (!is_file && ioctl(fd.get(), BLKGETSIZE64, &size) != 0) return SystemError("cannot size " + path, errno);
  Content content;
  status = RefuseOtherData(fd.get(), path, size, bytes, &content);
  if (!status.ok()) return status;
  if (is_file && size < bytes && content.kind == Content::kEmpty) {  // new, or a crash interrupted its creation
    status = Create(fd.get(), path, bytes, preallocate_);
    size = bytes;
    *created = true;
  } else if (is_file && preallocate_ && HasHoles(fd.get())) {
    status = Preallocate(fd.get(), path, size, false);
  }
  if (!status.ok()) return status;
  if (is_file && IsInMemory(fd.get())) mode = IoMode::kMemory;
  *out = std::make_unique<DirectDevice>(std::move(fd), path, size, mode, is_file, preallocate_);
  return Status::Ok();
}

}  // namespace plogdb
