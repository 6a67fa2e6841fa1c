// Links over parallel connections. Loopback loses nothing, so the tests ask for them.
#include <filesystem>
#include <gtest/gtest.h>
#include <memory>
#include <vector>

#include "base/random.hpp"
#include "net/tcp_link.hpp"
#include "test/support/tcp_test_stage.hpp"

namespace moshpit {
namespace {

constexpr std::size_t striped_frame_limit = std::size_t{1} << 20U;

TcpLink& as_tcp(Link& link) { return dynamic_cast<TcpLink&>(link); }

Task<bool> wait_briefly(Loop& loop) {
  co_await loop.sleep_for(2ms);
  co_return true;
}

class StripedLink : public testing::TestWithParam<Cover> {
 public:
  StripedLink()
      : dialer(stage.run(ann.transport().dial(bob.address(), bob.id(), stage.late())).value()),
        acceptor(stage.run(bob.next_link())) {
    dialer->set_frame_limit(striped_frame_limit);
  }

  void exchange(Link& from, Link& to) {
    from.send(to_bytes("next"), Priority::control);
    ASSERT_EQ(stage.run(to.receive()), to_bytes("next"));
    stage.run(wait_briefly(stage.loop()));
  }

  // Frames keep passing while the link changes over.
  void stripe(Link& from, Link& to) {
    acceptor->set_frame_limit(striped_frame_limit);
    as_tcp(from).use_parallel_connections();
    const Time late = stage.late();
    const auto is_ready = [&] {
      return as_tcp(from).sends_stripes() && stage.unlimited().parallel_connections == 16;
    };
    while (!is_ready() && stage.loop().now() < late) exchange(from, to);
    ASSERT_TRUE(is_ready());
  }

  static std::vector<Bytes> send_random(Link& link) {
    Random random(7);
    std::vector<Bytes> frames(40);
    for (Bytes& frame : frames) {
      frame.resize(random.below(striped_frame_limit / 4));
      random.fill(frame);
      link.send(frame, Priority::bulk);
    }
    return frames;
  }

  void expect(Link& link, const std::vector<Bytes>& frames) {
    for (const Bytes& frame : frames) ASSERT_TRUE(stage.run(link.receive()) == frame);
  }

  TcpStage stage;
  TcpPeer ann{stage, std::nullopt, GetParam()};  // accepts no connections
  TcpPeer bob{stage, Address{"127.0.0.1", 0}, GetParam()};
  std::unique_ptr<Link> dialer;
  std::unique_ptr<Link> acceptor;
};

INSTANTIATE_TEST_SUITE_P(Covers, StripedLink, testing::Values(Cover::encrypted, Cover::plaintext));

TEST_P(StripedLink, EitherSideAsksAndFramesKeepTheirOrder) {
  stripe(*acceptor, *dialer);
  EXPECT_FALSE(as_tcp(*dialer).sends_stripes());
  EXPECT_EQ(bob.waiting(), 0U) << "a parallel connection is no new link";
  stripe(*dialer, *acceptor);
  const auto there = send_random(*dialer);
  const auto back = send_random(*acceptor);
  expect(*acceptor, there);
  expect(*dialer, back);
}

TEST_P(StripedLink, ControlOvertakesBulk) {
  stripe(*dialer, *acceptor);
  send_random(*dialer);
  exchange(*dialer, *acceptor);
}

TEST_P(StripedLink, WhatWasSentBeforeTheEndArrives) {
  stripe(*dialer, *acceptor);
  // Until the acceptor stops reading, so that the first connection ends long before the others.
  const Bytes frame(100'000, std::byte{1});
  std::vector<Bytes> frames;
  dialer->send(frame, Priority::bulk);
  // On a busy machine, the deadline can pass in the turn in which the frame leaves.
  while (stage.run(dialer->drained(0, stage.in(200ms))) || dialer->backlog() == 0) {
    ASSERT_LT(frames.size(), 3000U) << "the acceptor reads without limit";
    frames.push_back(frame);
    dialer->send(frame, Priority::bulk);
  }
  dialer.reset();
  stage.run(wait_briefly(stage.loop()));
  expect(*acceptor, frames);
  EXPECT_FALSE(stage.run(acceptor->receive()));
  acceptor.reset();
  EXPECT_EQ(stage.unlimited().parallel_connections, 0U);
  EXPECT_TRUE(stage.unlimited().accepted.empty());
}

TEST_P(StripedLink, TheReceiverMayGoInTheMiddleOfATransfer) {
  stripe(*dialer, *acceptor);
  send_random(*dialer);
  ASSERT_TRUE(stage.run(acceptor->receive()));
  acceptor.reset();
  EXPECT_FALSE(stage.run(dialer->receive()));
  EXPECT_EQ(dialer->backlog(), 0U);
}

// The acceptor has not raised its frame limit, so the dialer is no member yet.
TEST_P(StripedLink, RefusedConnectionsAreReleasedAndLeaveTheLinkAsItIs) {
  const auto descriptors = [] {
    const std::filesystem::directory_iterator all("/proc/self/fd");
    return std::distance(begin(all), end(all));
  };
  const auto before = descriptors();
  as_tcp(*dialer).use_parallel_connections();
  const Time late = stage.late();
  for (int i = 0; i < 10; ++i) exchange(*dialer, *acceptor);
  while (descriptors() > before && stage.loop().now() < late) exchange(*dialer, *acceptor);
  EXPECT_EQ(descriptors(), before);
  exchange(*acceptor, *dialer);
  EXPECT_FALSE(as_tcp(*dialer).sends_stripes());
  EXPECT_EQ(stage.unlimited().parallel_connections, 0U);
}

}  // namespace
}  // namespace moshpit
