// Numbers of live keys by database and hash slot, for INFO. A replica's keys begin with a character that names their
// database; the rest of the key decides its slot, as in Redis Cluster (src/base/hash-slot.ts). The pages of
// structures count like a database of their own, so that a move knows the size of its slots.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "include/store.h"

namespace plogdb {

// The key of a page begins with this character, and its slot in two bytes (src/base/key.ts).
inline constexpr char kPagePrefix = 'p';

// Returns the hash slot of a key. `name` is the key without its namespace prefix and its database character.
uint32_t SlotOfKey(std::string_view name);
// The same for a key that begins with the character of its database, or for a page.
uint32_t SlotOfStoredKey(std::string_view key);

inline bool IsCountedBySlot(uint8_t header_class) { return header_class == kLiveClass || header_class == kPageClass; }

// Thread-safe.
class SlotCounts {
 public:
  SlotCounts() = default;
  ~SlotCounts();
  SlotCounts(const SlotCounts&) = delete;
  SlotCounts& operator=(const SlotCounts&) = delete;

  // `change` is 1 or -1, and `flag` is 0 or kExpiringFlag.
  void Add(std::string_view key, int32_t change, uint8_t flag = 0);
  // Copies the numbers of all slots.
  void Copy(uint8_t database, std::span<uint32_t, kHashSlots> out) const;
  uint64_t memory_bytes() const;

 private:
  using Counts = std::array<std::atomic<uint32_t>, kHashSlots>;

  Counts& Of(uint8_t database);

  // By the character of the database; allocated with its first key.
  std::array<std::atomic<Counts*>, 256> counts_{};
};

}  // namespace plogdb
