#include "reduce/round_traffic.hpp"

#include <algorithm>
#include <chrono>

#include "wire/relayed_members.hpp"

namespace moshpit {
namespace {

// At the lines: many times in a window of PeakRate, and seldom enough to cost nothing.
constexpr Duration between_looks = std::chrono::milliseconds(5);

Duration longest_round_trip(const Network& network, const Group& group) {
  Duration longest{0};
  for (const Contact& member : group.members) {
    longest = std::max(longest, network.round_trip(member.id).value_or(Duration{0}));
  }
  return longest;
}

// A queue must not lengthen it, because that queue is what it is to show.
Duration first_window(const Network& network, const Group& group) {
  Duration longest{0};
  for (const Contact& member : group.members)
    longest = std::max(longest, network.shortest_round_trip(member.id));
  return PeakRate::window_for(longest);
}

}  // namespace

RoundTraffic::RoundTraffic(Network& network, const Group& group, std::uint64_t burst)
    : network_(network),
      group_(group),
      start_(network.loop().now()),
      window_(first_window(network, group)),
      lines_(group.size()),
      up_(start_, on_the_wire(burst), longest_round_trip(network, group)),
      down_(start_, on_the_wire(burst), longest_round_trip(network, group)) {}

void RoundTraffic::begin(std::uint64_t chunk_bytes_received) {
  down_.restart(on_the_wire(chunk_bytes_received), start_);
  arrived_before_ = network_.counters().bytes_sent - waiting();
}

std::uint64_t RoundTraffic::waiting() const {
  std::uint64_t bytes = 0;
  for (const Contact& peer : network_.connected_peers())
    bytes += network_.on_its_way(peer.id).value_or(network_.backlog(peer.id));
  return bytes;
}

// It counts all frames, because downloads and the previous round share the line.
void RoundTraffic::look_at_start() {
  const std::uint64_t left = waiting();
  const auto arrived =
      static_cast<std::int64_t>(network_.counters().bytes_sent - left - arrived_before_);
  after_window_ = {.arrived = static_cast<double>(std::max<std::int64_t>(arrived, 0)),
                   .waiting = static_cast<double>(left),
                   .window = network_.loop().now() - start_};
}

RoundStart RoundTraffic::start(std::uint64_t vector_bytes) const {
  double sent = 0;
  for (const Line& line : lines_) sent += static_cast<double>(line.sent);
  const RoundStart seen = after_window_.value_or(RoundStart{.arrived = sent, .window = window_});
  const double weight = network_.bulk_weight();
  return {weight * static_cast<double>(vector_bytes), weight * seen.arrived, weight * seen.waiting,
          seen.window};
}

void RoundTraffic::drained(std::size_t to, std::size_t window) {
  Line& line = lines_[to];
  line.left = line.sent - std::min<std::uint64_t>(line.sent, window);
  measure_up();
}

void RoundTraffic::came(std::size_t from, std::size_t bytes, std::uint64_t chunk_bytes_received) {
  const Time now = network_.loop().now();
  lines_[from].came += bytes;
  lines_[from].last_came = now;
  down_.moved(on_the_wire(chunk_bytes_received), now);
  measure_up();
}

void RoundTraffic::contribution_came(std::size_t from, std::size_t bytes) {
  lines_[from].contributed = network_.loop().now() - start_;
  lines_[from].came_until_contributed = lines_[from].came + bytes;
}

void RoundTraffic::site_mean_came(const MemberSet& contributors) {
  for (std::size_t member = 0; member < lines_.size(); ++member) {
    if (contributors[member]) lines_[member].contributed = network_.loop().now() - start_;
  }
}

// The peak rate would be that of the direct links, and results wait for the slowest member.
std::optional<double> RoundTraffic::rate_through_helpers() const {
  if (!is_relayed_beside_open_port(group_, group_.self)) return std::nullopt;
  double sum = 0;
  double links = 0;
  for (std::size_t member = 0; member < lines_.size(); ++member) {
    const Contact& other = group_.members[member];
    if (member == group_.self || !other.addresses.empty()) continue;
    if (network_.path_to(other.id).value_or(Path::relayed) != Path::relayed) continue;
    const Line& line = lines_[member];
    sum += static_cast<double>(on_the_wire(line.came_until_contributed)) /
           seconds(std::max(line.contributed, between_looks));
    ++links;
  }
  if (links == 0) return std::nullopt;
  return sum / links * static_cast<double>(lines_.size() - 1);
}

void RoundTraffic::completed_by(std::size_t member) {
  const Time now = network_.loop().now();
  lines_[member].waited += now - last_completed_;
  last_completed_ = now;
}

// What has arrived on all links together, or left this machine, where the links do not tell. All
// are looked at in one moment: what has arrived on one since it was looked at last would seem to
// have come at once.
void RoundTraffic::measure_up() {
  const Time now = network_.loop().this_instant();
  if (now < measured_ + between_looks) return;
  measured_ = now;
  std::uint64_t arrived = 0;
  for (std::size_t member = 0; member < lines_.size(); ++member) {
    Line& line = lines_[member];
    const auto on_its_way = network_.on_its_way(group_.members[member].id);
    const std::uint64_t there =
        on_its_way ? line.sent - std::min<std::uint64_t>(line.sent, *on_its_way) : line.left;
    line.arrived = std::max(line.arrived, there);
    arrived += line.arrived;
  }
  if (arrived != arrived_) up_.moved(on_the_wire(arrived), now);
  arrived_ = arrived;
}

std::vector<MemberTraffic> RoundTraffic::of_members() const {
  std::vector<MemberTraffic> all;
  for (const Line& line : lines_) {
    const Duration duration = line.last_came - start_;
    const double goodput = line.came > 0 && duration > Duration::zero()
                               ? static_cast<double>(line.came) / seconds(duration)
                               : 0;
    all.push_back({line.sent, line.came, goodput, line.waited, line.contributed, line.is_owner});
  }
  return all;
}

std::uint64_t RoundTraffic::on_the_wire(std::uint64_t bytes) const {
  return static_cast<std::uint64_t>(static_cast<double>(bytes) * network_.bulk_weight());
}

}  // namespace moshpit
