// Files and block devices, opened with O_DIRECT where the file system allows it, and locked (D9).
#pragma once

#include <memory>
#include <string>

#include "format/volume_list.h"
#include "include/block_device.h"

namespace plogdb {

// Locks a file until it is closed; kLocked when it is in use. Read-only descriptors share their lock.
Status LockFile(int fd, const std::string& path);

// Opens and locks an existing file or block device. Every write to it fails.
Status OpenForReading(const std::string& path, std::unique_ptr<BlockDevice>* out);

// Completes `volume` with what an opening would find at its path, or returns the opening's refusal. It writes nothing
// and takes no lock. A missing file is blank.
Status InspectVolume(ListedVolume* volume);

// Thread-safe.
class DirectDeviceFactory : public DeviceFactory {
 public:
  // `preallocate`: files get all of their space when they are opened, instead of in steps (D25).
  explicit DirectDeviceFactory(bool preallocate = false) : preallocate_(preallocate) {}

  Status Open(const std::string& path, uint64_t bytes, std::unique_ptr<BlockDevice>* out, bool* created) override;

 private:
  const bool preallocate_;
};

}  // namespace plogdb
