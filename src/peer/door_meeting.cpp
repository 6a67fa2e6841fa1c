// The part of Peer::Door that opens a peer with a pre-made invite, and waits for its run.
#include <algorithm>
#include <chrono>
#include <filesystem>
#include <utility>

#include "moshpit/typed_path.hpp"
#include "net/listen_address.hpp"
#include "peer/door.hpp"
#include "peer/listening.hpp"
#include "peer/premade_invite.hpp"
#include "system/paths.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// So often the caller may give up.
constexpr Duration between_calls = 200ms;
// The process that had the meeting point's port may have ended: then this one takes it.
constexpr Duration before_trying_the_port_again = 2s;

Error stopped_waiting() {
  return Error(ErrorCode::cancelled, "This peer stopped waiting for the run.");
}

}  // namespace

Result<std::unique_ptr<Peer::Door>> Peer::Door::open_to_meet(const Invite& invite,
                                                             PeerOptions options) {
  const std::vector<MeetingPort> ports = meeting_ports(options, invite);
  const std::string fallback = where_to_listen(options, &invite);
  for (const MeetingPort& port : ports) {
    options.listen = port.listen;
    auto door = open(options, invite);
    if (door || (port.is_certain && door.error().code() != ErrorCode::address_in_use)) return door;
  }
  options.listen = fallback;
  auto door = open(options, invite);
  if (door) (*door)->missed_meeting_port_ = !ports.empty();
  return door;
}

void Peer::Door::begin_rendezvous(const Invite& invite, const Arrival& arrival,
                                  const PeerOptions& options) {
  premade_ = invite;
  Rendezvous::Options chosen{{}, arrival, options.place, options.observer};
  for (const std::string& text : invite.addresses) {
    chosen.meeting_points.push_back(*Address::parse(text));
  }
  // A cloud machine does not have its public address on any interface.
  if (options.advertise.empty() && !options.outbound_only) {
    chosen.is_reached_at = [this](const Address& address) {
      const bool is_known = std::ranges::count(transport_->addresses(), address) > 0;
      if (!is_known && reach_of(address.host) != Reach::machine) transport_->advertise(address);
    };
  }
  const bool lacks_rollback = arrival.plan && owner_.status().rollback > arrival.rollback;
  chosen.may_start = !lacks_rollback;
  // A caller that has not loaded the last one would fetch it for ever.
  const auto folder = typed_path(options.orders_folder);
  const std::string fetched = OrderStore(invite.run, folder ? *folder : "").place_for_fetched();
  if (std::error_code unknown; !std::filesystem::exists(native_path(fetched), unknown)) {
    chosen.fetched_file = fetched;
  }
  call([&](Participant& participant) {
    if (has_left_) return;
    rendezvous_.emplace(participant, std::move(chosen));
    if (lacks_rollback) tasks_->spawn(fetch_rollback());
  });
}

void Peer::Door::announce_completion() {
  if (!premade_) return;
  run(false, [this](Participant&, Time) { return rendezvous_->announce_completion(); });
}

std::optional<Error> Peer::Door::reason_not_to_wait(const PeerOptions& options) const {
  OwnerStatus status = owner_.status();
  if (status.dismissal || !status.is_stopped || options.observer)
    return std::move(status.dismissal);
  return Error(ErrorCode::refused,
               "The owner has stopped this run. Start this machine again after 'moshpit continue'.",
               ErrorCause::dismissed);
}

Result<Peer> Peer::Door::meet(const Invite& invite, const Arrival& arrival,
                              const PeerOptions& options, const WhileWaiting& while_waiting) {
  if (const auto usable = check_meeting_points(invite.addresses); !usable) return usable.error();
  const Time began = RealLoop::since_boot();
  Time opened = began;
  std::unique_ptr<Door> door;
  std::string told;
  while (true) {
    if (!door) {
      auto fresh = open_to_meet(invite, options);
      if (!fresh) return fresh.error();
      door = *std::move(fresh);
      const bool is_outdated = door->owner_.status().rollback > arrival.rollback;
      if (is_outdated && arrival.checkpoint_step > 0) return rolled_back_error();
      door->begin_rendezvous(invite, arrival, options);
      opened = RealLoop::since_boot();
    }
    const auto status = door->run(Rendezvous::Status(), [&door](Participant&, Time now) {
      return door->rendezvous_->await_status(now + between_calls);
    });
    if (auto reason = door->reason_not_to_wait(options)) return *std::move(reason);
    if (status.outcome && !*status.outcome) return status.outcome->error();
    if (status.outcome) {
      door->member(status.started_the_run);
      return Peer(std::move(door));
    }
    const bool is_news = !status.waiting_for.empty() && status.waiting_for != told;
    if (is_news) told = status.waiting_for;
    if (while_waiting && !while_waiting(is_news ? told : "")) return stopped_waiting();
    const Time now = RealLoop::since_boot();
    if (arrival.timeout && now - began >= *arrival.timeout) {
      return Error(ErrorCode::unreachable,
                   door->owner_.status().is_stopped
                       ? "The owner has stopped this run, and its machines have left."
                       : "Found no run for this invite in time. " + told);
    }
    const bool may_be_free = status.nobody_answers && now - opened >= before_trying_the_port_again;
    if (door->missed_meeting_port_ && may_be_free) door.reset();
  }
}

}  // namespace moshpit
