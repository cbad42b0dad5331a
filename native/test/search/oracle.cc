// Applies batches to plain maps, without code of the engine.
#include "test/search/oracle.h"

#include <algorithm>
#include <cstring>

#include "format/format.h"

namespace plogdb::test {
namespace {

bool Equal(const std::vector<uint8_t>& expected, const SlotView& slot) {
  return std::memcmp(expected.data(), slot.header.data(), slot.header.size()) == 0;
}

}  // namespace

void Oracle::Apply(const std::vector<PutSpec>& batch) {
  State state = states_.back();
  for (const PutSpec& op : batch) {
    ExpectedKey& key = state[op.key];
    if (op.kind == OpKind::kDrop) {
      key.clear();
    } else if (op.kind == OpKind::kDropThrough) {
      if (key.upper_bound(op.position) == key.end()) key.clear();
    } else if (op.kind == OpKind::kUpdateHeader) {
      const auto record = key.find(op.position);
      if (record == key.end()) continue;
      record->second.live_header = MakeHeader(op.header);
      record->second.updated_headers.push_back(MakeHeader(op.header));
      if (op.lowest_retained == op.position || !record->second.decided.empty()) {
        record->second.decided.push_back(MakeHeader(op.header));
      }
    } else {
      uint64_t lowest_retained = op.lowest_retained;
      for (const auto& [position, record] : key) lowest_retained = std::max(lowest_retained, record.lowest_retained);
      if (op.position < lowest_retained) continue;  // obsolete, so the store skips it
      const std::vector<uint8_t> header = MakeHeader(op.header);
      key[op.position] = {lowest_retained, header, {}, {}, header, std::make_shared<const std::string>(op.value)};
      std::erase_if(key, [lowest_retained](const auto& item) { return item.first < lowest_retained; });
    }
  }
  states_.push_back(std::move(state));
}

void Oracle::ForgetHeaderUpdates() {
  for (auto& [key, records] : states_.back()) {
    for (auto& [position, record] : records) record.live_header.reset();
  }
}

void Oracle::Rewind(size_t batches, Fixture* fixture) {
  states_.resize(batches + 1);
  for (auto& [key, records] : states_.back()) {
    const LoadedKey loaded = fixture->Load(key);
    ExpectedKey found;
    for (uint32_t i = 0; i < loaded.slots; ++i) {
      const SlotView& slot = loaded.slot[i];
      const std::vector<uint8_t> header(slot.header.begin(), slot.header.end());
      found[slot.position] = {slot.lowest_retained, header, {}, {}, header, records[slot.position].value};
    }
    records = std::move(found);
  }
}

bool Oracle::SameSlot(const SlotView& slot, uint64_t position, const ExpectedRecord& record, bool recovered,
                      std::string* why) {
  if (slot.position != position) {
    *why = "position " + std::to_string(slot.position) + ", not " + std::to_string(position);
    return false;
  }
  const bool raised = !record.decided.empty() && slot.lowest_retained == position;
  if (slot.lowest_retained != record.lowest_retained && !raised) {
    *why = "lowest retained position " + std::to_string(slot.lowest_retained) + ", not " +
           std::to_string(record.lowest_retained);
    return false;
  }
  const bool known = !recovered && record.live_header.has_value();
  bool same = Equal(known ? *record.live_header : record.header, slot);
  for (const auto& header : record.updated_headers) same |= !known && Equal(header, slot);
  if (!same) *why = "another header";
  return same;
}

bool Oracle::Same(Fixture* fixture, const std::string& key, const ExpectedKey& expected, bool recovered,
                  std::string* why) {
  const LoadedKey loaded = fixture->Load(key);
  const auto differs = [&](const std::string& what) {
    *why = key + ": " + what;
    return false;
  };
  if (loaded.corrupt) return differs("corrupt");
  uint64_t needed = 0;  // a decided record that merge has rewritten supersedes those below
  for (const auto& [position, record] : expected) needed = record.decided.empty() ? needed : position;
  // An opening knows no header updates. So it must find the record below, unless the rewrite was durable (D36).
  if (recovered && loaded.slots > 0) needed = std::min(needed, loaded.slot[loaded.slots - 1].lowest_retained);
  uint32_t i = 0;
  for (const auto& [position, record] : expected) {
    const bool here = i < loaded.slots && loaded.slot[i].position == position;
    if (!here && position < needed) continue;
    if (i == loaded.slots) return differs("position " + std::to_string(position) + " is not there");
    const SlotView& slot = loaded.slot[i++];
    std::string reason;
    if (!SameSlot(slot, position, record, recovered, &reason)) return differs(reason);
    std::string value;
    if (slot.value.present()) {
      const auto bytes = slot.value.bytes();
      if (AsText(bytes) != *record.value) return differs("another value in memory");
      continue;
    }
    if (fixture->ReadValue(key, position, &value) != StatusCode::kOk) return differs("cannot be read");
    if (value != *record.value) return differs("another value on disk");
  }
  if (i < loaded.slots) return differs("position " + std::to_string(loaded.slot[i].position) + " is there");
  return true;
}

std::optional<size_t> Oracle::Match(Fixture* fixture, size_t low, size_t high, const std::vector<std::string>& keys,
                                    bool recovered, std::string* why) const {
  for (size_t at = low; at <= high && at < states_.size(); ++at) {
    bool same = true;
    for (const std::string& key : keys) {
      const auto found = states_[at].find(key);
      std::string reason;
      same = Same(fixture, key, found == states_[at].end() ? ExpectedKey{} : found->second, recovered, &reason);
      if (same) continue;
      if (at == low) *why = reason;
      break;
    }
    if (same) return at;
  }
  return std::nullopt;
}

std::string Oracle::FindUnreported(Fixture* fixture, const std::vector<std::string>& keys, uint64_t* corrupt) const {
  for (const std::string& key : keys) {
    std::string why;
    if (Match(fixture, batches(), batches(), {key}, true, &why)) continue;
    // Damage in a summarized extent is found by the first read, and reported from then on (D16).
    const bool reported = fixture->Load(key).corrupt;
    *corrupt += reported ? 1 : 0;
    if (!reported && fixture->report.unknown_losses == 0) return why;
  }
  return "";
}

}  // namespace plogdb::test
