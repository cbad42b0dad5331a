// The threads of a stream take turns from one counter. A turn determines the due time and the sequential position.
#include "device/plain_io.h"

#include <fcntl.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <algorithm>
#include <bit>
#include <cerrno>
#include <chrono>
#include <cmath>
#include <cstring>

#include "base/align.h"
#include "base/seeded_random.h"

namespace plogdb {
namespace {

constexpr double kLongestSleepNs = 50e6;        // so that Stop takes effect
constexpr uint64_t kScatterPrime = 2147483647;  // spreads popular blocks over the region
constexpr double kWakeUpNs = 1e6;
constexpr size_t kStampEveryBytes = 4096;

int64_t SteadyNs() { return std::chrono::nanoseconds(std::chrono::steady_clock::now().time_since_epoch()).count(); }

double UniformOf(SimRandom* random) { return static_cast<double>(random->Next() >> 11) * 0x1p-53; }

// Random content keeps a disk from compressing blocks, or from storing equal ones once.
void Randomize(std::span<uint8_t> bytes, size_t step, SimRandom* random) {
  for (size_t at = 0; at < bytes.size(); at += step) {
    const uint64_t word = random->Next();
    std::memcpy(&bytes[at], &word, std::min(sizeof(word), bytes.size() - at));
  }
}

// Returns an errno, or 0.
int TransferAll(int fd, bool read, std::span<uint8_t> bytes, off_t offset) {
  while (!bytes.empty()) {
    const ssize_t done =
        read ? pread(fd, bytes.data(), bytes.size(), offset) : pwrite(fd, bytes.data(), bytes.size(), offset);
    if (done < 0 && errno == EINTR) continue;
    if (done <= 0) return done < 0 ? errno : EIO;
    bytes = bytes.subspan(static_cast<size_t>(done));
    offset += done;
  }
  return 0;
}

// Earlier jobs must not have left data in the page cache. Returns the time.
int64_t StartCold(const PlainJob& job) {
  if (job.allocate_bytes > 0) (void)fallocate(job.fd, 0, 0, static_cast<off_t>(job.allocate_bytes));
  (void)posix_fadvise(job.fd, 0, 0, POSIX_FADV_DONTNEED);
  (void)posix_fadvise(job.fd, 0, 0, job.random ? POSIX_FADV_RANDOM : POSIX_FADV_SEQUENTIAL);
  return SteadyNs();
}

}  // namespace

PlainIo::PlainIo(const PlainJob& job)
    : job_(job),
      start_ns_(StartCold(job)),
      turns_(job.streams),
      positions_(job.streams),
      running_(job.streams * job.depth) {
  for (uint64_t number = 0; number < job.streams * job.depth; ++number) {
    Caller* caller = &callers_.emplace_back();
    caller->thread = std::thread([this, number, caller] { Run(number, caller); });
  }
}

PlainIo::~PlainIo() {
  Stop();
  for (Caller& caller : callers_) caller.thread.join();
}

std::vector<PlainIo::Sample> PlainIo::Take() {
  std::vector<Sample> all;
  for (Caller& caller : callers_) {
    const std::lock_guard lock(caller.mutex);
    all.insert(all.end(), caller.samples.begin(), caller.samples.end());
    caller.samples.clear();
  }
  std::sort(all.begin(), all.end(), [](const Sample& a, const Sample& b) { return a.end_ns < b.end_ns; });
  return all;
}

double PlainIo::NowNs() const { return static_cast<double>(SteadyNs() - start_ns_); }

// Returns the time from which latency counts. A slightly late wake-up of an idle thread is not the disk's fault.
double PlainIo::WaitUntil(double due_ns) const {
  double now = NowNs();
  if (now >= due_ns) return due_ns;
  for (; now < due_ns && !stop_; now = NowNs()) {
    std::this_thread::sleep_for(std::chrono::duration<double, std::nano>(std::min(due_ns - now, kLongestSleepNs)));
  }
  return std::min(now, due_ns + kWakeUpNs);
}

// Each pass visits every block once, as in fio. The steps permute the numbers up to a power of two, and are repeated
// until the result is a block.
uint64_t PlainIo::ShuffledBlock(uint64_t stream, uint64_t turn) const {
  const uint64_t mask = std::bit_ceil(job_.blocks) - 1;
  const int shift = std::popcount(mask) / 2 + 1;
  uint64_t block = turn % job_.blocks;
  do {
    SimRandom keys(job_.seed * kScatterPrime + turn / job_.blocks * job_.streams + stream);
    for (int step = 0; step < 3; ++step) {
      const uint64_t key = keys.Next();
      block = (block * (key | 1) + (key >> 32)) & mask;
      block ^= block >> shift;
    }
  } while (block >= job_.blocks);
  return block;
}

// Inverts the integral of x^-skew from 1/2 to blocks + 1/2, which approximates Zipf's distribution.
uint64_t PlainIo::ZipfBlock(double uniform) const {
  const double blocks = static_cast<double>(job_.blocks);
  const double power = 1 - job_.skew;
  const double rank = std::pow(std::lerp(std::pow(0.5, power), std::pow(blocks + 0.5, power), uniform), 1 / power);
  return static_cast<uint64_t>(std::min(rank + 0.5, blocks)) * kScatterPrime % job_.blocks;
}

void PlainIo::Finish(Caller* caller, Kind kind, double begun_ns, int error) {
  if (error != 0) {
    error_ = error;
    Stop();
    return;
  }
  const double now = NowNs();
  const std::lock_guard lock(caller->mutex);
  caller->samples.push_back({static_cast<double>(kind), now, now - begun_ns});
}

void PlainIo::Run(uint64_t number, Caller* caller) {
  (void)prctl(PR_SET_TIMERSLACK, 1);  // by default, a sleep ends 50 microseconds late
  const uint64_t stream = number / job_.depth;
  SimRandom random(SimRandom(job_.seed + number).Next());
  const uint64_t largest = job_.sizes.empty() ? job_.block_bytes : *std::ranges::max_element(job_.sizes);
  AlignedBuffer buffer(largest);
  std::span<uint8_t> bytes = buffer.first(largest);
  Randomize(bytes, sizeof(uint64_t), &random);
  for (uint64_t writes = 0;;) {
    const uint64_t turn = turns_[stream]++;
    if (job_.operations != 0 && turn >= job_.operations) break;
    uint64_t block = turn % job_.blocks;
    if (job_.random) block = job_.skew == 0 ? ShuffledBlock(stream, turn) : ZipfBlock(UniformOf(&random));
    if (!job_.sizes.empty()) {
      bytes = buffer.first(job_.sizes[random.Next() % job_.sizes.size()]);
      const uint64_t length = (bytes.size() + job_.block_bytes - 1) / job_.block_bytes;
      if (!job_.random) block = positions_[stream].fetch_add(length) % job_.blocks;
      block = std::min(block, job_.blocks - length);
    }
    const auto offset = static_cast<off_t>(job_.offset_bytes + stream * job_.stride_bytes + block * job_.block_bytes);
    const bool read = UniformOf(&random) < job_.read_share;
    if (!read) Randomize(bytes, kStampEveryBytes, &random);
    // The page cache would serve a second pass.
    if (read && turn > 0 && turn % job_.blocks == 0) (void)posix_fadvise(job_.fd, 0, 0, POSIX_FADV_DONTNEED);
    const double begun = job_.per_second == 0 ? NowNs() : WaitUntil(static_cast<double>(turn) * 1e9 / job_.per_second);
    if (stop_) break;
    Finish(caller, read ? kRead : kWrite, begun, TransferAll(job_.fd, read, bytes, offset));
    if (read || job_.flush_every == 0 || ++writes % job_.flush_every != 0) continue;
    const double written = NowNs();
    const int result = job_.flushes_metadata ? fsync(job_.fd) : fdatasync(job_.fd);
    Finish(caller, kFlush, written, result == 0 ? 0 : errno);
  }
  --running_;
}

}  // namespace plogdb
