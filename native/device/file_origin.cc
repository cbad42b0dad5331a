// A stamp is the name of an extended attribute. `cp -a` would replace a value, but it only adds names.
#include "device/file_origin.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <string>
#include <string_view>
#include <vector>

namespace plogdb {
namespace {

constexpr std::string_view kStampPrefix = "user.plogdb.run.";
constexpr size_t kMostNameBytes = 64 << 10;  // of all attributes of a file

// The kernel's struct statx, which musl and older versions of glibc do not declare.
struct BirthFacts {
  uint32_t mask;
  uint8_t before[76];
  uint64_t seconds;
  uint32_t nanoseconds;
  uint8_t after[164];
};
static_assert(sizeof(BirthFacts) == 256);
constexpr uint32_t kBirthTimeMask = 0x800;

std::vector<std::string> StampNames(int fd) {
  std::string all(kMostNameBytes, '\0');
  all.resize(static_cast<size_t>(std::max<ssize_t>(0, flistxattr(fd, all.data(), all.size()))));
  std::vector<std::string> names;
  for (size_t at = 0; at < all.size();) {
    const std::string_view name(&all[at]);
    if (name.starts_with(kStampPrefix)) names.emplace_back(name);
    at += name.size() + 1;
  }
  return names;
}

}  // namespace

// The time of birth is the better sign: a new file often gets the inode of a removed one.
uint64_t FileIdOf(int fd) {
  BirthFacts birth{};
  const bool is_known = syscall(SYS_statx, fd, "", AT_EMPTY_PATH, kBirthTimeMask, &birth) == 0;
  if (is_known && (birth.mask & kBirthTimeMask) != 0 && birth.seconds != 0) {
    return birth.seconds * 1'000'000'000 + birth.nanoseconds;
  }
  struct stat facts {};
  return fstat(fd, &facts) == 0 ? facts.st_ino : 0;
}

uint64_t StampOf(int fd) {
  uint64_t highest = 0;
  for (const std::string& name : StampNames(fd)) {
    highest = std::max<uint64_t>(highest, std::strtoull(&name[kStampPrefix.size()], nullptr, 10));
  }
  return highest;
}

void StampFile(int fd, uint64_t number) {
  const std::string stamp = std::string(kStampPrefix) + std::to_string(number);
  (void)fsetxattr(fd, stamp.c_str(), "", 0, 0);
  for (const std::string& name : StampNames(fd)) {
    if (name != stamp) (void)fremovexattr(fd, name.c_str());
  }
}

}  // namespace plogdb
