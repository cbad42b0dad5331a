// Distributes numbered tasks over a few temporary threads. The engine uses it only while it opens a store; an open
// store has permanent threads.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <thread>
#include <vector>

namespace plogdb {

// Calls work(thread, index) once for every index below `count`.
template <typename Work>
void InParallel(uint32_t threads, size_t count, const Work& work) {
  std::atomic<size_t> next{0};  // relaxed: only distributes numbers; the joins order all other memory
  const auto run = [&](uint32_t thread) {
    for (size_t i = next.fetch_add(1, std::memory_order_relaxed); i < count;
         i = next.fetch_add(1, std::memory_order_relaxed)) {
      work(thread, i);
    }
  };
  std::vector<std::thread> others;
  for (uint32_t thread = 1; thread < threads && thread < count; ++thread) others.emplace_back(run, thread);
  run(0);
  for (std::thread& other : others) other.join();
}

}  // namespace plogdb
