// CallMaker: turns the notes that have reached the leader into a step's call. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <vector>

#include "base/ruling.hpp"
#include "fleet/lineup.hpp"
#include "fleet/seats.hpp"
#include "moshpit/run_plan.hpp"

namespace moshpit {

// What the leader knows of a member.
struct Enrolment {
  Contact contact;
  std::uint32_t number = 0;  // in the order of joining
  bool listens = false;
  bool was_level = false;  // under the former leader, or by a replay
  bool is_awaited = false;
  bool has_seat = false;
  bool takes_turns = false;
  bool sits_out = false;  // of the open step, unless another member is late
  Ready ready{};          // for its first step that is not called yet, or else its latest one
  std::map<std::uint64_t, Ready> later{};
  Time heard{};
  Duration round_trip{0};
  std::uint64_t calls_unheard = 0;
  std::uint64_t steps_attended = 0;
  std::uint64_t latest_attended = 0;
  std::map<std::uint32_t, std::uint64_t> latest_turns{};  // the same by fragment
  Duration period{0};  // that the attendees needed when it was last one of them
  std::uint64_t knows_call = 0;
  std::uint64_t merges_until = 0;  // the last step of the period that began with its latest merge
  // While it is sent away to catch up, again and again.
  Time first_refusal{};
  std::uint64_t attended_at_refusal = 0;  // the latest one
  std::uint64_t refusals = 0;
};

class CallMaker {
 public:
  // The plan outlives it. `bulk_weight`: as the transport's.
  CallMaker(const RunPlan& plan, const PeerId& self, double bulk_weight)
      : plan_(plan), self_(self), bulk_weight_(bulk_weight) {}

  // The owners under a former leader keep their chunks.
  void adopt_seats(const Lineup& lineup);
  Ruling ruling_for(std::uint64_t step, std::span<Enrolment* const> attendees) const;
  // `call` has its step, id, attendees and slack. `members` begin with the attendees.
  void send(StepCall call, Ruling ruling, std::span<Enrolment* const> members, Letters& out);

 private:
  std::vector<double> shares_for(const StepCall& call, std::span<Enrolment* const> members,
                                 const StepMembers& list) const;
  void address(StepCall call, const StepMembers& list, std::span<Enrolment* const> receivers,
               Letters& out) const;
  double bytes_a_bit(std::uint64_t step) const;

  const RunPlan& plan_;
  PeerId self_;
  double bulk_weight_;
  Seats seats_;
  StepMembers previous_;
  std::uint64_t previous_call_ = 0;
};

}  // namespace moshpit
