// The store: it owns the volumes with their writers, the index, the background work and all threads.
#pragma once

#include <algorithm>
#include <atomic>
#include <deque>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <unordered_set>
#include <vector>

#include "background/scheduler.h"
#include "base/wake_event.h"
#include "device/direct_device.h"
#include "device/tracked_device.h"
#include "format/superblock.h"
#include "include/store.h"
#include "read/reader.h"
#include "recovery/recovery.h"
#include "write/batch_unit.h"
#include "write/completion_queue.h"
#include "write/writer.h"

namespace plogdb {

inline constexpr uint64_t kMaxBatchBytes = uint64_t{1} << 30;

class StoreImpl : public Store, private WriterObserver {
 public:
  explicit StoreImpl(const StoreOptions& options);
  ~StoreImpl() override { Close(); }

  // Fails and sets `had_stale_reach` in the report if it finds one. If that is set already, it reads all extents (D38).
  Status OpenVolumes(OpenReport* report);

  Status SubmitBatch(std::span<const BatchOp> ops, uint64_t token) override;
  Status ReadAll(std::span<const ReadOp> reads, ReadClass read_class) override;
  void LoadCache() override {
    index_.FitCache();
    if (options_.is_replica()) scheduler_->IndexNames();
    scheduler_->LoadCache();
  }
  uint64_t ListPlaces(uint64_t cursor, uint64_t until, size_t limit, const PlaceQuery& query,
                      std::vector<uint64_t>* out) const override;
  void VisitHandles(std::span<const uint64_t> handles, KeyVisitor visit, void* context) const override;
  uint64_t ListUndecided(uint64_t cursor, size_t limit, std::vector<uint64_t>* out) const override;
  uint64_t MarkChosen(uint64_t cursor, size_t limit, std::span<const uint64_t> bounds) override;
  size_t DrainCompletions(std::vector<Completion>* out) override { return completions_.Drain(out); }
  void Load(std::span<const uint8_t> key, LoadedKey* out, uint32_t values, ValueSpace* space) override {
    index_.Load(key, KeyHash(key), out, values, space);
  }
  void LoadAll(std::span<const std::span<const uint8_t>> keys, size_t newest_values, LoadedKey* out,
               ValueSpace* space) override;
  NewestValue CopyNewest(std::span<const uint8_t> key, std::span<uint8_t> buffer) override {
    return index_.CopyNewest(key, KeyHash(key), buffer);
  }
  uint64_t Watermark() const override { return sequencer_->Watermark(); }
  void Stats(StoreStats* out) const override;
  bool IsOutOfSpace() const override { return Any(&ExtentMap::IsOutOfSpace); }
  bool IsLowOnSpace() const override { return any_stalled_ || Any(&ExtentMap::IsLowOnSpace); }
  uint64_t Headroom() const override;
  uint64_t Iterate(uint64_t cursor, uint64_t until, size_t limit, KeyVisitor visit, void* context) const override {
    return index_.Iterate(cursor, until, limit, visit, context);
  }
  uint64_t IterateDue(uint64_t cursor, uint64_t until, size_t limit, uint32_t now, KeyVisitor visit,
                      void* context) override {
    return index_.IterateDue(cursor, until, limit, now, visit, context);
  }
  Status Digests(uint32_t first, std::span<uint64_t> out) const override;
  void SumParts(uint32_t bucket, const PartQuery& query, std::vector<uint64_t>* out) const override;
  void ListNames(const NameQuery& query, NamePage* out) const override { index_.ListNames(query, out); }
  bool RangeNames(const NameRangeQuery& query, NameRange* out) const override { return index_.RangeNames(query, out); }
  bool TallyNames(std::string_view database, NameTally* out) const override { return index_.TallyNames(database, out); }
  bool BuildOrder(size_t limit) override { return index_.BuildOrder(limit); }
  bool ListOrdered(const KeySpan& span, size_t limit, KeyList* out) const override {
    return index_.order().List(span, limit, out);
  }
  void CountLive(uint8_t database, std::span<uint32_t, kHashSlots> out) const override {
    index_.CountLive(database, out);
  }
  void SetMerge(const MergeOptions& options) override { scheduler_->SetMerge(options); }
  void SetScrub(const ScrubOptions& options) override { scheduler_->SetScrub(options); }
  void LimitMemory(const MemoryLimit& limit) override;
  bool Step(uint64_t* due_us) override;
  void Close() override;

