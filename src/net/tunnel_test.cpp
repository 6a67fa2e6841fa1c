#include "net/tunnel.hpp"

#include <array>
#include <deque>
#include <gtest/gtest.h>
#include <map>
#include <utility>
#include <vector>

#include "base/random.hpp"
#include "wire/envelope.hpp"

namespace moshpit {
namespace {

constexpr std::size_t tunnel_window = 2 * relay_segment_limit;

PeerId helper_number(int number) {
  PeerId id;
  id.bytes[0] = static_cast<std::byte>(number);
  return id;
}

Bytes numbered_frame(std::uint32_t number, std::size_t size) {
  Bytes frame;
  append_little_endian(frame, number);
  frame.resize(frame.size() + size, static_cast<std::byte>(number));
  return frame;
}

// Two ends, and two helpers that deliver only when the test says so.
struct TunnelPair {
  TunnelPair() {
    for (const int helper : {0, 1}) route(helper, true);
  }

  void route(int helper, bool is_up) {
    for (const int end : {0, 1}) {
      is_up ? ends.at(end).route_up(helper_number(helper))
            : ends.at(end).route_down(helper_number(helper));
      held[{helper_number(helper), end}].clear();
    }
  }

  void collect() {
    for (const int end : {0, 1}) {
      for (Tunnel::Packet& packet : ends.at(end).take_packets(tunnel_window)) {
        held[{packet.helper, 1 - end}].push_back(std::move(packet));
      }
    }
  }

  bool deliver(int helper, int to) {
    collect();
    auto& queue = held[{helper_number(helper), to}];
    if (queue.empty()) return false;
    ends.at(to).receive(queue.front().helper, queue.front().header,
                        to_bytes(queue.front().payload.view()));
    queue.pop_front();
    while (auto frame = ends[1].next_frame()) received.push_back(*std::move(frame));
    return true;
  }

  void deliver_all(const std::vector<int>& helpers) {
    for (bool moved = true; moved;) {
      moved = false;
      for (const int helper : helpers) moved = deliver(helper, 1) || deliver(helper, 0) || moved;
    }
  }

  std::size_t bytes_at(int helper) {
    collect();
    std::size_t bytes = 0;
    for (const auto& packet : held[{helper_number(helper), 1}]) {
      bytes += packet.payload.view().size();
    }
    return bytes;
  }

