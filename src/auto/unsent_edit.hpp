// UnsentEdit: the chunks of a fragment in which this peer's weights have a script's edit that no
// mean has taken yet. Pure.
//
// All machines run the same script, so a mean of the other editors brings what these weights have
// already. It moves the anchor, but the weights skip it, or they would have the edit twice.
#pragma once

#include <cstddef>
#include <vector>

#include "codec/packing.hpp"

namespace moshpit {

class UnsentEdit {
 public:
  // It comes after the means that have arrived, but before the pass that applies them.
  void happened(std::size_t chunks);
  // Work that was packed since then has gone into a step.
  void work_taken() { is_under_way_ = true; }
  // `taken`: this peer's chunks in the step's mean. `edit`: the chunks of an editors' mean in which
  // this peer had no weight. Returns whether the weights skip any.
  bool step_ended(const Packed& taken, const Packed& edit);

  // The parts of the means that the next pass must not apply.
  const std::vector<Packed>& skipped() const { return skipped_; }
  void pass_ended();

 private:
  std::vector<bool> is_unsent_;
  bool is_under_way_ = false;
  std::vector<Packed> skipped_;
  std::vector<Packed> arrived_;  // the rest of the other editors' means since the latest pass
};

}  // namespace moshpit
