// The crash explorer records workloads and builds the images that a power loss could leave at every flush. It opens
// each image, compares it with the oracle, writes to it and opens it again. The number of a workload and the seed
// determine everything.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "test/search/script.h"

namespace plogdb::test {

struct CrashOptions {
  uint64_t seed = 1;
  size_t images_per_epoch = 12;          // a random selection if there are more
  std::optional<uint64_t> only_image{};  // check only this one
  uint64_t* image = nullptr;             // receives the number of the present image
};

struct CrashCounts {
  uint64_t images = 0;
  uint64_t nested_images = 0;  // those with a crash during the opening after a crash
  uint64_t epochs = 0;
  uint64_t extents_freed = 0;
  uint64_t dropped_runs = 0;
  uint64_t records_copied = 0;
  uint64_t records_filling = 0;  // copies that took the place of padding

  void Add(const CrashCounts& other);
};

struct CrashOutcome : CrashCounts {
  std::vector<std::string> violations;  // "image N: reason"; the first violation ends a workload

  void Add(const CrashOutcome& other);
};

// Numbers below kSequences are the systematic sequences, and the others are random workloads of all kinds in turn.
CrashOutcome ExploreWorkload(uint64_t workload, const CrashOptions& options);
// Explores a random workload of one kind, on small extents. With `passing`, most batches are large, and small ones
// overtake them (D14).
CrashOutcome ExploreLoad(Load load, bool passing, uint64_t seed, const CrashOptions& options);
// Explores a workload in which merge copies many records into the padding of runs (D11).
CrashOutcome ExploreFilling(bool composes_ahead, uint64_t seed, const CrashOptions& options);

// Explores workloads first, first + stride, ... until `images` images were checked.
CrashOutcome ExploreImages(uint64_t images, uint64_t first, uint64_t stride, const CrashOptions& options,
                           uint64_t* workload);

// The number of images per epoch for a run of this length.
size_t ImagesPerEpoch(uint64_t images);

// Returns whether a value that is written while the key's deletion is being flushed survives a crash (D5). Its run is
// composed before the index has the deletion.
bool JudgePutBehindDeletion();

}  // namespace plogdb::test
