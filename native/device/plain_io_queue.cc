// Uses the system calls directly: libaio and liburing would have to be installed wherever the addon is loaded.
#include "device/plain_io_queue.h"

#include <linux/aio_abi.h>
#include <poll.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <ctime>

#if __has_include(<linux/io_uring.h>)
#include <linux/io_uring.h>
#endif

namespace plogdb {
namespace {

timespec TimespecOfNs(double ns) {
  const auto whole = static_cast<int64_t>(ns);
  return {whole / 1'000'000'000, whole % 1'000'000'000};
}

class BlockingPlainQueue final : public PlainQueue {
 public:
  void Add(const Request& request) override { request_ = request; }
  int Submit() override {
    error_ = TransferPlainly(request_);
    return 0;
  }
  int Reap(uint64_t /*least*/, uint64_t /*most*/, double /*timeout_ns*/, std::vector<Completion>* out) override {
    out->push_back({request_.slot, error_ == 0 ? static_cast<int64_t>(request_.bytes.size()) : -error_});
    return 0;
  }

 private:
  Request request_{};
  int error_ = 0;
};

class AioPlainQueue final : public PlainQueue {
 public:
  ~AioPlainQueue() override {
    if (context_ != 0) (void)syscall(SYS_io_destroy, context_);
  }

  bool SetUp(uint64_t depth) {
    blocks_.resize(depth);
    events_.resize(depth);
    return syscall(SYS_io_setup, depth, &context_) == 0;
  }

  void Add(const Request& request) override {
    iocb& block = blocks_[request.slot];
    block.aio_data = request.slot;
    block.aio_lio_opcode = request.read ? IOCB_CMD_PREAD : IOCB_CMD_PWRITE;
    block.aio_fildes = static_cast<uint32_t>(request.fd);
    block.aio_buf = reinterpret_cast<uintptr_t>(request.bytes.data());
    block.aio_nbytes = request.bytes.size();
    block.aio_offset = static_cast<int64_t>(request.offset);
    added_.push_back(&block);
  }

  int Submit() override {
    while (!added_.empty()) {
      const long count = syscall(SYS_io_submit, context_, added_.size(), added_.data());
      if (count < 0 && errno != EINTR) return errno;
      added_.erase(added_.begin(), added_.begin() + std::max(0L, count));
    }
    return 0;
  }

  int Reap(uint64_t least, uint64_t most, double timeout_ns, std::vector<Completion>* out) override {
    timespec timeout = TimespecOfNs(timeout_ns);
    const long count =
        syscall(SYS_io_getevents, context_, least, most, events_.data(), timeout_ns < 0 ? nullptr : &timeout);
    if (count < 0) return errno == EINTR ? 0 : errno;
    for (size_t i = 0; i < static_cast<size_t>(count); ++i) out->push_back({events_[i].data, events_[i].res});
    return 0;
  }

 private:
  aio_context_t context_ = 0;
  std::vector<iocb> blocks_;
  std::vector<iocb*> added_;
  std::vector<io_event> events_;
};

template <typename Queue>
std::unique_ptr<PlainQueue> SetUpPlainQueue(uint64_t depth) {
  auto queue = std::make_unique<Queue>();
  if (!queue->SetUp(depth)) return nullptr;
  return queue;
}

// This feature came with Linux 5.6, as did IORING_OP_READ. Both rings are in one mapping since 5.4.
#ifdef IORING_FEAT_RW_CUR_POS
class UringPlainQueue final : public PlainQueue {
 public:
  ~UringPlainQueue() override {
    for (const std::span<uint8_t> mapping : {rings_, entries_}) {
      if (!mapping.empty()) (void)munmap(mapping.data(), mapping.size());
    }
    if (fd_ >= 0) (void)close(fd_);
  }

  bool SetUp(uint64_t depth) {
    fd_ = static_cast<int>(syscall(__NR_io_uring_setup, depth, &layout_));
    if (fd_ < 0) return false;
    errno = ENOSYS;
    if ((layout_.features & IORING_FEAT_RW_CUR_POS) == 0) return false;
    rings_ = Map(IORING_OFF_SQ_RING, std::max(layout_.sq_off.array + layout_.sq_entries * sizeof(uint32_t),
                                              layout_.cq_off.cqes + layout_.cq_entries * sizeof(io_uring_cqe)));
    entries_ = Map(IORING_OFF_SQES, layout_.sq_entries * sizeof(io_uring_sqe));
    return !rings_.empty() && !entries_.empty();
  }

