// StepBook: a member's recent steps. It carries their messages whether or not the member's own
// step has begun, so a member that is late gets the results all the same, and applies them later.
// One thread: the loop's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "fleet/called_step.hpp"
#include "fleet/courier.hpp"
#include "fleet/leader.hpp"

namespace moshpit {

class StepBook {
 public:
  // The arguments outlive it.
  StepBook(Network& network, Courier& courier, const RunPlan& plan);

  // This member has begun a step that has not been called yet.
  void offer(std::uint64_t step, StepVectors vectors, std::optional<Carry> carry, double share);
  // False if it does not follow from the previous call, or does not fit the plan.
  bool hear(const PeerId& leader, StepCall call);
  // Returns the step that it belongs to, if that has been called.
  CalledStep* hear(const PeerId& from, StepPart part, std::size_t bytes);
  void hear(const PeerId& from, const Fetch& fetch);
  void hear(const PeerId& from, const Signal& signal);
  void hear(const Seal& seal);
  // The steps of other leaders that it does not seal have failed.
  void hear(const PeerId& leader, const Welcome& welcome);
  void excuse(const PeerId& peer);
  // The peer has joined anew or leads others, so it may not have taken the calls of the open steps.
  void stop_awaiting(const PeerId& peer);
  // Returns when it is due again.
  Time tick();
  // This member needs no step up to this one any more. Others may still fetch from them.
  void release(std::uint64_t step);
  void withdraw();

  CalledStep* find(std::uint64_t step);
  std::map<std::uint64_t, CalledStep>& steps() { return steps_; }
  std::optional<std::uint64_t> first_after(std::uint64_t step) const;
  // It has, or will get, all steps after this one.
  std::uint64_t is_whole_after() const { return whole_after_; }
  // Of the latest call.
  const StepMembers& members() const { return members_; }
  std::vector<Seal> seals() const;
  Leader::Heritage heritage() const;

 private:
  struct Offer {
    Upload upload;
    std::optional<Carry> carry;
    std::vector<std::pair<Letter, std::size_t>> sent{};
  };
  struct EarlyPart {
    PeerId from;
    StepPart part;
    std::size_t bytes = 0;
    Time since;
  };
  struct Fragment {
    FragmentMemory memory;
    std::optional<Lineup> lineup{};  // of its latest turn
    std::size_t next_first = 0;      // as in Upload
  };

  void begin_exchange(CalledStep& step);
  void take(CalledStep& step, const PeerId& from, const StepPart& part, std::size_t bytes);
  void send_letters(CalledStep& step);
  void forget_old();
  std::size_t part_size() const;
  Time now() const { return network_.loop().now(); }

  Network& network_;
  Courier& courier_;
  const RunPlan& plan_;
  std::vector<Fragment> fragments_;
  Exchange::Lags lags_;
  StepMembers members_;
  std::uint64_t latest_call_ = 0;
  std::map<std::uint64_t, Offer> offers_;  // by step
  std::map<std::uint64_t, CalledStep> steps_;
  std::map<std::pair<std::uint64_t, PeerId>, Time> uploads_;  // that it is timing, by step
  FlatMap<PeerId, Time> heard_;                               // each sender's latest part
  std::set<PeerId> lost_;  // members, since the latest call; the next one may still list them
  std::vector<EarlyPart> early_;
  std::size_t early_bytes_ = 0;
  std::uint64_t released_ = 0;
  std::uint64_t whole_after_ = 0;
};

}  // namespace moshpit
