#include "app/training/assembly.hpp"

#include <algorithm>
#include <chrono>
#include <fmt/format.h>
#include <map>

#include "moshpit/present_members.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;

// A newcomer is in the directory within a second, so a glance now and then is enough.
constexpr auto glance = 200ms;

constexpr const char* nobody_came =
    "Timed out waiting for the other peers. Start them, check that they can reach this machine's "
    "port, or start the run with a lower --min-peers.";

struct Cell {
  std::uint32_t members = 0;
  std::uint32_t hosts = 0;  // who accept connections
};

// Whether all stand where they find a group. Where fewer accept connections than there are groups,
// some groups have guests; nobody waits for a place that there is not.
bool fits(const Grid& grid, const std::vector<MemberStatus>& members) {
  std::map<std::string, Cell> cells;
  std::uint64_t hosts = 0;
  for (const MemberStatus& member : members) {
    const std::uint32_t host = member.addresses.empty() ? 0 : 1;
    Cell& cell = cells[member.place];
    cell.members += 1;
    cell.hosts += host;
    hosts += host;
  }
  const bool each_has_one = hosts >= grid.places() / grid.side();
  const std::uint32_t room = each_has_one ? grid.side() : most_in_group(grid.side());
  if (members.size() > std::min(grid.places(), hosts * room)) return true;
  return std::ranges::all_of(cells, [room](const auto& entry) {
    const auto& [place, cell] = entry;
    return !place.empty() && cell.members <= room && cell.hosts > 0;
  });
}

// Whoever waits has made no local step of this run, also where it goes on from a checkpoint.
bool somebody_else_trains(const Peer& peer, const std::vector<MemberStatus>& members) {
  return std::ranges::any_of(members, [&peer](const MemberStatus& member) {
    return member.local_steps > 0 && member.id != peer.id();
  });
}

}  // namespace

Result<Peer> start_or_join(const RunPlan& plan, const std::string& invite, PeerOptions options) {
  if (invite.empty()) return Peer::start_run(plan, std::move(options));
  const auto parsed = Invite::parse(invite);
  if (!parsed) return parsed.error();
  return Peer::join_run(*parsed, plan.model, plan.elements, std::move(options));
}

bool has_begun(const Peer& peer) { return somebody_else_trains(peer, present_members(peer)); }

std::string whom_it_awaits(std::size_t awaited, std::size_t there, std::chrono::seconds patience) {
  if (there >= awaited)
    return "all peers have joined; waiting for them to take their places on the grid";
  const std::size_t missing = awaited - there;
  return fmt::format("waiting for {} more peer{} (timeout: {} s for the next one)", missing,
                     missing == 1 ? "" : "s", patience.count());
}

Result<void> wait_for_members(Peer& peer, const Gathering& all, const Output& output,
                              const Interrupt& interrupt) {
  const std::size_t awaited = peer.plan().members_to_begin;
  if (awaited <= 1) return {};
  auto deadline = Clock::now() + all.patience;
  std::size_t last_seen = 0;
  while (!interrupt.requested()) {
    // A rollback continues a run that had begun. The training loop follows the other orders.
    const OwnerStatus owner = peer.owner_status();
    if (owner.rollback > 0 || owner.is_stopped || owner.dismissal) return {};
    peer.publish_progress(0, 0);
    if (peer.newest_step() > all.steps_begun) return {};  // somebody has seen them all
    const auto members = present_members(peer);
    if (somebody_else_trains(peer, members)) return {};
    if (members.size() >= awaited && fits(peer.snapshot().grid, members)) return {};
    if (Clock::now() > deadline) break;
    if (members.size() > last_seen) deadline = Clock::now() + all.patience;
    if (members.size() != last_seen) {
      output.say(whom_it_awaits(awaited, members.size(), all.patience));
    }
    last_seen = members.size();
    interrupt.pause(glance);
  }
  return Error(ErrorCode::unreachable, nobody_came);
}

}  // namespace moshpit
