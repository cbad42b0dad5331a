// The waiting reads of one volume. A sweep serves them in rising order of address. Later ones wait for the next sweep,
// so a reader that follows the disk starves no other. Neighbours form one span, which takes one access to the disk
// (D30).
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "index/key_index.h"

namespace plogdb {

struct ReadRequest {
  uint64_t tag = 0;
  std::string key;
  uint64_t hash = 0;
  uint64_t position = 0;
  uint32_t volume = 0;
  ReadPlan plan{};               // its extent is pinned
  bool with_neighbours = false;  // the pages around this one will probably be needed next

  uint32_t blocks() const {
    return BlocksForStream(plan.place.offset + RecordBytes(plan.head_bytes, key.size(), plan.value_bytes));
  }
};

// Blocks of one extent, and the requests for records in them.
struct ReadSpan {
  uint32_t first = 0;
  uint32_t end = 0;
  bool with_neighbours = false;
  std::vector<ReadRequest> requests;

  size_t bytes() const { return size_t{end - first} * kBlockBytes; }
};

// Not thread-safe.
class ReadQueue {
 public:
  bool empty() const { return waiting_.empty() && later_.empty(); }
  void Add(ReadRequest request) {
    const uint32_t block = request.plan.place.block;
    later_.emplace(block, std::move(request));
  }

  // The queue must not be empty.
  ReadSpan Take(const Geometry& geometry, bool rotates) {
    if (waiting_.empty()) waiting_.swap(later_);
    auto at = waiting_.begin();
    const uint32_t extent = geometry.extent_of(at->first);
    const uint32_t extent_end = geometry.end_block(extent);
    ReadSpan span{at->first, at->first, rotates && at->second.with_neighbours, {}};
    if (span.with_neighbours) {
      const uint32_t window = at->first / kSeekBlocks * kSeekBlocks;
      span.first = std::max(window, geometry.first_data_block(extent));
      span.end = window + std::min(kSeekBlocks, extent_end - window);
    }
    const uint64_t gap = rotates ? kSeekBlocks : 0;
    while (at != waiting_.end() && at->first < extent_end && at->first <= span.end + gap &&
           at->first - span.first < kSpanBlocks) {
      span.end = std::max(span.end, at->first + at->second.blocks());
      span.requests.push_back(std::move(at->second));
      at = waiting_.erase(at);
    }
    return span;
  }

 private:
  static constexpr uint32_t kSeekBlocks = (512 << 10) / kBlockBytes;  // reading these takes less than a seek
  static constexpr uint32_t kSpanBlocks = (1 << 20) / kBlockBytes;    // a flush waits for at most one such read

  std::multimap<uint32_t, ReadRequest> waiting_;  // by first block
  std::multimap<uint32_t, ReadRequest> later_;
};

}  // namespace plogdb
