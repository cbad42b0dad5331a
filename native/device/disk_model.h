// A mechanical disk in virtual time. The positions of head and platter determine the duration of each command. The
// model stores no data. Only commands and AdvanceTo move its integer clock, so the same commands take the same time on
// every machine.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

namespace plogdb {

// A data centre disk with 7,200 rpm. For a distance d, given as a share of the full stroke, the seek time is
// track_to_track + b * sqrt(d) + c * d. The values b and c follow from the given average and full-stroke times: for two
// uniform random places, E[sqrt d] = 8/15 and E[d] = 1/3.
struct DiskModelOptions {
  uint64_t disk_bytes = uint64_t{4} << 40;
  uint32_t rpm = 7200;
  uint32_t track_to_track_us = 1000;
  uint32_t average_seek_us = 8500;
  uint32_t full_seek_us = 16000;
  // Media rate, equal on all tracks (no zones). Sequential streams are slower, because each track change takes
  // track_to_track_us, with a matching skew.
  uint64_t bytes_per_second = 180'000'000;
  uint64_t interface_bytes_per_second = 500'000'000;
  uint32_t command_us = 100;  // time in host, bus and controller before the disk can begin a command
  uint32_t queue_depth = 32;  // NCQ: the disk serves the nearest of these commands first, by seek and rotation
  // A write returns when it is in the cache, and a flush when everything is on the platter. The cache writes back
  // immediately, nearest blocks first.
  bool write_cache = true;
  uint64_t cache_bytes = uint64_t{64} << 20;
  // The disk tries a bad sector for so long, and does nothing else meanwhile. This is the usual limit of SCT ERC.
  uint64_t failed_read_us = 7'000'000;
};

struct DiskCommand {
  uint64_t address = 0;
  uint64_t bytes = 0;
  bool write = false;
};

struct DiskModelStats {
  uint64_t reads = 0;
  uint64_t failed_reads = 0;  // not among `reads`
  uint64_t writes = 0;
  uint64_t flushes = 0;  // with the write cache only
  uint64_t bytes_read = 0;
  uint64_t bytes_written = 0;
  uint64_t accesses = 0;  // transfers between head and platter, after merging in the cache
  uint64_t seeks = 0;     // accesses that needed a track change
  uint64_t seek_ns = 0;
  uint64_t rotation_ns = 0;  // waiting for the sector
  uint64_t transfer_ns = 0;
};

// Not thread-safe.
class DiskModel {
 public:
  explicit DiskModel(const DiskModelOptions& options);

  uint64_t now_ns() const { return now_ns_; }
  // Lets time pass without commands, in which the disk writes back its cache. `ns` must not be in the past.
  void AdvanceTo(uint64_t ns);

  // Each command moves the clock to its end.
  void Read(uint64_t address, uint64_t bytes);
  void Write(uint64_t address, uint64_t bytes);
  void Flush();
  // A read that ends with an error at this address.
  void FailRead(uint64_t address);
  // Issues all commands now; the disk sees queue_depth of them at a time. With the write cache, writes enter it in the
  // given order, and reads overtake cached writes.
  void Run(std::span<const DiskCommand> commands);

  const DiskModelStats& stats() const { return stats_; }
  const DiskModelOptions& options() const { return options_; }

  // Duration of a seek over this many tracks; 0 for none.
  uint64_t SeekNs(uint64_t tracks) const;
  uint64_t RotationNs() const { return rotation_ns_; }
  uint64_t TrackBytes() const { return track_bytes_; }

 private:
  struct Access {
    uint64_t address = 0;
    uint64_t bytes = 0;
    bool write = false;
    uint64_t ready_ns = 0;
  };

  uint64_t TrackOf(uint64_t address) const { return address / track_bytes_; }
  uint64_t TransferNs(const Access& access) const;
  uint64_t WaitForSectorNs(uint64_t arrival_ns, uint64_t address) const;
  uint64_t SeekToNs(uint64_t address) const;
  uint64_t PositionNs(uint64_t start_ns, uint64_t address) const;
  size_t Nearest(std::span<const Access> queue, uint64_t start_ns) const;
  bool ContinuesReading(const Access& access) const;
  uint64_t Serve(uint64_t start_ns, const Access& access);
  void EnterCache(const DiskCommand& command);
  void WriteBackNearest();
  void WriteBackUntil(uint64_t ns);
  void ServeQueue(std::span<const DiskCommand> commands);

  const DiskModelOptions options_;
  const uint64_t rotation_ns_;
  const uint64_t track_bytes_;
  const uint64_t tracks_;
  double seek_root_ns_ = 0;
  double seek_linear_ns_ = 0;

  uint64_t now_ns_ = 0;
  uint64_t free_ns_ = 0;  // end of the head's present or last access
  uint64_t head_track_ = 0;
  // True if the last access was a read. It ended at address read_end_ and time free_ns_, and the disk reads on.
  bool reads_ahead_ = false;
  uint64_t read_end_ = 0;
  std::vector<Access> cache_;  // dirty data, sorted by address, with adjacent ranges merged
  uint64_t cached_bytes_ = 0;
  DiskModelStats stats_;
};

// Maps a volume to the disk. Its chunks are spread evenly over a share of the disk, so a small volume has the seeks of
// a large one. Each chunk, an extent, stays contiguous.
struct DiskPlacement {
  uint64_t chunk_bytes = 0;
  uint64_t stride_bytes = 0;

  static DiskPlacement Over(uint64_t volume_bytes, uint64_t chunk_bytes, uint64_t disk_bytes, double share);
  uint64_t Address(uint64_t offset) const { return offset / chunk_bytes * stride_bytes + offset % chunk_bytes; }
  // Appends the commands of one transfer, one per chunk.
  void Map(uint64_t offset, uint64_t bytes, bool write, std::vector<DiskCommand>* out) const;
};

}  // namespace plogdb
