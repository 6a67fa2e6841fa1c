// Admission: takes a Trainer's submission through the rounds of one step. It tells each group about
// the contribution, applies the group's verdict (verdict.hpp) to its weight, and keeps track of
// what the vector has become. It does no I/O. One thread: the loop's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "average/reviewer.hpp"
#include "average/verdict.hpp"
#include "base/provenance.hpp"
#include "moshpit/peer.hpp"

namespace moshpit {

class Admission final : public Reviewer {
 public:
  // Requires: the request has a submission.
  Admission(const StepRequest& request, double outlier_factor);

  // In auto mode, before the step: what this peer knows beyond its Trainer. The group is to keep a
  // period of at least `least_period`.
  void introduce(AnchorNews anchors, Duration least_period, std::string_view optimizer_settings);

  Bytes note() const override;
  void group_formed(const Group* group, const Grid& grid, WeightedVector& vector) override;
  bool ruled(const Group& group, Ruling ruling, WeightedVector& vector) override;
  void exchanged(Values moments, Values buffers, Duration sending) override;
  void missed_mean(std::vector<bool> counted) override { review_.counted = std::move(counted); }
  bool needs_group_again() const override { return group_for_state_.has_value(); }
  void round_ended(const RoundReport& report) override;
  void keep_mean(Packed mean) override { review_.mean = std::move(mean); }

  // After the last round: its group, if replicas differ there and a member brought a good state.
  // All members then average state_to_give(), and tell state_averaged() of the result. At a check
  // that has found equal replicas, the same happens with the buffers alone.
  const std::optional<Group>& group_for_state() const { return group_for_state_; }
  WeightedVector state_to_give(std::size_t elements) const;
  void state_averaged(const RoundReport& report, Values state);
  // In place of that, if the members have a former anchor in common. `work` is that of the result.
  bool repairs_replicas() const { return group_for_state_ && !only_buffers_; }
  bool has_sound_anchor() const;
  void anchors_merged(Values anchor, double work);

  Review review() const;
  // Of a change in auto mode.
  bool was_repaired() const;
  // The notes of the last group.
  const std::vector<Provenance>& members() const { return members_; }
  const GroupVerdict& verdict() const { return verdict_; }
  const Submission& submission() const { return submission_; }

 private:
  void follow(const Group* group, Ruling ruling, WeightedVector& vector);
  void note_warnings(const Group* group);
  void share_buffers(const Group& group);
  double own_samples_in(const RoundReport& report) const;
  void become_mean(const RoundReport& report);
  double work_in(const RoundReport& report) const;

  Submission submission_;
  VerdictRules rules_;
  Review review_;            // its provenance is that of the vector as it is now
  double contributors_ = 1;  // about so many peers are in the vector
  std::uint32_t rounds_ = 0;
  // Of the latest round.
  std::optional<double> ruled_samples_;
  std::vector<Provenance> members_;
  std::size_t self_ = 0;
  GroupVerdict verdict_;
  std::optional<Group> group_for_state_;
  bool only_buffers_ = false;  // are averaged in the group for the state
};

}  // namespace moshpit
