// Rebuilds the state in memory from the volumes (D17). Recovery reads all extents within the reach (D38), finds the
// current records (D5), and tells damaged acknowledged runs from unfinished ones. Then it decides where writing
// continues. It changes nothing on the disk.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "index/key_index.h"
#include "recovery/extent_reader.h"
#include "space/extent_map.h"
#include "write/writer.h"

namespace plogdb {

struct RecoveryResult {
  std::vector<WriterStart> start;         // per volume
  std::vector<RunReference> newest_runs;  // newest durable run per volume
  std::vector<uint32_t> used_extents;     // per volume: up to the last one with a sign of use (D38)
  uint64_t next_id = 1;
  uint64_t next_lsn = 1;
  uint64_t watermark = 0;       // highest durable LSN found
  uint64_t unknown_losses = 0;  // including those without a known place
  std::vector<LostPlace> lost_places;
  uint64_t dropped_runs = 0;
  uint64_t summarized_extents = 0;
};

struct RecoveryOptions {
  uint32_t threads = 1;  // for reading extents; with more than one, at least one for each volume
  bool force_scan = false;
};

// For one call of Run. The object belongs to one thread; Run starts further ones itself.
class Recovery {
 public:
  Recovery(std::vector<VolumeParts> volumes, KeyIndex* index, const RecoveryOptions& options);

  void Run(RecoveryResult* result);

 private:
  struct ExtentFacts : ExtentFinding {
    bool generation_lost = false;   // the present generation is unreadable; the data found are older
    bool evidence = false;          // the only evidence of a loss elsewhere, so it is kept like a damaged extent
    uint64_t dead_before = 0;       // id of the newest run that names it as the next extent; older content is obsolete
    uint32_t named_by = kNoExtent;  // the extent of that run
    std::vector<ReferencedRun> tail;  // references from elsewhere to runs after `end`

    bool dead() const { return dead_before > generation; }
    // True if the data found are older than the extent's present generation. Either a run names the extent as the next
    // one, or an unfinished write began the new generation.
    bool leftovers() const { return dead() || (newest().reference.first_id == 0 && !damaged && !generation_lost); }
    // The watermark of the generation's first run, or 0 if that run was not found.
    uint64_t FirstWatermark() const { return history.first_id == generation ? history.first_watermark : 0; }
    // True if it is known which run, if any, came before the extent's first one.
    bool knows_before() const { return before || history.first_id == generation || generation == 1; }
    // True if the extent must never be reused. Damaged records with known keys hold it only while they are current.
    // But unreadable blocks at its beginning can hide a later generation, and those at its end further runs.
    bool kept(uint32_t first_block) const {
      const bool hides = tail_unreadable || unreadable.from == first_block;
      return evidence || (damaged && !dead() && (!unknown.empty() || generation_lost || hides));
    }
    const FoundRun& newest() const { return history.newest; }
  };
  struct VolumeFacts {
    std::vector<ExtentFacts> extents;
    uint32_t used_extents = 0;
    ReferencedRun newest_known;  // the newest durable run, found or known from a reference only
  };

  struct ExtentTask {
    uint32_t volume;
    uint32_t extent;
    ExtentEnds ends;
    bool whole = false;
  };

  // `holder` is the extent that contains the echo, and `extent` the one that it describes.
  using EchoVisitor = std::function<void(uint32_t extent, uint32_t holder, const Echo&)>;

  std::vector<ExtentTask> ListExtents();
  static std::vector<size_t> NewestFirst(std::vector<ExtentTask>* tasks, size_t volumes);
  void ReserveKeys(const std::vector<ExtentTask>& tasks);
  std::vector<ExtentTask> ReadAll();
  // For each volume, the LSN up to which tombstones are not needed.
  std::vector<uint64_t> GuessSweptLsns(const std::vector<ExtentTask>& tasks) const;
  void ConfirmSweptLsns(const std::vector<ExtentTask>& tasks);
  void Take(uint32_t volume, uint32_t extent, ExtentFinding finding);
  void ReadOn();
  uint32_t NewestExtent(uint32_t volume) const;
  bool MayBeOpened(uint32_t volume, uint32_t extent, uint32_t newest) const;
  std::vector<uint32_t> WantedWhole(uint32_t volume) const;
  void NoteDurable(uint32_t volume, const RunReference& run);
  void NoteEndMarks();
  void NoteUsed(uint32_t volume, uint32_t extents);
  void NoteReferenced(ReferencedRun referenced);
  static void LoseGeneration(uint32_t first_block, uint64_t most, ExtentFacts* facts);
  void FollowReferenced();
  void FindUnreadableGenerations(uint32_t volume);
  void FindUnprovenEnds(uint32_t volume);
  std::vector<uint32_t> ByGeneration(uint32_t volume) const;
  void ForEachEcho(uint32_t volume, bool (*wanted)(const ExtentFacts&), const EchoVisitor& visit);
  void FindRunsBefore(uint32_t volume);
  void ExplainByEchoes(uint32_t volume);
  void ScanTail(uint32_t volume, uint32_t extent);
  uint64_t OldestWatermark(uint32_t volume) const;
  void CondemnResurrected();
  std::unordered_map<uint64_t, const Record*> DamagedByLsn() const;
  void ApplySalvaged();
  void RestoreExtents(uint32_t volume, const WriterStart& start);
  bool IsLive(uint32_t volume, uint32_t extent) const { return sink_.live(volume, extent).count > 0; }
  void RestoreLive();
  void FindStart(uint32_t volume, WriterStart* start, RunReference* reference);
  void PassSummaries(uint32_t volume, WriterStart* start);
  uint64_t ReportedWatermark() const;
  uint32_t PickNextExtent(uint32_t volume, uint32_t wanted, bool must) const;

  const std::vector<VolumeParts> volumes_;
  KeyIndex* const index_;
  const uint32_t scans_at_once_;
  const uint32_t threads_;
  GenerationTable generations_;
  ReadContext context_;
  RecordSink sink_;
  ExtentReader reader_;
  std::vector<VolumeFacts> facts_;
  std::vector<ReferencedRun> referenced_;
  RecoveryResult result_;
  uint64_t max_id_ = 0;
  uint64_t lsns_follow_ = 0;      // highest value in any run
  uint64_t known_watermark_ = 0;  // highest value in any run
};

}  // namespace plogdb
