#include "peer/rendezvous.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "owner/signed_plan.hpp"
#include "peer/file_transfer.hpp"
#include "peer/plan_terms.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

constexpr Duration between_check_ins = 500ms;
// A member must find a restarted meeting point within MeetingPoint::gathering_takes.
constexpr Duration between_check_ins_of_members = 2s;
// In a large run each member comes less often, so that a meeting point gets about 70 a second.
constexpr Duration check_in_spacing = 20ms;
// A meeting point that takes longer counts as down.
constexpr Duration check_in_takes = 3s;
// So no helper can keep a finished machine running, except by a download that makes progress.
constexpr Duration longest_awaited = 120s;
// The network ends a dial by itself; this covers a slow name server as well.
constexpr Duration reaching_takes = 15s;
// One attempt, as in Peer::join_run().
constexpr Duration entering_takes = 15s;

}  // namespace

Rendezvous::Rendezvous(Participant& participant, Options options)
    : participant_(participant),
      network_(participant.network()),
      options_(std::move(options)),
      seeker_(options_.meeting_points.size()),
      hosts_(options_.meeting_points.size()),
      news_(network_.loop()),
      finished_(network_.loop()),
      tasks_(network_.loop()) {
  const Arrival& arrival = options_.arrival;
  if (arrival.plan && !options_.observer && options_.may_start) {
    own_.role = VisitorRole::candidate;
    own_.checkpoint_step = arrival.checkpoint_step;
    own_.plan_digest = plan_digest(*arrival.plan, arrival.adopted_settings);
  }
  if (arrival.plan) own_.errand = plan_digest(*arrival.plan, arrival.adopted_settings) + rollback();
  network_.serve(Protocol::meeting, *this);
  for (std::size_t point = 0; point < hosts_.size(); ++point) tasks_.spawn(keep_visiting(point));
  tasks_.spawn(seek());
}

Rendezvous::~Rendezvous() { network_.stop_serving(Protocol::meeting); }

Rendezvous::Status Rendezvous::status() const {
  Status status = status_;
  status.nobody_answers = seeker_.are_all_down();
  status.waiting_for = seeker_.explain();
  if (!seeker_.members().empty()) status.waiting_for += join_failure_;
  if (!options_.may_start && !has_found_run() && !status.waiting_for.empty()) {
    status.waiting_for +=
        " The run was rolled back, so only a machine with that checkpoint or a later one can start "
        "it. If there is none, the owner must repeat 'moshpit rollback'.";
  }
  if (!has_found_run() && keeper()) {
    status.waiting_for = "Fetching the run's checkpoint from a helper." + fetch_failure_;
  }
  return status;
}

Task<Rendezvous::Status> Rendezvous::await_status(Time deadline) {
  co_await finished_.wait_until(deadline);
  co_return status();
}

Task<Bytes> Rendezvous::answer(Contact from, Bytes question) {
  const auto said = decode_check_in(question);
  if (!said || said->meeting_point >= hosts_.size()) co_return Bytes();
  // Behind a router, a peer may be unable to reach its own public address.
  recognise(said->meeting_point);
  co_return encode(meeting_point_.check_in(from, *said, network_.loop().now()));
}

Task<Bytes> Rendezvous::answer_watcher(PeerId from, Bytes question) {
  if (!decode_check_in(question)) co_return Bytes();
  co_return encode(meeting_point_.check_in_watcher(from, network_.loop().now()));
}

Task<> Rendezvous::seek() {
  if (own_.role == VisitorRole::candidate) tasks_.spawn(test_reachability());
  while (!status_.outcome) {
    co_await news_.wait();  // no deadline: every check-in ends, and brings news
    if (status_.outcome) break;
    const Seeker::Next next = seeker_.next(network_.loop().now());
    const auto point = keeper();
    if (auto reason = reason_to_give_up()) {
      finish(*std::move(reason));
    } else if (next == Seeker::Next::join) {
      co_await join();
    } else if (point && !is_fetching_) {
      is_fetching_ = true;
      tasks_.spawn(fetch_kept(*hosts_[*point], seeker_.offer_at(*point)));
    } else if (!point && !is_fetching_ && next == Seeker::Next::start &&
               own_.role == VisitorRole::candidate) {
      start();
    }
    news_.reset();
  }
}

