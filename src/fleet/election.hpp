// Election: whom this peer follows. Pure (docs/internals/fleet.md, "The leader").
//
// A peer begins as the leader of itself. When two leaders hear of each other, the one with the
// smaller fleet sends its members to the other. When a leader is lost, its members ask the first
// linked successor. No majority is needed: each side of a partition has a leader.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "wire/fleet_messages.hpp"

namespace moshpit {

class Election {
 public:
  enum class Role : std::uint8_t { aside, seeking, following, leading };
  struct Actions {
    std::vector<Contact> dial;
    Letters letters;
    bool joins = false;  // a Join is due, to leader()
  };

  Election(Contact self, std::function<bool(const PeerId&)> is_linked)
      : self_(std::move(self)), is_linked_(std::move(is_linked)) {}

  Role role() const { return role_; }
  // Or the peer that it is asking.
  const Contact& leader() const { return role_ == Role::leading ? self_ : leader_; }
  bool is_led_by(const PeerId& peer) const {
    return role_ >= Role::following && leader().id == peer;
  }
  Banner banner() const;

  void note_self(Contact self) { self_ = std::move(self); }
  void note_fleet(std::size_t size, bool has_stepped);
  void note_successors(std::vector<Contact> line) { line_ = std::move(line); }

  void enrol(Time now);
  void withdraw();
  void hear(const PeerId& from, const Banner& theirs, Time now);
  // False if the sender is not to lead this peer.
  bool welcomed_by(const PeerId& peer);
  void connected(const PeerId& peer, Time now);
  // Its link has closed, it cannot be dialed, or it has left.
  void lost(const PeerId& peer, Time now);
  void tick(Time now);
  Time deadline() const { return role_ == Role::seeking ? asks_again_ : Time::max(); }

  // Another leader may be there.
  void court(const Contact& rival, Time now);
  // A member would lead better.
  void hand_over_to(const Contact& member, Time now);
  // This leader is to seal its open steps, call no others, and then yield().
  bool is_yielding() const { return role_ == Role::leading && heir_; }
  void yield(std::vector<PeerId> members, Time now);

  Actions take_actions() { return std::exchange(actions_, {}); }

 private:
  void lead(Time now);
  void ask(const Contact& candidate, Time now);
  void ask_next(Time now);
  void redirected(const Contact& to, Time now);
  void compare(const PeerId& from, const Banner& theirs, Time now);

  Contact self_;
  std::function<bool(const PeerId&)> is_linked_;
  Role role_ = Role::aside;
  Contact leader_;
  std::uint32_t size_ = 1;
  bool has_stepped_ = false;
  std::vector<Contact> line_;
  Time since_{};  // it has led, or has been asking this candidate
  // While it seeks.
  std::set<PeerId> passed_over_;
  std::optional<Contact> still_leads_;  // one of those, as the candidate says
  Time asks_again_{};
  // While it leads.
  std::optional<Contact> heir_;
  std::map<PeerId, Time> courted_;
  std::optional<PeerId> unreached_;
  Actions actions_;
};

}  // namespace moshpit
