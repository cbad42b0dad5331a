// The echoes of one volume that wait for a distant run (D27). The queue creates them for each composed run, and decides
// which later runs carry them. It does no I/O, and the writer decides whether there is space.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <vector>

#include "format/echo.h"
#include "write/run.h"

namespace plogdb {

// An echo is written twice. These are the least distances in blocks: from the described blocks to the first copy, and
// from there to the second. They are prime, so that no regular pattern of damage hits all three places.
inline constexpr std::array<uint32_t, 2> kEchoDistances = {37, 131};

// Not thread-safe. For each run, the writer calls Select, Place and Add, in this order. So only a later run carries an
// echo, and that run is written when the described one is durable.
class EchoQueue {
 public:
  // Selects the echoes for a run with a stream of this length. Returns how many blocks they need beyond the padding.
  uint32_t Select(RunKind kind, uint64_t stream_bytes);
  // Puts as many of the selected echoes into the run as fit.
  void Place(RunBuilder* builder);
  // Creates the echoes of a composed run.
  void Add(const Run& run, uint32_t volume);

 private:
  struct Waiting {
    std::vector<uint8_t> bytes;
    uint64_t due = 0;  // compared with written_blocks_
    uint32_t copies = 0;
  };

  void SelectEarly();
  void Push(const Echo& echo, const RunReference& run);

  std::array<std::deque<Waiting>, kEchoDistances.size()> waiting_;  // for the first copy, and for the second
  uint64_t waiting_bytes_ = 0;
  uint64_t written_blocks_ = 0;     // by all runs since the store was opened
  std::vector<Waiting*> selected_;  // the due ones of each queue, then early ones
  std::array<size_t, kEchoDistances.size()> due_{};
  std::vector<uint8_t> entries_;
};

}  // namespace plogdb
