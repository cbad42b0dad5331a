// Opening a store: lock the devices, check the volumes or format them (D9), recover (D17), start the threads.
#include <sys/random.h>

#include <algorithm>
#include <cstring>
#include <utility>

#include "base/align.h"
#include "base/mutant.h"
#include "base/seeded_random.h"
#include "device/patient_device.h"
#include "format/reach.h"
#include "format/volume_list.h"
#include "store/store_impl.h"

namespace plogdb {
namespace {

StoreId MakeStoreId(uint64_t seed) {
  StoreId id{};
  if (seed != 0) {
    SimRandom random(seed);
    for (uint8_t& byte : id) byte = static_cast<uint8_t>(random.Next());
    return id;
  }
  PLOGDB_ASSERT(getrandom(id.data(), id.size(), 0) == static_cast<ssize_t>(id.size()), "random source");
  return id;
}

// The index is constructed before CheckOptions can refuse a wrong offset.
uint32_t UsableDigestOffset(const StoreOptions& options) {
  const bool usable = options.digest_offset % 8 == 0 && options.digest_offset < kHeaderBytes;
  return usable ? options.digest_offset : kNoDigestOffset;
}

constexpr int kReadAttempts = 3;

bool IsWholeRun(std::span<const uint8_t> bytes, const VolumeParts& volume, const RunReference& reference) {
  for (uint32_t i = 0; i < reference.blocks; ++i) {
    const auto block = bytes.subspan(size_t{i} * kBlockBytes, kBlockBytes);
    const auto header = ReadBlockHeader(block, volume, reference.block + i);
    if (!header || header->block_id != reference.first_id + i) return false;
  }
  return true;
}

// Writes the newest run once more, and flushes the volume. If its flush had failed, the device may still return the
// run's bytes and report success for later flushes, yet lose the run. Only a new write makes a later flush reliable
// (docs/internals/decisions/0006). Earlier runs were durable already.
Status Rewrite(const VolumeParts& volume, const RunReference& reference) {
  const uint64_t offset = uint64_t{reference.block} * kBlockBytes;
  const uint64_t bytes = uint64_t{reference.blocks} * kBlockBytes;
  if (reference.first_id == 0 || offset + bytes > volume.device->bytes()) return FlushRun(volume.device, 0, {});
  AlignedBuffer buffer(bytes);
  const auto run = buffer.first(bytes);
  for (int attempt = 0; attempt < kReadAttempts; ++attempt) {
    // The result of a wrong read must not overwrite the run.
    if (!volume.device->Read(offset, run).ok() || !IsWholeRun(run, volume, reference)) continue;
    const Status status = volume.device->Write(offset, run);
    return status.ok() ? FlushRun(volume.device, offset, run) : status;
  }
  return FlushRun(volume.device, 0, {});  // damaged: recovery has reported it
}

}  // namespace

Status Store::Open(const StoreOptions& options, std::unique_ptr<Store>* out, OpenReport* report) {
  auto store = std::make_unique<StoreImpl>(options);
  *report = OpenReport{};
  Status status = store->OpenVolumes(report);
  if (report->had_stale_reach) {
    store.reset();  // its index was built from a part of the extents
    store = std::make_unique<StoreImpl>(options);
    status = store->OpenVolumes(report);
  }
  if (status.ok()) *out = std::move(store);
  return status;
}

StoreImpl::StoreImpl(const StoreOptions& options)
    : options_(options),
      direct_(options.preallocate),
      completions_(options.wake, options.wake_context),
      index_(options.cache_bytes, UsableDigestOffset(options), options.least_cache_bytes) {
  if (options.hides_superseded) index_.HideSuperseded();
  if (options.guards_votes) index_.GuardVotes();
  shared_.durability = options.durability;
  shared_.echoes = options.echoes;
  shared_.marks_files = options.is_replica();
  shared_.index = &index_;
  shared_.completions = &completions_;
  if (options.now_us != nullptr) shared_.clock.now_us = options.now_us;
  if (options.local_hour != nullptr) shared_.clock.local_hour = options.local_hour;
  shared_.clock.context = options.now_context;
  shared_.observer = this;
}

Status StoreImpl::CheckOptions() const {
  const auto refuse = [](std::string why) { return Status(StatusCode::kInvalidArgument, std::move(why)); };
  if (options_.volumes.empty() || options_.volumes.size() > kMaxVolumes) return refuse("1 to 16 volumes are needed");
  if (options_.node_id.size() > kMaxNodeIdBytes) return refuse("the node id is longer than 64 bytes");
  if (!options_.stepped && options_.reader_threads == 0) return refuse("at least one reader thread is needed");
  if (options_.digest_offset != UsableDigestOffset(options_)) {
    return refuse("the digest offset is a multiple of 8 below 64, or none");
  }
  for (const VolumeOptions& volume : options_.volumes) {
    if (volume.path.empty()) return refuse("a volume has no path");
    if (volume.bytes < kLeastExtents * MinExtentBytes()) return refuse(volume.path + ": a volume needs at least 8 MiB");
  }
  return Status::Ok();
}

Status StoreImpl::OpenDevices() {
  DeviceFactory* factory = options_.device_factory == nullptr ? &direct_ : options_.device_factory;
  for (const VolumeOptions& wanted : options_.volumes) {
    auto volume = std::make_unique<Volume>();
    volume->options = wanted;
    bool created = false;
    const uint64_t bytes = VolumeBytesFor(wanted.bytes);
    std::unique_ptr<BlockDevice> device;
    Status status = factory->Open(wanted.path, bytes, &device, &created);
    if (!status.ok()) return status;
    const Patience patience{shared_.clock, !options_.stepped, [this](const std::string& why) { OnWriteFailed(why); }};
    auto patient = std::make_unique<PatientDevice>(std::move(device), patience);
    PatientDevice* const witnessed = patient.get();
    volume->device = std::make_unique<TrackedDevice>(std::move(patient), shared_.clock, [this] { OnBadBlockFound(); });
    if (options_.durability == Durability::kDevice) status = volume->device->PrepareForUnflushedWrites();
    if (!status.ok()) return status;
    status = ReadVolumeIdentity(volume->device.get(), wanted.path, bytes, &volume->identity);
    if (!status.ok()) return status;
    const bool is_blank = volume->identity.content == VolumeContent::kBlank;
    const Geometry geometry = is_blank ? MakeGeometry(bytes) : GeometryOf(volume->identity.super);
    if (geometry.volume_bytes <= witnessed->bytes()) witnessed->SetWitnesses(WitnessesOf(geometry));
    volumes_.push_back(std::move(volume));
  }
  return Status::Ok();
}

Status StoreImpl::Format() {
  Superblock super{};
  super.store_id = MakeStoreId(options_.seed);
  super.volume_count = static_cast<uint16_t>(volumes_.size());
  super.node_id_bytes = static_cast<uint32_t>(options_.node_id.size());
  std::copy(options_.node_id.begin(), options_.node_id.end(), super.node_id.begin());
  for (size_t i = 0; i < volumes_.size(); ++i) {
    Volume& volume = *volumes_[i];
    const uint64_t bytes = VolumeBytesFor(volume.options.bytes);
    const Geometry geometry = MakeGeometry(bytes);
    // A large volume on a small disk may start with less than merge wants to keep free.
    const uint64_t least =
        std::min(ExtentMap::BytesToStart(geometry), uint64_t{kReservedExtents + 4} * geometry.extent_bytes);
    if (volume.device->grows() && volume.device->SpareBytes() < least) {
      return Status(StatusCode::kDiskFull, "too little free space for " + volume.options.path +
                                               ": a store of this size needs " + std::to_string(least >> 20) +
                                               " MiB to start with; choose a smaller one");
    }
    super.volume = static_cast<uint16_t>(i);
    super.volume_bytes = bytes;
    super.extent_bytes = geometry.extent_bytes;
    super.reach = ReachFor(geometry, UsedExtents(0));
    volume.identity.super = super;
    Status status = WriteSuperblock(volume.device.get(), super);
    if (!status.ok()) return status;
  }
  return Status::Ok();
}

// Formats the store if no volume has data; some may be formatted already if an earlier attempt was interrupted.
Status StoreImpl::Identify(OpenReport* report) {
  std::vector<ListedVolume> listed;
  for (size_t i = 0; i < volumes_.size(); ++i) {
    const Volume& volume = *volumes_[i];
    listed.push_back(
        {volume.options.path, VolumeBytesFor(volume.options.bytes), volume.device->bytes(), volume.identity});
  }
  const bool is_new = std::ranges::any_of(listed, &ListedVolume::is_blank);
  Status status = CheckVolumeList(listed, options_.node_id);
  if (status.ok() && is_new) status = Format();
  if (!status.ok()) return status;
  report->fresh |= is_new;
  std::ranges::sort(volumes_, {}, [](const auto& volume) { return volume->identity.super.volume; });
  for (size_t i = 0; i < volumes_.size(); ++i) {
    Volume& volume = *volumes_[i];
    Superblock& super = volume.identity.super;
    if (!is_new) status = RepairSuperblock(volume.device.get(), volume.identity);
    if (status.ok() && report->had_stale_reach) {
      status = StateReach(volume.device.get(), GeometryOf(super).extents(), &super);
    }
    volume.had_reach = super.reach != kWholeVolume;
    if (status.ok()) status = EraseEarlierCopies(volume.device.get(), super);
    if (status.ok() && volume.options.grows) {
      status = GrowVolume(volume.device.get(), volume.options.bytes, &super);
    }
    if (!status.ok()) return status;
    volume.geometry = GeometryOf(super);
  }
  report->storage_id = volumes_[0]->identity.super.store_id;
  return Status::Ok();
}

// Compares the reach of each volume with what recovery has found (D38).
Status StoreImpl::CheckReach(const RecoveryResult& recovered, OpenReport* report) const {
  for (size_t i = 0; i < volumes_.size(); ++i) {
    const Volume& volume = *volumes_[i];
    if (Reaches(volume.identity.super, recovered.used_extents[i]) || !volume.had_reach) continue;
    if (MutantOn(Mutant::kGuardIgnored)) continue;
    report->had_stale_reach = true;
    return Status(StatusCode::kCorrupt, volume.options.path + " has data beyond the reach that its superblock states");
  }
  return Status::Ok();
}

// States a reach where there was none (D38).
Status StoreImpl::SettleReach(const RecoveryResult& recovered) {
  for (size_t i = 0; i < volumes_.size(); ++i) {
    Volume& volume = *volumes_[i];
    // A later write of the copies must need no space (D25).
    const bool unshares = volume.device->shares_blocks();
    for (size_t copy = 0; copy < kSuperCopies && unshares; ++copy) {
      (void)volume.device->Allocate(PlaceOfCopy(volume.geometry, copy), kBlockBytes);
    }
    if (volume.had_reach || volume.device->SpareBytes() < kMinExtentBytes) continue;
    Status status = StateReach(volume.device.get(), recovered.used_extents[i], &volume.identity.super);
    if (!status.ok()) return status;
  }
  return Status::Ok();
}

Status StoreImpl::Recover(OpenReport* report) {
  std::vector<VolumeParts> parts;
  for (uint32_t i = 0; i < volumes_.size(); ++i) {
    Volume& volume = *volumes_[i];
    volume.extents = std::make_unique<ExtentMap>(volume.geometry, &index_.tombstones(), volumes_.size(),
                                                 volume.device->grows(), options_.is_replica());
    parts.push_back({{volume.identity.super.store_id, i, volumes_.size(), volume.geometry},
                     volume.device.get(),
                     volume.extents.get(),
                     &volume.identity.super});
  }
  RecoveryResult recovered;
  // More threads than cores, because some wait for the disk.
  const uint32_t threads = options_.stepped ? 1 : std::min(4u, 2 * std::max(1u, std::thread::hardware_concurrency()));
  Recovery(parts, &index_, {.threads = threads}).Run(&recovered);
  Status settled;
  // If a disk is gone, what recovery has found means nothing (D44).
  for (size_t i = 0; i < parts.size() && settled.ok(); ++i) settled = parts[i].device->presence();
  if (settled.ok()) settled = CheckReach(recovered, report);
  if (settled.ok()) settled = RefuseLoss(recovered);
  if (settled.ok()) settled = SettleReach(recovered);
  if (settled.ok()) settled = NoteTrust(recovered, report);
  if (!settled.ok()) return settled;
  sequencer_ =
      std::make_unique<Sequencer>(recovered.next_id, recovered.next_lsn, recovered.watermark, recovered.newest_runs);
  shared_.sequencer = sequencer_.get();
  // Data that a killed process left in a device's cache are readable, but not durable yet. All volumes are flushed
  // before the first opening run, because that run, the first one after recovery, states what is durable on each of
  // them.
  for (const VolumeParts& volume : parts) {
    const Status status = Rewrite(volume, recovered.newest_runs[volume.number]);
    if (!status.ok()) return status;
  }
  std::vector<VolumeWriter*> writers;
  for (const VolumeParts& volume : parts) {
    auto& writer = volumes_[volume.number]->writer;
    writer = std::make_unique<VolumeWriter>(&shared_, volume, std::move(recovered.start[volume.number]));
    Status status = writer->WriteOpeningRun();
    if (!status.ok()) return status;
    writers.push_back(writer.get());
  }
  reader_ = std::make_unique<Reader>(writers, &index_, &completions_, shared_.clock);
  scheduler_ = std::make_unique<BackgroundScheduler>(
      writers, &index_, reader_.get(), shared_.clock, [this] { ServeStalled(); },
      [this](uint32_t volume, uint64_t block) { ReportBadBlock(volume, block); });
  scheduler_->SetMerge(options_.merge);
  scheduler_->SetScrub(options_.scrub);
  Report(recovered, report);
  return Status::Ok();
}

void StoreImpl::Report(const RecoveryResult& recovered, OpenReport* report) const {
  report->recovered_watermark = recovered.watermark;
  report->unknown_losses = recovered.unknown_losses;
  report->lost_places = recovered.lost_places;
  report->dropped_runs = recovered.dropped_runs;
  report->summarized_extents = recovered.summarized_extents;
  StoreStats stats;
  index_.AddStats(&stats);
  report->recovered_keys = stats.keys;
  report->corrupt_keys = stats.corrupt_keys;
  for (const auto& volume : volumes_) {
    report->volumes.push_back({volume->options.path, volume->geometry.volume_bytes, volume->geometry.extent_bytes,
                               kBlockBytes, volume->device->io_mode()});
  }
}

Status StoreImpl::OpenVolumes(OpenReport* report) {
  const uint64_t started = shared_.clock.Now();
  Status status = CheckOptions();
  if (status.ok()) status = OpenDevices();
  if (status.ok()) status = Identify(report);
  if (status.ok()) status = Recover(report);
  if (!status.ok()) return status;
  report->recovery_us = shared_.clock.Now() - started;
  if (options_.stepped) return Status::Ok();
  reader_->Start(options_.reader_threads);
  for (const auto& volume : volumes_) {
    Volume* driven = volume.get();
    driven->writer->StartIoThread(&driven->wake_event);
    driven->thread = std::thread([this, driven] {
      StepUntil(driven->stop, shared_.clock, &driven->wake_event,
                [driven](uint64_t* due_us) { return driven->writer->Step(due_us); });
    });
  }
  scheduler_->Start();
  return Status::Ok();
}

}  // namespace plogdb
