// For LD_PRELOAD: disks that are away for some calls, and keep their data. The file $OUTAGE has the numbers below.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

static struct {
  _Atomic int64_t good_calls, failing_calls, spared_stride;
}* plan;

__attribute__((constructor)) static void Begin(void) {
  plan = mmap(0, sizeof(*plan), PROT_READ | PROT_WRITE, MAP_SHARED, open(getenv("OUTAGE"), O_RDWR), 0);
}

static int IsAway(int file, off64_t offset) {
  if (plan->failing_calls <= 0 || (fcntl(file, F_GETFL) & O_ACCMODE) != O_RDWR) return 0;
  if (plan->spared_stride > 0 && offset % plan->spared_stride == 0) return 0;
  return plan->good_calls-- <= 0 && plan->failing_calls-- > 0;
}

// Each thread that meets the outage meets it twice, however the threads are scheduled. A write that fails alone is final.
static int Fails(int file, off64_t offset) {
  static __thread int failures;
  failures = IsAway(file, offset) || (failures == 1 && plan->spared_stride == 0) ? failures + 1 : 0;
  if (failures > 0) errno = EIO;
  return failures > 0;
}

ssize_t pread64(int file, void* buffer, size_t length, off64_t offset) {
  return Fails(file, offset) ? -1 : syscall(SYS_pread64, file, buffer, length, offset);
}
ssize_t pwrite64(int file, const void* buffer, size_t length, off64_t offset) {
  return Fails(file, offset) ? -1 : syscall(SYS_pwrite64, file, buffer, length, offset);
}
int fdatasync(int file) { return Fails(file, 1) ? -1 : (int)syscall(SYS_fdatasync, file); }