  void Add(const Request& request) override {
    io_uring_sqe& entry = reinterpret_cast<io_uring_sqe*>(entries_.data())[request.slot];
    entry.user_data = request.slot;
    entry.opcode = request.read ? IORING_OP_READ : IORING_OP_WRITE;
    entry.fd = request.fd;
    entry.addr = reinterpret_cast<uintptr_t>(request.bytes.data());
    entry.len = static_cast<uint32_t>(request.bytes.size());
    entry.off = request.offset;
    Word(layout_.sq_off.array)[added_++ & (layout_.sq_entries - 1)] = static_cast<uint32_t>(request.slot);
  }

  int Submit() override {
    __atomic_store_n(Word(layout_.sq_off.tail), added_, __ATOMIC_RELEASE);
    while (const uint32_t count = added_ - Load(layout_.sq_off.head)) {
      if (Enter(count, 0) < 0 && errno != EINTR) return errno;
    }
    return 0;
  }

  int Reap(uint64_t least, uint64_t most, double timeout_ns, std::vector<Completion>* out) override {
    if (Load(layout_.cq_off.tail) - reaped_ < least) {
      pollfd ring{fd_, POLLIN, 0};
      const timespec timeout = TimespecOfNs(timeout_ns);
      if ((timeout_ns < 0 ? Enter(0, least) : ppoll(&ring, 1, &timeout, nullptr)) < 0 && errno != EINTR) return errno;
    }
    const auto* completions = reinterpret_cast<const io_uring_cqe*>(&rings_[layout_.cq_off.cqes]);
    for (; most > 0 && reaped_ != Load(layout_.cq_off.tail); --most) {
      const io_uring_cqe& one = completions[reaped_++ & (layout_.cq_entries - 1)];
      out->push_back({one.user_data, one.res});
    }
    __atomic_store_n(Word(layout_.cq_off.head), reaped_, __ATOMIC_RELEASE);
    return 0;
  }

 private:
  std::span<uint8_t> Map(off_t part, size_t bytes) const {
    void* data = mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_POPULATE, fd_, part);
    return {static_cast<uint8_t*>(data), data == MAP_FAILED ? 0 : bytes};
  }
  uint32_t* Word(uint32_t offset) const { return reinterpret_cast<uint32_t*>(&rings_[offset]); }
  uint32_t Load(uint32_t offset) const { return __atomic_load_n(Word(offset), __ATOMIC_ACQUIRE); }
  long Enter(uint64_t submitted, uint64_t awaited) const {
    return syscall(__NR_io_uring_enter, fd_, submitted, awaited, IORING_ENTER_GETEVENTS, nullptr, size_t{0});
  }

  int fd_ = -1;
  io_uring_params layout_{};
  std::span<uint8_t> rings_;
  std::span<uint8_t> entries_;
  uint32_t added_ = 0;
  uint32_t reaped_ = 0;
};
#endif

}  // namespace

std::unique_ptr<PlainQueue> PlainQueue::Open(Kind kind, uint64_t depth) {
  if (kind == kBlocking) return std::make_unique<BlockingPlainQueue>();
  if (kind == kAio) return SetUpPlainQueue<AioPlainQueue>(depth);
#ifdef IORING_FEAT_RW_CUR_POS
  return SetUpPlainQueue<UringPlainQueue>(depth);
#else
  errno = ENOSYS;
  return nullptr;
#endif
}

int TransferPlainly(PlainQueue::Request request) {
  auto& [slot, fd, read, bytes, offset] = request;
  while (!bytes.empty()) {
    const auto at = static_cast<off_t>(offset);
    const ssize_t done = read ? pread(fd, bytes.data(), bytes.size(), at) : pwrite(fd, bytes.data(), bytes.size(), at);
    if (done < 0 && errno == EINTR) continue;
    if (done <= 0) return done < 0 ? errno : EIO;
    bytes = bytes.subspan(static_cast<size_t>(done));
    offset += static_cast<uint64_t>(done);
  }
  return 0;
}

}  // namespace plogdb
