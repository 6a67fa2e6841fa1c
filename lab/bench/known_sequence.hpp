// Values that every process of a bench knows of every other, so that each can check what was made
// of them. Whose they are only says where in one long sequence they begin.
//
// The standard library only: contenders that link nothing of moshpit use it too. Any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

namespace moshpit {

// Of a mean of known values in fp32, with some roundings for each member that is added.
inline constexpr double rounding_of_mean = 1e-6;

class KnownSequence {
 public:
  // Of a member, by any number that is its own, in a step.
  KnownSequence(std::uint64_t member, std::uint64_t step);

  // Its first values, all within [-0.5, 0.5).
  void copy_to(std::span<float> values) const;
  // Those from the first-th on.
  void add_to(std::span<double> sums, std::uint64_t first) const;

 private:
  template <class Item, class Use>
  void visit(std::span<Item> items, std::uint64_t first, Use use) const;

  std::uint64_t begin_;
};

// The largest distance of values / divisor, from the first-th on, to the mean of these; 1 if one of
// them is not finite, or if these are none.
double error_of_mean(std::span<const float> values, std::uint64_t first,
                     std::span<const KnownSequence> members, double divisor = 1);

}  // namespace moshpit
