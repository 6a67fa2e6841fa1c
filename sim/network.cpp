// Who is connected to whom: dialling, closing, faults. What happens to a parcel is in
// network_transfer.cpp.
#include "sim/network.hpp"

#include <algorithm>
#include <limits>

#include "sim/link.hpp"
#include "sim/transport.hpp"

namespace moshpit::sim {
namespace {

// What the system of a receiver holds for a program that does not read: Linux begins with 128 KiB
// and grows.
constexpr std::size_t receive_buffer = 256 * 1024;

constexpr std::size_t binding_size = 32;  // as a TLS exporter gives
constexpr std::uint32_t no_index = std::numeric_limits<std::uint32_t>::max();

}  // namespace

Network::Network(Shard& home, NetworkModel model, Random random)
    : model_(model), nobody_(home, *this, no_index, complete({.outbound_only = true}), random) {
  MOSHPIT_ASSERT(model.latency_min >= Duration{0} && model.latency_min <= model.latency_max);
  MOSHPIT_ASSERT(model.jitter_mean >= Duration{0});
  MOSHPIT_ASSERT(model.loss >= 0 && model.loss < 1 && model.bytes_per_second > 0);
  MOSHPIT_ASSERT(model.bulk_weight > 0);
}

HostOptions Network::complete(HostOptions options) const {
  if (!options.bytes_per_second_up) options.bytes_per_second_up = model_.bytes_per_second;
  if (!options.bytes_per_second_down) options.bytes_per_second_down = model_.bytes_per_second;
  return options;
}

void Network::attach(Computer& computer) {
  computers_.emplace(computer.address(), &computer);
  in_order_.push_back(&computer);
}

// The buffer, and what is on its way when it fills, so that no link is slower than its wires.
std::size_t Network::window_between(Computer& from, Computer& to) const {
  const double rate = std::min(from.wire(Direction::up).bytes_per_second(),
                               to.wire(Direction::down).bytes_per_second());
  const Duration between_sites =
      carrier(from, to).options().delay + carrier(to, from).options().delay;
  const Duration round_trip = model_.latency_max + model_.latency_min + 2 * between_sites;
  return receive_buffer + static_cast<std::size_t>(rate * seconds(round_trip));
}

LinkEnd Network::open_connection(Computer& from, Computer& to) {
  Connection& connection = from.shard().open();
  connection.number = std::uint64_t{from.index()} << 32 | from.next_dial();
  connection.binding.resize(binding_size);
  from.network_random().fill(connection.binding);
  connection.sides[0].computer = &from;
  connection.sides[1].computer = &to;
  connection.sides[0].window = window_between(from, to);
  connection.sides[1].window = window_between(to, from);
  const LinkEnd end{&connection, 0};
  from.enlist(end);
  return end;
}

// When all shards rest, each may be in the lists of several of them.
void Network::bury(std::vector<Connection*> perhaps_over) {
  std::ranges::sort(perhaps_over);
  perhaps_over.erase(std::unique(perhaps_over.begin(), perhaps_over.end()), perhaps_over.end());
  for (Connection* connection : perhaps_over) {
    if (!connection->is_over()) continue;
    const LinkEnd dialled{connection, 0};
    for (const LinkEnd end : {dialled, dialled.other()}) {
      end->computer->delist(end);
      if (end->link) end->link->orphan();
    }
    dialled->computer->shard().destroy(*connection);
  }
}

std::unique_ptr<SimLink> Network::make_link(LinkEnd end) {
  auto link = std::make_unique<SimLink>(*this, end, end->computer->loop(), *end.other()->computer,
                                        end.connection->binding);
  end->link = link.get();
  end->open = true;
  return link;
}

std::unique_ptr<SimLink> Network::dial(Computer& from, const Address& to,
                                       std::optional<PeerId> expected) {
  const auto found = computers_.find(to);
  const bool nobody = found == computers_.end() || found->second->is_shut_to(from);
  const LinkEnd end = open_connection(from, nobody ? nobody_ : *found->second);
  end.connection->expected = expected;
  auto link = make_link(end);
  post(end, Step::hello, {});
  return link;
}

std::unique_ptr<SimLink> Network::punch(Computer& from, const Punch& punch) {
  const auto found = std::ranges::find_if(in_order_, [&](const Computer* to) {
    return to->credentials().id() == punch.peer && from.can_punch_to(*to);
  });
  const LinkEnd end = open_connection(from, found == in_order_.end() ? nobody_ : **found);
  end.connection->path = punch.path;
  auto link = make_link(end);
  post(end, Step::hello, {});
  return link;
}

void Network::forget_link(LinkEnd end) {
  end->link = nullptr;
  close(end);
}

// What the system has taken still goes out, and the end after it.
void Network::close(LinkEnd end) {
  Side& own = *end;
  if (!own.open) return;
  own.open = false;
  own.control.clear();
  own.bulk.clear();
  own.backlog = 0;
  if (own.link) own.link->end();
  if (!std::exchange(own.end_sent, true)) post(end, Step::end, {});
  look_for_end(end);
}

void Network::look_for_end(LinkEnd end) {
  if (end->idle()) end->computer->shard().may_be_over(*end.connection);
}

void Network::hang_up(Computer& computer) {
  for (const LinkEnd end : computer.ends()) {
    end->welcomed = false;
    close(end);
  }
  computer.transport().close();
}

void Network::silence(Computer& computer) {
  MOSHPIT_ASSERT(!computer.options().gateway);
  for (const LinkEnd end : computer.ends()) {
    end->end_sent = true;
    // What has not left the wire never will.
    Queue<Parcel>& coming = end.other()->coming;
    while (!coming.empty() && coming.back().departure > computer.now()) coming.drop_back();
    end->leaving.clear();
    end->unsent = 0;
  }
  computer.wire(Direction::up).clear();
  hang_up(computer);
  // Should it come back, it does not know these links, and says so to whoever still uses one.
  for (const LinkEnd end : computer.ends()) {
    end->end_sent = false;
    look_for_end(end);
  }
}

void Network::resume(Computer& computer) {
  for (const LinkEnd end : computer.ends()) {
    enter_pump(end, computer.now());
    enter_arrival(end);
  }
}

void Network::cut(const Computer& one, const Computer& other) {
  cut_one_way(one, other);
  cut_one_way(other, one);
}

void Network::cut_one_way(const Computer& from, const Computer& to) {
  cuts_.emplace(from.index(), to.index());
}

void Network::clog(const Computer& one, const Computer& other, std::uint32_t times) {
  MOSHPIT_ASSERT(times > 0);
  clogs_[std::minmax({one.index(), other.index()})] = times;
}

void Network::heal() {
  clogs_.clear();
  const auto healed = std::exchange(cuts_, {});
  if (healed.empty()) return;
  for (Computer* computer : in_order_) {
    for (const LinkEnd end : computer->ends()) {
      if (!healed.contains({computer->index(), end.other()->computer->index()})) continue;
      send_again(end);
      acknowledge_again(end);
    }
  }
}

// After a cut, whatever stalled at it needs another latency.
void Network::send_again(LinkEnd from) {
  const LinkEnd to = from.other();
  if (to->arrival_entered || to->coming.empty()) return;
  Parcel& first = to->coming.front();
  if (first.arrival == Time::max()) return;  // it is on a wire yet
  Computer& sender = *from->computer;
  first.arrival = std::max(first.arrival, sender.now() + draw_latency(sender, *to->computer));
  enter_arrival(to);
}

// What the side read while its way to the other was cut.
void Network::acknowledge_again(LinkEnd end) {
  const std::size_t bytes = std::exchange(end->read_unheard, 0);
  if (bytes == 0) return;
  acknowledged(end.other(), {end->computer->now() + model_.latency_min, bytes});
}

void Network::shut_down(Shard& shard) {
  for (const auto& connection : shard.connections()) {
    if (!connection) continue;
    for (const Side& side : connection->sides) {
      if (!side.link) continue;
      side.link->orphan();
      side.link->end();
    }
  }
}

}  // namespace moshpit::sim
