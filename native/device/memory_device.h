// Devices that keep their writes in memory, for `plogdb bench disk`. Both factories are thread-safe and never
// destroyed.
#pragma once

#include "include/block_device.h"

namespace plogdb {

// Opens existing volumes for reading only. Recovery writes, so a store on this device shows what a real opening would
// find, and leaves the volume as it is.
DeviceFactory* CopyOnWriteDevices();

// Empty devices on which every call takes as long as on the mechanical disk of disk_model.h. The path is ignored.
DeviceFactory* SimulatedHardDisks();

}  // namespace plogdb