 private:
  friend class StoreProbe;  // lets tests check the extent map's counters (native/test/search/store_probe.h)

  // In this order, each member outlives those that use it.
  struct Volume {
    VolumeOptions options;
    std::unique_ptr<TrackedDevice> device;
    VolumeIdentity identity;
    bool had_reach = false;  // before this opening
    Geometry geometry;
    std::unique_ptr<ExtentMap> extents;
    WakeEvent wake_event;  // of the thread below
    std::unique_ptr<VolumeWriter> writer;
    std::atomic<bool> stop{false};  // sequentially consistent: set before the last signal
    std::thread thread;
  };
  // A batch cut into units.
  struct Split {
    std::vector<uint64_t> hashes;               // of the operations' keys
    std::vector<std::vector<BatchUnit>> units;  // per volume
    std::vector<SpaceNeed> need;                // per volume
    bool large = false;                         // D14
  };
  // A batch that waits until merge has freed space (D12).
  struct Stalled {
    Split split;
    std::shared_ptr<BatchState> batch;
    bool must_fit = false;  // never rejected because the file system is full: a replica has promised the records
  };

  Status OpenDevices();
  Status Identify(OpenReport* report);
  Status Format();
  Status CheckOptions() const;
  Status Recover(OpenReport* report);
  Status CheckReach(const RecoveryResult& recovered, OpenReport* report) const;
  Status SettleReach(const RecoveryResult& recovered);
  Status RefuseLoss(const RecoveryResult& recovered) const;
  Status NoteTrust(const RecoveryResult& recovered, OpenReport* report);
  void Report(const RecoveryResult& recovered, OpenReport* report) const;

  StatusCode SplitBatch(std::span<const BatchOp> ops, Split* split) const;
  static void AddToUnit(const BatchOp& op, uint64_t hash, BatchUnit* unit);
  StatusCode GroupByKey(std::span<const BatchOp> ops, uint32_t volume, Split* split) const;
  bool ReserveAll(Split* split);
  void Queue(Split* split, const std::shared_ptr<BatchState>& batch);
  BatchClass ClassOf(const Split& split) const;
  bool MayWait(const Split& split) const;
  void AwaitSpace();
  // True if `question` returns true for the extent map of any volume.
  bool Any(bool (ExtentMap::*question)() const) const {
    return std::any_of(volumes_.begin(), volumes_.end(), [&](const auto& it) { return (*it->extents.*question)(); });
  }
  void ServeStalled();
  bool MayOvertake(const Split& split) const;
  void AddStuck(Split* split);
  void ServeOvertaking();
  void EndStalled(StatusCode code);
  void FinishStalled();
  static void AddWriterStats(const WriterStats& writer, StoreStats* out);
  uint64_t MaxValueBytes(uint32_t volume) const;
  Status CheckOp(const BatchOp& op) const;

  void OnWriteFailed(const std::string& why) override;
  void OnWriterWork(uint32_t volume) override;
  void OnRunEnded(uint32_t volume, bool space_changed) override;
  void OnBadBlockFound();
  void ReportBadBlock(uint32_t volume, uint64_t block);

  const StoreOptions options_;
  DirectDeviceFactory direct_;
  CompletionQueue completions_;
  KeyIndex index_;
  WriterShared shared_;
  std::unique_ptr<Sequencer> sequencer_;
  std::vector<std::unique_ptr<Volume>> volumes_;
  std::unique_ptr<Reader> reader_;
  std::unique_ptr<BackgroundScheduler> scheduler_;
  std::atomic<StoreState> state_{StoreState::kOpen};
  mutable std::mutex submit_mutex_;  // queues batches in the order of their tokens; guards the four below
  uint64_t last_token_ = 0;
  std::deque<Stalled> stalled_;
  uint64_t stalls_ = 0;
  // The key hashes of all stalled batches. The set is empty unless the first of these batches waits because the file
  // system is full.
  std::unordered_set<uint64_t> stuck_keys_;
  std::atomic<bool> any_stalled_{false};  // changed under submit_mutex_; a hint for other readers
  std::atomic<bool> failed_{false};       // stays true in state kClosed
  std::mutex close_mutex_;
  bool closed_ = false;
};

}  // namespace plogdb
