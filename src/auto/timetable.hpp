// Timetable: when the fragments of an auto run take their turns, with which weight and codec.
// base/costs.hpp turns the peers' measurements into a period. Pure.
#pragma once

#include <algorithm>
#include <bitset>
#include <cstdint>
#include <deque>
#include <optional>
#include <span>
#include <vector>

#include "auto/cost_meter.hpp"
#include "auto/own_change.hpp"
#include "auto/position.hpp"
#include "auto/steady_samples.hpp"
#include "base/provenance.hpp"
#include "train/run_seen.hpp"

namespace moshpit {

using FragmentSet = std::bitset<fragments_limit>;

class Timetable {
 public:
  // A fragment's latest averaging step.
  struct Turn {
    Time began{};
    std::uint64_t local_steps = 0;  // of this peer until then
    double samples = 0;             // likewise: samples_until()
    std::uint64_t steps = 0;        // in its contribution
    bool was_missed = false;
  };

  // The plan and the changes outlive it.
  Timetable(const RunPlan& plan, std::span<const OwnChange> changes, std::uint64_t steps_begun);

  // --- local steps ---

  // `counts`: whether it may move the run's position. Of a batch with samples, good or bad.
  void batch_ended(double samples, bool counts, Time now);
  void batch_was_empty() { ++local_steps_; }
  void step_was_made(double samples, Time now);
  void take_back_samples(double samples);
  // Makes the next step due at once.
  void hurry() { is_hurried_ = true; }

  // The fragments to pack now, because their turns come before the next local step ends.
  FragmentSet fragments_due(Time now, bool is_outside) const;
  Codec codec_for(std::uint32_t fragment, Time now) const;
  // Whether no batch may be added while a step is under way or due.
  bool needs_average() const;

  // --- averaging steps ---

  // Nothing if only a batch or another peer can make the step after `latest_step` due.
  // `is_held`: the next fragment waits for a repair.
  std::optional<Time> due_at(const RunSeen& run, std::uint64_t latest_step, bool is_held) const;
  // Returns the weight of the fragment's waiting work.
  double turn_begins(std::uint32_t fragment, Time now);
  // The samples of the latest turn, less its weight. Steady weights do not add up to the samples.
  double beyond_weight() const { return beyond_weight_; }
  // What this peer tells the group. Call it before turn_begins().
  Tempo tempo(std::uint32_t fragment, Time now) const;
  // Whether that turn is to leave the work waiting, for the last average.
  bool saves_work() const;
  // Whether this peer may be too late to pack again before the last average.
  bool may_be_last_pack() const;
  // Of so many samples in the last average.
  double last_weight(double samples) const;
  // Of a turn that begins now (tail_average.hpp).
  double tail_share() const;
  // For the caller to end its batch, and to pack its last work.
  Duration wait_before_closing() const;
  void turn_ended(const StepOutcome& outcome, Duration computing);
  // A step has come back without rounds, so the one after `latest_step` is still to be made.
  void turn_came_back(std::uint64_t latest_step) {
    latest_fragment_ = fragment_at(plan_, latest_step);
  }
  // This peer has got the state of that step in another way. Its local work may be lost.
  void state_arrived(std::uint64_t step, bool keeps_work, Time now);
  // The same before its first step.
  void begin_after(std::uint64_t step);

  const Turn& turn(std::uint32_t fragment) const { return turns_[fragment]; }
  const std::optional<Tempo>& agreed() const { return agreed_; }
  bool has_company() const { return agreed_ && agreed_->costs.has_company; }
  std::optional<Cadence> cadence() const;
  // The same with the period that the fragments have really had, which is the one to report.
  std::optional<Cadence> observed_cadence() const;
  CostMeter& meter() { return meter_; }

  // --- how far the run has come ---

  Position& position() { return position_; }
  const Position& position() const { return position_; }
  void end();
  bool is_at_the_end() const { return position_.is_at_the_end(); }
  std::uint64_t local_steps() const { return local_steps_; }
  std::uint64_t local_steps_given() const { return local_steps_given_; }
  double latest_batch() const { return latest_batch_ * position_.batch_share(); }  // samples

 private:
  bool drifts() const { return agreed_ && agreed_->drifts; }
  bool is_near_the_end() const;
  bool has_steps_to_report(std::uint32_t fragment) const;
  void measure(const StepOutcome& outcome, Duration computing);
  Duration period() const;
  Duration wait_for_batch() const;
  Duration between_steps() const;
  bool may_overlap(const RunSeen& run, std::uint64_t next) const;
  Time earliest_turn(std::uint32_t fragment) const;
  double samples_until(Time now) const;

  const RunPlan& plan_;
  std::span<const OwnChange> changes_;
  CostMeter meter_;
  Position position_{plan_};
  RecentValues periods_{15};
  SteadySamples steady_samples_{plan_.fragments};
  double beyond_weight_ = 0;
  std::vector<Turn> turns_;
  std::optional<Tempo> agreed_;  // in the latest step
  std::uint32_t latest_fragment_;
  std::deque<std::uint32_t> under_way_;  // the fragments, oldest first
  bool can_overlap_ = false;
  bool is_hurried_ = false;
  std::uint64_t local_steps_ = 0;
  std::uint64_t local_steps_given_ = 0;
  std::uint64_t steps_since_average_ = 0;
  double samples_ = 0;       // of all batches
  double latest_batch_ = 0;  // samples
  Time latest_batch_ended_{};
};

}  // namespace moshpit
