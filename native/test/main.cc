// Runs all cases, or those whose names contain the given words. Usage: run [--seed N] [--workloads N] [--images N]
// [--all] [--sample N] [--jobs J] [words]. Each job is a process that takes the next case until none is left.
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cinttypes>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <string>
#include <vector>

#include "base/mutant.h"
#include "test/harness.h"

namespace plogdb::test {
namespace {

struct Case {
  const char* claim;
  CaseFunction function;
  bool slow;
};

std::vector<Case>& Cases() {
  static std::vector<Case> cases;
  return cases;
}

constexpr double kLongSeconds = 2;  // a case that takes longer reports its time

Settings g_settings;
int g_failures = 0;

}  // namespace

Registration::Registration(const char* claim, CaseFunction function, bool slow) {
  Cases().push_back({claim, function, slow});
}

void Failed(const char* file, int line, const std::string& what) {
  if (++g_failures <= 10) std::fprintf(stderr, "    %s:%d: %s\n", file, line, what.c_str());
}

const Settings& settings() { return g_settings; }

// Shared memory of all jobs.
struct JobProgress {
  static constexpr int kMostJobs = 64;
  std::atomic<size_t> next{0};
  std::atomic<int> passed{0};
  std::atomic<int> failed{0};
  std::atomic<size_t> current[kMostJobs] = {};  // present case of each job
};

static void RunSome(const std::string& words, JobProgress* progress, int job) {
  for (size_t i = progress->next++; i < Cases().size(); i = progress->next++) {
    const Case& test = Cases()[i];
    if (std::string(test.claim).find(words) == std::string::npos) continue;
    progress->current[job] = i;
    g_failures = 0;
    g_mutant = Mutant::kNone;
    const std::clock_t before = std::clock();
    test.function();
    const double seconds = double(std::clock() - before) / CLOCKS_PER_SEC;
    std::printf("%s %s", g_failures == 0 ? "ok  " : "FAIL", test.claim);
    if (seconds >= kLongSeconds) std::printf(" (%.0f s of processor time)", seconds);
    std::printf("\n");
    std::fflush(stdout);
    ++(g_failures == 0 ? progress->passed : progress->failed);
  }
}

// The seed decides which of the slow cases remain.
static void SampleSlowCases(uint64_t every) {
  uint64_t count = g_settings.seed;
  const size_t left_out = std::erase_if(Cases(), [&](const Case& test) { return test.slow && count++ % every != 0; });
  std::printf("%zu slow cases are left out\n", left_out);
  std::fflush(stdout);
}

static int RunAll(const std::string& words, int jobs) {
  void* const shared = mmap(nullptr, sizeof(JobProgress), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (shared == MAP_FAILED) return 1;
  auto* const progress = new (shared) JobProgress;
  std::vector<pid_t> children;
  for (int job = 0; jobs > 1 && job < std::min(jobs, JobProgress::kMostJobs); ++job) {
    children.push_back(fork());
    if (children.back() < 0) return 1;
    if (children.back() > 0) continue;
    RunSome(words, progress, job);
    std::exit(0);
  }
  if (children.empty()) RunSome(words, progress, 0);
  for (size_t job = 0; job < children.size(); ++job) {
    int status = 0;
    if (waitpid(children[job], &status, 0) == children[job] && status == 0) continue;
    ++progress->failed;  // the case that crashed its process
    std::printf("FAIL %s (its process ended with status %d)\n", Cases()[progress->current[job]].claim, status);
  }
  const int passed = progress->passed;
  const int failed = progress->failed;
  std::printf("%d passed, %d failed (seed %" PRIu64 ", %" PRIu64 " workloads)\n", passed, failed, g_settings.seed,
              g_settings.workloads);
  return failed == 0 && passed > 0 ? 0 : 1;
}

}  // namespace plogdb::test

int main(int count, char** arguments) {
  plogdb::test::Settings& settings = plogdb::test::g_settings;
  std::string words;
  uint64_t jobs = 1;
  uint64_t sample = 1;
  for (int i = 1; i < count; ++i) {
    const std::string word = arguments[i];
    uint64_t* const number = word == "--seed"        ? &settings.seed
                             : word == "--workloads" ? &settings.workloads
                             : word == "--images"    ? &settings.images
                             : word == "--jobs"      ? &jobs
                             : word == "--sample"    ? &sample
                                                     : nullptr;
    if (number != nullptr && i + 1 < count) {
      *number = std::strtoull(arguments[++i], nullptr, 10);
    } else if (word == "--all") {
      settings.all = true;
    } else {
      words = word;
    }
  }
  if (sample > 1) plogdb::test::SampleSlowCases(sample);
  return plogdb::test::RunAll(words, static_cast<int>(jobs));
}
