// DialBack: finds out whether others can dial this peer, by asking members to try, and tries it for
// those who ask. Pure parts: opinions.hpp. One thread: the loop's.
//
// Whoever is asked dials what the asker names, on connections of their own which end when the
// asker has proven its key there, or not. Nothing else is sent, an asker is served once in a while,
// and only so many at a time: a member makes others dial no more than by any Hello that names
// addresses.
//
// The member also tries the asker's port at the host from which its link comes. So a cloud machine
// learns its public address, which is on none of its interfaces.
//
// Whoever was not reached hears of others in its house who were not, and dials them when nobody is
// left who accepts connections (docs/internals/networking.md).
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "loop/event.hpp"
#include "loop/task.hpp"
#include "loop/task_group.hpp"
#include "net/network.hpp"
#include "net/opinions.hpp"
#include "wire/net_messages.hpp"

namespace moshpit {

// Asks one member to dial this peer, and changes nothing. Nothing if it did not try.
// Requires: this peer listens.
Task<std::optional<DialBackAnswer>> ask_to_dial_back(Network& network, Contact member,
                                                     Time deadline);

// A member that has needed a helper to reach this peer would only repeat that, or is a neighbour.
bool can_judge(const Network& network, const PeerId& member);

// Only a member outside of this peer's private network sees its public address.
void put_outsiders_first(const Network& network, std::vector<Contact>& members);

class DialBack final : public Service {
 public:
  explicit DialBack(Network& network);
  ~DialBack() override;

  // Asks this member, until the deadline. From then on others are told where to dial this peer, or
  // that nobody can, as all opinions so far have it. Does nothing at a peer that was to accept no
  // connections.
  Task<> consult(Contact member, Time deadline);

  // Asks further members that are connected, until two agree or three have tried; and goes on as
  // watch().
  Task<> settle(Time deadline);

  // Asks anew from time to time: ports are opened, and machines move to other networks. To be
  // called once.
  void watch();

  // Why others cannot connect, or refuse this peer, and what to do about it; empty unless they do.
  std::string advice() const;

  Task<Bytes> answer(Contact from, Bytes question) override;
  void hear(const PeerId&, Bytes) override {}
  void disconnected(const PeerId& peer, LinkEnd) override;

 private:
  Task<> gather(Opinions& opinions, Time deadline);
  Task<> hear_from(Contact member, Opinions& opinions, Time deadline);
  Task<> keep_asking();
  Task<> ask_anew(Time deadline);
  std::vector<Contact> witnesses() const;
  bool is_left_behind() const;
  Duration until_next_question() const;
  Contact where_to_try(const PeerId& asker, const DialBackQuestion& question) const;
  bool may_ask(const PeerId& asker);
  std::vector<Contact> neighbours_of(const Contact& asker);

  Network& network_;
  Opinions opinions_;
  std::set<PeerId> heard_;           // whose opinion is among them
  std::vector<Contact> neighbours_;  // as a member told last
  Event left_behind_;
  std::map<PeerId, Time> served_;  // lately, and when
  std::size_t trials_ = 0;         // under way
  // Members with a link to this peer that it could not dial, and where they listen.
  std::map<PeerId, std::vector<Address>> out_of_reach_;
  TaskGroup tasks_;
};

}  // namespace moshpit
