// With one block size, a permutation visits each block once, so a disk of any size needs no memory. Several sizes need
// a bitmap, and so does the order of fio.
#include "device/plain_io_plan.h"

#include <algorithm>
#include <bit>
#include <cmath>

namespace plogdb {
namespace {

constexpr uint64_t kScatterPrime = 2147483647;  // spreads popular blocks over the region

// The steps permute the numbers up to a power of two, and are repeated until the result is a block.
uint64_t ShuffledBlock(uint64_t block, uint64_t blocks, uint64_t seed) {
  const uint64_t mask = std::bit_ceil(blocks) - 1;
  const int shift = std::popcount(mask) / 2 + 1;
  do {
    SimRandom keys(seed);
    for (int step = 0; step < 3; ++step) {
      const uint64_t key = keys.Next();
      block = (block * (key | 1) + (key >> 32)) & mask;
      block ^= block >> shift;
    }
  } while (block >= blocks);
  return block;
}

// Inverts the integral of x^-skew from 1/2 to blocks + 1/2, which approximates Zipf's distribution.
uint64_t ZipfBlock(double uniform, uint64_t blocks, double skew) {
  const double count = static_cast<double>(blocks);
  const double power = 1 - skew;
  const double rank = std::pow(std::lerp(std::pow(0.5, power), std::pow(count + 0.5, power), uniform), 1 / power);
  return static_cast<uint64_t>(std::min(rank + 0.5, count)) * kScatterPrime % blocks;
}

// The first clear bit from `block` on, in a circle. There must be one.
uint64_t NextUntakenBlock(const std::vector<uint64_t>& taken, uint64_t block, uint64_t blocks) {
  for (;;) {
    const auto skipped = static_cast<uint64_t>(std::countr_one(taken[block / 64] >> (block % 64)));
    if (skipped == 0) return block;
    block = block + skipped < blocks ? block + skipped : 0;
  }
}

bool HasReachedLimit(uint64_t count, uint64_t limit) { return limit != 0 && count >= limit; }

}  // namespace

PlainPlan::PlainPlan(const PlainPattern& pattern, const PlainStream& stream, uint64_t seed)
    : pattern_(pattern),
      stream_(stream),
      block_bytes_(std::min(pattern.directions[0].sizes.front(), pattern.directions[1].sizes.front())),
      largest_bytes_(std::max(pattern.directions[0].sizes.back(), pattern.directions[1].sizes.back())),
      random_(seed) {
  BeginPass();
}

std::optional<PlainStep> PlainPlan::Next(double now_ns) {
  while (ready_.empty()) {
    if (ended_ || HasDoneAmount()) return std::nullopt;
    if (cursors_.empty()) {
      EndPass();
    } else {
      PlanOperation(now_ns);
    }
  }
  const PlainStep step = ready_.front();
  ready_.pop_front();
  return step;
}

double PlainPlan::Uniform() { return static_cast<double>(random_.Next() >> 11) * 0x1p-53; }

bool PlainPlan::HasDoneAmount() const {
  return HasReachedLimit(bytes_, stream_.total_bytes) || HasReachedLimit(operations_, pattern_.operations);
}

void PlainPlan::Rewind(Cursor* cursor) {
  cursor->key = random_.Next();
  cursor->visited = 0;
  if (pattern_.visits_once && (pattern_.takes_next || block_bytes_ != largest_bytes_)) {
    cursor->taken.assign(cursor->region->bytes / block_bytes_ / 64 + 1, 0);
  }
}

void PlainPlan::BeginPass() {
  cursors_.clear();
  for (const PlainStream::Region& region : stream_.regions) {
    cursors_.emplace_back().region = &region;
    Rewind(&cursors_.back());
  }
  turn_ = turn_operations_ = 0;
}

void PlainPlan::EndPass() {
  ended_ = HasReachedLimit(++passes_, pattern_.passes) ||
           (pattern_.passes == 0 && HasReachedLimit(bytes_ + largest_bytes_ - 1, stream_.total_bytes));
  if (ended_) return;
  for (const PlainStream::Region& region : stream_.regions) {
    if (pattern_.flushes_passes) ready_.push_back({.kind = PlainStep::kFlush, .region = &region});
    if (pattern_.drops_cache) ready_.push_back({.kind = PlainStep::kDropCache, .region = &region});
  }
  BeginPass();
}

// A direction that is ahead of its rate leaves its turn to the other one.
PlainStep::Kind PlainPlan::DrawDirection(double now_ns) {
  const auto drawn = Uniform() < pattern_.read_share ? PlainStep::kRead : PlainStep::kWrite;
  const auto other = drawn == PlainStep::kRead ? PlainStep::kWrite : PlainStep::kRead;
  const bool mixed = pattern_.read_share > 0 && pattern_.read_share < 1;
  return mixed && due_ns_[drawn] > std::max(now_ns, due_ns_[other]) ? other : drawn;
}

void PlainPlan::PlanOperation(double now_ns) {
  if (turn_operations_ == pattern_.turn_operations) {
    turn_ = pattern_.random_turns ? random_.Next() : turn_ + 1;
    turn_operations_ = 0;
  }
  turn_ %= std::min<uint64_t>(cursors_.size(), pattern_.open_regions);
  Cursor* cursor = &cursors_[turn_];
  PlainStep step{.kind = DrawDirection(now_ns), .region = cursor->region};
  if (Place(cursor, &step)) return Count(step);
  // Without an amount, a single region is a circle, in which each direction keeps its own place.
  if (stream_.total_bytes == 0 && stream_.regions.size() == 1) {
    cursor->positions[step.kind] = 0;
    Rewind(cursor);
    if (pattern_.drops_cache) ready_.push_back({.kind = PlainStep::kDropCache, .region = step.region});
    if (Place(cursor, &step)) Count(step);
    return;
  }
  if (pattern_.flushes_regions) ready_.push_back({.kind = PlainStep::kFlush, .region = step.region});
  cursors_.erase(cursors_.begin() + static_cast<ptrdiff_t>(turn_));
  turn_operations_ = 0;
}

void PlainPlan::Count(PlainStep step) {
  ++turn_operations_;
  ++operations_;
  bytes_ += step.bytes;
  if (const double rate = pattern_.directions[step.kind].per_second; rate > 0) {
    step.due_ns = due_ns_[step.kind];
    due_ns_[step.kind] += (pattern_.poisson ? -std::log1p(-Uniform()) : 1) * 1e9 / rate;
  }
  // As in fio, no flush follows the last write.
  if (step.kind == PlainStep::kWrite && !HasDoneAmount()) {
    ++writes_;
    if (pattern_.fdatasync_every != 0 && writes_ % pattern_.fdatasync_every == 0) step.flush = PlainStep::kData;
    if (pattern_.fsync_every != 0 && writes_ % pattern_.fsync_every == 0) step.flush = PlainStep::kAll;
  }
  ready_.push_back(step);
  if (pattern_.think_ns > 0 && operations_ % pattern_.think_every == 0) ready_.push_back({.kind = PlainStep::kThink});
}

// False: the region is done.
bool PlainPlan::Place(Cursor* cursor, PlainStep* step) {
  const std::vector<uint64_t>& sizes = pattern_.directions[step->kind].sizes;
  const uint64_t end = cursor->region->bytes;
  uint64_t& position = cursor->positions[step->kind];
  const bool random = pattern_.random_share > 0 && (Uniform() < pattern_.random_share || position + sizes[0] > end);
  const std::optional<uint64_t> offset = random ? DrawOffset(cursor, step->kind) : position;
  if (!offset || *offset + sizes[0] > end) return false;
  const auto fitting = static_cast<uint64_t>(std::ranges::upper_bound(sizes, end - *offset) - sizes.begin());
  step->bytes = sizes[random_.Below(fitting)];
  if (random && !cursor->taken.empty()) step->bytes = TakeBlocks(cursor, *offset, step->bytes);
  step->offset = cursor->region->offset + *offset;
  position = *offset + step->bytes;
  return true;
}

std::optional<uint64_t> PlainPlan::DrawOffset(Cursor* cursor, PlainStep::Kind kind) {
  const PlainPattern::Direction& direction = pattern_.directions[kind];
  const uint64_t places = (cursor->region->bytes - direction.sizes[0]) / direction.align_bytes + 1;
  if (pattern_.skew != 0) return ZipfBlock(Uniform(), places, pattern_.skew) * direction.align_bytes;
  if (!pattern_.visits_once) return random_.Below(places) * direction.align_bytes;
  const uint64_t blocks = cursor->region->bytes / block_bytes_;
  if (cursor->visited == blocks) return std::nullopt;
  if (cursor->taken.empty()) return ShuffledBlock(cursor->visited++, blocks, cursor->key) * block_bytes_;
  return NextUntakenBlock(cursor->taken, random_.Below(blocks), blocks) * block_bytes_;
}

// As in fio, an operation ends before the first block that the pass has visited. Returns its bytes.
uint64_t PlainPlan::TakeBlocks(Cursor* cursor, uint64_t offset, uint64_t bytes) const {
  uint64_t taken = 0;
  for (uint64_t block = offset / block_bytes_; taken + block_bytes_ <= bytes; ++block, taken += block_bytes_) {
    const uint64_t bit = uint64_t{1} << (block % 64);
    if ((cursor->taken[block / 64] & bit) != 0) break;
    cursor->taken[block / 64] |= bit;
    ++cursor->visited;
  }
  return taken;
}

}  // namespace plogdb
