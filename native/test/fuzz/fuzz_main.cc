// The fuzzer as a command: fuzz --seconds N [--seed S] [--target NAME [--run I]]. Target, seed and number identify a
// run. A child process makes the runs. If one crashes or hangs, it is reported, and a new child continues after it. The
// last line is one JSON object, and the exit code is 1 after any finding.
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <cinttypes>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <optional>
#include <string>

#include "format/format.h"
#include "test/fuzz/fuzz_targets.h"

namespace plogdb::test {
namespace {

constexpr unsigned kHangSeconds = 60;  // for one run, on a busy machine under a sanitizer
constexpr uint64_t kMostFindings = 10;

struct Arguments {
  double seconds = 50;
  uint64_t seed = 1;
  std::string target;
  std::optional<uint64_t> run;
};

// The child updates this progress, and the parent reads it after the child has ended.
struct Shared {
  uint64_t run;
  uint64_t done;
};

void RunOne(const FuzzTarget& target, uint64_t seed, uint64_t run) {
  const uint64_t words[] = {seed, run, KeyHash(AsBytes(target.name))};
  SimRandom random(KeyHash({reinterpret_cast<const uint8_t*>(words), sizeof(words)}));
  target.run(&random);
}

double Now() { return std::chrono::duration<double>(std::chrono::steady_clock::now().time_since_epoch()).count(); }

void RunChild(const FuzzTarget& target, uint64_t seed, double until, Shared* shared) {
  while (Now() < until) {
    alarm(kHangSeconds);
    RunOne(target, seed, shared->run);
    ++shared->run;
    ++shared->done;
  }
  _exit(0);
}

// Fuzzes for the given time. Returns the number of findings.
uint64_t Fuzz(const FuzzTarget& target, const Arguments& arguments, double seconds, Shared* shared) {
  const double until = Now() + seconds;
  uint64_t findings = 0;
  *shared = Shared{};
  while (Now() < until && findings < kMostFindings) {
    std::fflush(stdout);
    const pid_t child = fork();
    if (child == 0) RunChild(target, arguments.seed, until, shared);
    int status = 0;
    if (child < 0 || waitpid(child, &status, 0) != child) return findings + 1;
    if (WIFEXITED(status) && WEXITSTATUS(status) == 0) break;
    const bool hung = WIFSIGNALED(status) && WTERMSIG(status) == SIGALRM;
    std::printf("%s %s in run %" PRIu64 "\n    replay: npm run fuzz -- --seed %" PRIu64 " --target %s --run %" PRIu64
                "\n",
                target.name, hung ? "hung" : "died", shared->run, arguments.seed, target.name, shared->run);
    ++findings;
    ++shared->run;
  }
  return findings;
}

int FuzzAll(const Arguments& arguments) {
  void* memory = mmap(nullptr, sizeof(Shared), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (memory == MAP_FAILED) return 2;
  size_t targets = 0;
  for (const FuzzTarget& target : FuzzTargets()) targets += arguments.target.empty() || arguments.target == target.name;
  uint64_t findings = 0;
  std::string runs;
  for (const FuzzTarget& target : FuzzTargets()) {
    if (!arguments.target.empty() && arguments.target != target.name) continue;
    auto* shared = static_cast<Shared*>(memory);
    findings += Fuzz(target, arguments, arguments.seconds / static_cast<double>(targets), shared);
    runs += (runs.empty() ? "\"" : ",\"") + std::string(target.name) + "\":" + std::to_string(shared->done);
  }
  std::printf("{\"seconds\":%g,\"findings\":%" PRIu64 ",\"seed\":%" PRIu64 ",\"runs\":{%s}}\n", arguments.seconds,
              findings, arguments.seed, runs.c_str());
  return findings == 0 && targets > 0 ? 0 : 1;
}

int Main(int count, char** words) {
  Arguments arguments;
  for (int i = 1; i + 1 < count; i += 2) {
    const std::string word = words[i];
    if (word == "--seconds") arguments.seconds = std::strtod(words[i + 1], nullptr);
    if (word == "--seed") arguments.seed = std::strtoull(words[i + 1], nullptr, 10);
    if (word == "--target") arguments.target = words[i + 1];
    if (word == "--run") arguments.run = std::strtoull(words[i + 1], nullptr, 10);
  }
  PrepareFuzzing();
  if (!arguments.run) return FuzzAll(arguments);
  for (const FuzzTarget& target : FuzzTargets()) {
    if (arguments.target == target.name) RunOne(target, arguments.seed, *arguments.run);
  }
  return 0;
}

}  // namespace
}  // namespace plogdb::test

int main(int count, char** words) { return plogdb::test::Main(count, words); }
