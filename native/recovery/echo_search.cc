// The part of recovery that learns from echoes what damaged blocks held (D27). It reads nothing unless an extent is
// damaged.
#include <algorithm>
#include <cstring>
#include <map>
#include <unordered_map>
#include <utility>

#include "base/mutant.h"
#include "recovery/recovery.h"

namespace plogdb {
namespace {

// Echoes are looked for in their own extent, and in so many that were written after it.
constexpr size_t kEchoExtents = 3;

bool Overlaps(std::span<const BlockRange> ranges, uint32_t from, uint32_t to) {
  return std::any_of(ranges.begin(), ranges.end(), [&](BlockRange it) { return it.from < to && from < it.to; });
}

// The salvaged records of one extent, which echoes complete.
class EchoedRecords {
 public:
  explicit EchoedRecords(ExtentFinding* extent) : extent_(extent) {
    for (size_t i = 0; i < extent->salvaged.size(); ++i) by_lsn_.emplace(extent->salvaged[i].record.lsn, i);
  }

  // Returns true if the echo names the keys of blocks that nothing else has explained.
  bool TakeKeys(const Echo& echo) {
    if (!Overlaps(extent_->unknown, echo.block, echo.end())) return false;
    const auto entries = ParseDirectory(echo.content, echo.count);
    if (!entries) return false;
    for (Record entry : *entries) {
      entry.corrupt = true;
      entry.place = {echo.block, 0};
      Add(entry);
    }
    if (!Overlaps(extent_->unread, echo.block, echo.end())) return false;
    extent_->unread = Without(extent_->unread, {{echo.block, echo.end()}});
    return true;
  }

  // The record counts as intact, like one from a summary. A read or scrub reports its damaged place later (D16).
  void TakeRecord(const Echo& echo) {
    auto record = ParseRecord(echo.content, 0);
    if (!record || record->corrupt || record->value_bytes > 0 || echo.count >= kPayloadBytes) return;
    if (!by_lsn_.contains(record->lsn) && !Overlaps(extent_->unknown, echo.block, echo.end())) return;
    record->place = {echo.block, static_cast<uint16_t>(echo.count)};
    Add(*record);
  }

 private:
  void Add(const Record& record) {
    const auto [known, is_new] = by_lsn_.try_emplace(record.lsn, extent_->salvaged.size());
    if (is_new) extent_->salvaged.emplace_back();
    SalvagedRecord& salvaged = extent_->salvaged[known->second];
    if (is_new || (salvaged.record.corrupt && !record.corrupt)) salvaged = {record, std::string(record.key)};
  }

  ExtentFinding* const extent_;
  std::unordered_map<uint64_t, size_t> by_lsn_;
};

}  // namespace

std::vector<uint32_t> Recovery::ByGeneration(uint32_t volume) const {
  const auto& extents = facts_[volume].extents;
  std::vector<uint32_t> order;
  for (uint32_t extent = 0; extent < extents.size(); ++extent) {
    if (extents[extent].generation != 0) order.push_back(extent);
  }
  std::ranges::stable_sort(order, {}, [&](uint32_t extent) { return extents[extent].generation; });
  return order;
}

// Calls `visit` for the echoes of all extents for which `wanted` is true. An extent's own echoes come first.
void Recovery::ForEachEcho(uint32_t volume, bool (*wanted)(const ExtentFacts&), const EchoVisitor& visit) {
  const auto& extents = facts_[volume].extents;
  const Geometry& geometry = volumes_[volume].geometry;
  const auto is_wanted = [&](const ExtentFacts& it) { return !it.dead() && !it.generation_lost && wanted(it); };
  size_t left = 0;
  for (const uint32_t holder : ByGeneration(volume)) {
    if (is_wanted(extents[holder])) left = 1 + kEchoExtents;
    if (left == 0) continue;
    --left;
    reader_.ForEachEcho(volume, holder, extents[holder].generation, [&](const Echo& echo) {
      const uint32_t extent = geometry.extent_of(echo.block);
      if (extent >= extents.size() || !is_wanted(extents[extent])) return;
      const bool inside = echo.block >= geometry.first_data_block(extent) && echo.end() <= geometry.end_block(extent);
      if (inside && echo.generation == extents[extent].generation) visit(extent, holder, echo);
    });
  }
}

// The first run of an extent names the last run of the extent before. Without that reference, the loss of that extent's
// last runs would look like an unfinished write.
void Recovery::FindRunsBefore(uint32_t volume) {
  const auto wanted = [](const ExtentFacts& it) { return (it.damaged || it.proven) && !it.knows_before(); };
  ForEachEcho(volume, wanted, [&](uint32_t extent, uint32_t, const Echo& echo) {
    ReferencedRun before{volume, {}, extent, false, 0, {}};
    if (echo.kind != EchoKind::kBefore || echo.content.size() != sizeof(before.run)) return;
    std::memcpy(&before.run, echo.content.data(), sizeof(before.run));
    if (before.run.first_id >= echo.generation) return;
    facts_[volume].extents[extent].before = before;
    if (!MutantOn(Mutant::kEchoedReferenceIgnored)) NoteReferenced(std::move(before));
  });
}

void Recovery::ExplainByEchoes(uint32_t volume) {
  auto& extents = facts_[volume].extents;
  std::map<uint32_t, EchoedRecords> echoed;
  const auto wanted = [](const ExtentFacts& it) { return it.damaged; };
  ForEachEcho(volume, wanted, [&](uint32_t extent, uint32_t holder, const Echo& echo) {
    EchoedRecords& records = echoed.try_emplace(extent, &extents[extent]).first->second;
    if (echo.kind == EchoKind::kRecord) records.TakeRecord(echo);
    const bool explains = echo.kind == EchoKind::kKeys && records.TakeKeys(echo);
    if (explains && holder != extent && !extents[holder].dead()) extents[holder].evidence = true;
  });
  for (const auto& [extent, records] : echoed) {
    ExtentFacts& facts = extents[extent];
    const uint32_t first_block = volumes_[volume].geometry.first_data_block(extent);
    std::erase_if(facts.unknown, [&](BlockRange lost) {
      // Damage at the beginning of an extent may have begun in earlier ones.
      return !Overlaps(facts.unread, lost.from, lost.to) && (lost.from != first_block || facts.knows_before());
    });
  }
}

}  // namespace plogdb
