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
  Admission(const StepRequest& request, double outlier_factor,
            double weight_limit = largest_weight_limit);

  // In auto mode, before the step: what this peer knows beyond its Trainer. The group is to keep a
  // period of at least `least_period`.
  void introduce(AnchorNews anchors, Neighbors neighbors, Duration least_period,
                 std::string_view optimizer_settings);

  Bytes note() const override;
  void group_formed(const Group* group, const Grid& grid, WeightedVector& vector) override;
  std::optional<Codec> codec() const override;
  Sites sites() const override { return sites_; }
  bool needs_group_again() const override { return group_for_state_ || group_for_moments_; }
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
  // Some members have another round to make, and would be late for that of the moments.
  void put_off_moments() { group_for_moments_.reset(); }
  // After that, the same for second moments, once every member that has weight has brought its own.
  const std::optional<Group>& group_for_moments() const { return group_for_moments_; }
  WeightedVector moments_to_give(std::size_t parameters) const;
  void moments_averaged(const RoundReport& report, Values moments);

  Review review() const;
  // Of a change in auto mode.
  bool is_narrowest() const { return is_narrowest_; }  // in the last group
  bool was_repaired() const;
  // The notes of the last group.
  const std::vector<Provenance>& members() const { return members_; }
  const GroupVerdict& verdict() const { return verdict_; }
  const Submission& submission() const { return submission_; }

 private:
  void note_warnings(const Group* group);
  void follow_tempo(const Group* group, WeightedVector& vector);
  void share_weight_by_digit(const Group* group, WeightedVector& vector);
  void find_sites(const Group* group);
  void compare_replicas(const Group* group);
  bool is_repair_due(bool all_agree) const;
  bool is_common_check() const;
  void share_buffers(const Group& group);
  void share_moments(const Group* group);
  double own_samples_in(const RoundReport& report) const;
  void become_mean(const RoundReport& report);
  double work_in(const RoundReport& report) const;

  Submission submission_;
  VerdictRules rules_;
  Review review_;            // its provenance is that of the vector as it is now
  double contributors_ = 1;  // about so many peers are in the vector
  double weight_limit_;
  double own_weight_;
  double members_per_digit_ = 1;  // in the previous group
  double with_own_digit_ = 1;
  std::uint32_t rounds_ = 0;
  // Of the latest round.
  bool is_narrowest_ = false;
  std::vector<Provenance> members_;
  std::size_t self_ = 0;
  GroupVerdict verdict_;
  Sites sites_;
  std::optional<Group> group_for_state_;
  std::optional<Group> group_for_moments_;
  bool only_buffers_ = false;  // are averaged in the group for the state
};

}  // namespace moshpit
