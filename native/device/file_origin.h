// The traces that copying leaves on a file, outside its bytes (D47). A copy is a new file, or replaces the bytes of an
// existing one. Where the file system keeps no such trace, nothing is noticed.
#pragma once

#include <cstdint>

namespace plogdb {

// A number that stays with a file when it is renamed, and that its copies do not have.
uint64_t FileIdOf(int fd);

// The highest number that the file was stamped with, 0 = none. Overwriting the file does not lower it.
uint64_t StampOf(int fd);
// Replaces all stamps of the file.
void StampFile(int fd, uint64_t number);

}  // namespace plogdb
