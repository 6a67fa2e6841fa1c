// TrainingChecker: holds a simulated training run to the guarantees of training. It sees only the
// models' parameters and the rounds' reports, not what the peers believe.
//
//   T1  Work that was in the run's model is never rolled back by a staler model.
//   T2  Healthy peers that can reach each other average, in one group if they fit into one.
//   T3  Replicas agree again within two periods after the faults stop, to the grid's mixing error.
//   T4  No bad update reaches a healthy peer.
//   T5  A bad batch costs only that batch.
//   T6  A peer that finishes has the final model. One that cannot get it fails.
//   T7  A codec's rounding errors do not add up from step to step.
//   T8  In auto mode, a peer's trouble delays the others' averages only for a bounded time. So does
//       a partition, and once it has healed, everybody soon averages with everybody.
//   T9  In auto mode, peers that have only been cut off from each other send no weights in fp32.
//
// A peer on a slow link may leave the rounds, so T1 to T3 do not apply to it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "moshpit/report.hpp"
#include "sim/swarm/findings.hpp"
#include "sim/training/probe_model.hpp"
#include "sim/training/trial_plan.hpp"

namespace moshpit::sim {

class TrainingChecker {
 public:
  using Parameters = ProbeModel::Parameters;

  explicit TrainingChecker(TrialPlan plan);

  // `before` are the peer's parameters after its latest batch or step.
  void step_began(std::size_t peer, Duration now, const Parameters& before,
                  const Parameters& after);
  // `shared` are the parameters without the local work that followed the step, where that is known.
  // Those of other fragments than the step's are zero.
  struct Settled {
    Duration now{0};
    Parameters before{};
    Parameters after{};
    std::optional<Parameters> shared;
  };
  void step_settled(std::size_t peer, const StepReport& report, const Settled& settled);
  // In auto mode, averages reach the model apart from their steps.
  void exchanged(std::size_t peer, const Settled& change, bool optimizer_was_reset);
  // Only if TrialPlan::needs_no_download().
  void weights_were_sent(Duration now);
  // Nothing if finishing failed.
  void finished(std::size_t peer, std::optional<Parameters> parameters);

  // Checks what can be checked only at the end.
  std::vector<Finding> conclude();
  // The steps after the faults in which replicas were compared.
  std::size_t steps_compared() const { return steps_compared_; }
  // The steps in which a lossy codec's rounding errors were added up.
  std::size_t steps_summed() const { return steps_summed_; }

 private:
  struct Visit {
    Duration began{0};
    std::size_t largest_group = 0;
    bool has_one_dimension = true;
    std::optional<Parameters> shared;
    std::vector<PeerId> met{};  // in the views of its rounds, itself included
    double weight = 0;          // of the mean, if one group had contributions of all survivors
  };
  using Step = std::map<std::size_t, Visit>;  // by peer

  bool is_healthy(std::size_t peer) const;
  double batches_of_a_step() const;
  static bool groups_are_connected(const Step& step);
  bool all_met(const Step& step) const;
  void check_change(std::size_t peer, const Settled& change);
  void check_meetings();
  void check_agreement(std::uint64_t number, const Step& step);
  void check_error_feedback();
  void note_delay(std::size_t peer, const StepReport& report, Duration now);
  void check_delays();
  void check_reunion(const TrainingFault& partition);
  double share_lost_in_merge() const;
  void check_ends();

  TrialPlan plan_;
  std::set<std::size_t> survivors_;
  std::set<std::size_t> members_;  // those of them that have no slow link
  std::size_t witness_ = 0;  // the first peer that never stops; the others are compared with it
  std::map<std::uint64_t, Step> steps_;
  std::map<std::size_t, Duration> began_;  // each peer's latest step, which it may apply much later
  std::map<std::size_t, double> counted_before_faults_;
  std::map<std::size_t, double> shared_when_alone_;  // the counter, after a step without others
  std::map<std::size_t, std::optional<Parameters>> ends_;
  std::map<std::size_t, Duration> averaged_at_;
  std::map<std::size_t, Duration> delays_;
  std::optional<Duration> reunited_at_;  // after a partition, one group has had all for a period
  std::map<std::size_t, std::uint32_t> steps_with_all_;
  bool is_closing_ = false;
  std::size_t steps_compared_ = 0;
  std::size_t steps_summed_ = 0;
  Findings findings_;
};

}  // namespace moshpit::sim
