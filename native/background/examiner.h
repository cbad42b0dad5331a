// Finds the damaged records of an extent, and has the reader report them (D19, D42). A walk over the index lists the
// suspects. Those in bad blocks need no read. The others are read together, in the order of the disk. All of it goes in
// small steps, so that merge continues meanwhile.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "background/intact_records.h"
#include "base/align.h"
#include "index/key_index.h"
#include "read/reader.h"
#include "space/extent_map.h"

namespace plogdb {

// Not thread-safe.
class Examiner {
 public:
  Examiner(const VolumeParts& volume, KeyIndex* index, Reader* reader)
      : volume_(volume), index_(index), reader_(reader) {}

  // Examines the records that have a part in a bad block.
  void AddBadBlocks(uint32_t extent);
  // Examines all live records of the extent but these.
  void AddAllBut(IntactRecords intact) { jobs_.push_back({intact.extent(), std::move(intact)}); }

  bool busy() const { return !jobs_.empty(); }
  // Does a step of the walk. False if none is due.
  bool Walk();
  // Reads some suspects, and returns the number of bytes. 0: there is nothing to read before *due_us.
  uint64_t Read(uint64_t now_us, AlignedBuffer* buffer, uint64_t* due_us);
  // Returns an extent whose examination has ended, or kNoExtent.
  uint32_t TakeExamined();

 private:
  struct Job {
    uint32_t extent = kNoExtent;
    std::optional<IntactRecords> intact;  // absent: only records in bad blocks are suspects
  };
  struct Suspect {
    std::string key;
    uint64_t hash = 0;
    uint64_t position = 0;
    RecordPlace place;
  };

  void Note(const KeyEntry& entry, const StoredRecord& record, std::vector<Suspect>* unreadable);
  std::optional<ReadRequest> Pin(const Suspect& suspect) const;

  const VolumeParts volume_;
  KeyIndex* const index_;
  Reader* const reader_;
  std::deque<Job> jobs_;           // the first one is under way
  uint64_t cursor_ = 0;            // of its walk
  std::vector<Suspect> suspects_;  // after the walk, by falling address
  uint64_t resume_us_ = 0;
};

}  // namespace plogdb
