#include "auto/script_edit.hpp"

#include <algorithm>

#include "base/fragments.hpp"

namespace moshpit {
namespace {

// Each sends the rounding error of the one before, which is about a tenth in int4.
constexpr std::uint64_t periods_shared = 3;
// Where a period is a step or two, an editor often has nothing packed when its turn comes.
constexpr std::uint64_t least_steps_shared = 20;
// The next steps may have begun already, and all members must change their roles in the same one.
constexpr std::uint64_t steps_of_notice = most_steps_at_once;

}  // namespace

void ScriptEdit::step_ended(std::uint64_t step, const Tempo& agreed, std::uint64_t local_steps) {
  const bool most_have_edited = agreed.is_edited;
  if (most_have_edited) {
    if (step + 1 >= end_) {
      first_ = step + steps_of_notice;
      is_editor_ = false;
    }
    end_ = step + steps_of_notice + periods_shared * period_;
    least_position_ = agreed.position + least_steps_shared;
  }
  if (agreed.position < least_position_) end_ = std::max(end_, step + steps_of_notice + 1);
  if (!waiting_) return;
  const bool is_shared =
      most_have_edited || (is_shared_in(step) && step > waiting_->step + period_);
  const bool is_in_vain = step > waiting_->step + periods_shared * period_ &&
                          local_steps > waiting_->local_steps + timeout_;
  is_editor_ = is_editor_ || is_shared;
  if (is_shared || is_in_vain) waiting_.reset();
}

EditRole ScriptEdit::role_in(std::uint64_t step, bool has_company) const {
  const bool has_edit = waiting_ || (is_editor_ && step < end_);
  if (!has_edit) return has_company && is_shared_in(step) ? EditRole::yields : EditRole::none;
  return !has_company || is_shared_in(step) ? EditRole::shares : EditRole::withholds;
}

// The editors' rounding errors cancel only under the weights with which they arose.
double ScriptEdit::weight_for(EditRole role, double samples) {
  if (role != EditRole::shares || weight_ == 0) weight_ = role == EditRole::shares ? samples : 0;
  return role == EditRole::none ? samples : weight_;
}

}  // namespace moshpit
