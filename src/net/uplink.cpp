#include "net/uplink.hpp"

#include <algorithm>
#include <utility>

namespace moshpit {
namespace {

// Bytes from one look to the next. The round trip of a link that carries less says little of the
// line.
constexpr std::uint64_t much = 8 * 1024;
constexpr Duration lately = std::chrono::seconds(30);

}  // namespace

void Uplink::watch(Time now) {
  if (now < looked_ + Pace::between_looks) return;
  looked_ = now;
  LineLook line = look();
  line.waited = pace_turns_.is_behind(now);
  pace_.see(line, now);
  pace_turns_.set_rate(pace_.bytes_per_second());
}

Time Uplink::reserve(int socket, std::size_t bytes, Time now) {
  const Time allowed = limit_.reserve(bytes, now);
  return keeps_pace(socket) ? std::max(allowed, pace_turns_.reserve(bytes, now)) : allowed;
}

std::size_t Uplink::within(int socket, Duration duration, std::size_t most) const {
  const std::size_t allowed = limit_.within(duration, most);
  return keeps_pace(socket) ? pace_turns_.within(duration, allowed) : allowed;
}

bool Uplink::keeps_pace(int socket) const {
  const auto link = links_.find(socket);
  return link != links_.end() && link->second.is_far;
}

LineLook Uplink::look() {
  LineLook line;
  for (auto& [socket, link] : links_) {
    if (const auto now = progress_(socket)) look_at(link, *now, line);
  }
  const auto is_in_use = [this](const auto& one) { return one.second.busy_at > looked_ - lately; };
  line.has_one_link = std::ranges::count_if(links_, is_in_use) == 1;
  // At the end of a burst the last delays are those of the burst.
  if (line.under_way < 2) line.busy = std::min(line.busy, line.under_way);
  return line;
}

void Uplink::look_at(Connection& link, const TcpProgress& now, LineLook& line) const {
  const TcpProgress before = std::exchange(link.progress, now);
  link.is_far = now.is_far();
  if (!link.is_far) return;
  const std::uint64_t delivered = now.delivered - std::min(now.delivered, before.delivered);
  line.sent += now.sent - std::min(now.sent, before.sent);
  line.delivered += delivered;
  line.resent += now.resent - before.resent;
  if (now.resent > before.resent) ++line.lossy;
  if (now.in_flight) ++line.under_way;
  if (delivered < much) return;
  link.busy_at = looked_;
  const Duration queue = now.round_trip - now.shortest_round_trip;
  line.queue = line.busy == 0 ? queue : std::min(line.queue, queue);
  ++line.busy;
}

}  // namespace moshpit