std::optional<Error> Rendezvous::reason_to_give_up() const {
  const Authority* const authority = network_.authority();
  const std::optional<RunPlan>& plan = options_.arrival.plan;
  if (authority != nullptr && plan) {
    auto objection = objection_to(*plan, authority->orders().plan, authority->grant());
    if (objection) return objection;
  }
  if (!seeker_.is_barred(StartBar::completed) || keeper()) return std::nullopt;
  return Error(ErrorCode::refused,
               "The run of this invite is already complete, and this machine does not have its "
               "final checkpoint. To train it again, make a new invite or restart the helper.",
               ErrorCause::run_complete);
}

// The meeting point whose checkpoint this peer needs before it may start the run.
std::optional<std::size_t> Rendezvous::keeper() const {
  const Arrival& arrival = options_.arrival;
  if (!arrival.plan || !arrival.saved_step || options_.fetched_file.empty()) return std::nullopt;
  return seeker_.keeper_of(model_digest(*arrival.plan), rollback(), *arrival.saved_step);
}

// The helper gives it to one machine at a time. The others find that one's run meanwhile.
Task<> Rendezvous::fetch_kept(Contact helper, FileOffer offer) {
  const std::string file = options_.fetched_file;
  const auto fetched = co_await fetch_file(network_, helper, Protocol::shelf, offer, file);
  fetch_failure_ = fetched ? "" : " " + fetched.error().message();
  is_fetching_ = false;
  if (!fetched || !*fetched || has_found_run()) co_return;
  finish(Error(ErrorCode::cancelled,
               "No machine is training, so the run goes on from a helper's checkpoint.",
               ErrorCause::checkpoint_fetched));
}

std::uint64_t Rendezvous::rollback() const {
  return network_.authority() != nullptr ? network_.authority()->rollback() : 0;
}

Task<bool> Rendezvous::announce_completion() {
  if (own_.role != VisitorRole::member || own_.has_completed) co_return false;
  own_.has_completed = true;
  completed_ = network_.loop().now();
  TaskGroup visits(network_.loop());
  for (std::size_t point = 0; point < hosts_.size(); ++point) {
    if (hosts_[point] && network_.connected(hosts_[point]->id)) visits.spawn(visit_once(point));
  }
  co_await visits.join();  // no deadline: each check-in has one
  co_return true;
}

Task<> Rendezvous::visit_once(std::size_t point) {
  const auto answer = co_await visit(point);
  note(point, answer);
}

bool Rendezvous::is_awaited() const {
  return !awaiting_.empty() && network_.loop().now() < completed_ + longest_awaited;
}

CheckIn Rendezvous::check_in_for(std::size_t point) const {
  CheckIn said = own_;
  said.meeting_point = static_cast<std::uint32_t>(point);
  said.supporters = seeker_.supporters();
  const Authority* const authority = network_.authority();
  said.is_unvouched =
      authority != nullptr && is_guest(authority->grant()) && authority->orders().plan.order == 0;
  return said;
}

// The peer that starts the run must not name addresses at which nobody reaches it. A meeting point
// needs no test, and would fail one that came before it had learnt its public address.
Task<> Rendezvous::test_reachability() {
  co_await network_.loop().sleep_for(2 * between_check_ins);
  while (!status_.outcome && seeker_.members().empty()) {
    std::optional<Contact> witness;
    for (std::size_t point = 0; point < hosts_.size(); ++point) {
      if (is_self(point)) co_return;
      if (hosts_[point] && !seeker_.is_down(point)) witness = hosts_[point];
    }
    const Time deadline = network_.loop().now() + reaching_takes;
    if (witness) co_await participant_.dial_back().consult(*witness, deadline);
    if (witness) co_return;
    co_await network_.loop().sleep_for(between_check_ins);
  }
}

// The members may have died since they checked in. Then the meeting points soon forget them.
Task<> Rendezvous::join() {
  const Time deadline = network_.loop().now() + entering_takes;
  Application own = application();
  auto joined = co_await participant_.join(std::move(own), deadline);
  if (joined && options_.arrival.overtakes)
    participant_.averager().learn_clock(options_.arrival.checkpoint_step);
  if (joined || joined.error().code() == ErrorCode::incompatible) {
    finish(std::move(joined));
    co_return;
  }
  join_failure_ =
      " None has answered so far. If they are still running, open their ports in the firewall.";
}

void Rendezvous::start() {
  const Arrival& arrival = options_.arrival;
  participant_.found(arrival.plan.value_or(RunPlan()), options_.place, arrival.checkpoint_step);
  status_.started_the_run = true;
  finish({});
}

