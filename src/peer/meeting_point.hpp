// MeetingPoint: the list of visitors at one address of a pre-made invite, and the permission to
// start the run. It needs no model and no plan, and keeps nothing across a restart. A pure machine.
//
// While any member checks in, there is a run, and visitors are sent to it. Otherwise the best
// candidate may start one. At most one candidate has that permission at a time. It gives it back
// with its next check-in, in which it is either a member or still a candidate. RunMemory bars some.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "base/address.hpp"
#include "moshpit/time.hpp"
#include "peer/run_memory.hpp"
#include "wire/meeting_messages.hpp"

namespace moshpit {

class MeetingPoint {
 public:
  // Nobody may start before a candidate has waited so long. In that time the members of a run find
  // a meeting point that was restarted, and machines that were started together arrive.
  static constexpr Duration gathering_takes = std::chrono::seconds(5);
  // A visitor that misses several check-ins in a row is gone.
  static constexpr Duration forgotten_after = std::chrono::seconds(8);

  CheckInAnswer check_in(const Contact& from, const CheckIn& said, Time now);
  // With a watch-only invite: whatever it claims, it only waits for the run.
  CheckInAnswer check_in_watcher(const PeerId& from, Time now) {
    return check_in({from, {}}, {.role = VisitorRole::joiner}, now);
  }

  bool has_run(Time now) const;

  // For a helper that keeps checkpoints: the members of each run that ends are asked to stay,
  // until it has tried to download their model.
  void keep_final_models() { final_model_ = FinalModel::ahead; }
  bool awaits_final_model() const { return final_model_ == FinalModel::awaited; }
  void stop_awaiting() {
    if (awaits_final_model()) final_model_ = FinalModel::tried;
  }

 private:
  enum class FinalModel : std::uint8_t { unwanted, ahead, awaited, tried };

  struct Visitor {
    Contact contact;
    CheckIn said;
    Time since;  // in this role
    Time last;
  };

  void saw_member(const CheckIn& said, bool is_new);
  std::vector<Contact> members_for(const Contact& from, const CheckIn& said) const;
  std::size_t supporters_of(const CheckIn& said) const;
  StartBar bar_to(const CheckIn& said) const { return memory_.bar_to(said, supporters_of(said)); }
  bool is_chosen(const PeerId& candidate, Time now) const;

  std::map<PeerId, Visitor> visitors_;
  std::optional<PeerId> permitted_;
  RunMemory memory_;
  FinalModel final_model_ = FinalModel::unwanted;
};

}  // namespace moshpit
