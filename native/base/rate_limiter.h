// A token bucket that takes the time as an argument (D11, D19). A burst has at most a quarter of a second's units, or
// one request if that is larger.
#pragma once

#include <algorithm>
#include <cstdint>

namespace plogdb {

// Not thread-safe.
class RateLimiter {
 public:
  explicit RateLimiter(uint64_t units_per_second) : rate_(units_per_second) {}

  void SetRate(uint64_t units_per_second) { rate_ = units_per_second; }

  // Takes `units` and returns true if they are available. Otherwise returns false and sets `*again_us` to the time of
  // the next attempt, or to UINT64_MAX if the rate is 0.
  bool Take(uint64_t units, uint64_t now_us, uint64_t* again_us) {
    *again_us = UINT64_MAX;
    if (rate_ == 0) return false;
    const double burst = std::max(static_cast<double>(rate_) / 4, static_cast<double>(units));
    if (now_us > last_us_) {
      const double grown = static_cast<double>(now_us - last_us_) * static_cast<double>(rate_) / 1e6;
      tokens_ = std::min(burst, tokens_ + grown);
      last_us_ = now_us;
    }
    const double missing = static_cast<double>(units) - tokens_;
    if (missing <= 0) {
      tokens_ -= static_cast<double>(units);
      return true;
    }
    *again_us = now_us + 1 + static_cast<uint64_t>(missing * 1e6 / static_cast<double>(rate_));
    return false;
  }

  // Charges units that were used without Take. The debt is limited to one second's units, or to `units` if that is
  // larger.
  void Charge(uint64_t units) {
    const double most = -static_cast<double>(std::max(rate_, units));
    tokens_ = std::min(tokens_, std::max(tokens_ - static_cast<double>(units), most));
  }

 private:
  uint64_t rate_;
  double tokens_ = 0;
  uint64_t last_us_ = 0;
};

}  // namespace plogdb
