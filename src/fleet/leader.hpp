// Leader: lists the members of a fleet, and calls and seals its steps. Pure.
//
// It holds nothing that a successor cannot learn from the members. Its own peer is a member like
// any other, and gets its letters too.
//
// Invariant: it calls steps in ascending order, and each at most once.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "base/random.hpp"
#include "fleet/call_maker.hpp"
#include "fleet/stragglers.hpp"

namespace moshpit {

class Leader {
 public:
  // What this peer knew when its former leader was lost.
  struct Heritage {
    std::uint64_t called = 0;
    std::vector<Lineup> latest;                     // of each fragment
    std::vector<std::pair<Lineup, Seal>> unsealed;  // with seals that leave out everything
    std::vector<PeerId> linked;                     // of that leader's members
  };
  // What its driver knows.
  struct Outlook {
    Time now{};
    std::uint64_t newest_step = 0;  // one member's word is not enough for a step far beyond it
    bool may_call = true;
    bool has_unsealed_step = false;
  };

  // The plan outlives it.
  Leader(const RunPlan& plan, const PeerId& self, double bulk_weight, Random random,
         Heritage heritage, Time now);
  Leader(const Leader&) = delete;
  Leader& operator=(const Leader&) = delete;

  void hear(const Contact& from, Join join, Duration round_trip, Time now);
  void hear(const Contact& from, Ready ready, Duration round_trip, Time now);
  void remove(const PeerId& peer, bool is_lost, Time now);
  // The same for the leader before this one.
  void succeed(const PeerId& former, bool is_lost, Time now);
  // Completes and sends the seal of one of its steps.
  void seal(const Lineup& lineup, Seal seal);
  void tick(const Outlook& outlook);
  Time deadline() const;
  Letters take_letters() { return std::exchange(letters_, {}); }

  bool has(const PeerId& peer) const { return members_.contains(peer); }
  std::size_t size() const { return std::max(members_.size(), heritage_.linked.size()); }
  std::vector<PeerId> members() const;
  bool has_called() const { return called_ > 0; }
  bool is_gathering() const { return gathering_.has_value(); }
  // A member that would lead better, because this one is slow or takes no part.
  std::optional<Contact> better_leader() const;

 private:
  struct OpenStep {
    std::uint64_t step = 0;
    Time since{};
    bool needs_all = false;  // late values would not count in a later step
    Stragglers notes;
    std::optional<Time> merges_at{};  // replicas differ, and the rest of a side is awaited
  };

  Enrolment* enrol(const Contact& peer, Duration round_trip, Time now);
  std::uint32_t place_in_heritage(const PeerId& peer) const;
  Welcome welcome() const;
  void keep(Seal seal);
  MemberSet gone_from(const Lineup& lineup) const;
  void end_gathering();
  void open_next(const Outlook& outlook);
  bool lacks_host() const;
  void await_other_side(Time now);
  void close(Time now);
  std::vector<Enrolment*> listeners(Time now);
  std::size_t put_attendees_first(std::vector<Enrolment*>& members) const;
  std::size_t send_away(const Ruling& ruling, std::span<Enrolment*> members, Time now);
  bool is_last(std::uint64_t step) const { return plan_.steps > 0 && step >= plan_.steps; }
  Duration slack() const;
  Duration round_trip() const;
  void note_attendance(std::span<Enrolment* const> attendees);

  const RunPlan& plan_;
  PeerId self_;
  Random random_;
  CallMaker calls_;
  Heritage heritage_;
  std::vector<PeerId> inherited_;  // the former leader's members
  RecentLags lags_;
  std::optional<Stragglers> gathering_;
  std::map<PeerId, Enrolment> members_;
  std::uint32_t enrolled_ = 0;
  std::optional<OpenStep> open_;
  std::optional<OpenStep> previous_;  // its late notes still teach the lags
  std::uint64_t called_ = 0;          // or passed
  std::uint64_t repairs_until_ = 0;   // the notes for these steps may wait for a repair
  Time all_sealed_at_{};
  std::deque<Seal> seals_;
  std::vector<PeerId> lost_;
  // Refused peers that have not returned yet. A merge would cut the log that they replay.
  std::map<PeerId, Time> sent_away_;
  Letters letters_;
};

}  // namespace moshpit
