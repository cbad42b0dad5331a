// Finds blocks that the file system has reserved but not recorded as written, through the FIEMAP call of Linux.
#include "device/written_space.h"

#include <fcntl.h>
#include <linux/btrfs.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <vector>

#include "base/align.h"
#include "include/block_device.h"

namespace plogdb {

Status SystemError(const std::string& what, int error) {
  return Status(StatusCode::kIoError, what + ": " + std::strerror(error));
}

namespace {

constexpr uint64_t kZeroBytes = uint64_t{1} << 20;  // written in one call
constexpr uint32_t kExtentsPerCall = 256;
constexpr int64_t kXfsMagic = 0x58465342;
constexpr int64_t kZfsMagic = 0x2fc12fc1;
constexpr int64_t kBcachefsMagic = 0xca451a4e;
// These flags mark data that have no block in the file yet. Zeros would destroy them.
constexpr uint32_t kHeldElsewhere = FIEMAP_EXTENT_DELALLOC | FIEMAP_EXTENT_UNKNOWN;

Status Refuse(const std::string& path, const std::string& why) {
  return Status(StatusCode::kInvalidArgument,
                "durability \"device\" cannot be kept for " + path + ": " + why + ". Use durability \"flush\"");
}

int64_t FileSystemOf(int fd) {
  struct statfs facts {};
  return fstatfs(fd, &facts) == 0 ? static_cast<int64_t>(facts.f_type) : 0;
}

// O_DIRECT can succeed and still use the page cache, as on ext4 with data=journal. This function detects that case by
// reading a block and checking whether its page is cached afterwards.
bool UsesPageCache(int fd) {
  AlignedBuffer block(kBlockBytes);
  posix_fadvise(fd, 0, kBlockBytes, POSIX_FADV_DONTNEED);
  if (pread(fd, block.data(), kBlockBytes, 0) != static_cast<ssize_t>(kBlockBytes)) return true;
  void* page = mmap(nullptr, kBlockBytes, PROT_READ, MAP_SHARED, fd, 0);
  if (page == MAP_FAILED) return true;
  unsigned char resident = 1;
  const bool known = mincore(page, kBlockBytes, &resident) == 0;
  munmap(page, kBlockBytes);
  return !known || (resident & 1) != 0;
}

struct Range {
  uint64_t begin;
  uint64_t end;
};

struct Unwritten {
  std::vector<Range> holes;     // without a place on the disk
  std::vector<Range> reserved;  // with a place, but never recorded as written
  std::vector<Range> shared;    // their place also belongs to a copy, so a write goes elsewhere
};

// Lists the unwritten ranges of [begin, end).
Status MapUnwritten(int fd, const std::string& path, uint64_t begin, uint64_t end, Unwritten* out) {
  std::vector<uint64_t> memory((sizeof(fiemap) + kExtentsPerCall * sizeof(fiemap_extent)) / sizeof(uint64_t) + 1);
  auto* map = reinterpret_cast<fiemap*>(memory.data());
  uint64_t at = begin;
  const auto add = [end](std::vector<Range>* ranges, uint64_t from, uint64_t to) {
    if (from < std::min(to, end)) ranges->push_back({from, std::min(to, end)});
  };
  while (at < end) {
    std::fill(memory.begin(), memory.end(), 0);
    map->fm_start = at;
    map->fm_length = end - at;
    map->fm_flags = FIEMAP_FLAG_SYNC;
    map->fm_extent_count = kExtentsPerCall;
    if (ioctl(fd, FS_IOC_FIEMAP, map) != 0) {
      return Refuse(
          path, std::string("the file system does not tell which blocks are written (") + std::strerror(errno) + ")");
    }
    if (map->fm_mapped_extents == 0) break;
    for (uint32_t i = 0; i < map->fm_mapped_extents; ++i) {
      const fiemap_extent& extent = map->fm_extents[i];
      if ((extent.fe_flags & kHeldElsewhere) != 0) {
        return Refuse(path, "the file system has not placed all of its data");
      }
      add(&out->holes, at, extent.fe_logical);
      const uint64_t extent_end = extent.fe_logical + extent.fe_length;
      if ((extent.fe_flags & FIEMAP_EXTENT_SHARED) != 0) {
        add(&out->shared, std::max<uint64_t>(at, extent.fe_logical), extent_end);
      } else if ((extent.fe_flags & FIEMAP_EXTENT_UNWRITTEN) != 0) {
        add(&out->reserved, std::max<uint64_t>(at, extent.fe_logical), extent_end);
      }
      at = std::max<uint64_t>(at, extent_end);
    }
  }
  add(&out->holes, at, end);
  return Status::Ok();
}

// As MapUnwritten, but refuses shared blocks.
Status FindUnwritten(int fd, const std::string& path, uint64_t begin, uint64_t end, Unwritten* out) {
  Status status = MapUnwritten(fd, path, begin, end, out);
  if (!status.ok() || out->shared.empty()) return status;
  return Refuse(path, "it shares blocks with a copy, so writes are placed elsewhere");
}

Status Fill(int fd, const std::string& path, const std::vector<Range>& ranges) {
  for (const Range& range : ranges) {
    Status status = FillWithZeros(fd, path, range.begin, range.end);
    if (!status.ok()) return status;
  }
  return Status::Ok();
}

}  // namespace

bool IsInMemory(int fd) {
  const int64_t type = FileSystemOf(fd);
  return type == TMPFS_MAGIC || type == RAMFS_MAGIC;
}

void PreferWritesInPlace(int fd) {
  int flags = 0;
  if (FileSystemOf(fd) != BTRFS_SUPER_MAGIC || ioctl(fd, FS_IOC_GETFLAGS, &flags) != 0) return;
  if ((flags & (FS_COMPR_FL | FS_NOCOMP_FL)) != 0) {  // inherited from the directory; both exclude FS_NOCOW_FL
    flags &= ~(FS_COMPR_FL | FS_NOCOMP_FL);
    (void)ioctl(fd, FS_IOC_SETFLAGS, &flags);
  }
  flags |= FS_NOCOW_FL;
  (void)ioctl(fd, FS_IOC_SETFLAGS, &flags);  // CopiesOnWrite reports a failure
}

void ReleaseFreedSpace(int fd) {
  if (FileSystemOf(fd) == BTRFS_SUPER_MAGIC) (void)ioctl(fd, BTRFS_IOC_START_SYNC, nullptr);
}

bool CopiesOnWrite(int fd) {
  const int64_t type = FileSystemOf(fd);
  if (type != BTRFS_SUPER_MAGIC) return type == kZfsMagic || type == kBcachefsMagic || type == NILFS_SUPER_MAGIC;
  int flags = 0;
  return ioctl(fd, FS_IOC_GETFLAGS, &flags) != 0 || (flags & FS_NOCOW_FL) == 0;
}

bool SharesBlocks(int fd, uint64_t bytes) {
  Unwritten unwritten;
  return MapUnwritten(fd, "", 0, bytes, &unwritten).ok() && !unwritten.shared.empty();
}

// Writes the same content again, because btrfs has no FALLOC_FL_UNSHARE_RANGE. A crash leaves the old or the new copy.
Status UnshareBlocks(int fd, const std::string& path, uint64_t begin, uint64_t end) {
  Unwritten unwritten;
  if (!MapUnwritten(fd, path, begin, end, &unwritten).ok() || unwritten.shared.empty()) return Status::Ok();
  AlignedBuffer buffer(kZeroBytes);
  for (const Range& range : unwritten.shared) {
    const uint64_t until = (range.end + kBlockBytes - 1) / kBlockBytes * kBlockBytes;
    for (uint64_t at = range.begin / kBlockBytes * kBlockBytes; at < until;) {
      const ssize_t got = pread(fd, buffer.data(), std::min(kZeroBytes, until - at), static_cast<off_t>(at));
      if (got <= 0) break;  // an unreadable range stays shared, and can still be overwritten
      const ssize_t put = pwrite(fd, buffer.data(), static_cast<size_t>(got), static_cast<off_t>(at));
      if (put < 0 && errno == EINTR) continue;
      if (put < 0 && (errno == ENOSPC || errno == EDQUOT))
        return Status(StatusCode::kDiskFull, "too little free space for " + path);
      if (put <= 0) return SystemError("cannot write " + path, errno);
      at += static_cast<uint64_t>(put);
    }
  }
  return Status::Ok();
}

Status FillWithZeros(int fd, const std::string& path, uint64_t begin, uint64_t end) {
  AlignedBuffer zeros(kZeroBytes);
  std::memset(zeros.data(), 0, kZeroBytes);
  while (begin < end) {
    const ssize_t put = pwrite(fd, zeros.data(), std::min(kZeroBytes, end - begin), static_cast<off_t>(begin));
    if (put < 0 && errno == EINTR) continue;
    if (put < 0 && (errno == ENOSPC || errno == EDQUOT))
      return Status(StatusCode::kDiskFull, "too little free space for " + path);
    if (put <= 0) return SystemError("cannot fill " + path + " with zeros", errno);
    begin += static_cast<uint64_t>(put);
  }
  return Status::Ok();
}

Status FillHoles(int fd, const std::string& path, uint64_t begin, uint64_t end) {
  Unwritten unwritten;
  const Status status = FindUnwritten(fd, path, begin, end, &unwritten);
  return status.ok() ? Fill(fd, path, unwritten.holes) : status;
}

SpaceState SpaceStateOf(int fd, uint64_t begin, uint64_t end) {
  Unwritten unwritten;
  if (!FindUnwritten(fd, "", begin, end, &unwritten).ok() || !unwritten.holes.empty()) return SpaceState::kMissing;
  return unwritten.reserved.empty() ? SpaceState::kWritten : SpaceState::kReserved;
}

Status PrepareReservedSpace(int fd, const std::string& path, uint64_t bytes) {
  const int64_t type = FileSystemOf(fd);
  if (type != EXT4_SUPER_MAGIC && type != kXfsMagic) {
    return Refuse(path, "only ext4, xfs and block devices write in place");
  }
  if (UsesPageCache(fd))
    return Refuse(path, "the file system keeps writes in memory (is it mounted with data=journal?)");
  Unwritten unwritten;
  Status status = FindUnwritten(fd, path, 0, bytes, &unwritten);
  if (status.ok()) status = Fill(fd, path, unwritten.reserved);
  if (!status.ok()) return status;
  // This also flushes blocks that an earlier process has written.
  return fsync(fd) == 0 ? Status::Ok() : SystemError("cannot flush " + path, errno);
}

Status WriteUnwrittenSpace(int fd, const std::string& path, uint64_t begin, uint64_t end) {
  Unwritten unwritten;
  Status status = FindUnwritten(fd, path, begin, end, &unwritten);
  if (status.ok()) status = Fill(fd, path, unwritten.holes);
  if (status.ok()) status = Fill(fd, path, unwritten.reserved);
  if (!status.ok()) return status;
  return fsync(fd) == 0 ? Status::Ok() : SystemError("cannot flush " + path, errno);
}

}  // namespace plogdb