void Rendezvous::finish(Result<void> outcome) {
  if (status_.outcome) return;
  const bool trains = outcome && !options_.observer;
  own_.role = trains ? VisitorRole::member : VisitorRole::joiner;
  if (trains) own_.plan_digest = plan_digest(participant_.plan(), {});
  status_.outcome = std::move(outcome);
  finished_.set();
}

Application Rendezvous::application() const {
  const Arrival& arrival = options_.arrival;
  const auto objection = [&arrival](const RunPlan& run) { return objection_to(run, arrival); };
  return {.addresses = {},
          .model = arrival.model,
          .elements = arrival.elements,
          .place = options_.place,
          .observer = options_.observer,
          .members = seeker_.members(),
          .objection = objection};
}

Task<> Rendezvous::keep_visiting(std::size_t point) {
  while (!status_.outcome || own_.role == VisitorRole::member) {
    const Time began = network_.loop().now();
    const bool was_down = seeker_.is_down(point);
    const auto answer = co_await visit(point);
    note(point, answer);
    const bool may_be_apart = was_down || participant_.directory().known_peers().empty();
    if (answer && may_be_apart && own_.role == VisitorRole::member) {
      tasks_.spawn(merge_with(answer->members));
    }
    // A permission lasts until the next check-in, so some time must pass even after a slow answer.
    const Time earliest = network_.loop().now() + between_check_ins;
    const Time next = std::max(earliest, began + pause());
    co_await network_.loop().sleep_until(next);
  }
}

Task<Result<Contact>> Rendezvous::reach(std::size_t point) {
  const Address address = options_.meeting_points[point];
  if (std::ranges::count(network_.listening(), address) > 0) recognise(point);
  const std::optional<Contact> known = hosts_[point];
  if (known && (is_self(point) || network_.connected(known->id))) co_return *known;
  const Time deadline = network_.loop().now() + reaching_takes;
  auto found = co_await network_.connect_to(address, deadline);
  if (!found && found.error().code() == ErrorCode::invalid_argument) recognise(point);
  if (is_self(point)) co_return network_.self();
  if (found) hosts_[point] = *found;
  co_return found;
}

Task<Result<CheckInAnswer>> Rendezvous::visit(std::size_t point) {
  const auto host = co_await reach(point);
  if (!host) co_return host.error();
  const CheckIn said = check_in_for(point);
  seeker_.asks(point, network_.loop().now());
  const Time deadline = network_.loop().now() + check_in_takes;
  Bytes question = encode(said);
  const auto bytes = co_await network_.ask(*host, Protocol::meeting, std::move(question), deadline);
  auto answer = bytes ? decode_check_in_answer(*bytes) : std::nullopt;
  if (answer) co_return *std::move(answer);
  const std::string address = options_.meeting_points[point].text();
  co_return Error(ErrorCode::unreachable, "The peer at " + address + " does not answer.");
}

// Peers that reached no common meeting point have started a run each. With one directory, these are
// one run again.
Task<> Rendezvous::merge_with(std::vector<Contact> members) {
  std::erase_if(members, [](const Contact& member) { return member.addresses.empty(); });
  if (members.empty()) co_return;
  [[maybe_unused]] const auto merged = co_await participant_.directory().bootstrap(members);
}

// Waiting does not cure another protocol version, or a key that is in use twice.
void Rendezvous::note(std::size_t point, const Result<CheckInAnswer>& answer) {
  awaiting_.erase(point);
  if (answer) {
    if (answer->awaits_final_model) awaiting_.insert(point);
    seeker_.answered(point, *answer);
  } else {
    seeker_.failed(point, answer.error().message());
    if (answer.error().code() == ErrorCode::incompatible) finish(answer.error());
  }
  news_.set();
}

void Rendezvous::recognise(std::size_t point) {
  if (is_self(point)) return;
  hosts_[point] = Contact{network_.id(), {}};
  if (options_.is_reached_at) options_.is_reached_at(options_.meeting_points[point]);
}

bool Rendezvous::is_self(std::size_t point) const {
  const std::optional<Contact>& host = hosts_[point];
  return host && host->id == network_.id();
}

// The pauses of members vary, so that those that joined together do not all come at once.
Duration Rendezvous::pause() {
  if (own_.role != VisitorRole::member) return between_check_ins;
  const auto peers = static_cast<std::int64_t>(participant_.directory().estimated_peers());
  const Duration longest = std::max(between_check_ins_of_members, peers * check_in_spacing);
  const auto half = static_cast<std::uint64_t>(longest.count() / 2);
  return longest - Duration(network_.loop().random().below(half));
}

}  // namespace moshpit
