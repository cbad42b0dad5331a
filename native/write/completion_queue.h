// Completions for the caller. Small batches complete in token order, and so do large ones, but there is no order
// between the two classes (D14). Reads complete in any order. The queue wakes the caller once, and not again until it
// has been drained (D21).
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "include/store.h"

namespace plogdb {

// Small batches may overtake large ones (D14).
enum class BatchClass : uint8_t { kSmall, kLarge };

// A batch in progress. Guarded by the queue's lock.
struct BatchState {
  uint64_t token = 0;
  uint32_t parts = 0;  // number of its parts that have not ended
  BatchClass order = BatchClass::kSmall;
  StatusCode status = StatusCode::kOk;
  bool rejected = false;
};

// Thread-safe.
class CompletionQueue {
 public:
  CompletionQueue(void (*wake)(void*), void* context) : wake_(wake), context_(context) {}

  // Appends a batch to the completion order of its class.
  std::shared_ptr<BatchState> Begin(uint64_t token, uint32_t parts, BatchClass order) {
    auto batch = std::make_shared<BatchState>(BatchState{token, parts, order, StatusCode::kOk, false});
    const std::lock_guard<std::mutex> lock(mutex_);
    OrderOf(*batch).push_back(batch);
    return batch;
  }

  // Moves a small batch into the order of the large ones, so that later small ones do not wait for it.
  void Defer(const std::shared_ptr<BatchState>& batch) {
    Update([&] {
      if (batch->order == BatchClass::kLarge) return;
      std::erase(OrderOf(*batch), batch);
      batch->order = BatchClass::kLarge;
      Order& large = OrderOf(*batch);
      const auto later =
          std::find_if(large.begin(), large.end(), [&](const auto& it) { return it->token > batch->token; });
      large.insert(later, batch);
    });
  }

  // Ends a batch of which nothing was written. It completes at once, and so before any later batch that depends on it.
  void Reject(const std::shared_ptr<BatchState>& batch, StatusCode status) {
    Update([&] {
      batch->parts = 0;
      batch->status = status;
      batch->rejected = true;
      ready_.push_back(CompletionOf(*batch));
    });
  }

  // Ends one part of each batch.
  void EndParts(const std::vector<std::shared_ptr<BatchState>>& batches, StatusCode status) {
    Update([&] {
      for (const auto& batch : batches) {
        if (status != StatusCode::kOk && batch->status == StatusCode::kOk) batch->status = status;
        --batch->parts;
      }
    });
  }

  void Push(Completion completion) {
    Update([&] { ready_.push_back(std::move(completion)); });
  }

  void PushAll(std::vector<Completion> completions) {
    Update([&] { std::ranges::move(completions, std::back_inserter(ready_)); });
  }

  size_t Drain(std::vector<Completion>* out) {
    const std::lock_guard<std::mutex> lock(mutex_);
    const size_t count = ready_.size();
    for (Completion& completion : ready_) out->push_back(std::move(completion));
    ready_.clear();
    return count;
  }

 private:
  using Order = std::deque<std::shared_ptr<BatchState>>;

  Order& OrderOf(const BatchState& batch) { return order_[static_cast<size_t>(batch.order)]; }

  static Completion CompletionOf(const BatchState& batch) {
    return {.kind = CompletionKind::kBatch, .status = batch.status, .token = batch.token};
  }

  // Makes a change under the lock, completes the batches whose turn has come, and wakes the caller if it must drain.
  template <typename Change>
  void Update(const Change& change) {
    bool wake = false;
    {
      const std::lock_guard<std::mutex> lock(mutex_);
      const bool was_empty = ready_.empty();
      change();
      for (Order& order : order_) {
        for (; !order.empty() && order.front()->parts == 0; order.pop_front()) {
          BatchState& batch = *order.front();
          if (batch.status == StatusCode::kFailed) first_failed_ = std::min(first_failed_, batch.token);
          // Another volume may have made it durable. But its success would suggest that of the batches before it (D8).
          if (batch.token > first_failed_) batch.status = StatusCode::kFailed;
          if (!batch.rejected) ready_.push_back(CompletionOf(batch));
        }
      }
      wake = was_empty && !ready_.empty();
    }
    if (wake && wake_ != nullptr) wake_(context_);
  }

  void (*const wake_)(void*);
  void* const context_;
  std::mutex mutex_;            // guards all below
  std::array<Order, 2> order_;  // by class
  std::vector<Completion> ready_;
  uint64_t first_failed_ = UINT64_MAX;  // token
};

}  // namespace plogdb
