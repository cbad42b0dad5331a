// Splits a batch into units, each for one run of one volume (D6), and computes the space that they need (D12). The
// caller's thread copies all data and computes the checksums.
#include <algorithm>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "store/store_impl.h"

namespace plogdb {
namespace {

// Units with several keys are small, so that little space is wasted at the end of an extent.
uint64_t MaxSharedUnitBytes(const Geometry& geometry) { return geometry.extent_bytes / 8; }
// The limit for all operations of a batch on one key. It allows two of the largest values, plus a margin.
uint64_t MaxKeyUnitBytes(const Geometry& geometry) { return geometry.extent_bytes / 8 * 5; }

bool IsShortPut(const BatchOp& op) { return op.kind == OpKind::kPut && op.value.size() <= 1024; }

}  // namespace

uint64_t StoreImpl::MaxValueBytes(uint32_t volume) const {
  return std::min<uint64_t>(options_.max_value_bytes, volumes_[volume]->geometry.extent_bytes / 4);
}

Status StoreImpl::CheckOp(const BatchOp& op) const {
  const auto refuse = [](const char* why) { return Status(StatusCode::kInvalidArgument, why); };
  if (op.key.empty() || op.key.size() > kMaxKeyBytes) return refuse("a key has 1 to 65535 bytes");
  if (op.kind == OpKind::kDrop || op.kind == OpKind::kDropThrough) return Status::Ok();
  if (op.header.size() != kHeaderBytes) return refuse("a record header has 64 bytes");
  if (op.kind == OpKind::kUpdateHeader) return Status::Ok();
  if (op.kind != OpKind::kPut) return refuse("unknown operation");
  if (op.lowest_retained > op.position || op.position - op.lowest_retained > 1)
    return refuse("the lowest retained position is the position or one below it");
  return Status::Ok();
}

void StoreImpl::AddToUnit(const BatchOp& op, uint64_t hash, BatchUnit* unit) {
  const UnitOpKind kind = op.kind == OpKind::kPut            ? UnitOpKind::kPut
                          : op.kind == OpKind::kUpdateHeader ? UnitOpKind::kUpdateHeader
                                                             : UnitOpKind::kDrop;
  UnitOp* copy = unit->Add(kind, op.key, hash);
  if (kind != UnitOpKind::kDrop) std::copy(op.header.begin(), op.header.end(), copy->header.begin());
  switch (kind) {
    case UnitOpKind::kUpdateHeader:
      copy->position = op.position;
      copy->decided = op.lowest_retained == op.position;
      return;
    case UnitOpKind::kDrop:
      copy->record = RecordKind::kDrop;
      if (op.kind == OpKind::kDropThrough) copy->through = op.position;
      break;
    default:
      copy->position = op.position;
      copy->lowest_retained = op.lowest_retained;
      copy->value =
          IsShortPut(op) ? unit->short_values.CopyPart(op.value, &unit->short_bytes) : ValueRef::Copy(op.value);
      break;
  }
  copy->payload_crc = PayloadCrc(op.key, copy->value.bytes());
  unit->size.AddRecord(op.key.size(), copy->value.size());
}

// For a batch that is too large for one unit: groups the operations by key, and puts as many keys into a unit as fit.
StatusCode StoreImpl::GroupByKey(std::span<const BatchOp> ops, uint32_t volume, Split* split) const {
  const Geometry& geometry = volumes_[volume]->geometry;
  std::vector<std::vector<size_t>> groups;
  std::unordered_map<std::string_view, size_t> group_of;
  for (size_t i = 0; i < ops.size(); ++i) {
    if (VolumeOfKey(split->hashes[i], volumes_.size()) != volume) continue;
    const auto [found, added] = group_of.try_emplace(AsText(ops[i].key), groups.size());
    if (added) groups.emplace_back();
    groups[found->second].push_back(i);
  }
  std::vector<BatchUnit>& units = split->units[volume];
  units.clear();
  for (const std::vector<size_t>& group : groups) {
    RunSize size;
    for (const size_t i : group) {
      if (ops[i].kind != OpKind::kUpdateHeader) size.AddRecord(ops[i].key.size(), ops[i].value.size());
    }
    if (size.stream + size.summary > MaxKeyUnitBytes(geometry) || size.directory > MaxSharedUnitBytes(geometry))
      return StatusCode::kTooLarge;
    if (units.empty() || units.back().size.stream + size.stream > MaxSharedUnitBytes(geometry)) units.emplace_back();
    for (const size_t i : group) AddToUnit(ops[i], split->hashes[i], &units.back());
  }
  return StatusCode::kOk;
}

StatusCode StoreImpl::SplitBatch(std::span<const BatchOp> ops, Split* split) const {
  split->units.resize(volumes_.size());
  split->need.resize(volumes_.size());
  std::vector<uint64_t> bytes(volumes_.size(), 0);
  std::vector<size_t> short_bytes(volumes_.size(), 0);
  uint64_t total = 0;
  SpaceClass space_class = SpaceClass::kDeletions;
  split->hashes.reserve(ops.size());
  for (const BatchOp& op : ops) {
    split->hashes.push_back(KeyHash(op.key));
    const uint32_t volume = VolumeOfKey(split->hashes.back(), volumes_.size());
    if (op.kind == OpKind::kPut) {
      if (op.value.size() > MaxValueBytes(volume)) return StatusCode::kTooLarge;
      split->large |= op.value.size() >= options_.large_value_bytes;
      const bool small = op.value.size() <= kSmallValueBytes;
      space_class = std::min(space_class, small ? SpaceClass::kSmall : SpaceClass::kOrdinary);
    }
    const uint64_t record = RecordBound(op.key.size(), op.value.size());
    bytes[volume] += record;
    if (IsShortPut(op)) short_bytes[volume] += ValueRef::PartBytes(op.value.size());
    total += record;
  }
  if (total > kMaxBatchBytes) return StatusCode::kTooLarge;
  for (size_t i = 0; i < ops.size(); ++i) {
    const uint32_t volume = VolumeOfKey(split->hashes[i], volumes_.size());
    if (bytes[volume] > MaxSharedUnitBytes(volumes_[volume]->geometry)) continue;
    if (split->units[volume].empty()) {
      BatchUnit& unit = split->units[volume].emplace_back();
      unit.ops.reserve(ops.size());
      unit.keys.reserve(ops.size() * std::min<size_t>(ops[i].key.size(), 64));
      if (short_bytes[volume] > 0) unit.short_values = ValueRef::Allocate(short_bytes[volume]);
    }
    AddToUnit(ops[i], split->hashes[i], &split->units[volume].back());
  }
  for (uint32_t volume = 0; volume < volumes_.size(); ++volume) {
    if (bytes[volume] <= MaxSharedUnitBytes(volumes_[volume]->geometry)) continue;
    const StatusCode code = GroupByKey(ops, volume, split);
    if (code != StatusCode::kOk) return code;
  }
  for (uint32_t volume = 0; volume < volumes_.size(); ++volume) {
    split->need[volume] = {.units = 0, .space_class = space_class};
    for (BatchUnit& unit : split->units[volume]) {
      if (!unit.writes()) continue;
      unit.need = unit.Need(space_class);
      split->need[volume].Add(unit.need);
    }
  }
  return StatusCode::kOk;
}

// Reserves space on all volumes or on none.
bool StoreImpl::ReserveAll(Split* split) {
  for (size_t volume = 0; volume < volumes_.size(); ++volume) {
    if (split->need[volume].units == 0 || volumes_[volume]->extents->Reserve(split->need[volume])) continue;
    for (size_t undo = 0; undo < volume; ++undo) {
      if (split->need[undo].units > 0) volumes_[undo]->extents->Unreserve(split->need[undo]);
    }
    return false;
  }
  return true;
}

}  // namespace plogdb
