// Entrance: how a newcomer gets into a run: a link to any member, the plan, and a place in the
// directory. One thread: the loop's.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/address.hpp"
#include "directory/kademlia.hpp"
#include "loop/mailbox.hpp"
#include "loop/task.hpp"
#include "moshpit/invite.hpp"
#include "net/dial_back.hpp"
#include "net/network.hpp"
#include "wire/train_messages.hpp"

namespace moshpit {

// What a newcomer brings and wants.
struct Application {
  std::vector<Address> addresses;  // of the invite: any one that answers serves
  std::string model;
  std::uint64_t elements = 0;
  std::optional<std::uint64_t> place;
  bool observer = false;
  // It was a member before: where nobody answers it waits until the deadline for somebody to answer
  // after all, or to connect to it.
  bool comes_back = false;
  // The run is named after its plan, and no other plan is taken. Where there is none, as in the
  // simulated world, runs have any name.
  std::optional<Invite> invite{};
  std::vector<Contact> members{};  // that a meeting point has named: they are asked first
  // Refuses a run by its plan, before this peer takes a place in it.
  std::function<std::optional<Error>(const RunPlan&)> objection{};
};

class Entrance {
 public:
  // All three outlive it.
  Entrance(Network& network, DialBack& dial_back, KademliaDirectory& directory);

  // What the member told through whom it came in. Requires: the application outlives the task.
  Task<Result<PlanAnswer>> enter(const Application& application, Time deadline);

 private:
  struct Answer {
    Contact member;
    PlanAnswer plan;
  };
  using Answers = Mailbox<Result<Answer>>;
  using WayIn = Task<Result<Answer>>;

  Task<Result<PlanAnswer>> try_all(const Application& application, Time deadline);
  std::vector<WayIn> ways_in(const Application& application, Time deadline);
  WayIn dial(Address address, const Application& application, Time deadline);
  WayIn ask(Contact member, const Application& application, Time deadline);
  static Task<> knock(WayIn way, Answers& answers);
  Error nobody_lets_in(const Application& application) const;
  Task<std::optional<PlanAnswer>> enter_through(Answer first, const Application& application,
                                                Time deadline);
  Task<PlanAnswer> compare(Answer first, const Application& application, Time deadline);
  std::vector<Contact> others_than(const PeerId& member) const;

  Network& network_;
  DialBack& dial_back_;
  KademliaDirectory& directory_;
};

}  // namespace moshpit
