// ScriptEdit: what happens when a script changes the weights far more than its optimizer does, as
// when it draws a layer anew. Such an edit is no outlier, and no gain may amplify it. Pure.
//
// The machines reach the edit at different times, and a mean with one that has not would dilute it.
// So a peer withholds its work until most members have made an edit. For a few periods only those
// have weight, and means are applied plainly. An edit that stays a minority's is judged as any
// update is.
#pragma once

#include <cstdint>
#include <optional>

#include "base/provenance.hpp"
#include "moshpit/run_plan.hpp"

namespace moshpit {

enum class EditRole : std::uint8_t {
  none,
  withholds,  // it contributes nothing, and keeps its work
  shares,     // it sends its edit
  yields,     // it takes the others' edit, and keeps its work
};

class ScriptEdit {
 public:
  explicit ScriptEdit(const RunPlan& plan) : period_(plan.fragments), timeout_(plan.overlap) {}

  // `step`: the latest averaging step that this peer has begun.
  void happened(std::uint64_t step, std::uint64_t local_steps) {
    if (!waiting_) waiting_ = {step, local_steps};
  }
  // `agreed`: by the step's group.
  void step_ended(std::uint64_t step, const Tempo& agreed, std::uint64_t local_steps);

  bool is_waiting() const { return waiting_.has_value(); }
  EditRole role_in(std::uint64_t step, bool has_company) const;
  // Of a turn that has this role and so many samples.
  double weight_for(EditRole role, double samples);

 private:
  struct Moment {
    std::uint64_t step = 0;
    std::uint64_t local_steps = 0;
  };

  bool is_shared_in(std::uint64_t step) const { return step >= first_ && step < end_; }

  std::uint64_t period_;   // averaging steps
  std::uint64_t timeout_;  // local steps
  std::optional<Moment> waiting_;
  std::uint64_t first_ = 0;  // of the steps in which edits are shared
  std::uint64_t end_ = 0;
  std::uint64_t least_position_ = 0;  // of the run, before which they do not end
  bool is_editor_ = false;            // in those
  double weight_ = 0;                 // in all of those
};

}  // namespace moshpit
