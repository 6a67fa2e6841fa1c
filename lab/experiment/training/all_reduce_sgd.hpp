// AR-SGD: all devices take one step on the mean of their gradients, which a ring all-reduce gives
// them; nobody computes meanwhile. The same as SGD with the batches of all as one.
//
// Overlapped, each part of the gradients travels as soon as the backward pass has made it, as
// PyTorch's DistributedDataParallel does ("PyTorch Distributed", Li et al. 2020, arXiv 2006.15704).
// A device takes part in one round a step, so it is late for it once: with the first part.
//
// Balanced, fast devices have larger batches than slow ones, and as many samples make a step. Whose
// they are makes no difference to the mean slope of all, so only the time is another one.
#pragma once

#include "lab/experiment/ring_cost.hpp"
#include "lab/experiment/training/training_world.hpp"

namespace moshpit {

// The share of a step after which so many parts of the gradients are there: the backward pass costs
// twice as many operations as the forward pass.
constexpr double computed_after(std::size_t parts) {
  return (1 + 2 * static_cast<double>(parts) / ring_parts) / 3;
}

struct AllReduceOptions {
  bool overlapped = false;
  bool balanced = false;
};

class AllReduceSgd {
 public:
  explicit AllReduceSgd(TrainingWorld& world, AllReduceOptions options = {})
      : world_(world), options_(options) {}

  void run();

 private:
  void begin_step();
  Time computed(std::size_t device, std::size_t part) const;

  TrainingWorld& world_;
  AllReduceOptions options_;
};

}  // namespace moshpit
