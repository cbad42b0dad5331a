// Echoes usually fit into padding, where they cost nothing. A data run gets further blocks only if echoes fill them.
#include "write/echo_queue.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"

namespace plogdb {
namespace {

// Beyond this, the oldest echoes are dropped. The echoes of the largest run fit.
constexpr uint64_t kMostWaitingEchoBytes = uint64_t{8} << 20;
// An echo is dropped if no run had space for it within so many blocks, which is four of the largest runs.
constexpr uint64_t kMostLateBlocks = 4096;

}  // namespace

uint32_t EchoQueue::Select(RunKind kind, uint64_t stream_bytes) {
  const uint32_t stream_blocks = BlocksForStream(stream_bytes);
  selected_.clear();
  for (size_t copy = 0; copy < waiting_.size(); ++copy) {
    due_[copy] = 0;
    for (Waiting& echo : waiting_[copy]) {
      if (echo.due >= written_blocks_ + stream_blocks) break;
      selected_.push_back(&echo);
      ++due_[copy];
    }
  }
  if (kind == RunKind::kCheckpoint) SelectEarly();
  uint64_t free_bytes = uint64_t{stream_blocks} * kPayloadBytes - stream_bytes;
  uint32_t blocks = 0;
  for (const Waiting* echo : selected_) {
    if (echo->bytes.size() > free_bytes) {
      ++blocks;
      free_bytes = kPayloadBytes;
    }
    free_bytes -= echo->bytes.size();
  }
  if (kind == RunKind::kSeal || blocks == 0) return 0;
  return kind == RunKind::kCheckpoint ? blocks : blocks - 1;
}

// A checkpoint run may be the last one for a long time. So it brings every echo to two copies, even if they are near.
void EchoQueue::SelectEarly() {
  for (uint32_t wanted = 1; wanted <= waiting_.size(); ++wanted) {
    for (size_t copy = 0; copy < waiting_.size(); ++copy) {
      for (size_t i = 0; i < waiting_[copy].size(); ++i) {
        Waiting& echo = waiting_[copy][i];
        if (echo.copies + (i < due_[copy] ? 1 : 0) < wanted) selected_.push_back(&echo);
      }
    }
  }
}

void EchoQueue::Place(RunBuilder* builder) {
  size_t placed = 0;
  while (placed < selected_.size() && builder->Pad(selected_[placed]->bytes)) ++selected_[placed++]->copies;
  auto& [first, second] = waiting_;
  for (size_t i = 0; i < std::min(placed, due_[0]); ++i) {
    first.front().due = written_blocks_ + builder->blocks() - 1 + kEchoDistances[1];
    second.push_back(std::move(first.front()));
    first.pop_front();
  }
  const auto drop = [this](std::deque<Waiting>* queue) {
    waiting_bytes_ -= queue->front().bytes.size();
    queue->pop_front();
  };
  for (size_t i = due_[0]; i < std::min(placed, due_[0] + due_[1]); ++i) drop(&second);
  for (auto* queue : {&second, &first}) {
    while (!queue->empty() &&
           (waiting_bytes_ > kMostWaitingEchoBytes || queue->front().due + kMostLateBlocks < written_blocks_)) {
      drop(queue);
    }
  }
}

void EchoQueue::Push(const Echo& echo, const RunReference& run) {
  std::vector<uint8_t> bytes = EncodeEcho(echo);
  if (bytes.size() > kPayloadBytes) return;  // a key of several KiB
  waiting_bytes_ += bytes.size();
  waiting_[0].push_back({std::move(bytes), written_blocks_ + (echo.end() - 1 - run.block) + kEchoDistances[0]});
}

void EchoQueue::Add(const Run& run, uint32_t volume) {
  const RunReference& reference = run.found.reference;
  if (run.first_of_generation) {
    const std::span before(reinterpret_cast<const uint8_t*>(&run.found.newest_runs[volume]), sizeof(RunReference));
    Push({EchoKind::kBefore, run.generation, reference.block, 1, 0, before}, reference);
  }
  uint32_t from = reference.block;
  uint32_t count = 0;
  const auto push_keys = [&](uint32_t end) {
    Push({EchoKind::kKeys, run.generation, from, end - from, count, entries_}, reference);
    from = end;
    count = 0;
    entries_.clear();
  };
  for (const BatchUnit& unit : run.units) {
    for (const UnitOp& op : unit.ops) {
      if (!op.written || (op.record == RecordKind::kDrop && MutantOn(Mutant::kEchoOmitsDeletions))) continue;
      const Record record = RecordOf(unit, op);
      if (record.place.block > from) push_keys(record.place.block);
      AppendDirectoryEntry(record, &entries_);
      ++count;
      if (record.kind != RecordKind::kPut || record.value_bytes > 0) continue;
      const EncodedRecordHead head = EncodeRecordHead(record);
      std::vector<uint8_t> whole(head.view().begin(), head.view().end());
      whole.insert(whole.end(), record.key.begin(), record.key.end());
      Push({EchoKind::kRecord, run.generation, record.place.block, 1, record.place.offset, whole}, reference);
    }
  }
  push_keys(reference.end());
  written_blocks_ += reference.blocks;
}

}  // namespace plogdb
