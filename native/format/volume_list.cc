// Each refusal names the first volume that does not fit.
#include "format/volume_list.h"

#include <algorithm>

namespace plogdb {
namespace {

Status CheckNewStore(std::span<const ListedVolume> volumes, const ListedVolume& blank) {
  for (const ListedVolume& volume : volumes) {
    if (!volume.identity.has_data) continue;
    const bool is_added = volume.identity.super.volume_count < volumes.size();
    return Status(StatusCode::kForeign, blank.path + " is empty, but " + volume.path +
                                            " of the same store holds data: a disk was " +
                                            (is_added ? "added" : "replaced") + " or a path is wrong");
  }
  for (const ListedVolume& volume : volumes) {
    if (volume.wanted_bytes <= volume.device_bytes) continue;
    return Status(StatusCode::kInvalidArgument, volume.path + " is smaller than the requested size");
  }
  return Status::Ok();
}

Status CheckMember(std::span<const ListedVolume> volumes, size_t number, const std::string& node_id) {
  const ListedVolume& volume = volumes[number];
  const Superblock& super = volume.identity.super;
  const auto refuse = [&](const std::string& why) { return Status(StatusCode::kForeign, volume.path + " " + why); };
  if (NodeIdOf(super) != node_id) {
    return refuse("belongs to node \"" + NodeIdOf(super) + "\", not to \"" + node_id + "\"");
  }
  if (super.store_id != volumes[0].identity.super.store_id) {
    return refuse("belongs to another store than " + volumes[0].path);
  }
  if (super.volume_count != volumes.size()) {
    return refuse("is one of " + std::to_string(super.volume_count) + " volumes, but " +
                  std::to_string(volumes.size()) + " were given");
  }
  if (super.volume >= volumes.size())
    return refuse("has the number " + std::to_string(super.volume) + ", which no volume of its store has");
  for (const ListedVolume& earlier : volumes.first(number)) {
    if (earlier.identity.super.volume != super.volume) continue;
    return refuse("and " + earlier.path + " are both volume " + std::to_string(super.volume) +
                  " of their store: one is a copy, and another volume is missing");
  }
  if (super.volume_bytes > volume.device_bytes) return refuse("is shorter than when it was formatted");
  return Status::Ok();
}

}  // namespace

std::string NodeIdOf(const Superblock& super) { return {super.node_id.data(), super.node_id_bytes}; }

Status CheckVolumeList(std::span<const ListedVolume> volumes, const std::string& node_id) {
  const auto blank = std::ranges::find_if(volumes, &ListedVolume::is_blank);
  if (blank != volumes.end()) return CheckNewStore(volumes, *blank);
  Status status;
  for (size_t i = 0; i < volumes.size() && status.ok(); ++i) status = CheckMember(volumes, i, node_id);
  return status;
}

}  // namespace plogdb
