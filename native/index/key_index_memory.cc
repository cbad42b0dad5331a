// How the index stays within its memory: the size of the cache, eviction, and the return of idle pages (D15, D35).
#include <algorithm>

#include "index/key_index.h"

namespace plogdb {
namespace {

constexpr int kEvictionsPerVisit = 8;  // in another shard, before its lock is released
constexpr uint32_t kValuesPerFit = 8192;
constexpr uint64_t kEvictionsPerTrim = 1024;
constexpr int kPagesPerTrim = 256;

}  // namespace

// Frees cache space before a value is cached, so that this value cannot be evicted. A small value evicts from its own
// shard if that shard exceeds its share of the budget. Otherwise all shards evict in turn. While the cache shrinks,
// Trim evicts, so that no caller waits for all of that.
void KeyIndex::EvictFor(uint64_t hash, size_t value_bytes) {
  const uint64_t charge = CacheCharge(value_bytes);
  if (values_seen_.fetch_add(1, std::memory_order_relaxed) % kValuesPerFit == 0) FitCache();
  if (budget_.HasSpace(charge) || !budget_.Admits(charge)) return;
  if (charge <= budget_.share() / 4) {
    const Locked own = Lock(hash);
    for (int i = 0; i < kEvictionsPerVisit && !budget_.HasSpace(charge); ++i) {
      if (own->cache().bytes() + charge <= budget_.share() || !own->EvictOne()) break;
    }
  }
  EvictInTurn(charge, is_cache_too_large() ? kEvictionsPerVisit : UINT64_MAX);
}

// Evicts until `charge` fits, or about `most_values` are gone.
void KeyIndex::EvictInTurn(uint64_t charge, uint64_t most_values) {
  uint64_t evicted = 0;
  for (size_t idle = 0; !budget_.HasSpace(charge) && idle < kShards && evicted < most_values; ++idle) {
    const Locked shard(*shards_[next_to_evict_.fetch_add(1, std::memory_order_relaxed) % kShards]);
    for (int i = 0; i < kEvictionsPerVisit && !budget_.HasSpace(charge) && shard->EvictOne(); ++i, ++evicted) idle = 0;
  }
}

void KeyIndex::FitCache() {
  const uint64_t total = most_total_bytes_.load(std::memory_order_relaxed);
  const uint64_t yielded = most_cache_bytes_ - std::min(most_cache_bytes_, least_cache_bytes_);
  StoreStats stats;
  if (yielded > 0 || total != UINT64_MAX) AddStats(&stats);
  const uint64_t wanted = most_cache_bytes_ - std::min(stats.index_bytes, yielded);
  budget_.set_limit(std::min(wanted, total - std::min(total, stats.index_bytes)));
}

void KeyIndex::LimitMemory(const MemoryLimit& limit) {
  most_total_bytes_.store(limit.total_bytes, std::memory_order_relaxed);
  if (limit.need != MemoryNeed::kNone) {
    StoreStats stats;
    AddStats(&stats);
    tombstones_.all_key_bytes.store(stats.key_bytes, std::memory_order_relaxed);
  }
  tombstones_.need.store(limit.need, std::memory_order_relaxed);
  FitCache();
}

bool KeyIndex::Trim() {
  EvictInTurn(0, kEvictionsPerTrim);
  for (int i = 0; i < kPagesPerTrim; ++i) {
    const auto owner = pages_.Shrink();
    if (!owner) return is_cache_too_large();
    Locked(*shards_[KeyShard::ShardOf(*owner)])->MovePage(*owner);
  }
  return true;
}

}  // namespace plogdb
