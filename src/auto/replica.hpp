// Replica: what all peers of an auto run hold alike. Each fragment has an anchor, and a lineage by
// which its groups compare it. Anchors are immutable, because late peers, checkpoints and the
// training side read them while the next ones are made. Pure.
#pragma once

#include <cstdint>
#include <deque>
#include <span>
#include <vector>

#include "auto/fragment_shapes.hpp"
#include "train/lineage.hpp"

namespace moshpit {

class Replica {
 public:
  using Standing = Lineage::Standing;

  // The plan and the shapes outlive it.
  Replica(const RunPlan& plan, const FragmentShapes& shapes, std::vector<Values> anchors,
          std::uint64_t step);

  const Values& anchor(std::uint32_t fragment) const { return parts_[fragment].anchor; }
  Lineage& lineage(std::uint32_t fragment) { return parts_[fragment].lineage; }
  const Lineage& lineage(std::uint32_t fragment) const { return parts_[fragment].lineage; }

  // Empty chunks of the mean change nothing. Returns its squared norm, as packed_squares() does.
  double add_mean(std::uint32_t fragment, const Packed& mean);
  // Does the work of an add_mean() that may follow before step_ended(). Another thread may call the
  // const functions meanwhile.
  void prepare_mean(std::uint32_t fragment, const Packed& mean);
  // A lone peer's weights. To the lineage that is a movement, as a mean is.
  void advance_to(std::uint32_t fragment, Values anchor);
  // The anchor of other peers.
  void replace(std::uint32_t fragment, std::span<const float> anchor);
  // `state` begins with the parameters. `work` has one number, or one for each fragment.
  void load(std::span<const float> state, std::uint64_t step, Standing standing,
            std::span<const double> work);
  // Before a step. False if the anchor was not finite, and has become a newcomer's zeros.
  bool note_movement(std::uint32_t fragment);

  // `is_common`: other peers have the same result for the whole fragment.
  void step_ended(std::uint64_t step, bool is_common);
  // Nobody makes the steps until this one, so this peer does not lack them.
  void skip_to(std::uint64_t step);
  // A peer that lacks no work has the run's model, even if nobody comes to the closing steps.
  void closing_begins();

  // shared_state.hpp documents these.
  std::uint64_t steps_begun() const { return steps_begun_; }
  std::uint64_t step_of_state() const;
  Standing standing() const;
  std::vector<double> work_by_fragment() const;
  // What a recent period has added to the work.
  double step_work() const;
  bool has_final_state() const;

 private:
  struct Part {
    Values anchor;
    Sketch sketch{};
    Lineage lineage{};
    std::uint64_t steps_lacking = 0;  // that others made without this peer, less its lone ones
    bool is_final = false;
  };
  struct Prepared {
    Values from;
    const Packed* mean = nullptr;
    Values anchor;
    Sketch sketch{};
    double squares = 0;  // of the mean
  };

  Values take_spare(std::size_t size);
  void keep(Part& part, Values anchor, const Sketch& sketch);

  const RunPlan& plan_;
  const FragmentShapes& shapes_;
  std::vector<Part> parts_;
  std::deque<Values> spares_;  // the latest former anchors, whose memory serves again
  Prepared prepared_;
  std::uint64_t steps_begun_;
};

}  // namespace moshpit
