// Damaged records and extents have incomplete figures, so no difference here may become negative.
#include "space/extent_use.h"

#include <algorithm>

namespace plogdb {
namespace {

// The usual entries, without key and caller's header.
constexpr uint64_t kUsualDirectoryEntryBytes = 8;
constexpr uint64_t kUsualSummaryEntryBytes = 11;
// A run of merge ends with half a block of padding on average, and mostly has 128 KiB or more.
constexpr uint64_t kCopiesPerPadding = 64;
constexpr uint64_t kLeastPaddingBytes = 2 * kPayloadBytes;
// An extent ends when the worst case of the next copies does not fit: that of a record, of some KiB of smaller ones
// before it, and of the summary's trailer.
constexpr uint64_t kTailBesideRecordBytes = 4 * kPayloadBytes;

uint64_t Without(uint64_t bytes, uint64_t less) { return bytes - std::min(bytes, less); }

}  // namespace

uint64_t SpaceRule::ExpectedListing(const RecordTally& records) const {
  const uint64_t directory = records.key_bytes + records.count * kUsualDirectoryEntryBytes;
  const uint64_t headers = Without(records.head_bytes, records.count * sizeof(RecordHead));
  const uint64_t summary = records.key_bytes + headers + records.count * kUsualSummaryEntryBytes;
  return directory + summary + (echoes_ ? 2 * directory : 0);
}

uint64_t SpaceRule::Footprint(const RecordTally& records, double listing_scale) const {
  return records.bytes() + static_cast<uint64_t>(listing_scale * static_cast<double>(ExpectedListing(records)) + 0.5);
}

double SpaceRule::ScaleOf(const RecordTally& records, uint64_t footprint) const {
  if (records.count == 0) return 1;
  return static_cast<double>(Without(footprint, records.bytes())) / static_cast<double>(ExpectedListing(records));
}

ExtentLayout SpaceRule::LayoutOf(const ExtentFill& fill) const {
  const uint64_t runs = uint64_t{fill.run_blocks} * kPayloadBytes;
  const uint64_t streams = fill.records.bytes() + fill.directory_bytes;
  const uint64_t echoes = echoes_ ? std::min(fill.echo_bytes(), Without(runs, streams)) : 0;
  const uint64_t written = streams + echoes + fill.summary_bytes;
  const uint64_t padding = Without(runs, streams + echoes);
  const uint64_t tail = Without(extent_bytes_, runs + fill.summary_bytes);
  // Merge must never count its own padding as a gain, or it could copy the same records forever.
  const uint64_t padding_of_copies =
      std::max(written / kCopiesPerPadding + kLeastPaddingBytes, uint64_t{fill.copy_runs} * kPayloadBytes);
  return {
      .listing_scale = ScaleOf(fill.records, written),
      .written_bytes = static_cast<uint32_t>(written),
      .padding_bytes = static_cast<uint32_t>(padding),
      .lasting_padding_bytes = static_cast<uint32_t>(std::min(padding, padding_of_copies)),
      .lasting_tail_bytes = static_cast<uint32_t>(std::min(tail, fill.largest_record_bytes + kTailBesideRecordBytes))};
}

ExtentUse SpaceRule::UseOf(const ExtentLayout& layout, const RecordTally& live, bool is_sealed) const {
  const uint64_t all = is_sealed ? extent_bytes_ : uint64_t{layout.written_bytes} + layout.padding_bytes;
  const uint64_t live_bytes = Footprint(live, layout.listing_scale);
  const uint64_t lasting = uint64_t{layout.lasting_padding_bytes} + (is_sealed ? layout.lasting_tail_bytes : 0);
  const uint64_t gap_bytes = lasting * live_bytes / std::max<uint64_t>({1, live_bytes, layout.written_bytes});
  return {live_bytes, gap_bytes, Without(all, live_bytes + gap_bytes)};
}

}  // namespace plogdb
