#include "peer/entrance.hpp"

#include <algorithm>
#include <chrono>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <utility>

#include "loop/task_group.hpp"
#include "transfer/catch_up.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// Of several members that an invite names the next one is asked after so long at the latest.
constexpr Duration head_start = 500ms;

constexpr int dials_of_an_address = 3;

// Whoever comes back and finds nobody looks again, and at who has connected meanwhile.
constexpr Duration before_trying_again = 1s;
// Where somebody of another run answers, and so the network is up, the others of its own have so
// long: the address may have changed hands. Not where somebody only looks whether its run goes on:
// members that nobody can dial come seldom, and it would begin another run without them.
constexpr Duration after_refusal = 5s;

// So many others are asked how far the run is. Who does not say so in this time may be dead.
constexpr std::size_t members_compared = 2;
constexpr Duration comparing_takes = 1s;

Error nobody_there(const std::vector<Address>& addresses) {
  std::string list;
  for (const Address& address : addresses) list += (list.empty() ? "" : ", ") + address.text();
  return Error(ErrorCode::unreachable,
               "No peer answers at " + list +
                   ". If that peer has stopped, get an invite from a running peer. If it is "
                   "running, open its port in the firewall or, behind NAT, give it its public "
                   "HOST:PORT with --advertise.");
}

// The run's name depends on the full secret, so a watch-only invite cannot check it.
bool is_of_the_run(const RunPlan& plan, const Application& application) {
  const auto& invite = application.invite;
  return !invite || invite->watch_only || name_of_run(plan, invite->secret) == invite->run;
}

std::optional<Error> conflict_with(const RunPlan& run, const Application& application) {
  if (auto conflict = disagreement(run, application.model, application.elements)) return conflict;
  return application.objection ? application.objection(run) : std::nullopt;
}

Error another_plan(const Contact& member) {
  return Error(
      ErrorCode::refused,
      "The peer " + member.id.brief() +
          " sent a run plan that does not match the invite: get an invite from another peer.");
}

// A member behind a helper cannot tell whether this peer can be dialled, but the helper can.
Contact witness_for(const Network& network, const Contact& member) {
  if (!network.is_relayed(member.id)) return member;
  for (const Contact& peer : network.connected_peers()) {
    if (network.is_helper(peer.id)) return peer;
  }
  return member;
}

// Than that nobody is there. A private address of another machine may be one of this machine too,
// and whoever comes back was told its own.
bool says_more(const Error& error, const Application& application) {
  const bool may_be_itself = application.addresses.size() > 1 || application.comes_back;
  const bool is_itself = error.code() == ErrorCode::invalid_argument && may_be_itself;
  return error.code() != ErrorCode::unreachable && !is_itself;
}

}  // namespace

Entrance::Entrance(Network& network, DialBack& dial_back, KademliaDirectory& directory)
    : network_(network), dial_back_(dial_back), directory_(directory) {}

// After a power cut a machine is there before its network. And it may be the only one that accepts
// connections: then the others look for it, and not it for them.
Task<Result<PlanAnswer>> Entrance::enter(const Application& application, Time deadline) {
  Loop& loop = network_.loop();
  Time last_try = deadline;
  while (true) {
    auto plan = co_await try_all(application, deadline);
    if (plan || !application.comes_back) co_return plan;
    const ErrorCode why = plan.error().code();
    const bool is_told = why == ErrorCode::refused && !application.observer;
    if (is_told) last_try = std::min(last_try, loop.now() + after_refusal);
    if (why == ErrorCode::incompatible || loop.now() >= last_try) co_return plan;
    co_await loop.sleep_for(before_trying_again);
  }
}

// Who answers may itself be a newcomer that knows no plan yet, or die before this peer is in the
// directory: then another one serves. A way is tried when the one before has led to an answer, or
// to nothing for a while.
Task<Result<PlanAnswer>> Entrance::try_all(const Application& application, Time deadline) {
  std::vector<WayIn> ways = ways_in(application, deadline);
  std::optional<Error> last;
  Answers answers(network_.loop());
  TaskGroup knocks(network_.loop());
  std::size_t tried = 0;
  std::size_t heard = 0;
  while (heard < ways.size()) {
    if (tried < ways.size()) knocks.spawn(knock(std::move(ways[tried++]), answers));
    const Time until = network_.loop().now() + head_start;
    auto answer = co_await answers.receive_until(until);
    if (!answer) continue;
    ++heard;
    if (*answer) {
      auto conflict = conflict_with((*answer)->plan.plan, application);
      if (conflict) co_return *std::move(conflict);
      auto plan = co_await enter_through(**std::move(answer), application, deadline);
      if (plan) co_return *std::move(plan);
    } else if (says_more(answer->error(), application)) {
      last = answer->error();
    }
  }
  co_return last ? *std::move(last) : nobody_lets_in(application);
}

