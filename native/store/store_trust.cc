// What an opening does about data that may be old: lost writes (D46), and copies of volumes (D47). The superblocks
// remember both, so the keys of the store stay as they are.
#include <algorithm>
#include <string>
#include <tuple>

#include "base/crc32c.h"
#include "base/mutant.h"
#include "device/file_origin.h"
#include "store/store_impl.h"

namespace plogdb {
namespace {

constexpr size_t kNamedPlaces = 3;
static_assert(std::tuple_size_v<EndMarks> == kMaxVolumes);

AcceptedLoss LossOf(const RecoveryResult& recovered) {
  uint32_t places = 0;
  for (const LostPlace& place : recovered.lost_places) {
    const uint64_t words[] = {place.volume, place.generation, place.from, place.to};
    places += Crc32c({reinterpret_cast<const uint8_t*>(words), sizeof(words)}) | 1;
  }
  return {places, static_cast<uint32_t>(recovered.unknown_losses - recovered.lost_places.size())};
}

// Losses without a place end when their keys are written again.
bool Covers(const AcceptedLoss& accepted, const AcceptedLoss& found) {
  return (found.places == 0 || found.places == accepted.places) && found.without_place <= accepted.without_place;
}

// After a copy, the ids of runs are used a second time. So no other copy may find its mark again.
void NoteOrigin(const BlockDevice& device, FileOrigin* origin, bool has_copy, Superblock* super) {
  if (!has_copy && device.shares_blocks() && !origin->has_space()) return;  // writing the superblock could fail
  super->file = origin->file();
  super->file_id = super->file.birth;
  super->file_system = origin->file_system();
  if (has_copy || !super->mark.is_known() || origin->is_mounted_alone()) super->mark = origin->AddMark();
}

}  // namespace

// Writes nothing.
Status StoreImpl::RefuseLoss(const RecoveryResult& recovered) const {
  if (options_.on_loss != OnLoss::kRefuse || MutantOn(Mutant::kLossAdmitted)) return Status::Ok();
  if (Covers(volumes_[0]->identity.super.accepted, LossOf(recovered))) return Status::Ok();
  std::string text =
      "acknowledged writes may be lost, and their keys are unknown. Any key can have an older value or none, and "
      "deleted keys can be back";
  const std::vector<LostPlace>& places = recovered.lost_places;
  for (size_t i = 0; i < std::min(places.size(), kNamedPlaces); ++i) {
    const LostPlace& place = places[i];
    text += (i == 0 ? ". Damaged or unreadable: " : ", ") +
            std::to_string(uint64_t{place.to - place.from} * kBlockBytes / 1024) + " KiB at offset " +
            std::to_string(uint64_t{place.from} * kBlockBytes) + " of " + volumes_[place.volume]->options.path;
  }
  if (places.size() > kNamedPlaces) text += ", and " + std::to_string(places.size() - kNamedPlaces) + " more places";
  return Status(StatusCode::kLostWrites, text);
}

// Comes before the opening run, which would hide that a mark names a later run than its volume has.
Status StoreImpl::NoteTrust(const RecoveryResult& recovered, OpenReport* report) {
  const auto origin_of = [this](size_t i) { return options_.is_replica() ? volumes_[i]->device->origin() : nullptr; };
  bool has_copy = false;
  uint32_t most_copied = 0;
  for (size_t i = 0; i < volumes_.size(); ++i) {
    const Superblock& super = volumes_[i]->identity.super;
    if (FileOrigin* origin = origin_of(i)) has_copy |= origin->IsCopy(super, recovered.newest_runs[i].first_id);
    most_copied = std::max(most_copied, super.times_copied);
  }
  for (size_t i = 0; i < volumes_.size(); ++i) {
    TrackedDevice& device = *volumes_[i]->device;
    Superblock& super = volumes_[i]->identity.super;
    const auto noted = [&super] {
      return std::tuple(super.accepted, super.times_copied, super.file, super.mark, super.file_system);
    };
    const auto before = noted();
    if (i == 0 && options_.on_loss != OnLoss::kReport) super.accepted = LossOf(recovered);
    // All volumes count, or one that is put back twice would give the same sum twice. A new store may find the marks
    // of a deleted one.
    if (has_copy && !report->fresh) super.times_copied = most_copied + 1;
    FileOrigin* const origin = origin_of(i);
    if (origin != nullptr) NoteOrigin(device, origin, has_copy, &super);
    report->times_copied += super.times_copied;
    if (noted() != before) {
      if (Status status = RewriteSuperblock(&device, super); !status.ok()) return status;
    }
    if (origin != nullptr) origin->Follow(super.mark);
  }
  return Status::Ok();
}

}  // namespace plogdb
