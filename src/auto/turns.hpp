// Turns: the averaging side of auto mode. It turns a fragment's packed work into the request of an
// averaging step, and the step's outcome into a new anchor. It never waits for the training side: a
// peer that has packed nothing new contributes a change of zero. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "auto/follower_share.hpp"
#include "auto/local_model.hpp"
#include "auto/replica.hpp"
#include "auto/script_edit.hpp"
#include "auto/tail_average.hpp"
#include "auto/update_rule.hpp"
#include "train/warnings.hpp"

namespace moshpit {

// What a peer has to tell its user.
struct Mishaps {
  Warnings warnings;
  std::uint64_t dropped = 0;  // batches that were not finite, and periods that were broken
  double batches_lost = 0;    // for whatever reason
};

// Whether the step has a mean that other peers apply too. Some chunks may lack one.
bool has_common_mean(const StepOutcome& outcome);

class Turns {
 public:
  struct Order {
    std::uint64_t step = 0;
    bool others_began = false;     // they began it before this peer
    double samples = 0;            // the weight of its work
    double other_samples = 0;      // count as trained, but add no weight; may be negative
    std::optional<Tempo> tempo{};  // the run's last steps have none
    Duration since_last{0};        // the fragment's previous turn
    bool saves_work = false;       // it contributes a change of zero
    EditRole edit = EditRole::none;
    std::uint64_t last_position = 0;  // as Position::last_step()
    double tail_share = 1;            // as in TailAverage
    bool has_edit = false;            // whatever its role
  };

  // The arguments outlive it.
  Turns(const RunPlan& plan, const FragmentShapes& shapes, Replica& replica, LocalModel& local,
        Mishaps& mishaps);

  // Requires: no step of the same fragment is under way.
  StepRequest begin(const Order& order);
  // Of the oldest step. Requires: an outcome with rounds has a review.
  void settle(StepOutcome outcome);
  // The replica has been loaded. Its local work stays on top of it, or is lost.
  void anchors_loaded(bool keeps_work);

  bool is_under_way() const { return !under_way_.empty(); }
  // The latest step that this peer has begun, settled or not.
  std::uint64_t latest_step() const;
  // The local steps that are in no mean of the fragment yet.
  std::uint64_t steps_unsent(std::uint32_t fragment) const;
  // False if the local work, as the latest pass has measured it, is plainly broken.
  bool has_sound_work() const;
  const UpdateRule& rule(std::uint32_t fragment) const { return parts_[fragment].rule; }
  // Over how many values this side has passed since the last call.
  std::size_t take_passed() { return std::exchange(passed_, 0); }

 private:
  struct Part {
    UpdateRule rule{};
    TailAverage tail{};
    double last_gain = 1;               // the rule's, after the latest mean that had work of others
    std::optional<Magnitude> update{};  // the latest one that was not zero
    std::uint64_t steps_begun = 0;  // local ones in steps that are under way, or came to nothing
    double missed_samples = 0;      // as in Provenance
    bool is_empty = false;          // its work was discarded, and no step has been made since
    // Most closing steps are given the same state again.
    Values closed_with{};
    std::uint64_t content = 0;
  };
  struct Step {
    Order order;
    std::uint32_t fragment = 0;
    std::optional<PackedWork> work{};
    Packed plain_work{};  // in the last average, before it was weighed
    Values given{};       // the buffers of a check, or the state of a closing step
    bool was_discarded = false;
    std::uint32_t strikes = 0;      // in its note
    std::uint64_t local_steps = 0;  // in its work
  };

  StepRequest begin_change(Step& step);
  void weigh_last_work(Step& step);
  StepRequest begin_state(Step& step);
  Provenance inspect(Step& step, Magnitude estimates);
  Magnitude update_of_model(const Step& step);
  void note_strikes(const Step& step, std::uint32_t after);
  void take_change(const Step& step, const StepOutcome& outcome);
  void give_up_counted_work(const Step& step, const Review& review);
  bool can_take_own_work(const Step& step) const;
  void take_own_work(const Step& step);
  void take_last_work(const Step& step, const StepOutcome& outcome);
  void take_repair(const Step& step, const Review& review, bool keeps_work);
  void restore_zeros(std::uint32_t fragment);
  void take_state(const Step& step, const StepOutcome& outcome);
  void discard_work(bool is_broken);
  void warn_of_standing(std::uint32_t fragment, bool was_newcomer);

  const RunPlan& plan_;
  const FragmentShapes& shapes_;
  Replica& replica_;
  LocalModel& local_;
  Mishaps& mishaps_;
  FollowerShare follower_;
  std::vector<Part> parts_;
  std::deque<Step> under_way_;  // oldest first
  std::size_t passed_ = 0;
  bool has_met_others_ = false;
  std::uint32_t strikes_ = 0;  // as in Provenance, of all fragments
};

}  // namespace moshpit
