// A library for LD_PRELOAD. No flush begins for as long as the path in STALLED_DISK_SWITCH exists.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <poll.h>
#include <stdlib.h>
#include <unistd.h>

enum { kLookMs = 5 };

static const char* switch_path;
static int (*flush)(int);

__attribute__((constructor)) static void ReadSettings(void) {
  switch_path = getenv("STALLED_DISK_SWITCH");
  flush = dlsym(RTLD_NEXT, "fdatasync");
}

int fdatasync(int file) {
  while (access(switch_path, F_OK) == 0) poll(NULL, 0, kLookMs);
  return flush(file);
}
