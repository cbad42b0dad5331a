// Reference-counted immutable values on their way between callers, the writer and readers. The cache has its own
// copies.
#pragma once

#include <atomic>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <new>
#include <span>
#include <utility>

namespace plogdb {

// Header of a value's allocation; the bytes follow.
struct ValueBlock {
  std::atomic<uint32_t> references;
  uint32_t size;
  ValueBlock* whole;  // if not null, this block lies within that one, and holds a reference to it

  uint8_t* data() { return reinterpret_cast<uint8_t*>(this + 1); }
};
static_assert(sizeof(ValueBlock) == 16);

// Several threads may use the same value, each through its own ValueRef.
class ValueRef {
 public:
  ValueRef() = default;
  ValueRef(const ValueRef& other) : ValueRef(Of(other.block_)) {}
  ValueRef(ValueRef&& other) noexcept : block_(std::exchange(other.block_, nullptr)) {}
  ValueRef& operator=(ValueRef other) noexcept {
    std::swap(block_, other.block_);
    return *this;
  }
  ~ValueRef() { Release(); }

  // Returns a new value of `size` bytes. The caller fills mutable_bytes() before it shares the reference.
  static ValueRef Allocate(size_t size) {
    void* memory = size > UINT32_MAX ? nullptr : std::malloc(sizeof(ValueBlock) + size);
    if (memory == nullptr) std::abort();
    return Adopt(new (memory) ValueBlock{{1}, static_cast<uint32_t>(size), nullptr});
  }

  static ValueRef Copy(std::span<const uint8_t> bytes) {
    ValueRef ref = Allocate(bytes.size());
    if (!bytes.empty()) std::memcpy(ref.mutable_bytes().data(), bytes.data(), bytes.size());
    return ref;
  }

  // The space for a part of `size` bytes.
  static size_t PartBytes(size_t size) { return (sizeof(ValueBlock) + size + 7) / 8 * 8; }

  // Like Copy, but into this value's memory at `*at`, which advances. So many values need only one allocation.
  ValueRef CopyPart(std::span<const uint8_t> bytes, size_t* at) {
    if (*at + PartBytes(bytes.size()) > size()) return Copy(bytes);
    void* memory = block_->data() + std::exchange(*at, *at + PartBytes(bytes.size()));
    auto* part = new (memory) ValueBlock{{1}, static_cast<uint32_t>(bytes.size()), Of(block_).Detach()};
    if (!bytes.empty()) std::memcpy(part->data(), bytes.data(), bytes.size());
    return Adopt(part);
  }

  // An empty value is present; a null reference is not.
  bool present() const { return block_ != nullptr; }
  size_t size() const { return block_ == nullptr ? 0 : block_->size; }
  std::span<const uint8_t> bytes() const {
    if (block_ == nullptr) return {};
    return {block_->data(), block_->size};
  }
  std::span<uint8_t> mutable_bytes() {
    if (block_ == nullptr) return {};
    return {block_->data(), block_->size};
  }

 private:
  // Returns a new reference to `block`, which may be null.
  static ValueRef Of(ValueBlock* block) {
    // Relaxed: the caller has a reference, so the count cannot reach zero meanwhile.
    if (block != nullptr) block->references.fetch_add(1, std::memory_order_relaxed);
    return Adopt(block);
  }
  // Takes ownership of the caller's reference; Detach returns it.
  static ValueRef Adopt(ValueBlock* block) {
    ValueRef ref;
    ref.block_ = block;
    return ref;
  }
  ValueBlock* Detach() { return std::exchange(block_, nullptr); }

  void Release() {
    // acq_rel: the last owner must see all accesses of the others before it frees the memory.
    while (block_ != nullptr && block_->references.fetch_sub(1, std::memory_order_acq_rel) == 1) {
      ValueBlock* const whole = block_->whole;
      block_->~ValueBlock();
      if (whole == nullptr) std::free(block_);
      block_ = whole;
    }
    block_ = nullptr;
  }

  ValueBlock* block_ = nullptr;
};

}  // namespace plogdb
