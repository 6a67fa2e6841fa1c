// RecentValues: the latest few measurements of one quantity. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <vector>

namespace moshpit {

class RecentValues {
 public:
  explicit RecentValues(std::size_t kept) : kept_(kept) {}

  void add(double value) {
    if (values_.size() == kept_) values_.erase(values_.begin());
    values_.push_back(value);
  }

  // Both are 0 before the first value. The median of an even number is the lower one.
  double least() const { return values_.empty() ? 0 : std::ranges::min(values_); }
  double median() const {
    if (values_.empty()) return 0;
    std::vector<double> sorted = values_;
    std::ranges::sort(sorted);
    return sorted[(sorted.size() - 1) / 2];
  }

 private:
  std::size_t kept_;
  std::vector<double> values_;
};

}  // namespace moshpit
