// Growth: how fast a count grows, over the last ten seconds or however long it takes to see two
// changes. Pure.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>

#include "moshpit/time.hpp"

namespace moshpit {

class Growth {
 public:
  void reached(std::uint64_t count, Time now) {
    if (!changes_.empty() && changes_.back().count == count) return;
    if (!changes_.empty() && changes_.back().count > count) changes_.clear();  // it began anew
    changes_.push_back({count, now});
    while (changes_.size() > 3 && changes_[1].when + window < now) changes_.pop_front();
  }

  // 0 as long as it is not known.
  double per_second() const {
    if (changes_.size() < 2) return 0;
    const auto grown =
        static_cast<double>(changes_.back().count) - static_cast<double>(changes_.front().count);
    return grown / seconds(changes_.back().when - changes_.front().when);
  }
  // Since it changed last. Requires: reached() was called.
  Duration still(Time now) const { return now - changes_.back().when; }
  // From one change to the next, on the mean; nothing before there were three.
  std::optional<Duration> between_changes() const {
    if (changes_.size() < 3) return std::nullopt;
    const auto steps = static_cast<Duration::rep>(changes_.size() - 1);
    return (changes_.back().when - changes_.front().when) / steps;
  }

 private:
  static constexpr Duration window = std::chrono::seconds(10);

  struct Change {
    std::uint64_t count;
    Time when;
  };
  std::deque<Change> changes_;
};

}  // namespace moshpit
