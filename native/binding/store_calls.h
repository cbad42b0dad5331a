// The JavaScript calls on an open store, with packed buffers as arguments and results. The store objects of the product
// and of the simulator share these calls, and add opening, closing and wake-ups. A "slab" is a JavaScript buffer into
// which the calls copy values. All methods run on the thread of the JavaScript environment.
#pragma once

#include <napi.h>

#include <string>
#include <vector>

#include "binding/batch_codec.h"
#include "include/store.h"

namespace plogdb::binding {

// Both leave a JavaScript error pending.
Napi::Value Refuse(Napi::Env env, const std::string& text);
Napi::Value RefuseState(Napi::Env env, const char* method);

class StoreCalls {
 public:
  // The store must stay valid until Detach. Without a store, every call except drain is refused.
  void Attach(Store* store) { store_ = store; }
  void Detach() { store_ = nullptr; }
  // Saves the completions of a store that is about to be destroyed, for later drains.
  void KeepCompletions(Store* store) { (void)store->DrainCompletions(&completions_); }
  void DropCompletions();

  // load(request, requestBytes, keys, result, slab, slabAt[, newestValues]) returns the end of the used part of the
  // slab. If the slab is too small, it returns the negated number of bytes needed. See Store::LoadAll.
  Napi::Value Load(const Napi::CallbackInfo& info);
  // get(slab, keyBytes, slabAt) copies the newest value of one key to slabAt, without allocation. It returns the
  // value's length or a negative code of batch_layout.h.
  Napi::Value Get(const Napi::CallbackInfo& info);
  // submit(request, requestBytes, token) starts the reads, and then the batch if the token is not 0. So the reads
  // never see the batch.
  Napi::Value Submit(const Napi::CallbackInfo& info);
  // drain(events, slab, slabAt) returns the number of events, or 0 if none are left. If the first value does not fit,
  // it returns the negated number of bytes needed.
  Napi::Value Drain(const Napi::CallbackInfo& info);
  Napi::Value Watermark(const Napi::CallbackInfo& info);
  Napi::Value IsOutOfSpace(const Napi::CallbackInfo& info);
  Napi::Value IsLowOnSpace(const Napi::CallbackInfo& info);
  Napi::Value Headroom(const Napi::CallbackInfo& info);
  // stats(buffer of a Float64Array)
  Napi::Value Stats(const Napi::CallbackInfo& info);
  // iterate(cursor, keys) returns an ArrayBuffer with about `keys` keys, and advances the cursor. With a time as third
  // argument, it examines about `keys` keys and returns those whose deadline is at or before that time (IterateDue).
  Napi::Value Iterate(const Napi::CallbackInfo& info);
  // buildOrder(keys) returns whether all keys are in order.
  Napi::Value BuildOrder(const Napi::CallbackInfo& info);
  // range(bounds, boundsBytes, lowBytes, flags, keys, slab, slabAt) writes a page of keys and returns like load.
  Napi::Value Range(const Napi::CallbackInfo& info);
  // keyHash(buffer, keyBytes) returns the hash of a key, as a BigInt. Iterations follow the order of hashes.
  Napi::Value HashOfKey(const Napi::CallbackInfo& info);
  // digests(first, count, buffer) writes eight bytes per bucket.
  Napi::Value Digests(const Napi::CallbackInfo& info);
  // countLive(database, buffer) writes four bytes per hash slot.
  Napi::Value CountLive(const Napi::CallbackInfo& info);
  // setMerge(options) and setScrub(options) take the same objects as open.
  Napi::Value SetMerge(const Napi::CallbackInfo& info);
  Napi::Value SetScrub(const Napi::CallbackInfo& info);
  // limitMemory(totalBytes, need as a number of MemoryNeed)
  Napi::Value LimitMemory(const Napi::CallbackInfo& info);

  Napi::Value LoadCache(const Napi::CallbackInfo& info);
  // readBulk(request, requestBytes) starts reads like submit, in the class of bulk reads.
  Napi::Value ReadBulk(const Napi::CallbackInfo& info);
  // listPlaces(cursor, keys, class, leastLsn, slots, inNamespace, valuelessIn), listUndecided(cursor, keys) and
  // markChosen(cursor, keys, bounds) advance the cursor. visitHandles(handles) returns keys like iterate. See the
  // methods of Store.
  Napi::Value ListPlaces(const Napi::CallbackInfo& info);
  Napi::Value VisitHandles(const Napi::CallbackInfo& info);
  Napi::Value ListUndecided(const Napi::CallbackInfo& info);
  Napi::Value MarkChosen(const Napi::CallbackInfo& info);
  // sumParts(buckets, bits, leastLoss, inNamespace) returns eight bytes for each part. See Store::SumParts.
  Napi::Value SumParts(const Napi::CallbackInfo& info);
  // listNames(prefix, from, keys, slots), rangeNames(low, high, reverse, keys, slots) and tallyNames(database). See
  // name_calls.cc.
  Napi::Value ListNames(const Napi::CallbackInfo& info);
  Napi::Value RangeNames(const Napi::CallbackInfo& info);
  Napi::Value TallyNames(const Napi::CallbackInfo& info);

 private:
  bool RequireStore(Napi::Env env, const char* method) const;
  bool TakeCompletions();

  Store* store_ = nullptr;
  // Reused between calls to avoid allocations.
  Request request_;
  std::vector<std::span<const uint8_t>> keys_;
  std::vector<LoadedKey> loaded_;
  KeyList listed_;
  std::vector<Completion> completions_;
  size_t next_completion_ = 0;
};

}  // namespace plogdb::binding