  std::array<Tunnel, 2> ends;
  std::map<std::pair<PeerId, int>, std::deque<Tunnel::Packet>> held;
  std::vector<Bytes> received;  // by the second end
};

TEST(Tunnel, EachHelperHoldsOneWindowOfALargeFrame) {
  TunnelPair pair;
  const Bytes frame = numbered_frame(7, 1000000);
  pair.ends[0].send(frame, true);
  EXPECT_EQ(pair.bytes_at(0), tunnel_window);
  EXPECT_EQ(pair.bytes_at(1), tunnel_window);
  EXPECT_EQ(pair.ends[0].unsent(), frame.size() - 2 * tunnel_window);
  pair.deliver_all({0, 1});
  EXPECT_TRUE(pair.received == std::vector<Bytes>{frame});
  EXPECT_EQ(pair.ends[0].unacknowledged(), 0U);
}

TEST(Tunnel, AFrozenHelperHoldsUpNoControlFrameAndLosesNoBulkFrame) {
  TunnelPair pair;
  const Bytes bulk = numbered_frame(1, 1000000);
  const Bytes control = numbered_frame(2, 10);
  pair.ends[0].send(bulk, true);
  pair.ends[0].send(control, false);
  pair.deliver_all({1});
  EXPECT_TRUE(pair.received == std::vector<Bytes>{control});
  EXPECT_EQ(pair.ends[0].unacknowledged(), tunnel_window);
  pair.route(0, false);
  pair.deliver_all({1});
  EXPECT_TRUE((pair.received == std::vector<Bytes>{control, bulk}));
}

TEST(Tunnel, FramesArriveOnceAndInOrderWhileHelpersComeAndGo) {
  for (std::uint64_t seed = 0; seed < 50; ++seed) {
    Random random(seed);
    TunnelPair pair;
    std::vector<Bytes> sent;
    std::vector<bool> is_bulk;
    for (int event = 0; event < 400; ++event) {
      const auto helper = static_cast<int>(random.below(2));
      const std::uint64_t what = random.below(20);
      if (what == 0) pair.route(helper, true);
      if (what == 1 && pair.ends[0].helpers().size() == 2) pair.route(helper, false);
      if (what == 2 || what == 3) {
        is_bulk.push_back(what == 2);
        const auto number = static_cast<std::uint32_t>(sent.size());
        sent.push_back(numbered_frame(number, random.below(what == 2 ? 200000 : 100)));
        pair.ends[0].send(sent.back(), is_bulk.back());
      }
      if (what > 3) pair.deliver(helper, static_cast<int>(what % 2));
    }
    pair.deliver_all({0, 1});
    ASSERT_EQ(pair.received.size(), sent.size()) << seed;
    std::vector<bool> came(sent.size(), false);
    for (const Bytes& frame : pair.received) {
      const auto number = read_little_endian<std::uint32_t>(frame);
      ASSERT_TRUE(same_bytes(frame, sent.at(number)) && !came[number]) << seed;
      for (std::uint32_t earlier = 0; earlier < number; ++earlier) {
        ASSERT_TRUE(came[earlier] || (is_bulk[earlier] && !is_bulk[number])) << seed;
      }
      came[number] = true;
    }
    EXPECT_EQ(pair.ends[0].unacknowledged(), 0U) << seed;
  }
}

TEST(Tunnel, ACloseTakesEffectAfterWhatWasSentBeforeIt) {
  TunnelPair pair;
  pair.ends[0].send(numbered_frame(1, 10), true);
  pair.collect();
  pair.ends[0].close();
  pair.deliver_all({1});
  EXPECT_FALSE(pair.ends[1].has_ended());
  pair.deliver_all({0});
  EXPECT_TRUE(pair.ends[1].has_ended());
  EXPECT_EQ(pair.received.size(), 1U);
}

TEST(Tunnel, ABulkFrameWaitsForTheControlFrameBeforeIt) {
  TunnelPair pair;
  const std::vector<Bytes> frames{numbered_frame(1, 10), numbered_frame(2, 10)};
  pair.route(1, false);
  pair.ends[0].send(frames[0], false);
  pair.ends[0].send(frames[1], true);
  pair.collect();
  auto& at_helper = pair.held[{helper_number(0), 1}];
  at_helper.pop_front();  // the control segment is lost
  pair.deliver_all({0});
  EXPECT_TRUE(pair.received.empty());
  pair.route(0, true);
  pair.deliver_all({0});
  EXPECT_TRUE(pair.received == frames);
}

TEST(Tunnel, EndsWithItsLastHelper) {
  TunnelPair pair;
  pair.route(0, false);
  EXPECT_FALSE(pair.ends[0].has_ended());
  pair.route(1, false);
  EXPECT_TRUE(pair.ends[0].has_ended());
}

TEST(Tunnel, EndsWhenTheOtherSideBreaksALimit) {
  const auto bytes_until_it_ends = [](std::uint64_t first) {
    TunnelPair pair;
    std::uint64_t number = first;
    for (; !pair.ends[1].has_ended() && number < 1000; ++number) {
      pair.ends[1].receive(helper_number(0), {.kind = RelayKind::bulk, .bulk = number},
                           Bytes(relay_segment_limit));
    }
    return (number - first) * relay_segment_limit;
  };
  EXPECT_LE(bytes_until_it_ends(0), message_limit + relay_segment_limit);       // an endless frame
  EXPECT_LE(bytes_until_it_ends(1), Tunnel::span_limit + relay_segment_limit);  // a lasting gap
  TunnelPair pair;
  pair.ends[0].receive(helper_number(0), {.kind = RelayKind::ack, .bulk = 1}, {});
  EXPECT_TRUE(pair.ends[0].has_ended());
}

TEST(RelayPacket, RoundTripsAndRefusesWrongSizes) {
  const RelayHeader header{RelayKind::bulk, helper_number(9), 1, 2, 3, 4, true};
  Bytes packet(relay_segment_limit);
  append_relay_header(packet, header);
  EXPECT_TRUE(decode_relay_header(packet) == header);
  EXPECT_FALSE(decode_relay_header(ByteView(packet).last(relay_header_size - 1)));
  packet.insert(packet.begin(), std::byte{0});
  EXPECT_FALSE(decode_relay_header(packet));
  EXPECT_FALSE(decode_helper_guests(Bytes(33)));
  EXPECT_FALSE(decode_tunnel_proof(Bytes(5, std::byte{5})));
}

}  // namespace
}  // namespace moshpit
