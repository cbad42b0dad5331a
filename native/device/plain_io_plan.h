// Which operations one stream of `plogdb bench disk` makes, in which order, and when they are due. It follows what a
// job of fio does. It makes no system call, and does not know how many operations are in flight.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "base/seeded_random.h"

namespace plogdb {

// One of fio's `numjobs`. A pass ends when all regions are done. For each limit, 0 means none.
struct PlainStream {
  struct Region {
    int fd = -1;
    uint64_t offset = 0;
    uint64_t bytes = 0;  // at least the smallest size of each direction
    std::string path;    // without `fd`, a thread opens the file when it needs it
  };
  std::vector<Region> regions;
  uint64_t total_bytes = 0;
};

// What the streams of a job have in common. All counts and rates are those of one stream.
struct PlainPattern {
  struct Direction {
    std::vector<uint64_t> sizes;  // equally likely, in ascending order
    uint64_t align_bytes = 0;     // of random offsets
    double per_second = 0;        // 0 = as fast as possible
  };
  std::array<Direction, 2> directions;  // reads, writes
  double read_share = 0;
  double random_share = 0;   // the other operations continue where the last one of their direction has ended
  double skew = 0;           // exponent of a Zipf distribution; 0 = uniform
  bool visits_once = false;  // random operations of a pass do not overlap
  bool takes_next = false;   // as in fio, a drawn block that was visited gives way to the next free one
  bool poisson = false;      // of the times between operations at a fixed rate
  uint64_t passes = 0;
  uint64_t operations = 0;
  uint64_t open_regions = 1;  // so many take turns, and the next one joins when one is done
  uint64_t turn_operations = 1;
  bool random_turns = false;
  uint64_t fsync_every = 0;  // writes
  uint64_t fdatasync_every = 0;
  bool flushes_regions = false;  // when they are done
  bool flushes_passes = false;
  bool drops_cache = false;  // before each pass
  uint64_t think_every = 1;
  double think_ns = 0;
};

struct PlainStep {
  // All steps but reads and writes first wait for the operations in flight.
  enum Kind : uint8_t { kRead, kWrite, kFlush, kDropCache, kThink };
  enum Flush : uint8_t { kNone, kData, kAll };
  Kind kind = kRead;
  const PlainStream::Region* region = nullptr;
  uint64_t offset = 0;
  uint64_t bytes = 0;
  double due_ns = -1;   // negative: at once
  Flush flush = kNone;  // follows the submission of a write
};

// One thread at a time calls the methods. The pattern and the stream outlive the plan.
class PlainPlan {
 public:
  PlainPlan(const PlainPattern& pattern, const PlainStream& stream, uint64_t seed);

  // Nothing: the stream has done its amount. The flushes of the last pass are left to the caller.
  std::optional<PlainStep> Next(double now_ns);

 private:
  struct Cursor {
    const PlainStream::Region* region = nullptr;
    std::array<uint64_t, 2> positions = {};
    uint64_t key = 0;             // of this pass's permutation
    uint64_t visited = 0;         // blocks
    std::vector<uint64_t> taken;  // a bit for each block, unless a permutation orders them
  };

  void Rewind(Cursor* cursor);
  void BeginPass();
  void EndPass();
  void PlanOperation(double now_ns);
  void Count(PlainStep step);
  bool HasDoneAmount() const;
  PlainStep::Kind DrawDirection(double now_ns);
  bool Place(Cursor* cursor, PlainStep* step);
  std::optional<uint64_t> DrawOffset(Cursor* cursor, PlainStep::Kind kind);
  uint64_t TakeBlocks(Cursor* cursor, uint64_t offset, uint64_t bytes) const;
  double Uniform();

  const PlainPattern& pattern_;
  const PlainStream& stream_;
  const uint64_t block_bytes_;  // the smallest size
  const uint64_t largest_bytes_;
  SimRandom random_;
  std::deque<Cursor> cursors_;  // of the regions that this pass has not finished
  std::deque<PlainStep> ready_;
  std::array<double, 2> due_ns_ = {};
  size_t turn_ = 0;
  uint64_t turn_operations_ = 0;
  uint64_t passes_ = 0;
  uint64_t bytes_ = 0;
  uint64_t operations_ = 0;
  uint64_t writes_ = 0;
  bool ended_ = false;
};

}  // namespace plogdb
