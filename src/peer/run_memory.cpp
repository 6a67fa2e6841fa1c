#include "peer/run_memory.hpp"

#include <algorithm>

namespace moshpit {
namespace {

// The members of one run have one errand, or a few. A helper sees a few runs in its life.
constexpr std::size_t most_errands = 256;

void add_errand(std::set<std::uint64_t>& errands, std::uint64_t errand) {
  if (errand == 0 || errands.contains(errand)) return;
  if (errands.size() == most_errands) errands.erase(errands.begin());
  errands.insert(errand);
}

}  // namespace

void RunMemory::saw_member(const CheckIn& said, std::size_t others, bool is_new) {
  if (others == 0 && !latest_.contains(said.errand)) {
    latest_.clear();
    size_ = 0;
  }
  add_errand(latest_, said.errand);
  size_ = std::max(size_, others + (is_new ? 1 : 0));
  if (!said.has_completed) return;
  for (const std::uint64_t errand : latest_) add_errand(completed_, errand);
}

// The machines with the run's checkpoints would be refused when they return. A run that had fewer
// machines than now want another plan was a trial.
StartBar RunMemory::bar_to(const CheckIn& candidate, std::size_t supporters) const {
  if (completed_.contains(candidate.errand)) return StartBar::completed;
  const bool is_another = !latest_.empty() && !latest_.contains(candidate.errand);
  const bool has_a_say = !candidate.is_unvouched || candidate.checkpoint_step > 0;
  return is_another && !has_a_say && supporters <= size_ ? StartBar::other_plan : StartBar::none;
}

}  // namespace moshpit
