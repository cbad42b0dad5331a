// Decides whether a list of devices is one store, or can become one (D9). An opening and `plogdb server --check` share
// these rules. They need no I/O.
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "format/superblock.h"

namespace plogdb {

struct ListedVolume {
  std::string path;
  uint64_t wanted_bytes = 0;  // if it is formatted now
  uint64_t device_bytes = 0;
  VolumeIdentity identity{};

  bool is_blank() const { return identity.content == VolumeContent::kBlank; }
};

std::string NodeIdOf(const Superblock& super);

// The order of the list does not matter: each volume knows its number.
// A list with a blank volume is a new store. Its other volumes may be formatted, by an attempt that was interrupted.
Status CheckVolumeList(std::span<const ListedVolume> volumes, const std::string& node_id);

}  // namespace plogdb
