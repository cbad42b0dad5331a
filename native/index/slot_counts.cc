// CRC16 is the XMODEM variant: polynomial 0x1021, no reflection, start 0.
#include "index/slot_counts.h"

#include <memory>

#include "format/format.h"

namespace plogdb {
namespace {

constexpr std::array<uint16_t, 256> MakeTable() {
  std::array<uint16_t, 256> table{};
  for (uint32_t byte = 0; byte < table.size(); ++byte) {
    uint32_t crc = byte << 8;
    for (int bit = 0; bit < 8; ++bit) crc = (crc & 0x8000) == 0 ? crc << 1 : (crc << 1) ^ 0x1021;
    table[byte] = static_cast<uint16_t>(crc);
  }
  return table;
}

constexpr std::array<uint16_t, 256> kTable = MakeTable();

}  // namespace

uint32_t SlotOfStoredKey(std::string_view key) {
  if (key.empty()) return 0;
  if (key[0] != kPagePrefix || key.size() < 3) return SlotOfKey(key.substr(1));
  return (uint32_t{static_cast<uint8_t>(key[1])} << 8 | static_cast<uint8_t>(key[2])) % kHashSlots;
}

uint32_t SlotOfKey(std::string_view name) {
  const size_t open = name.find('{');
  if (open != std::string_view::npos) {
    const size_t close = name.find('}', open + 1);
    if (close != std::string_view::npos && close > open + 1) name = name.substr(open + 1, close - open - 1);
  }
  uint16_t crc = 0;
  for (const char c : name) crc = static_cast<uint16_t>(crc << 8 ^ kTable[crc >> 8 ^ static_cast<uint8_t>(c)]);
  return crc % kHashSlots;
}

SlotCounts::~SlotCounts() {
  for (auto& counts : counts_) delete counts.load(std::memory_order_relaxed);
}

SlotCounts::Counts& SlotCounts::Of(uint8_t database) {
  Counts* found = counts_[database].load(std::memory_order_acquire);
  if (found != nullptr) return *found;
  auto fresh = std::make_unique<Counts>();
  if (counts_[database].compare_exchange_strong(found, fresh.get(), std::memory_order_acq_rel)) return *fresh.release();
  return *found;  // another thread was first
}

void SlotCounts::Add(std::string_view key, int32_t change, uint8_t flag) {
  if (key.size() > 2 && static_cast<uint8_t>(key[0]) == kNamespacePrefix) key.remove_prefix(2);
  if (key.empty()) return;
  Of(static_cast<uint8_t>(key[0] | flag))[SlotOfStoredKey(key)].fetch_add(static_cast<uint32_t>(change),
                                                                          std::memory_order_relaxed);
}

void SlotCounts::Copy(uint8_t database, std::span<uint32_t, kHashSlots> out) const {
  const Counts* counts = counts_[database].load(std::memory_order_acquire);
  for (size_t slot = 0; slot < out.size(); ++slot) {
    out[slot] = counts == nullptr ? 0 : (*counts)[slot].load(std::memory_order_relaxed);
  }
}

uint64_t SlotCounts::memory_bytes() const {
  uint64_t bytes = 0;
  for (const auto& counts : counts_) bytes += counts.load(std::memory_order_relaxed) == nullptr ? 0 : sizeof(Counts);
  return bytes;
}

}  // namespace plogdb
