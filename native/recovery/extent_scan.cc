// Runs fill an extent from its first data block on, without gaps, with growing block ids of one generation (D3). So a
// gap before a complete run held a durable run. After the last complete run, only a reference from elsewhere or a
// block of a later run can show that a run was durable.
#include "recovery/extent_scan.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <unordered_map>
#include <utility>

#include "base/assert.h"
#include "base/mutant.h"

namespace plogdb {

std::vector<BlockRange> Without(std::span<const BlockRange> ranges, std::vector<BlockRange> removed) {
  std::ranges::sort(removed, {}, &BlockRange::from);
  std::vector<BlockRange> rest;
  for (BlockRange range : ranges) {
    for (const BlockRange& part : removed) {
      if (part.from >= range.to) break;
      if (part.from > range.from) rest.push_back({range.from, part.from});
      range.from = std::max(range.from, part.to);
    }
    if (range.from < range.to) rest.push_back(range);
  }
  return rest;
}

ExtentScan::ExtentScan(const ExtentPlace& place, std::span<const uint8_t> bytes, uint64_t least_generation)
    : volume_(place.volume),
      first_block_(place.first_block()),
      bytes_(bytes),
      generation_(least_generation),
      end_(first_block_) {
  const uint32_t blocks = static_cast<uint32_t>(bytes.size() / kBlockBytes);
  headers_.resize(blocks);
  for (uint32_t i = 0; i < blocks; ++i) {
    const auto block = bytes.subspan(size_t{i} * kBlockBytes, kBlockBytes);
    headers_[i] = ReadBlockHeader(block, volume_, first_block_ + i);
    if (!headers_[i]) continue;
    generation_ = std::max(generation_, headers_[i]->generation);
    max_id_ = std::max(max_id_, headers_[i]->block_id);
  }
  FindRuns();
  if (!before_) AddReferenceAt(first_block_);
}

// Ignores leftovers of earlier generations (D2).
bool ExtentScan::Valid(uint32_t block) const {
  const size_t at = block - first_block_;
  if (at >= headers_.size() || !headers_[at]) return false;
  return headers_[at]->generation == generation_ || MutantOn(Mutant::kBlockIdNotChecked);
}

bool ExtentScan::Follows(uint32_t block, const BlockHeader& first, uint32_t index) const {
  if (!Valid(block)) return false;
  if (MutantOn(Mutant::kBlockIdNotChecked)) return true;
  const BlockHeader& header = HeaderOf(block);
  return header.block_id == first.block_id + index && header.index == index && header.follow == first.follow - index;
}

void ExtentScan::GatherStream(uint32_t block, uint32_t blocks) {
  gathered_.Reserve(std::bit_ceil(size_t{blocks} * kPayloadBytes));
  size_t used = 0;
  for (uint32_t i = 0; i < blocks; ++i) {
    const size_t at = size_t{block + i - first_block_} * kBlockBytes;
    const size_t count = HeaderOf(block + i).payload_bytes;
    std::memcpy(gathered_.data() + used, bytes_.data() + at + sizeof(BlockHeader), count);
    used += count;
  }
  stream_ = gathered_.first(used);
}

// Joins only the payloads with head and directory, because runs can be long.
std::optional<RunView> ExtentScan::GatherHead(uint32_t block, uint32_t blocks) {
  GatherStream(block, 1);
  RunHead head;
  if (stream_.size() < sizeof(head)) return std::nullopt;
  std::memcpy(&head, stream_.data(), sizeof(head));
  const uint64_t wanted = RunHeadBytes(volume_.count, (head.flags & kNothingNew) != 0) + head.directory_bytes;
  if (wanted > stream_.size()) GatherStream(block, std::min(blocks, BlocksForStream(wanted)));
  return ParseRunHead(stream_, volume_.count);
}

void ExtentScan::FindRuns() {
  const uint32_t stop = first_block_ + static_cast<uint32_t>(headers_.size());
  uint64_t last_id = 0;
  for (uint32_t block = first_block_; block < stop;) {
    const bool starts =
        Valid(block) && (HeaderOf(block).flags & kFirstOfRun) != 0 && HeaderOf(block).block_id > last_id;
    if (!starts || !TakeRun(block)) {
      ++block;
      continue;
    }
    last_id = runs_.back().reference.first_id;
    block = end_ = runs_.back().reference.end();
  }
}

// Takes the run only if it is complete (D3).
bool ExtentScan::TakeRun(uint32_t block) {
  const BlockHeader first = HeaderOf(block);
  uint32_t blocks = first.follow + 1;
  if (blocks > headers_.size()) return false;
  for (uint32_t i = 0; i < blocks; ++i) {
    if (Follows(block + i, first, i)) continue;
    if (!MutantOn(Mutant::kIncompleteRunAccepted) || i == 0) return false;
    blocks = i;
  }
  const auto view = GatherHead(block, blocks);
  if (!view) return false;
  uint64_t stream_bytes = 0;
  for (uint32_t i = 0; i < blocks; ++i) stream_bytes += HeaderOf(block + i).payload_bytes;
  const bool exact = view->head.stream_bytes == stream_bytes;
  if (!exact && !MutantOn(Mutant::kIncompleteRunAccepted) && !MutantOn(Mutant::kBlockIdNotChecked)) return false;
  FoundRun run;
  run.reference = {first.block_id, block, static_cast<uint16_t>(blocks),
                   static_cast<uint16_t>(view->head.record_count > 0 ? 1 : 0)};
  run.kind = static_cast<RunKind>(view->head.kind);
  run.next_extent = view->head.next_extent;
  run.watermark = view->head.watermark;
  run.lsns_follow = view->lsns_follow;
  run.newest_runs = view->newest_runs;
  runs_.push_back(std::move(run));
  AddReferenced(*view);
  return true;
}

void ExtentScan::AddReferenced(const RunView& view) {
  ReferencedRun referenced;
  referenced.volume = volume_.number;
  referenced.run = view.newest_runs[volume_.number];
  if (referenced.run.first_id == 0) return;
  referenced.directory_known = (view.head.flags & kDirectoryComplete) != 0;
  referenced.directory_entries = view.head.directory_entries;
  referenced.directory.assign(view.directory.begin(), view.directory.end());
  if (referenced.run.first_id < generation_) {
    if (!before_) before_ = std::move(referenced);
    return;
  }
  // References to complete runs add nothing; keep those that point into a gap.
  const bool whole = runs_.size() >= 2 && runs_[runs_.size() - 2].reference.first_id == referenced.run.first_id;
  if (!whole) referenced_.push_back(std::move(referenced));
}

uint32_t ExtentScan::written_end() const {
  const uint64_t last_id = runs_.empty() ? 0 : runs_.back().reference.first_id;
  for (uint32_t block = first_block_ + static_cast<uint32_t>(headers_.size()); block > end_; --block) {
    if (Valid(block - 1) && HeaderOf(block - 1).block_id > last_id) return block;
  }
  return end_;
}

std::optional<RunReference> ExtentScan::ProvenTail() const {
  const uint64_t last_id = runs_.empty() ? generation_ : runs_.back().reference.first_id;
  std::optional<RunReference> proven;
  for (uint32_t block = end_; block < first_block_ + headers_.size(); ++block) {
    if (!Valid(block)) continue;
    const BlockHeader& header = HeaderOf(block);
    const uint64_t first_id = header.block_id - header.index;
    if (first_id > last_id && header.index < block - end_ && (!proven || first_id > proven->first_id)) {
      proven = {first_id - 1, block - header.index - 1, 1, 1};
    }
  }
  return proven;
}

// A stretch is a part of one run without gaps.
uint32_t ExtentScan::EndOfStretch(uint32_t block, uint32_t stop) const {
  const BlockHeader first = HeaderOf(block);
  uint32_t end = block + 1;
  while (end < stop && Valid(end) && HeaderOf(end).block_id == first.block_id + (end - block) &&
         HeaderOf(end).index == first.index + (end - block)) {
    ++end;
  }
  return end;
}

// Takes reference and directory from the head of the run that begins at `block`, even if that run is incomplete.
void ExtentScan::AddReferenceAt(uint32_t block) {
  if (!Valid(block) || HeaderOf(block).index != 0) return;
  if (const auto view = GatherHead(block, EndOfStretch(block, UINT32_MAX) - block)) AddReferenced(*view);
}

// Every record whose head and key are in the stretch can be identified.
void ExtentScan::SalvageStretch(uint32_t block, uint32_t end, Salvaged* salvaged) {
  GatherStream(block, end - block);
  const BlockHeader first = HeaderOf(block);
  uint64_t at = stream_.size();
  for (uint32_t i = end; i-- > block;) {
    const uint16_t offset = HeaderOf(i).first_record;
    if (offset != kNoRecord) at = uint64_t{i - block} * kPayloadBytes + offset;
  }
  uint32_t records = 0;
  while (auto parsed = ParseRecord(stream_, at)) {
    parsed->place = PlaceOf(block, at);
    salvaged->records.push_back({*parsed, std::string(parsed->key)});
    ++records;
    at = parsed->end();
  }
  salvaged->blocks.push_back({block, at < stream_.size() ? PlaceOf(block, at).block : end});
  if (first.index != 0) return;
  const auto view = ParseRunHead(stream_, volume_.count);
  if (!view) return;
  AddReferenced(*view);
  if (view->head.record_count == records) salvaged->runs.push_back({block, block + first.follow + 1});
}

ExtentScan::Salvaged ExtentScan::Salvage(const Area& area) {
  Salvaged salvaged;
  uint64_t above_id = area.above_id;
  for (uint32_t block = area.start; block < area.end;) {
    if (!Valid(block) || HeaderOf(block).block_id <= above_id) {
      ++block;
      continue;
    }
    above_id = HeaderOf(block).block_id;
    const uint32_t end = EndOfStretch(block, area.end);
    SalvageStretch(block, end, &salvaged);
    block = end;
  }
  return salvaged;
}

void ExtentScan::Explain(const Area& area, std::span<const ReferencedRun> elsewhere, Damage* damage) {
  auto [saved, explained, read] = Salvage(area);
  std::vector<const ReferencedRun*> all_referenced;
  for (const ReferencedRun& referenced : referenced_) all_referenced.push_back(&referenced);
  for (const ReferencedRun& referenced : elsewhere) all_referenced.push_back(&referenced);
  std::unordered_map<uint64_t, bool> salvaged_lsns;
  for (const SalvagedRecord& record : saved) salvaged_lsns[record.record.lsn] = true;
  for (const ReferencedRun* referenced : all_referenced) {
    const RunReference& reference = referenced->run;
    if (reference.block < area.start || reference.end() > area.end) continue;
    if (reference.records == 0) explained.push_back({reference.block, reference.end()});
    if (reference.records == 0 || !referenced->directory_known) continue;
    const auto entries = ParseDirectory(referenced->directory, referenced->directory_entries);
    if (!entries) continue;
    explained.push_back({reference.block, reference.end()});
    for (const Record& entry : *entries) {
      if (!salvaged_lsns.try_emplace(entry.lsn, true).second) continue;
      SalvagedRecord lost{entry, std::string(entry.key)};
      lost.record.corrupt = true;
      lost.record.place = {reference.block, 0};
      saved.push_back(std::move(lost));
    }
  }
  const BlockRange whole[] = {{area.start, area.end}};
  const std::vector<BlockRange> unknown = Without(whole, std::move(explained));
  for (const BlockRange& range : unknown) damage->unknown.push_back(range);
  for (const BlockRange& range : Without(unknown, std::move(read))) damage->unread.push_back(range);
  ++damage->places;
  for (SalvagedRecord& record : saved) damage->salvaged.push_back(std::move(record));
}

Damage ExtentScan::FindDamage(std::span<const ReferencedRun> elsewhere) {
  Damage damage;
  if (MutantOn(Mutant::kReferencesIgnored)) return damage;
  if (!elsewhere.empty()) {
    Area tail{end_, end_, runs_.empty() ? 0 : runs_.back().reference.first_id};
    for (const ReferencedRun& referenced : elsewhere) tail.end = std::max(tail.end, referenced.run.end());
    if (Valid(tail.end) && HeaderOf(tail.end).block_id > tail.above_id) AddReferenceAt(tail.end);
    if (tail.end > tail.start) Explain(tail, elsewhere, &damage);
    return damage;
  }
  uint32_t cursor = first_block_;
  uint64_t above_id = 0;
  for (size_t i = 0; i < runs_.size(); ++i) {
    const RunReference reference = runs_[i].reference;
    if (reference.block > cursor) Explain({cursor, reference.block, above_id}, {}, &damage);
    cursor = reference.end();
    above_id = reference.first_id;
  }
  return damage;
}

}  // namespace plogdb
