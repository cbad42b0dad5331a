// A library for LD_PRELOAD that makes all clocks and timers of a process run SLOW_CLOCK_FACTOR times slower. To the
// process, the processors then seem that much faster. Each flush takes SLOW_CLOCK_FLUSH_US longer by the slow clock.
// All processes that share SLOW_CLOCK_START, in seconds since 1970, agree on the time. slow-clock.mjs compiles it.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <poll.h>
#include <pthread.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#define SECOND_NS INT64_C(1000000000)
// Declares `next`: the function of the C library that has this name.
#define NEXT(name)               \
  static __typeof__(name)* next; \
  if (next == NULL) next = dlsym(RTLD_NEXT, #name)

static int factor = 1;
static int flush_us;
static int64_t start_ns;

__attribute__((constructor)) static void ReadSettings(void) {
  factor = atoi(getenv("SLOW_CLOCK_FACTOR"));
  flush_us = atoi(getenv("SLOW_CLOCK_FLUSH_US"));
  start_ns = atoll(getenv("SLOW_CLOCK_START")) * SECOND_NS;
}

// Multiplies a time by `times` and divides it by `parts`. A wall-clock time is counted from the start for that, and a
// monotonic one from 0. The size of the number says which kind it is.
static struct timespec Scale(const struct timespec* time, int times, int parts) {
  const int64_t ns = time->tv_sec * SECOND_NS + time->tv_nsec;
  const int64_t origin = ns > start_ns / 2 ? start_ns : 0;
  const int64_t scaled = origin + (ns - origin) * times / parts;
  return (struct timespec){scaled / SECOND_NS, scaled % SECOND_NS};
}

int clock_gettime(clockid_t clock, struct timespec* time) {
  NEXT(clock_gettime);
  const int result = next(clock, time);
  if (result == 0) *time = Scale(time, 1, factor);
  return result;
}

int gettimeofday(struct timeval* time, void* zone) {
  (void)zone;
  struct timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  *time = (struct timeval){now.tv_sec, now.tv_nsec / 1000};
  return 0;
}

int epoll_pwait(int poll, struct epoll_event* events, int most, int timeout_ms, const sigset_t* signals) {
  NEXT(epoll_pwait);
  const int is_scaled = timeout_ms > 0 && timeout_ms < INT32_MAX / factor;
  return next(poll, events, most, is_scaled ? timeout_ms * factor : timeout_ms, signals);
}

// The model of a disk waits with this call (native/bench/on_disk.cc).
int ppoll(struct pollfd* files, nfds_t count, const struct timespec* timeout, const sigset_t* signals) {
  NEXT(ppoll);
  if (timeout == NULL) return next(files, count, NULL, signals);
  const struct timespec real = Scale(timeout, factor, 1);
  return next(files, count, &real, signals);
}

int pthread_cond_clockwait(pthread_cond_t* signal, pthread_mutex_t* mutex, clockid_t clock,
                           const struct timespec* until) {
  NEXT(pthread_cond_clockwait);
  const struct timespec real = Scale(until, factor, 1);
  return next(signal, mutex, clock, &real);
}

int pthread_cond_timedwait(pthread_cond_t* signal, pthread_mutex_t* mutex, const struct timespec* until) {
  NEXT(pthread_cond_timedwait);
  const struct timespec real = Scale(until, factor, 1);
  return next(signal, mutex, &real);
}

int fdatasync(int file) {
  NEXT(fdatasync);
  if (flush_us > 0) usleep(flush_us * factor);
  return next(file);
}
