#include "app/doctor/checkup.hpp"

#include <chrono>
#include <memory>
#include <utility>

#include "loop/real_loop.hpp"
#include "loop/task_group.hpp"
#include "moshpit/meeting.hpp"
#include "net/identity.hpp"
#include "net/listen_address.hpp"
#include "net/network.hpp"
#include "net/tcp_transport.hpp"
#include "owner/personal_invite.hpp"
#include "peer/listening.hpp"
#include "peer/option_checks.hpp"
#include "train/memory_check.hpp"

namespace moshpit {
namespace {

// For the others to read the farewell.
constexpr Duration doctor_leaves_within = std::chrono::seconds(1);

// A peer's transport on a loop that the calling thread runs.
class Stage {
 public:
  Stage(BandwidthLimit limit, Bytes watch_secret)
      : identity_(Identity::ephemeral()),
        bandwidth_(limit),
        watch_secret_(std::move(watch_secret)) {}

  // Requires: the options have been checked.
  Result<void> listen(const PeerOptions& options) {
    const auto at = listening_address(options);
    if (!at) return at.error();
    auto opened =
        TcpTransport::listen(loop_, identity_, *at, Cover::encrypted, bandwidth_, watch_secret_);
    if (!opened) return opened.error();
    transport_ = *std::move(opened);
    const auto advertised = advertised_address(options, *at);
    if (const std::optional<Address>& address = *advertised) transport_->advertise(*address);
    return {};
  }

  std::vector<Address> addresses() const { return transport_->addresses(); }

  Result<Examination> examine_run(const Invite& invite) {
    auto invited = membership_from(invite, OrderStore(invite.run, ""), "");
    if (!invited) return invited.error();
    Membership membership = *std::move(invited);
    membership.outbound_only = addresses().empty();
    membership.observer = true;
    Network network(loop_.loop(), *transport_, identity_, std::move(membership));
    Examination found;
    TaskGroup tasks(loop_.loop());
    tasks.spawn(examine_and_leave(network, invite, found));
    loop_.run();
    const auto dismissal = invite.personal ? network.authority()->dismissal(true) : std::nullopt;
    if (dismissal) return *dismissal;
    return found;
  }

 private:
  Task<> examine_and_leave(Network& network, Invite invite, Examination& found) {
    auto examination = co_await examine(network, std::move(invite));
    found = std::move(examination);
    const Time deadline = network.loop().now() + doctor_leaves_within;
    co_await network.leave(deadline);
    loop_.stop();
  }

  RealLoop loop_;
  Identity identity_;
  Bandwidth bandwidth_;
  Bytes watch_secret_;
  std::unique_ptr<TcpTransport> transport_;
};

Result<void> check_addresses(const PeerOptions& options) {
  const auto listen = listening_address(options);
  if (!listen) return listen.error();
  const auto advertised = advertised_address(options, *listen);
  if (!advertised) return advertised.error();
  return {};
}

// A firewall is probably open for the port that a trainer would take.
Result<void> listen_as_a_trainer(Stage& stage, PeerOptions options, const Invite& invite,
                                 Checkup& checkup) {
  const std::string fallback = where_to_listen(options, &invite);
  const auto ports =
      is_premade(invite) ? meeting_ports(options, invite) : std::vector<MeetingPort>();
  std::optional<std::uint16_t> busy;
  for (const MeetingPort& port : ports) {
    options.listen = port.listen;
    const auto listens = stage.listen(options);
    if (listens) return {};
    if (!busy && listens.error().code() == ErrorCode::address_in_use) {
      busy = Address::parse(port.listen)->port;
    }
  }
  checkup.busy_port = busy;
  options.listen = fallback;
  return stage.listen(options);
}

}  // namespace

Result<Checkup> check_up(const std::optional<Invite>& invite, PeerOptions options) {
  if (invite && is_for_helper(*invite)) return check_up(watch_only_invite(*invite), options);
  if (const auto usable = check_addresses(options); !usable) return usable.error();
  Checkup checkup{.memory = machine_memory(),
                  .interfaces = dialable_addresses("::", 0),
                  .outbound_only = options.outbound_only,
                  .is_premade = invite && is_premade(*invite),
                  .is_watch_only = invite && invite->watch_only};
  if (const auto usable = Identity::check_system(); !usable) {
    checkup.cannot_start = usable.error();
    return checkup;
  }
  Stage stage(options.bandwidth, invite ? watch_only_invite(*invite).secret : Bytes());
  const bool is_told_where = !options.listen.empty() || !options.advertise.empty();
  if (!invite && !is_told_where) return checkup;
  const auto listens =
      invite ? listen_as_a_trainer(stage, options, *invite, checkup) : stage.listen(options);
  if (listens) checkup.listening = stage.addresses();
  if (!listens) checkup.cannot_start = listens.error();
  if (!invite) return checkup;
  // The rest can be checked without a port, and a watch-only peer accepts no connections.
  if (!listens || invite->watch_only) {
    if (const auto dials = stage.listen({.outbound_only = true}); !dials) return dials.error();
  }
  auto run = stage.examine_run(*invite);
  if (!run) return run.error();
  checkup.run = *std::move(run);
  return checkup;
}

}  // namespace moshpit
