// The states of the keys in one run, while it is composed and written. An open-addressing table that is reused for
// every run, so that composing rarely allocates memory. Keys point into the run's units.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "index/key_index.h"

namespace plogdb {

// Not thread-safe.
class RunKeys {
 public:
  // Removes all keys and reserves space for `keys` new ones.
  void Clear(size_t keys) {
    count_ = 0;
    size_ = 16;
    while (size_ < keys * 2) size_ *= 2;
    if (size_ > slots_.size()) slots_.assign(size_, Slot{});
    if (++round_ == 0) {
      slots_.assign(slots_.size(), Slot{});
      round_ = 1;
    }
  }

  KeyState* Find(std::string_view key, uint64_t hash) {
    if (slots_.empty()) return nullptr;
    Slot& slot = SlotFor(key, hash);
    return slot.round == round_ ? &slot.state : nullptr;
  }

  // Earlier pointers to states can become invalid.
  KeyState* Add(std::string_view key, uint64_t hash, const KeyState& state) {
    if (count_ * 2 >= size_) Grow();
    ++count_;
    Slot& slot = SlotFor(key, hash);
    slot = Slot{hash, key, state, round_};
    return &slot.state;
  }

  template <typename Visit>
  void ForEach(Visit visit) {
    for (size_t at = 0; at < size_; ++at) {
      if (slots_[at].round == round_) visit(&slots_[at].state);
    }
  }

  // The number of slots that this run uses. A small run must not pay for the table of an earlier large one.
  size_t used_slots() const { return size_; }

 private:
  struct Slot {
    uint64_t hash = 0;
    std::string_view key;
    KeyState state;
    uint32_t round = 0;
  };

  void Grow() {
    std::vector<Slot> used;
    for (size_t at = 0; at < size_; ++at) {
      if (slots_[at].round == round_) used.push_back(slots_[at]);
    }
    Clear(used.size() + 1);
    for (const Slot& slot : used) Add(slot.key, slot.hash, slot.state);
  }

  Slot& SlotFor(std::string_view key, uint64_t hash) {
    const size_t mask = size_ - 1;
    size_t at = (hash >> 20) & mask;
    while (slots_[at].round == round_ && (slots_[at].hash != hash || slots_[at].key != key)) at = (at + 1) & mask;
    return slots_[at];
  }

  std::vector<Slot> slots_;
  size_t size_ = 0;
  size_t count_ = 0;  // of keys
  uint32_t round_ = 0;
};

}  // namespace plogdb
