// The router of wide_area.py: passes packets from one host's network interface to another's as a
// wide-area network would. What a host sends waits for its line, then for the way, then for the
// line of the other host; a full queue drops it, and now and then it is lost on the way.
//
//   router SECONDS_OF_QUEUE SWITCH [DESCRIPTOR ADDRESS UP DOWN DELAY LOSS SITE]...
//
// of each host the descriptor of its interface, its IPv4 address, bytes a second, seconds, and the
// part of packets that is lost. It goes on until SIGTERM, and then prints what was dropped.
//
// SITE is the index of the first host of its site. A site's hosts share that host's line, and reach
// each other at once. SWITCH is a descriptor, or -1. Two bytes there take a host's line out of
// service or back: the host's index, and 1 or 0.
#include <algorithm>
#include <arpa/inet.h>
#include <array>
#include <chrono>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <optional>
#include <poll.h>
#include <queue>
#include <span>
#include <unistd.h>
#include <utility>
#include <vector>

#include "base/random.hpp"

namespace {

volatile std::sig_atomic_t over = 0;

double now() {
  return std::chrono::duration<double>(std::chrono::steady_clock::now().time_since_epoch()).count();
}

// One direction of a host's line, with a queue in front of it.
class Line {
 public:
  explicit Line(double bytes_per_second) : bytes_per_second_(bytes_per_second) {}

  // When the last byte is through; nothing if the queue is full.
  std::optional<double> pass(double time, std::size_t bytes, double longest_queue) {
    if (free_ - time > longest_queue) return std::nullopt;
    free_ = std::max(free_, time) + static_cast<double>(bytes) / bytes_per_second_;
    return free_;
  }

 private:
  double bytes_per_second_;
  double free_ = 0;
};

struct Host {
  int descriptor;
  std::uint32_t address;  // as packets have it
  Line up;
  Line down;
  double delay;
  double loss;
  std::size_t site;
  bool is_out = false;
};

struct Packet {
  double arrives;
  std::uint64_t number;
  Host* to;
  std::vector<char> bytes;
  bool is_through = false;  // the other host's line

  bool operator<(const Packet& other) const {  // the first to arrive is the greatest
    return std::pair(arrives, number) > std::pair(other.arrives, other.number);
  }
};

class Router {
 public:
  Router(double longest_queue, int switch_descriptor, std::vector<Host> hosts)
      : longest_queue_(longest_queue), hosts_(std::move(hosts)) {
    for (const Host& host : hosts_) waiting_.push_back({host.descriptor, POLLIN, 0});
    waiting_.push_back({switch_descriptor, POLLIN, 0});
  }

  void run() {
    while (over == 0) {
      deliver();
      const double next = under_way_.empty() ? idle : under_way_.top().arrives - now();
      const timespec pause{0, static_cast<long>(std::clamp(next, 0.0, idle) * 1e9)};
      ppoll(waiting_.data(), waiting_.size(), &pause, nullptr);
      for (std::size_t i = 0; i < hosts_.size(); ++i) {
        if (waiting_[i].revents != 0) take_from(hosts_[i]);
      }
      if (waiting_.back().revents != 0) read_switch();
    }
    std::printf("%llu packets, %llu dropped\n", static_cast<unsigned long long>(taken_),
                static_cast<unsigned long long>(dropped_));
  }

 private:
  static constexpr double idle = 0.05;  // seconds
  static constexpr int at_a_time = 64;  // packets of one host, before the others have their turn
  static constexpr std::size_t shortest_header = 20;  // of IPv4, in bytes
  static constexpr std::size_t target_at = 16;

  Host& gateway_of(const Host& host) { return hosts_.at(host.site); }

  void read_switch() {
    std::array<std::uint8_t, 2> order{};
    if (read(waiting_.back().fd, order.data(), order.size()) == std::ssize(order)) {
      gateway_of(hosts_.at(order[0])).is_out = order[1] != 0;
    } else {
      waiting_.back().fd = -1;
    }
  }

  void deliver() {
    while (!under_way_.empty() && under_way_.top().arrives <= now()) {
      Packet packet = under_way_.top();
      under_way_.pop();
      if (packet.is_through) {
        // A host that has just gone takes nothing.
        if (write(packet.to->descriptor, packet.bytes.data(), packet.bytes.size()) < 0) drop();
      } else {
        enter_line_of(std::move(packet));
      }
    }
  }

  // In the order in which they come there, from near and far.
  void enter_line_of(Packet packet) {
    Host& gateway = gateway_of(*packet.to);
    const auto through = gateway.down.pass(packet.arrives, packet.bytes.size(), longest_queue_);
    if (!through || gateway.is_out) return drop();
    packet.arrives = *through;
    packet.is_through = true;
    under_way_.push(std::move(packet));
  }

  void take_from(Host& host) {
    for (int i = 0; i < at_a_time; ++i) {
      const ssize_t size = read(host.descriptor, buffer_.data(), buffer_.size());
      if (size <= 0) return;
      route(host, std::span(buffer_.data(), static_cast<std::size_t>(size)));
    }
  }

  void route(Host& from, std::span<const char> bytes) {
    const bool is_ipv4 = bytes.size() >= shortest_header && (bytes[0] & 0xf0) == 0x40;
    if (!is_ipv4) return;
    std::uint32_t target = 0;
    std::memcpy(&target, bytes.data() + target_at, sizeof target);
    const auto to = std::ranges::find(hosts_, target, &Host::address);
    if (to == hosts_.end()) return;
    ++taken_;
    if (from.site == to->site)
      return under_way_.push({now(), taken_, &*to, {bytes.begin(), bytes.end()}, true});
    const bool lost = random_.chance(from.loss) || random_.chance(to->loss);
    const auto sent = gateway_of(from).up.pass(now(), bytes.size(), longest_queue_);
    if (lost || !sent || gateway_of(from).is_out) return drop();
    const double there = *sent + from.delay + to->delay;
    under_way_.push({there, taken_, &*to, {bytes.begin(), bytes.end()}});
  }

  void drop() { ++dropped_; }

  double longest_queue_;
  std::vector<Host> hosts_;
  std::vector<pollfd> waiting_;
  std::priority_queue<Packet> under_way_;
  std::array<char, 65536> buffer_{};
  moshpit::Random random_{1};
  std::uint64_t taken_ = 0;
  std::uint64_t dropped_ = 0;
};

}  // namespace

int main(int count, char** words) {
  std::signal(SIGTERM, [](int) { over = 1; });
  std::vector<Host> hosts;
  for (int i = 3; i + 6 < count; i += 7) {
    std::uint32_t address = 0;
    inet_pton(AF_INET, words[i + 1], &address);
    hosts.push_back({std::atoi(words[i]), address, Line(std::atof(words[i + 2])),
                     Line(std::atof(words[i + 3])), std::atof(words[i + 4]),
                     std::atof(words[i + 5]), std::strtoul(words[i + 6], nullptr, 10)});
  }
  if (hosts.empty()) {
    std::fputs("Do not run this directly: wide_area.py starts it.\n", stderr);
    return 2;
  }
  Router(std::atof(words[1]), std::atoi(words[2]), std::move(hosts)).run();
}
