// Runs a program whose files take the time of one mechanical disk (device/disk_model.h):
//
//   on-disk DIRECTORY SHARE PROGRAM [ARGUMENT...]
//
// The kernel holds each pread, pwrite and flush of the program until a second process lets it continue
// (seccomp_unotify(2), Linux 5.19). So this also works for programs that bypass the C library. Only files below
// DIRECTORY are delayed. Their pieces are spread over SHARE of the disk. Buffered reads are free, and the disk serves
// commands in their order of arrival.
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "device/disk_model.h"

namespace plogdb {
namespace {

constexpr uint64_t kPieceBytes = 64 << 20;
constexpr uint64_t kPageBytes = 4096;
constexpr uint64_t kLongestWaitNs = 999'999'999;

class Disk {
 public:
  Disk(std::string directory, double share) : directory_(std::move(directory)), share_(share), model_({}) {}

  // Returns the time at which the call ends.
  uint64_t Serve(const seccomp_notif& call, uint64_t now_ns) {
    const std::string process = "/proc/" + std::to_string(call.pid), fd = std::to_string(call.data.args[0]);
    std::error_code ignored;
    const std::string path = std::filesystem::read_symlink(process + "/fd/" + fd, ignored);
    if (!path.starts_with(directory_)) return now_ns;
    std::string label;
    uint64_t position = 0, flags = 0;
    std::ifstream(process + "/fdinfo/" + fd) >> label >> position >> label >> std::oct >> flags;
    File& file = files_[path];
    const bool is_write = call.data.nr == SYS_pwrite64, is_flush = !is_write && call.data.nr != SYS_pread64;
    const bool is_direct = (flags & O_DIRECT) != 0;
    if (is_flush) {
      // Calls of write are not held, because sockets use them too. The position shows what they have appended.
      Add(&file, file.flushed.value_or(position - std::min(position, kPageBytes)), position, true);
      file.flushed = position;
    } else if (is_write || is_direct) {
      Add(&file, call.data.args[3], call.data.args[3] + call.data.args[2], is_write);
    }
    if (!is_flush && !is_direct) return now_ns;
    model_.AdvanceTo(std::max(now_ns, model_.now_ns()));
    model_.Run(file.commands);
    file.commands.clear();
    if (is_flush) model_.Flush();
    return model_.now_ns();
  }

 private:
  struct File {
    std::map<uint64_t, uint64_t> addresses;  // by piece
    std::vector<DiskCommand> commands;
    std::optional<uint64_t> flushed;
  };

  void Add(File* file, uint64_t from, uint64_t end, bool write) {
    if (from >= end) return;
    const auto places = static_cast<uint64_t>(share_ * static_cast<double>(model_.options().disk_bytes / kPieceBytes));
    end = (end + kPageBytes - 1) / kPageBytes * kPageBytes;
    for (from -= from % kPageBytes; from < end; from += file->commands.back().bytes) {
      const uint64_t fresh = random_() % std::max<uint64_t>(1, places) * kPieceBytes;
      const uint64_t piece = file->addresses.try_emplace(from / kPieceBytes, fresh).first->second;
      file->commands.push_back(
          {piece + from % kPieceBytes, std::min(end - from, kPieceBytes - from % kPieceBytes), write});
    }
  }

  const std::string directory_;
  const double share_;
  DiskModel model_;
  std::map<std::string, File> files_;
  std::minstd_rand random_;
};

// Returns the descriptor on which the held calls arrive, or -1.
int HoldCalls() {
  std::vector<sock_filter> rules{BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, nr))};
  for (const int call : {SYS_pread64, SYS_pwrite64, SYS_fsync, SYS_fdatasync}) {
    rules.push_back(BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, static_cast<uint32_t>(call), 0, 1));
    rules.push_back(BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF));
  }
  rules.push_back(BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW));
  const sock_fprog program{static_cast<uint16_t>(rules.size()), rules.data()};
  if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0) return -1;
  const auto flags = SECCOMP_FILTER_FLAG_NEW_LISTENER | SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV;
  return static_cast<int>(syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags, &program));
}

[[noreturn]] void DelayCalls(int listener, Disk disk) {
  const auto began = std::chrono::steady_clock::now();
  const auto now_ns = [&] { return static_cast<uint64_t>((std::chrono::steady_clock::now() - began).count()); };
  std::multimap<uint64_t, uint64_t> held;  // ids of calls by their end
  for (;;) {
    const uint64_t now = now_ns();
    for (; !held.empty() && held.begin()->first <= now; held.erase(held.begin())) {
      seccomp_notif_resp answer{held.begin()->second, 0, 0, SECCOMP_USER_NOTIF_FLAG_CONTINUE};
      ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &answer);  // fails if the caller was killed
    }
    const uint64_t wait_ns = std::min(held.empty() ? UINT64_MAX : held.begin()->first - now, kLongestWaitNs);
    const timespec wait{0, static_cast<long>(wait_ns)};
    pollfd input{listener, POLLIN, 0};
    seccomp_notif call{};
    if (ppoll(&input, 1, &wait, nullptr) > 0 && ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &call) == 0)
      held.emplace(disk.Serve(call, now_ns()), call.id);
  }
}

}  // namespace
}  // namespace plogdb

int main(int count, char** words) {
  const double share = count < 4 ? 0 : std::strtod(words[2], nullptr);
  if (!(share > 0 && share <= 1)) {
    std::fputs("usage: on-disk DIRECTORY SHARE PROGRAM [ARGUMENT...]\n", stderr);
    return 2;
  }
  const pid_t program = getpid();
  const int listener = plogdb::HoldCalls();
  const pid_t child = listener < 0 ? -1 : fork();
  if (child == 0) {
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != program) return 1;
    plogdb::DelayCalls(listener, {std::filesystem::weakly_canonical(words[1]), share});
  }
  if (child > 0) execvp(words[3], words + 3);
  std::perror("on-disk");
  return 1;
}
