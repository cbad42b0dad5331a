// Tells the file of a volume from its copies (D47). A copy is either a new file, or replaces the bytes of the old one.
// For the second kind, an empty file in the folder `<volume>.mark` is renamed after the newest durable run. Putting a
// copy back cannot undo that: the mark keeps its later name, or gives way to another file.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "format/format.h"

namespace plogdb {

// Compares the best property that both know. So a property that was lost, or is new, never makes a difference.
bool IsSameFile(const FileIdentity& a, const FileIdentity& b);

// An opening calls IsCopy, then AddMark if there is no mark to continue with, and then Follow.
class FileOrigin {
 public:
  // `fd` outlives this object.
  FileOrigin(int fd, std::string path) : fd_(fd), path_(std::move(path)) {}
  // Makes the last name of the mark durable.
  ~FileOrigin();

  FileIdentity file() const;
  FileSystemId file_system() const;
  // True if the file is a mount of its own, as in a container. It then outlives the folder around it, and has no mark.
  bool is_mounted_alone() const;
  // False if the file system is so full that its last space must stay for the opening.
  bool has_space() const;
  // `newest_run` is what recovery has found in the volume. A mark that cannot be read counts as gone.
  bool IsCopy(const Superblock& super, uint64_t newest_run);
  // Creates a durable mark. Returns none if that is impossible.
  FileIdentity AddMark();
  // Continues with `mark`, which may be none, and removes all others. The superblock must name it durably.
  void Follow(const FileIdentity& mark);

  // The run is durable. Never waits for the disk: another thread renames the mark.
  void Advance(uint64_t run);

 private:
  struct Mark {
    std::string name;
    FileIdentity identity;
  };

  bool IsOnNotedFileSystem(const Superblock& super) const;
  void OpenFolder();
  std::vector<Mark> Marks() const;
  void KeepRenaming(std::string name);

  const int fd_;
  const std::string path_;
  std::string folder_path_;
  int folder_ = -1;

  std::mutex mutex_;
  std::condition_variable changed_;
  uint64_t run_ = 0;
  bool awaits_run_ = false;
  bool ends_ = false;
  std::thread thread_;
};

}  // namespace plogdb
