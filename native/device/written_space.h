// Prepares the blocks of a file, so that a write to them needs no space (D25) and, with Durability::kDevice, no flush.
#pragma once

#include <string>

#include "include/block_device.h"
#include "include/status.h"

namespace plogdb {

// An I/O error with the system's text for `error`, a value of errno.
Status SystemError(const std::string& what, int error);

// True when the file lies in memory (tmpfs): a restart of the machine loses its data.
bool IsInMemory(int fd);

// Asks btrfs to overwrite the blocks of an empty file in place, as `chattr +C` does. Does nothing on other file
// systems.
void PreferWritesInPlace(int fd);
// btrfs releases the space of deleted files at its next commit, up to 30 s later. This starts one, and does not wait.
void ReleaseFreedSpace(int fd);
// True when every write to the file takes new space, so that no space can be reserved for it.
bool CopiesOnWrite(int fd);
// True when the file shares blocks with a copy or snapshot. The first write to such a block takes new space.
bool SharesBlocks(int fd, uint64_t bytes);
// Gives the file its own copy of the shared blocks in the range. kDiskFull: there is too little space for that.
Status UnshareBlocks(int fd, const std::string& path, uint64_t begin, uint64_t end);

// Returns the state of the range; kMissing when the file system does not tell.
SpaceState SpaceStateOf(int fd, uint64_t begin, uint64_t end);

// When a program writes to a reserved block for the first time, the file system records only later, in its journal,
// that the block holds data. Until then, a power loss turns the block into zeros. The next two functions prevent that:
// they fill reserved blocks with zeros and flush them. Afterwards a completed write depends on the disk alone. Blocks
// with data stay as they are. `fd` was opened with O_DIRECT.

// Fills all allocated blocks of the file that were never written. Returns an error with the reason on file systems
// where a completed write can still need a flush.
Status PrepareReservedSpace(int fd, const std::string& path, uint64_t bytes);
// Allocates the missing blocks of the range, and fills all blocks that were never written.
Status WriteUnwrittenSpace(int fd, const std::string& path, uint64_t begin, uint64_t end);

// Allocates the missing blocks of the range by writing zeros, for file systems that offer no other way (ext2, ext3).
// kInvalidArgument: the file system does not tell which blocks are missing.
Status FillHoles(int fd, const std::string& path, uint64_t begin, uint64_t end);

// Fills [begin, end) with zeros.
Status FillWithZeros(int fd, const std::string& path, uint64_t begin, uint64_t end);

}  // namespace plogdb
