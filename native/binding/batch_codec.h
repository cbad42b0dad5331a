// Encodes and decodes the packed buffers of batch_layout.h, without Node headers. Every length from JavaScript is
// checked against the end of its buffer before use, and a request is decoded completely before any of it runs.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "binding/batch_layout.h"
#include "include/store.h"

namespace plogdb::binding {

// Returns false if `value` is no integer from 0 to kMaxSafeInteger.
bool ToSafeInteger(double value, uint64_t* out);

// A decoded request of submit. Keys, headers and values point into the buffer it was decoded from.
struct Request {
  std::vector<BatchOp> ops;
  std::vector<ReadOp> reads;
};

// Returns null, or the error. After an error, `out` is undefined.
const char* DecodeRequest(std::span<const uint8_t> buffer, Request* out);

// Decodes the `count` keys of a load. Returns null, or the error.
const char* DecodeKeys(std::span<const uint8_t> buffer, size_t count, std::vector<std::span<const uint8_t>>* out);

// The free part of a buffer that JavaScript owns. Values are copied to it.
struct Slab {
  std::span<uint8_t> bytes;
  size_t at = 0;  // a multiple of kSlabAlign, at most bytes.size()
};

// Returns the result of get, see batch_layout.h.
int32_t EncodeNewest(NewestValue newest);

// Writes kLoadedBytes per key into `result`, which must be large enough. The values have been copied into `slab`.
void EncodeLoaded(std::span<const LoadedKey> keys, std::span<uint8_t> result, const Slab& slab);

// Encodes completions until `events` or the slab is full, then stores the end of the used part of the slab. Returns the
// number of encoded completions. If not even the first value fits, returns 0 and sets `*needed` to the bytes that it
// needs.
size_t EncodeEvents(std::span<const Completion> completions, std::span<uint8_t> events, Slab* slab, size_t* needed);

void EncodeStats(const StoreStats& stats, std::span<double, layout::kStatCount> out);

// A KeyVisitor that appends the key to the result of iterate. `result` is a std::vector<uint8_t>.
void EncodeScanned(void* result, std::span<const uint8_t> key, uint64_t position, std::span<const uint8_t> header);

}  // namespace plogdb::binding
