#include "auto/script_edit.hpp"

namespace moshpit {
namespace {

// Each sends the rounding error of the one before, which is about a tenth in int4.
constexpr std::uint64_t periods_shared = 3;
// The next step may have begun already, and all members must change their roles in the same one.
constexpr std::uint64_t steps_of_notice = 2;

}  // namespace

void ScriptEdit::step_ended(std::uint64_t step, bool most_have_edited, std::uint64_t local_steps) {
  if (most_have_edited) {
    if (step + 1 >= end_) {
      first_ = step + steps_of_notice;
      is_editor_ = false;
    }
    end_ = step + steps_of_notice + periods_shared * period_;
  }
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

}  // namespace moshpit
