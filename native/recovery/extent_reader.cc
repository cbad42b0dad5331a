// A summary that proves invalid leads to a scan, even after some of its records were applied. The scan applies them
// again, which changes nothing.
#include "recovery/extent_reader.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "base/assert.h"
#include "base/in_parallel.h"
#include "base/mutant.h"
#include "format/run_builder.h"

namespace plogdb {
namespace {

constexpr uint64_t kProbeBytes = 64 << 10;  // an extent that begins with this many zero bytes was never written
constexpr uint64_t kScanChunkBytes = uint64_t{1} << 20;
constexpr int kMostTailReads = 4;                   // until two reads agree
constexpr uint32_t kMaxSealedSummaries = 4;         // missing summaries that one opening rebuilds
constexpr size_t kBoundaryBytes = 3 * kBlockBytes;  // a trailer, the next extent's head, and its first block

void TakeFirstBlock(const ExtentPlace& place, std::span<const uint8_t> block, ExtentEnds* ends) {
  ends->first = ReadBlockHeader(block, place.volume, place.first_block());
  if (ends->first && ends->first->index == 0 && ends->first->payload_bytes >= sizeof(RunHead))
    std::memcpy(&ends->watermark, &block[sizeof(BlockHeader) + offsetof(RunHead, watermark)], sizeof(ends->watermark));
}

}  // namespace

GenerationTable::GenerationTable(const std::vector<VolumeParts>& volumes) {
  for (const VolumeParts& volume : volumes) generations_.emplace_back(volume.geometry.extents());
}

RecordSink::RecordSink(KeyIndex* index, const std::vector<VolumeParts>* volumes, const GenerationTable* generations)
    : index_(index),
      volumes_(volumes),
      live_(volumes->size()),
      loader_(index, this),
      swept_lsns_(volumes->size()),
      highest_left_out_(volumes->size()) {
  for (uint32_t i = 0; i < live_.size(); ++i) {
    const Geometry& geometry = (*volumes)[i].geometry;
    live_[i].resize(geometry.extents());
    orders_.emplace_back(generations, i, &geometry);
  }
}

RecordTally& RecordSink::CountOf(uint32_t volume, RecordPlace place) {
  if (volume == last_volume_ && place.block - last_first_block_ < last_blocks_) return *last_live_;
  const Geometry& geometry = (*volumes_)[volume].geometry;
  const uint32_t extent = geometry.extent_of(place.block);
  last_live_ = &live_[volume][extent];
  last_volume_ = volume;
  last_blocks_ = geometry.extent_blocks();
  last_first_block_ = extent * last_blocks_;
  return *last_live_;
}

void RecordSink::Apply(const Record& record) {
  max_lsn_ = std::max(max_lsn_, record.lsn);
  const uint64_t hash = KeyHash(AsBytes(record.key));
  const uint32_t volume = VolumeOfKey(hash, volumes_->size());
  if (record.kind == RecordKind::kDrop && !record.corrupt && record.lsn != 0 && record.lsn <= swept_lsns_[volume]) {
    highest_left_out_[volume] = std::max(highest_left_out_[volume], record.lsn);
    return;
  }
  CountOf(volume, record.place) += TallyOf(record);
  loader_.Add(record, hash);
}

void RecordSink::OnDead(uint64_t hash, const DeadRecords& dead) {
  const uint32_t volume = VolumeOfKey(hash, volumes_->size());
  for (uint32_t i = 0; i < dead.count; ++i) CountOf(volume, dead.record[i].place) -= dead.record[i].tally;
}

void RecordSink::DropTombstone(std::string_view key, uint64_t lsn) {
  const uint64_t hash = KeyHash(AsBytes(key));
  DeadRecords dead;
  if (index_->EraseTombstone(AsBytes(key), hash, lsn, &dead)) OnDead(hash, dead);
}

void RecordSink::Add(const RecordSink& other) {
  PLOGDB_ASSERT(other.loader_.empty(), "D17");
  max_lsn_ = std::max(max_lsn_, other.max_lsn_);
  for (size_t volume = 0; volume < live_.size(); ++volume) {
    highest_left_out_[volume] = std::max(highest_left_out_[volume], other.highest_left_out_[volume]);
    for (size_t extent = 0; extent < live_[volume].size(); ++extent) {
      live_[volume][extent] += other.live_[volume][extent];
    }
  }
}

ExtentPlace ExtentReader::PlaceOf(uint32_t volume, uint32_t extent) const {
  return {(*context_->volumes)[volume], extent};
}

bool ExtentReader::ReadBlocks(uint32_t volume, uint32_t block, std::span<uint8_t> out) {
  return (*context_->volumes)[volume].device->Read(uint64_t{block} * kBlockBytes, out).ok();
}

// Reads to the end, or to the first chunk of zeros. Unreadable blocks are filled with bytes that fail every checksum.
std::span<uint8_t> ExtentReader::ReadExtent(uint32_t volume, uint32_t extent, bool whole) {
  const Geometry& geometry = (*context_->volumes)[volume].geometry;
  const uint64_t size = geometry.extent_bytes - kBlockBytes;
  const uint32_t first_block = geometry.first_data_block(extent);
  buffer_.Reserve(size);
  const auto bytes = buffer_.first(size);
  uint64_t got = 0;
  if (whole) {
    // Parallel reads use the full speed of the disk for a single large extent.
    InParallel(context_->reads_at_once, (size + kScanChunkBytes - 1) / kScanChunkBytes, [&](uint32_t, size_t chunk) {
      const uint64_t at = chunk * kScanChunkBytes;
      const auto part = bytes.subspan(at, std::min(kScanChunkBytes, size - at));
      ReadAround(volume, first_block + static_cast<uint32_t>(at / kBlockBytes), part);
    });
    got = size;
  }
  for (bool zero = false; got < size && !zero;) {
    const auto part = bytes.subspan(got, std::min(got == 0 ? kProbeBytes : kScanChunkBytes, size - got));
    ReadAround(volume, first_block + static_cast<uint32_t>(got / kBlockBytes), part);
    zero = IsZero(part);
    got += part.size();
  }
  NoteUnreadable(volume, {first_block, first_block + got / kBlockBytes});
  return bytes.first(got);
}

// Recovery needs every readable block, however long the others take.
void ExtentReader::ReadAround(uint32_t volume, uint32_t block, std::span<uint8_t> out) const {
  TrackedDevice* const device = (*context_->volumes)[volume].device;
  for (size_t done = 0; done < out.size();) {
    done += device->ReadAround(uint64_t{block} * kBlockBytes + done, out.subspan(done)).bytes;
  }
}

void ExtentReader::NoteUnreadable(uint32_t volume, BlockSpan read) {
  unreadable_ = {0, 0};
  while (const auto bad = (*context_->volumes)[volume].device->FirstBad(read)) {
    if (unreadable_.to == 0) unreadable_.from = static_cast<uint32_t>(bad->from);
    unreadable_.to = static_cast<uint32_t>(bad->to);
    context_->unreadable.store(true, std::memory_order_relaxed);
    read.from = bad->to;
  }
}

void ExtentReader::ReadFirst(uint32_t volume, uint32_t extent, ExtentEnds* ends) {
  const ExtentPlace place = PlaceOf(volume, extent);
  buffer_.Reserve(kBlockBytes);
  const auto block = buffer_.first(kBlockBytes);
  if (ReadBlocks(volume, place.first_block(), block)) TakeFirstBlock(place, block, ends);
}

void ExtentReader::ReadLast(uint32_t volume, uint32_t extent, ExtentEnds* ends, ExtentEnds* next) {
  const ExtentPlace place = PlaceOf(volume, extent);
  buffer_.Reserve(kBoundaryBytes);
  const auto blocks = buffer_.first(kBoundaryBytes);
  const auto last = blocks.first(kBlockBytes);
  const bool has_both = next != nullptr && ReadBlocks(volume, place.end_block() - 1, blocks);
  if (has_both || ReadBlocks(volume, place.end_block() - 1, last)) ends->summary = ReadSummaryTrailer(place, last);
  if (has_both) TakeFirstBlock(PlaceOf(volume, extent + 1), blocks.last(kBlockBytes), next);
  if (!has_both && next != nullptr) ReadFirst(volume, extent + 1, next);
}

ExtentFinding ExtentReader::Read(uint32_t volume, uint32_t extent, const ExtentEnds& ends, bool whole) {
  if (ends.summary && !context_->force_scan) {
    ExtentFinding found;
    const bool accepted = ends.has_own_summary() || MutantOn(Mutant::kSummaryNotChecked);
    if (accepted && ApplySummary(PlaceOf(volume, extent), *ends.summary, &found)) return found;
  }
  // A summary proves that the extent was written, even if its first blocks are zeros.
  return Scan(volume, extent, whole || ends.summary.has_value(), ends.first ? ends.first->generation : 0);
}

bool ExtentReader::ApplySummary(const ExtentPlace& place, const SummaryView& view, ExtentFinding* found) {
  const size_t bytes = size_t{view.blocks} * kBlockBytes;
  buffer_.Reserve(bytes);
  const auto blocks = buffer_.first(bytes);
  if (bytes > 0 && !ReadBlocks(place.volume.number, view.first_block, blocks)) return false;
  const auto stream = JoinSummary(place, view, blocks);
  if (!stream) return false;
  context_->generations->Set(place.volume.number, place.extent, view.generation);
  SummaryEntries entries(place, view, *stream);
  Record record;
  while (entries.Next(&record)) {
    sink_->Apply(record);
    found->fill.Add(record);
  }
  if (!entries.complete()) return false;
  found->generation = view.generation;
  found->summarized = true;
  found->read_end = place.end_block();
  found->end = view.trailer.seal.end();
  found->fill.run_blocks = found->end - place.first_block();
  found->fill.summary_bytes = view.trailer.stream_bytes;
  found->touched = true;
  found->history = view.history;
  found->max_id = view.trailer.seal.first_id + view.trailer.seal.blocks - 1;
  found->max_lsn = view.trailer.max_lsn;
  if (view.trailer.before.first_id != 0) {
    found->before = ReferencedRun{place.volume.number, view.trailer.before, kNoExtent, false, 0, {}};
  }
  return true;
}

void ExtentReader::TakeRecords(const ExtentPlace& place, ExtentScan* scan, ExtentFinding* found) {
  SummaryBuilder* summary = found->summary.get();
  const RunReference newest = found->history.newest.reference;
  const bool several = context_->volumes->size() > 1;
  scan->ForEachRecord([&](const ParsedRecord& record) {
    sink_->Apply(record);
    if (several && record.lsn > found->history.watermark) found->lsns.push_back(record.lsn);
    if (record.corrupt && summary != nullptr) summary->GiveUp();
    if (summary != nullptr) summary->AddRecord(record);
    if (newest.first_id == 0 || record.place.block < newest.block) return;
    AppendDirectoryEntry(record, &found->directory);
    ++found->directory_entries;
  });
  if (summary != nullptr) found->fill = summary->fill();
  const bool fits = summary != nullptr && found->end + summary->blocks() <= place.end_block();
  if (!fits || !summary->usable()) found->summary.reset();
}

// Reads the blocks after the last complete run again, and returns whether they differ. Without this check, a block that
// was read wrong would look like the end of the data, and the next run would overwrite it.
bool ExtentReader::TailChanged(const ExtentPlace& place, const ExtentScan& scan, std::span<uint8_t> bytes) {
  const uint64_t from = uint64_t{scan.end() - place.first_block()} * kBlockBytes;
  const uint64_t until = uint64_t{scan.written_end() - place.first_block()} * kBlockBytes + kProbeBytes;
  const auto tail = bytes.subspan(from, std::min<uint64_t>(until, bytes.size()) - from);
  if (tail.empty()) return false;
  again_.Reserve(tail.size());
  const auto again = again_.first(tail.size());
  if (!ReadBlocks(place.volume.number, scan.end(), again)) return false;
  if (std::memcmp(tail.data(), again.data(), tail.size()) == 0) return false;
  std::memcpy(tail.data(), again.data(), tail.size());
  return true;
}

ExtentFinding ExtentReader::Scan(uint32_t volume, uint32_t extent, bool whole, uint64_t least_generation) {
  const ExtentPlace place = PlaceOf(volume, extent);
  std::span<uint8_t> bytes = ReadExtent(volume, extent, whole);
  // If ReadFirst found a valid first block, this read must find it too. Otherwise the extent would look empty or like
  // an older generation, so the read is repeated.
  const auto begins = [&] {
    const auto first = ReadBlockHeader(bytes.first(kBlockBytes), place.volume, place.first_block());
    return first && first->generation >= least_generation;
  };
  for (int i = 0; least_generation != 0 && i < kMostTailReads && !begins(); ++i)
    bytes = ReadExtent(volume, extent, whole);
  ExtentFinding found;
  found.whole = whole;
  found.read_end = place.first_block() + static_cast<uint32_t>(bytes.size() / kBlockBytes);
  found.end = place.first_block();
  found.touched = !IsZero(bytes);
  if (!found.touched) return found;
  found.unreadable = unreadable_;
  std::optional<ExtentScan> scanned(std::in_place, place, bytes);
  for (int i = 0; whole && i < kMostTailReads && TailChanged(place, *scanned, bytes); ++i)
    scanned.emplace(place, bytes);
  ExtentScan& scan = *scanned;
  found.generation = scan.generation();
  context_->generations->Set(volume, extent, found.generation);
  found.end = scan.end();
  found.unfinished = scan.written_end() > scan.end();
  found.max_id = scan.max_id();
  found.before = scan.before();
  found.proven = scan.ProvenTail();
  Damage damage = scan.FindDamage({});
  found.damaged = damage.places > 0;
  found.unknown = std::move(damage.unknown);
  found.unread = std::move(damage.unread);
  found.salvaged = std::move(damage.salvaged);
  for (const FoundRun& run : scan.runs()) found.history.Add(run);
  const bool sealed = !scan.runs().empty() && found.history.newest.kind == RunKind::kSeal;
  // Unreadable blocks after the last complete run can hide a durable run that no reference names. That is impossible
  // only if the last complete run is a seal run.
  if (unreadable_.to > found.end && !sealed) {
    found.tail_unreadable = true;
    found.Lose({found.end, unreadable_.to});
  }
  const bool is_whole = !found.damaged && !scan.runs().empty();
  if (is_whole) {
    found.summary = std::make_unique<SummaryBuilder>(place, found.generation);
    for (const FoundRun& run : scan.runs()) found.summary->AddRun(run);
  }
  TakeRecords(place, &scan, &found);
  // A summary beyond the limit has only served to count what the extent holds.
  if (is_whole && sealed && context_->sealed_summaries.fetch_add(1, std::memory_order_relaxed) >= kMaxSealedSummaries) {
    found.summary.reset();
  }
  return found;
}

Damage ExtentReader::ScanTail(uint32_t volume, uint32_t extent, uint64_t min_generation,
                              std::span<const ReferencedRun> tail) {
  const ExtentPlace place = PlaceOf(volume, extent);
  const auto bytes = ReadExtent(volume, extent, true);
  ExtentScan scan(place, bytes, min_generation);
  return scan.FindDamage(tail);
}

void ExtentReader::ForEachEcho(uint32_t volume, uint32_t extent, uint64_t generation,
                               const std::function<void(const Echo&)>& visit) {
  const ExtentPlace place = PlaceOf(volume, extent);
  const std::span<const uint8_t> bytes = ReadExtent(volume, extent, true);
  uint64_t last_id = 0;
  for (uint32_t i = 0; i < bytes.size() / kBlockBytes; ++i) {
    const auto block = bytes.subspan(size_t{i} * kBlockBytes, kBlockBytes);
    const auto header = ReadBlockHeader(block, place.volume, place.first_block() + i);
    // A block with a lower id than one before it is a leftover of an unfinished write.
    if (!header || header->generation != generation || header->block_id <= last_id) continue;
    last_id = header->block_id;
    auto padding = block.subspan(sizeof(BlockHeader) + header->payload_bytes);
    while (const auto echo = TakeEcho(&padding)) visit(*echo);
  }
}

}  // namespace plogdb
