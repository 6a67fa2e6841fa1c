// What is the same for all methods of `moshpit experiment resnet`: how long the model is
// trained, and what is tried.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "lab/experiment/runners/resnet.hpp"
#include "lab/experiment/training/methods.hpp"

namespace moshpit {

struct ResNetScale {
  std::size_t batch = 32;
  // Over the training set, on 16 devices; on more of them more, so that every device makes as many
  // local steps: with batches that many times as large it is steps that an accuracy needs.
  double passes = 0;
  std::size_t evaluations = 0;
  std::vector<Method> methods;
  std::vector<float> rates;
  std::vector<std::uint32_t> periods;
  std::vector<float> slow_momenta{0, 0.5f};
  std::vector<double> speeds{1, 0.75, 1.25};
  std::string cluster_to_choose;
  std::uint64_t seeds_to_choose = 1;
  std::uint64_t seeds_of_target = 8;  // two rates are nearly equal
  std::uint64_t seeds_at_other_speeds = 1;

  double passes_on(std::size_t devices) const { return passes * static_cast<double>(devices) / 16; }
};

// Requires: options.methods are words of methods.
ResNetScale scale_of(const ResNetExperiment& options);

}  // namespace moshpit
