#include "reduce/partition.hpp"

#include <algorithm>
#include <cmath>

#include "base/assert.hpp"

namespace moshpit {
namespace {

// Sums of shares are a whole number of chunks as soon as they are so close to it.
constexpr double rounding = 1e-6;

}  // namespace

Partition::Partition(std::size_t chunks, const std::vector<double>& shares) : owner_of_(chunks) {
  double shared_out = 0;
  std::size_t begin = 0;
  for (std::size_t member = 0; member < shares.size(); ++member) {
    shared_out += shares[member];
    const double boundary = std::floor(shared_out * static_cast<double>(chunks) + rounding);
    const std::size_t end = std::max(begin, static_cast<std::size_t>(boundary));
    MOSHPIT_ASSERT(end <= chunks);
    slices_.push_back(Slice{begin, end});
    for (std::size_t chunk = begin; chunk < end; ++chunk) owner_of_[chunk] = member;
    begin = end;
  }
  MOSHPIT_ASSERT(begin == chunks);
}

}  // namespace moshpit
