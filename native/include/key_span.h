// Ranges and lists of keys in byte order (D28).
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace plogdb {

// The keys from `low` up to `high`, without `high` itself.
struct KeySpan {
  std::string_view low;
  std::optional<std::string_view> high;
  bool reverse = false;
};

// Keys in one piece of memory, which is reused after Clear.
class KeyList {
 public:
  void Add(std::string_view key) {
    bytes_.append(key);
    ends_.push_back(bytes_.size());
  }
  void Clear() {
    bytes_.clear();
    ends_.clear();
  }

  size_t size() const { return ends_.size(); }
  size_t bytes() const { return bytes_.size(); }
  std::string_view operator[](size_t i) const {
    const size_t begin = i == 0 ? 0 : ends_[i - 1];
    return std::string_view(bytes_).substr(begin, ends_[i] - begin);
  }

 private:
  std::string bytes_;
  std::vector<size_t> ends_;
};

}  // namespace plogdb
