// Encodes and decodes the packed buffers. Numbers are copied with memcpy, because buffers from JavaScript may be
// unaligned.
#include "binding/batch_codec.h"

#include <cmath>
#include <cstring>
#include <string_view>

namespace plogdb::binding {
namespace {

using namespace layout;

template <typename T>
T Get(std::span<const uint8_t> from, size_t at) {
  T value;
  std::memcpy(&value, from.data() + at, sizeof(T));
  return value;
}

template <typename T>
void Put(std::span<uint8_t> to, size_t at, T value) {
  std::memcpy(to.data() + at, &value, sizeof(T));
}

void PutDouble(std::span<uint8_t> to, size_t at, uint64_t value) { Put<double>(to, at, static_cast<double>(value)); }

void PutSize(std::span<uint8_t> to, size_t at, size_t value) { Put<uint32_t>(to, at, static_cast<uint32_t>(value)); }

// Copies a value into the slab and returns where it starts.
size_t Place(std::span<const uint8_t> value, Slab* slab) {
  const size_t offset = slab->at;
  if (!value.empty()) std::memcpy(slab->bytes.data() + offset, value.data(), value.size());
  const size_t end = AlignUp(offset + value.size(), kSlabAlign);
  slab->at = end < slab->bytes.size() ? end : slab->bytes.size();
  return offset;
}

// The message holds the reason of a failure, or the damaged key.
bool HasText(const Completion& completion) {
  return completion.kind == CompletionKind::kFailed || completion.kind == CompletionKind::kDamaged ||
         completion.kind == CompletionKind::kBadBlock;
}

std::span<const uint8_t> ValueOf(const Completion& completion) {
  if (!HasText(completion)) return completion.value.bytes();
  const std::string& text = completion.message;
  return {reinterpret_cast<const uint8_t*>(text.data()), text.size()};
}

}  // namespace

bool ToSafeInteger(double value, uint64_t* out) {
  // The comparison is negated so that it also refuses NaN.
  if (!(value >= 0 && value <= double{kMaxSafeInteger}) || std::floor(value) != value) return false;
  *out = static_cast<uint64_t>(value);
  return true;
}

const char* DecodeRequest(std::span<const uint8_t> buffer, Request* out) {
  out->ops.clear();
  out->reads.clear();
  size_t at = 0;
  while (at < buffer.size()) {
    const std::span<const uint8_t> rest = buffer.subspan(at);
    if (rest.size() < kOpFixedBytes) return "an operation is truncated";
    const uint32_t kind = Get<uint32_t>(rest, kOpKind);
    const size_t key_bytes = Get<uint32_t>(rest, kOpKeyBytes);
    const size_t value_bytes = Get<uint32_t>(rest, kOpValueBytes);
    uint64_t position = 0;
    uint64_t lowest_retained = 0;
    if (!ToSafeInteger(Get<double>(rest, kOpPosition), &position))
      return "a position must be an integer from 0 to 2^53 - 1";
    if (!ToSafeInteger(Get<double>(rest, kOpFloor), &lowest_retained))
      return "a lowest retained position or a tag must be an integer from 0 to 2^53 - 1";
    if (key_bytes == 0 || key_bytes > kMaxKeyBytes) return "a key must have 1 to 65535 bytes";
    if (kind != kOpPut && value_bytes != 0) return "only a put can have a value";
    // Neither sum can overflow: both lengths are 32 bits.
    const size_t used = kOpFixedBytes + key_bytes + value_bytes;
    if (used > rest.size()) return "an operation exceeds its buffer";
    const std::span<const uint8_t> key = rest.subspan(kOpFixedBytes, key_bytes);
    const std::span<const uint8_t> header = rest.subspan(kOpHeader, kHeaderBytes);
    const std::span<const uint8_t> value = rest.subspan(kOpFixedBytes + key_bytes, value_bytes);
    switch (kind) {
      case kOpPut:
        if (lowest_retained > position || position - lowest_retained > 1)
          return "the lowest retained position of a put must be its position or one below";
        out->ops.push_back({OpKind::kPut, key, position, lowest_retained, header, value});
        break;
      case kOpMark:
        if (lowest_retained > position)
          return "the lowest retained position of a header update must not exceed its position";
        out->ops.push_back({OpKind::kUpdateHeader, key, position, lowest_retained, header, {}});
        break;
      case kOpDrop:
        out->ops.push_back({OpKind::kDrop, key, 0, 0, {}, {}});
        break;
      case kOpDropThrough:
        out->ops.push_back({OpKind::kDropThrough, key, position, 0, {}, {}});
        break;
      case kOpRead:
        out->reads.push_back({key, position, lowest_retained});
        break;
      default:
        return "the kind of an operation is unknown";
    }
    at += AlignUp(used, 8);
  }
  return nullptr;
}

const char* DecodeKeys(std::span<const uint8_t> buffer, size_t count, std::vector<std::span<const uint8_t>>* out) {
  out->clear();
  size_t at = 0;
  for (size_t i = 0; i < count; i++) {
    if (at > buffer.size() || buffer.size() - at < sizeof(uint32_t)) return "a key is truncated";
    const size_t bytes = Get<uint32_t>(buffer, at);
    at += sizeof(uint32_t);
    if (bytes == 0 || bytes > kMaxKeyBytes) return "a key must have 1 to 65535 bytes";
    if (bytes > buffer.size() - at) return "a key exceeds its buffer";
    out->push_back(buffer.subspan(at, bytes));
    at = AlignUp(at + bytes, sizeof(uint32_t));
  }
  return nullptr;
}

int32_t EncodeNewest(NewestValue newest) {
  // A value has at most a quarter of an extent, so 31 bits are enough.
  const auto bytes = static_cast<int32_t>(newest.bytes);
  switch (newest.state) {
    case NewestState::kAbsent:
      return kGetAbsent;
    case NewestState::kCorrupt:
      return kGetCorrupt;
    case NewestState::kOnDisk:
      return kGetOnDisk;
    case NewestState::kHere:
      return bytes;
    case NewestState::kBufferTooSmall:
      return kGetNoRoom - bytes;
  }
  return kGetCorrupt;
}

void EncodeLoaded(std::span<const LoadedKey> keys, std::span<uint8_t> result, const Slab& slab) {
  for (size_t k = 0; k < keys.size(); k++) {
    const LoadedKey& key = keys[k];
    const std::span<uint8_t> to = result.subspan(k * kLoadedBytes, kLoadedBytes);
    Put<uint32_t>(to, kLoadedSlots, key.slots);
    Put<uint16_t>(to, kLoadedFlags, key.corrupt ? kFlagCorrupt : 0);
    Put<uint16_t>(to, kLoadedBucket, key.bucket);
    for (size_t i = 0; i < key.slots; i++) {
      const SlotView& slot = key.slot[i];
      const std::span<uint8_t> at = to.subspan(kLoadedFirst + i * kLoadedSlotBytes, kLoadedSlotBytes);
      PutDouble(at, kSlotPosition, slot.position);
      PutDouble(at, kSlotFloor, slot.lowest_retained);
      PutDouble(at, kSlotLsn, slot.lsn);
      const bool in_slab = slot.copy != nullptr;
      PutSize(at, kSlotInSlab, in_slab ? 1 : 0);
      PutSize(at, kSlotOffset, in_slab ? static_cast<size_t>(slot.copy - slab.bytes.data()) : 0);
      PutSize(at, kSlotBytes, slot.value_bytes);
      std::memcpy(at.data() + kSlotHeader, slot.header.data(), kHeaderBytes);
    }
  }
}

size_t EncodeEvents(std::span<const Completion> completions, std::span<uint8_t> events, Slab* slab, size_t* needed) {
  const size_t capacity = (events.size() - kEventsFirst) / kEventBytes;
  size_t count = 0;
  *needed = 0;
  for (const Completion& completion : completions) {
    if (count == capacity) break;
    const std::span<const uint8_t> value = ValueOf(completion);
    if (value.size() > slab->bytes.size() - slab->at) {
      if (count == 0) *needed = AlignUp(value.size(), kSlabAlign);
      break;
    }
    const bool has_value = HasText(completion) || completion.value.present();
    const std::span<uint8_t> to = events.subspan(kEventsFirst + count * kEventBytes, kEventBytes);
    Put<uint32_t>(to, kEventKind, static_cast<uint32_t>(completion.kind));
    Put<uint32_t>(to, kEventStatus, static_cast<uint32_t>(completion.status));
    PutDouble(to, kEventTag, completion.token);
    PutSize(to, kEventOffset, has_value ? Place(value, slab) : 0);
    PutSize(to, kEventValueBytes, value.size());
    Put<uint32_t>(to, kEventHasValue, has_value ? 1 : 0);
    count++;
  }
  PutDouble(events, kEventsSlabEnd, slab->at);
  return count;
}

void EncodeStats(const StoreStats& stats, std::span<double, kStatCount> out) {
  for (size_t i = 0; i < kStatClasses; i++) out[i] = kStatistics[i].read(stats);
  for (size_t i = 0; i < stats.keys_by_class.size(); i++) {
    out[kStatClasses + i] = static_cast<double>(stats.keys_by_class[i]);
  }
}

void EncodeScanned(void* result, std::span<const uint8_t> key, uint64_t position, std::span<const uint8_t> header) {
  auto* out = static_cast<std::vector<uint8_t>*>(result);
  const size_t at = out->size();
  out->resize(at + AlignUp(kScanFixedBytes + key.size(), 8));
  const std::span<uint8_t> to = std::span<uint8_t>(*out).subspan(at);
  PutSize(to, kScanKeyBytes, key.size());
  PutDouble(to, kScanPosition, position);
  std::memcpy(to.data() + kScanHeader, header.data(), kHeaderBytes);
  std::memcpy(to.data() + kScanFixedBytes, key.data(), key.size());
}

}  // namespace plogdb::binding
