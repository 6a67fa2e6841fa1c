// StepRunner: takes a request through the rounds of its step, and the merge that may follow.
// One thread: the loop's.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "average/admission.hpp"
#include "average/averager.hpp"
#include "loop/task_group.hpp"
#include "peer/member_progress.hpp"
#include "replica/history.hpp"
#include "transfer/donor.hpp"

namespace moshpit {

class StepRunner {
 public:
  // Keeps the history of an auto run through each step of a Trainer.
  class Keeper {
   public:
    // Returns the present anchor and the kept ones. None in the closing steps.
    virtual std::vector<StepAnchor> step_begins(const StepRequest& request,
                                                Admission& admission) = 0;
    virtual void merge_begins(std::uint32_t fragment, std::span<StepAnchor> anchors,
                              std::span<const PeerId> members) = 0;
    virtual void step_ended(std::span<const StepAnchor> anchors, const StepReport& report,
                            const Admission& admission, Review& review) = 0;

   protected:
    ~Keeper() = default;
  };

  // All of them outlive it.
  StepRunner(Network& network, const RunPlan& plan, Averager& averager, MemberProgress& progress,
             Donor& donor)
      : network_(network), plan_(plan), averager_(averager), progress_(progress), donor_(donor) {}

  void set_keeper(Keeper& keeper) { keeper_ = &keeper; }
  // As Participant::average().
  Task<StepOutcome> average(StepRequest request);
  // Received whole in merges.
  std::uint64_t bytes_of_weights() const { return bytes_of_weights_; }

 private:
  Task<StepOutcome> average_once(StepRequest request);
  Task<StepOutcome> average_reviewed(StepRequest request);
  Task<> await_next_step(std::uint64_t step);
  bool is_last(std::uint64_t step) const;
  Task<> keep_up();

  Network& network_;
  const RunPlan& plan_;
  Averager& averager_;
  MemberProgress& progress_;
  Donor& donor_;
  Keeper* keeper_ = nullptr;
  std::uint64_t bytes_of_weights_ = 0;
  // A peer that leaves out so many steps in a row has stopped, and the others wait for it in each.
  int most_left_out_ = 2;
  TaskGroup keeps_up_{network_.loop()};
};

}  // namespace moshpit
