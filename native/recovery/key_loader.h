// Loads millions of records into the index during an opening (D17). It batches them by shard, so one lock covers
// hundreds of records. Meanwhile the next entries are prefetched, and the shard's table and digests stay in the
// processor's cache. Most keys have only one record. So each record is buffered as a packed index entry with just that
// record. If the key is new, the index stores that entry unchanged. The order of records does not matter (D5).
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>

#include "index/key_index.h"

namespace plogdb {

// Each thread has its own loader; several can load into one index.
class KeyLoader {
 public:
  KeyLoader(KeyIndex* index, LoadObserver* observer);

  // The record is guaranteed to be in the index after the next Flush. It must not have a value.
  void Add(const Record& record, uint64_t hash);
  void Flush();
  bool empty() const { return waiting_ == 0; }

 private:
  static constexpr size_t kShardBytes = 8 << 10;    // waiting bytes per shard
  static constexpr size_t kMaxItemBytes = 1 << 10;  // longer items enter the index directly

  void FlushShard(size_t shard);

  KeyIndex* const index_;
  LoadObserver* const observer_;
  std::unique_ptr<uint8_t[]> buffer_;
  std::array<uint32_t, kShards> used_{};
  uint64_t waiting_ = 0;
};

}  // namespace plogdb
