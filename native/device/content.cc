// Emptiness does not depend on the list of signatures. That list names what was found, and recognizes a former volume
// that another program has taken over: most programs leave the later copies of the superblock in place.
#include "device/content.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <optional>
#include <string_view>

#include "base/align.h"
#include "device/written_space.h"
#include "format/format.h"
#include "format/summary.h"

namespace plogdb {
namespace {

constexpr uint64_t kInspectedEndBytes = uint64_t{8} << 20;
constexpr uint64_t kContentSamples = 1024;

struct Signature {
  uint64_t offset;
  std::string_view bytes;
  const char* name;
};

constexpr Signature kSignatures[] = {
    {0, "XFSB", "an XFS file system"},
    {0, "LUKS\xba\xbe", "an encrypted volume (LUKS)"},
    {0, "hsqs", "a SquashFS file system"},
    {0, "QFI\xfb", "a QCOW disk image"},
    {0, "bluestore block device", "a Ceph volume"},
    {0, "\xfc\x4e\x2b\xa9", "a member of a RAID"},
    {3, "-FVE-FS-", "an encrypted volume (BitLocker)"},
    {3, "NTFS    ", "an NTFS file system"},
    {512, "LABELONE", "a physical volume of LVM"},
    {512, "EFI PART", "a partition table"},
    {4096, "EFI PART", "a partition table"},
    {510, "\x55\xaa", "a partition table or a FAT file system"},
    {1024, "\x10\x20\xf5\xf2", "an F2FS file system"},
    {1024, "\xe2\xe1\xf5\xe0", "an EROFS file system"},
    {1080, "\x53\xef", "an ext2, ext3 or ext4 file system"},
    {4086, "SWAPSPACE2", "swap space"},
    {4096, "\xfc\x4e\x2b\xa9", "a member of a RAID"},
    {4120, "\xc6\x85\x73\xf6", "a bcache or bcachefs volume"},
    {16416, "version", "a member of a ZFS pool"},
    {32768, "JFS1", "a JFS file system"},
    {32769, "CD001", "an ISO 9660 file system"},
    {32769, "BEA01", "a UDF file system"},
    {65600, "_BHRfS_M", "a btrfs file system"},
};

// Bytes after the end of the file read as zeros.
bool ReadPadded(int fd, uint64_t size, uint64_t offset, std::span<uint8_t> out) {
  std::memset(out.data(), 0, out.size());
  for (size_t done = 0; done < out.size() && offset + done < size;) {
    const ssize_t got = pread(fd, out.data() + done, out.size() - done, static_cast<off_t>(offset + done));
    if (got < 0 && errno == EINTR) continue;
    if (got <= 0) return false;
    done += static_cast<size_t>(got);
  }
  return true;
}

template <typename Magic>
bool BeginsWithMagic(const uint8_t* block, Magic magic) {
  return std::memcmp(block, &magic, sizeof(magic)) == 0;
}

// A value can contain any signature, so the data blocks of a volume do not count.
const Signature* FindSignature(std::span<const uint8_t> head) {
  for (const Signature& one : kSignatures) {
    const uint8_t* block = &head[one.offset / kBlockBytes * kBlockBytes];
    if (BeginsWithMagic(block, kBlockMagic) || BeginsWithMagic(block, kSummaryMagic)) continue;
    if (std::memcmp(&head[one.offset], one.bytes.data(), one.bytes.size()) == 0) return &one;
  }
  return nullptr;
}

// Returns the offset of the first sample from `at` on that is unreadable, or has a block for which `counts` is true.
template <typename Counts>
std::optional<uint64_t> FindSample(int fd, uint64_t size, uint64_t at, Counts counts) {
  AlignedBuffer buffer(kContentSampleBytes);
  const auto sample = buffer.first(kContentSampleBytes);
  for (; at < size; at = SampleAfter(at, size)) {
    const off_t data = lseek(fd, static_cast<off_t>(at), SEEK_DATA);  // skips the holes of a file
    if (data < 0 && errno == ENXIO) break;
    if (data > 0) at = std::max(at, static_cast<uint64_t>(data) / kContentSampleBytes * kContentSampleBytes);
    if (!ReadPadded(fd, size, at, sample)) return at;
    for (size_t block = 0; block < sample.size(); block += kBlockBytes) {
      if (counts(sample.subspan(block, kBlockBytes))) return at;
    }
  }
  return std::nullopt;
}

}  // namespace

uint64_t SampleAfter(uint64_t at, uint64_t size) {
  const uint64_t next = at + kContentSampleBytes;
  if (next < kInspectedEndBytes || next + kInspectedEndBytes >= size) return next;
  const uint64_t far = std::min(at + size / kContentSamples, size - kInspectedEndBytes);
  return std::max(next, far / kContentSampleBytes * kContentSampleBytes);
}

Content InspectContent(int fd, uint64_t size) {
  AlignedBuffer buffer(kContentSampleBytes);
  const auto head = buffer.first(kContentSampleBytes);
  if (!ReadPadded(fd, size, 0, head)) return {Content::kUnknown, "unreadable blocks"};
  if (const Signature* found = FindSignature(head)) return {Content::kForeign, found->name};
  if (BeginsWithMagic(head.data(), kSuperMagic)) return {Content::kVolume, "a plogdb volume"};
  // An interrupted creation can leave the second superblock without the first.
  const auto is_data = [](auto block) { return !IsZero(block) && !BeginsWithMagic(block.data(), kSuperMagic); };
  if (FindSample(fd, size, 0, is_data)) return {Content::kUnknown, "data"};
  return {Content::kEmpty, "no data"};
}

Status EraseContent(int fd, const std::string& path, uint64_t size) {
  const auto is_data = [](auto block) { return !IsZero(block); };
  for (auto at = FindSample(fd, size, 0, is_data); at; at = FindSample(fd, size, SampleAfter(*at, size), is_data)) {
    Status status = FillWithZeros(fd, path, *at, std::min(*at + kContentSampleBytes, size));
    if (!status.ok()) return status;
  }
  return fsync(fd) == 0 ? Status::Ok() : SystemError("cannot flush " + path, errno);
}

}  // namespace plogdb