// Whoever has a link to this peer is there.
Error Entrance::nobody_lets_in(const Application& application) const {
  const std::vector<Contact> linked = network_.connected_peers();
  return linked.empty() ? nobody_there(application.addresses) : only_joins(linked.front().id);
}

// Those who have connected to this peer come before the addresses. None has begun.
std::vector<Entrance::WayIn> Entrance::ways_in(const Application& application, Time deadline) {
  std::vector<WayIn> ways;
  for (const Contact& member : application.members) {
    ways.push_back(ask(member, application, deadline));
  }
  for (const Contact& member : network_.connected_peers()) {
    // With a pre-made invite, a watcher may be left over from before the run was resumed.
    const bool only_watches = network_.is_observer(member.id) && member.addresses.empty();
    if (only_watches && !application.members.empty()) continue;
    ways.push_back(ask(member, application, deadline));
  }
  for (const Address& address : application.addresses) {
    ways.push_back(dial(address, application, deadline));
  }
  return ways;
}

Task<> Entrance::knock(WayIn way, Answers& answers) {
  auto answer = co_await way;
  answers.put(std::move(answer));
}

// The member may be dialling a former process at this peer's address. It closes that link when it
// sees who answers, and this peer may have asked on it.
Entrance::WayIn Entrance::dial(Address address, const Application& application, Time deadline) {
  for (int attempt = 1;; ++attempt) {
    auto member = co_await network_.connect_to(address, deadline);
    if (!member) co_return member.error();
    // It let this peer in, whatever it knows of its own address.
    if (member->addresses.empty()) member->addresses = {address};
    auto answer = co_await ask(*member, application, deadline);
    const bool was_cut_off = !answer && answer.error().code() == ErrorCode::unreachable &&
                             !network_.connected(member->id);
    if (!was_cut_off || attempt == dials_of_an_address) co_return answer;
  }
}

Entrance::WayIn Entrance::ask(Contact member, const Application& application, Time deadline) {
  auto plan = co_await fetch_plan(network_, member, deadline);
  if (!plan) co_return plan.error();
  if (!is_of_the_run(plan->plan, application)) co_return another_plan(member);
  Answer answer{std::move(member), *std::move(plan)};
  co_return Result<Answer>(std::move(answer));
}

// Whoever accepts no connections is no way into the directory, but may know one. If it does not,
// the directory begins with this peer.
Task<std::optional<PlanAnswer>> Entrance::enter_through(Answer first,
                                                        const Application& application,
                                                        Time deadline) {
  // Before anybody else hears of it: whoever tries an address in vain loses seconds.
  const Contact witness = witness_for(network_, first.member);
  co_await dial_back_.consult(witness, deadline);
  const bool is_guest = first.member.addresses.empty();
  std::vector<Contact> known{first.member};
  if (is_guest) {
    auto others = co_await directory_.known_to(first.member);
    known = std::move(others);
  }
  const auto entered = co_await directory_.bootstrap(std::move(known));
  if (!entered && !is_guest) co_return std::nullopt;
  auto plan = co_await compare(std::move(first), application, deadline);
  co_return std::move(plan);
}

// What a newcomer takes for the run's clock it tells others, and two who tell of one step are
// believed. So one member's word is not enough here: as of states (state_choice.hpp), the step
// counts that two have reached. Where nobody else is, it has to do.
Task<PlanAnswer> Entrance::compare(Answer first, const Application& application, Time deadline) {
  std::vector<Contact> others = others_than(first.member.id);
  // With a pre-made invite, an observer may know the step of before the run was resumed.
  std::erase_if(others, [&](const Contact& other) {
    return !application.members.empty() && network_.is_observer(other.id);
  });
  std::vector<PlanAnswer> told{std::move(first.plan)};
  const Time until = std::min(deadline, network_.loop().now() + comparing_takes);
  Answers answers(network_.loop());
  TaskGroup questions(network_.loop());
  for (const Contact& other : others) {
    questions.spawn(knock(ask(other, application, until), answers));
  }
  for (std::size_t heard = 0; heard < others.size(); ++heard) {
    auto answer = co_await answers.receive_until(until);
    const bool counts = answer && *answer && (*answer)->plan.plan == told.front().plan;
    if (counts) told.push_back(std::move((*answer)->plan));
  }
  std::ranges::sort(told, std::greater<>(), &PlanAnswer::clock);
  co_return std::move(told[std::min<std::size_t>(1, told.size() - 1)]);
}

// Drawn by lot: whoever lies may have chosen its id.
std::vector<Contact> Entrance::others_than(const PeerId& member) const {
  std::vector<Contact> others = network_.connected_peers();
  std::erase_if(others, [&member](const Contact& one) { return one.id == member; });
  network_.loop().random().shuffle(std::span(others));
  others.resize(std::min(others.size(), members_compared));
  return others;
}

}  // namespace moshpit
