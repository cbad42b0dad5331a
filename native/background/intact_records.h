// The records of one extent that a read has found intact: a bit for each place.
#pragma once

#include <cstdint>
#include <vector>

#include "format/format.h"
#include "format/record.h"

namespace plogdb {

// Not thread-safe.
class IntactRecords {
 public:
  IntactRecords(const Geometry& geometry, uint32_t extent)
      : extent_(extent), first_block_(geometry.first_data_block(extent)) {}

  uint32_t extent() const { return extent_; }
  void Add(RecordPlace place) {
    const size_t bit = BitOf(place);
    if (bit >= bits_.size()) bits_.resize(2 * bit + 1);
    bits_[bit] = true;
  }
  bool Has(RecordPlace place) const { return BitOf(place) < bits_.size() && bits_[BitOf(place)]; }

 private:
  // Each record is longer than its head, so no two share a bit.
  size_t BitOf(RecordPlace place) const {
    return (size_t{place.block - first_block_} * kBlockBytes + place.offset) / sizeof(RecordHead);
  }

  uint32_t extent_;
  uint32_t first_block_;
  std::vector<bool> bits_;
};

}  // namespace plogdb
