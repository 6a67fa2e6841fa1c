// The way of a parcel: from the backlog onto the sender's wire, over the network, through the
// receiver's wire into a link.
#include <algorithm>
#include <bit>
#include <utility>

#include "sim/exponential.hpp"
#include "sim/link.hpp"
#include "sim/network.hpp"
#include "sim/transport.hpp"

namespace moshpit::sim {
namespace {

using namespace std::chrono_literals;

// What the system holds that is not yet on the wire: what net/ sets TCP_NOTSENT_LOWAT to, so that
// control frames find little in front of them.
constexpr std::size_t unsent_limit = 64 * 1024;

constexpr std::size_t packet_size = 1460;            // of TCP over Ethernet
constexpr Duration shortest_retransmission = 200ms;  // as on Linux

// TCP's and TLS 1.3's openings take a round trip each: the welcome comes back one latency after
// hello, and then there are the client's hello and the server's proof.
constexpr int welcome_hops = 3;

void enter(Agenda::Kind kind, LinkEnd end, Time time) {
  const Computer& computer = *end->computer;
  computer.shard().agenda.enter({time, computer.index(), kind, end.side, end.connection});
}

}  // namespace

// Whose wires a frame passes at this end of its way.
Computer& Network::carrier(Computer& own, const Computer& other) const {
  const std::optional<std::uint32_t>& gateway = own.options().gateway;
  return gateway && gateway != other.options().gateway ? *in_order_.at(*gateway) : own;
}

// Of one host for itself, or of the way between two.
std::int64_t Network::clogging(const Computer& one, const Computer& other) const {
  if (clogs_.empty()) return 1;
  const auto found = clogs_.find(std::minmax({one.index(), other.index()}));
  return found == clogs_.end() ? 1 : found->second;
}

Duration Network::draw_latency(Computer& from, const Computer& to) {
  Random& random = from.network_random();
  const Duration range = model_.latency_max - model_.latency_min;
  Duration latency = model_.latency_min + Duration(static_cast<std::int64_t>(random.below(
                                              static_cast<std::uint64_t>(range.count()) + 1)));
  if (model_.jitter_mean > Duration{0}) latency += exponential(random, model_.jitter_mean);
  return latency * clogging(from, from) * clogging(from, to) * clogging(to, to);
}

// The latency, and a retransmission delay as often as some packet is lost (again).
Duration Network::draw_delay(Computer& from, const Computer& to, std::size_t bytes) {
  const Duration latency = draw_latency(from, to);
  if (model_.loss == 0) return latency;
  Duration delay = latency;
  std::size_t packets = std::max<std::size_t>(1, (bytes + packet_size - 1) / packet_size);
  while (packets > 0) {
    std::size_t lost = 0;
    for (std::size_t i = 0; i < packets; ++i)
      lost += from.network_random().chance(model_.loss) ? 1 : 0;
    if (lost > 0) delay += std::max(shortest_retransmission, 2 * latency);
    packets = lost;
  }
  return delay;
}

void Network::send(LinkEnd end, Bytes frame, Priority priority) {
  Side& own = *end;
  if (!own.open) return;
  own.computer->compute_on(frame.size());
  own.backlog += frame.size();
  (priority == Priority::control ? own.control : own.bulk).push(std::move(frame));
  hand_over_all(end);
}

std::size_t Network::backlog(LinkEnd end) const { return end->backlog; }

std::size_t Network::on_its_way(LinkEnd end) {
  hear_acknowledgements(*end);
  return end->backlog + end->unacknowledged;
}

// The system of a frozen computer goes on acknowledging.
bool Network::is_acknowledged(LinkEnd end) const {
  const Computer& own = *end->computer;
  const Computer& other = *end.other()->computer;
  return other.alive() && !is_cut(own, other) && !is_cut(other, own);
}

// Acknowledgements are free and take the shortest latency, unless their way is cut.
void Network::consumed(LinkEnd end, std::size_t bytes) {
  if (!end->open || bytes == 0) return;  // an empty frame takes no room in the window
  Computer& computer = *end->computer;
  computer.compute_on(bytes);
  const LinkEnd to = end.other();
  if (is_cut(computer, *to->computer)) {
    end->read_unheard += bytes;
    return;
  }
  const Acknowledgement acknowledgement{computer.now() + model_.latency_min, bytes};
  if (is_near(to)) return acknowledged(to, acknowledgement);
  mail({to, {}, acknowledgement});
}

// Whether what the other side sends may be put before this one at once.
bool Network::is_near(LinkEnd to) const {
  return !running_ || &to->computer->shard() == &to.other()->computer->shard();
}

void Network::mail(Mail mail) {
  Shard& from = mail.to.other()->computer->shard();
  from.outboxes[mail.to->computer->shard().index()].push_back(std::move(mail));
}

void Network::take_mail(std::vector<Mail>& mail) {
  for (Mail& each : mail) {
    if (each.acknowledgement.bytes > 0) {
      acknowledged(each.to, each.acknowledgement);
    } else {
      come(each.to, std::move(each.parcel));
    }
  }
  mail.clear();
}

void Network::acknowledged(LinkEnd to, Acknowledgement acknowledgement) {
  to->acknowledgements.push(acknowledgement);
  if (to->waits_for_window()) enter_pump(to, acknowledgement.time);
}

void Network::hear_acknowledgements(Side& side) {
  const Time now = side.computer->now();
  while (!side.acknowledgements.empty() && side.acknowledgements.front().time <= now) {
    side.unacknowledged -= std::min(side.acknowledgements.pop().bytes, side.unacknowledged);
  }
}

void Network::enter_pump(LinkEnd end, Time time) {
  if (!std::exchange(end->pump_entered, true)) enter(Agenda::Kind::pump, end, time);
}

void Network::pump(LinkEnd end) {
  end->pump_entered = false;
  refill(end);
  look_for_end(end);
}

void Network::refill(LinkEnd from) {
  hand_over_all(from);
  if (!from->link) return;
  // Even if this call took nothing: a send() at the same time may have made room already.
  from->link->backlog_fell();
  from->computer->touch();
}

// That the system has room for.
void Network::hand_over_all(LinkEnd from) {
  Side& own = *from;
  if (!own.computer->running()) return;
  hear_acknowledgements(own);
  while (may_hand_over(own)) hand_over(from);
  if (own.waits_for_window() && !own.acknowledgements.empty()) {
    enter_pump(from, own.acknowledgements.front().time);
  }
}

bool Network::may_hand_over(const Side& side) const {
  return side.something_to_send() && side.unsent < unsent_limit &&
         side.unacknowledged < side.window;
}

void Network::hand_over(LinkEnd from) {
  Side& own = *from;
  const Priority priority = own.control.empty() ? Priority::bulk : Priority::control;
  Bytes frame = priority == Priority::bulk ? own.bulk.pop() : own.control.pop();
  own.backlog -= frame.size();
  own.unacknowledged += frame.size();
  post(from, Step::frame, std::move(frame), priority);
}

void Network::post(LinkEnd from, Step step, Bytes bytes, Priority priority) {
  Parcel parcel;
  parcel.step = step;
  parcel.load = bytes.size();
  if (priority == Priority::bulk && model_.charge != nullptr) {
    parcel.load = model_.charge(bytes);
  } else if (priority == Priority::bulk) {
    parcel.load = static_cast<std::size_t>(static_cast<double>(bytes.size()) * model_.bulk_weight);
  }
  parcel.bytes = std::move(bytes);
  from->unsent += parcel.load;
  from->leaving.push(std::move(parcel));
  if (from->leaving.size() > 1) return;  // the wire has one of this link
  set_out(from, from->last_departure <= from->computer->now());
}

// A packet goes between the frames of the other links, but only if it is the first of its link:
// many small frames get no more of the wire than few large ones.
void Network::set_out(LinkEnd from, bool first) {
  Computer& computer = *from->computer;
  const Computer& other = *from.other()->computer;
  Computer& sender = carrier(computer, other);
  Wire& up = sender.wire(Direction::up);
  Parcel& parcel = from->leaving.front();
  const std::size_t bytes = parcel.load;
  // A clogged way between two slows the frames down here, where no other link pays for it.
  const Duration duration =
      up.time_of(bytes) * clogging(computer, computer) * clogging(computer, other);
  const Time now = computer.now();
  parcel.set_out = now;
  if (first && bytes <= packet_size) return depart(from, up.pass(now, now, duration));
  up.begin(now, now, from, duration);
  enter_turn(sender, Direction::up);
}

// The first that is leaving.
void Network::depart(LinkEnd from, Time time) {
  const LinkEnd to = from.other();
  Parcel parcel = from->leaving.pop();
  from->unsent -= parcel.load;
  from->last_departure = time;
  parcel.departure = time;
  parcel.arrival = time;
  const int hops = parcel.step == Step::welcome ? welcome_hops : 1;
  const Computer& sender = carrier(*from->computer, *to->computer);
  const Duration between_sites =
      sender.options().delay + carrier(*to->computer, *from->computer).options().delay;
  if (sender.wire(Direction::up).next()) parcel.arrival += sender.options().queue;
  for (int hop = 0; hop < hops; ++hop) {
    parcel.arrival += between_sites + draw_delay(*from->computer, *to->computer, parcel.load);
  }
  if (is_near(to)) return come(to, std::move(parcel));
  mail({to, std::move(parcel), {}});
}

void Network::come(LinkEnd to, Parcel parcel) {
  if (parcel.step == Step::hello) to->computer->enlist(to);
  to->coming.push(std::move(parcel));
  // If another one is in front, that one is in the agenda, or waits for somebody to call resume().
  if (to->coming.size() == 1) enter_arrival(to);
}

void Network::enter_turn(Computer& computer, Direction direction) {
  const auto time = computer.wire(direction).missing_entry(computer.now());
  if (!time) return;
  const auto side = static_cast<std::uint8_t>(direction);
  computer.shard().agenda.enter({*time, computer.index(), Agenda::Kind::turn, side});
}

void Network::turn(Computer& computer, Direction direction) {
  Wire& wire = computer.wire(direction);
  wire.entry_came();
  if (wire.next() && *wire.next() <= computer.now()) {
    const LinkEnd flow = wire.take(computer.now());
    if (direction == Direction::up) sent(flow);
    if (direction == Direction::down) landed(flow);
    look_for_end(flow);
  }
  enter_turn(computer, direction);
}

void Network::sent(LinkEnd from) {
  depart(from, from->computer->now());
  if (!from->leaving.empty()) set_out(from, false);
  if (from->backlog > 0) refill(from);
}

bool Network::is_cut(const Computer& from, const Computer& to) const {
  return !cuts_.empty() && cuts_.contains({from.index(), to.index()});
}

bool Network::is_blocked(LinkEnd to) const {
  using enum Computer::Condition;
  const Computer::Condition condition = to->computer->condition();
  if (condition == frozen || condition == vanished) return true;
  return is_cut(*to.other()->computer, *to->computer);
}

// Only the first parcel is in the agenda, so that what is fast waits for what is slow in front of
// it, as in TCP.
void Network::enter_arrival(LinkEnd to) {
  if (to->arrival_entered || to->coming.empty()) return;
  const Time arrival = to->coming.front().arrival;
  if (arrival == Time::max()) return;
  to->arrival_entered = true;
  enter(Agenda::Kind::arrive, to, arrival);
}

void Network::arrive(LinkEnd to) {
  Side& own = *to;
  own.arrival_entered = false;
  const bool there = !own.coming.empty() && !is_blocked(to);
  if (there && own.coming.front().arrival > own.computer->now()) {
    enter_arrival(to);
  } else if (there && (own.coming.front().landed || land(to))) {
    take_in(to);
  }
  look_for_end(to);
}

// Answers whether it is through the receiver's wire at once: while its bytes were coming this one
// had time for them. Packets go between the others, if they did not come behind one of their own.
bool Network::land(LinkEnd to) {
  Parcel& first = to->coming.front();
  Computer& computer = *to->computer;
  Computer& receiver = carrier(computer, *to.other()->computer);
  Wire& down = receiver.wire(Direction::down);
  const Time now = computer.now();
  const Duration duration = down.time_of(first.load) * clogging(computer, computer);
  const Computer& sender = carrier(*to.other()->computer, computer);
  const Duration coming = model_.frames_flow
                              ? first.departure - first.set_out
                              : std::min(duration, sender.wire(Direction::up).time_of(first.load));
  const Time since = now - coming;
  const bool packet = first.load <= packet_size && first.arrival == now;
  first.landed = true;
  if (down.let_through(since, now, duration)) return true;
  if (packet) {
    first.arrival = down.pass(since, now, duration);
    if (first.arrival <= now) return true;
    enter_arrival(to);
    return false;
  }
  first.arrival = Time::max();
  down.begin(since, now, to, duration);
  enter_turn(receiver, Direction::down);
  return false;
}

void Network::landed(LinkEnd to) {
  to->coming.front().arrival = to->computer->now();
  if (!is_blocked(to)) take_in(to);
}

void Network::take_in(LinkEnd to) {
  Parcel parcel = to->coming.pop();
  enter_arrival(to);
  deliver(to, std::move(parcel));
}

void Network::deliver(LinkEnd to, Parcel parcel) {
  Side& own = *to;
  if (parcel.step == Step::hello) return deliver_hello(to);
  const bool known = parcel.step == Step::finish ? own.welcomed : own.open;
  if (!known) {
    // The link is not known here (any more), and the sender is told.
    if (parcel.step != Step::end && !std::exchange(own.end_sent, true)) post(to, Step::end, {});
    return;
  }
  own.computer->touch();
  switch (parcel.step) {
    case Step::hello:
      return;
    case Step::welcome:
      return deliver_welcome(to);
    case Step::finish:
      return own.computer->transport().put(make_link(to));
    case Step::frame:
      return deliver_frame(to, std::move(parcel.bytes));
    case Step::refuse:
    case Step::end:
      // Nothing that this side sends is heard any more, not even its own end.
      own.end_sent = true;
      own.control.clear();
      own.bulk.clear();
      own.backlog = 0;
      return own.link->end();
  }
}

void Network::deliver_hello(LinkEnd to) {
  Computer& computer = *to->computer;
  const bool punches = to.connection->path != Path::direct;
  if (computer.unaware() && !punches) return;  // a firewall that answers nothing
  const PeerId& dialler = to.other()->computer->credentials().id();
  to->welcomed = &computer != &nobody_ && (punches ? computer.transport().has_hole_for(dialler)
                                                   : computer.transport().listening());
  post(to, to->welcomed ? Step::welcome : Step::refuse, {});
}

void Network::deliver_welcome(LinkEnd to) {
  const std::optional<PeerId>& expected = to.connection->expected;
  if (expected && *expected != to->link->peer()) {
    to->link->settle(SimLink::Dial::refused);
    return close(to);
  }
  to->link->settle(SimLink::Dial::established);
  post(to, Step::finish, {});
}

void Network::deliver_frame(LinkEnd to, Bytes frame) {
  record(*to.other()->computer, *to->computer, frame);
  if (frame.size() > to->link->frame_limit()) return close(to);
  to->link->put(std::move(frame));
}

// Eight bytes at a time: every delivered byte of a long simulation passes here.
void Network::record(const Computer& from, Computer& to, ByteView frame) {
  std::uint64_t trace = to.trace;
  const auto add = [&trace](std::uint64_t word) {
    trace = std::rotl((trace ^ word) * 0x9e3779b97f4a7c15u, 29);
  };
  add(static_cast<std::uint64_t>(to.now().time_since_epoch().count()));
  add(from.index());
  add(frame.size());
  ByteView rest = frame;
  for (; rest.size() >= 8; rest = rest.subspan(8)) add(read_little_endian<std::uint64_t>(rest));
  for (std::byte byte : rest) add(std::to_integer<std::uint64_t>(byte));
  to.trace = trace;
  if (observer_) observer_(to.now(), from.index(), to.index(), frame);
}

}  // namespace moshpit::sim
