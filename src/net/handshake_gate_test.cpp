#include "net/handshake_gate.hpp"

#include <gtest/gtest.h>
#include <vector>

#include "loop/mailbox.hpp"
#include "test/support/tcp_test_stage.hpp"

namespace moshpit {
namespace {

using GateVerdict = HandshakeGate::Verdict;

// Sends 200 handshakes a second, and returns how many were answered.
int answered_of_flood(HandshakeGate& gate, std::optional<std::uint64_t> pass, Time from,
                      Duration length) {
  int answered = 0;
  for (Time now = from; now < from + length; now += 5ms) {
    answered += gate.judge(pass, now) != GateVerdict::refused ? 1 : 0;
  }
  return answered;
}

TEST(HandshakeGate, StrangersGetABurstAndThenTenASecond) {
  HandshakeGate gate;
  for (int i = 0; i < 64; ++i) EXPECT_EQ(gate.judge({}, Time{}), GateVerdict::stranger);
  EXPECT_EQ(gate.judge({}, Time{}), GateVerdict::refused);
  EXPECT_EQ(answered_of_flood(gate, {}, Time{} + 5ms, 10s), 100);
  // A long pause does not save up more than the burst.
  EXPECT_EQ(answered_of_flood(gate, {}, Time{} + 1h, 1s), 64 + 9);
}

TEST(HandshakeGate, AnyNumberOfMembersPassDuringAFlood) {
  HandshakeGate gate;
  answered_of_flood(gate, {}, Time{}, 1s);
  const Time now = Time{} + 999ms;
  ASSERT_EQ(gate.judge({}, now), GateVerdict::refused);
  for (std::uint64_t pass = 0; pass < 10'000; ++pass) {
    ASSERT_EQ(gate.judge(pass, now), GateVerdict::member);
  }
}

TEST(HandshakeGate, AReplayedPassIsAStrangers) {
  HandshakeGate gate;
  EXPECT_EQ(gate.judge(7, Time{}), GateVerdict::member);
  EXPECT_EQ(answered_of_flood(gate, 7, Time{}, 1s), 64 + 9);
}

TEST(HandshakeGate, OnlyTheNewestPassesAreRemembered) {
  HandshakeGate gate;
  for (std::uint64_t i = 0; i <= HandshakeGate::passes_remembered; ++i) gate.judge(i, Time{});
  EXPECT_EQ(gate.judge(1, Time{}), GateVerdict::stranger);
  EXPECT_EQ(gate.judge(0, Time{}), GateVerdict::member);
}

// All dialers have the same address. The secret of a TcpPeer is empty.
class GatedListener : public testing::Test {
 protected:
  using Outcome = Result<std::unique_ptr<Link>>;

  std::unique_ptr<TcpTransport> dialer(std::string_view secret) {
    return TcpTransport::listen(stage_.real(), identity_, std::nullopt, Cover::encrypted,
                                stage_.unlimited(), as_bytes(secret))
        .value();
  }
  Outcome dial(TcpTransport& from) {
    return stage_.run(from.dial(listener_.address(), listener_.id(), stage_.late()));
  }

  TcpStage stage_;
  TcpPeer listener_{stage_};
  Identity identity_ = Identity::ephemeral();
};

Task<> dial_gated(TcpTransport& from, Address to, Time deadline, Mailbox<Result<void>>& outcomes) {
  const auto link = co_await from.dial(to, std::nullopt, deadline);
  outcomes.put(link ? Result<void>() : link.error());
}

TEST_F(GatedListener, MembersGetInWhileStrangersAreRefused) {
  constexpr int dials = 120;  // of each kind; fewer than may be unproven at once
  const auto refused_of = [&](std::string_view secret) {
    const auto transport = dialer(secret);
    Mailbox<Result<void>> outcomes(stage_.loop());
    TaskGroup tasks(stage_.loop());
    for (int i = 0; i < dials; ++i) {
      tasks.spawn(dial_gated(*transport, listener_.address(), stage_.late(), outcomes));
    }
    std::vector<Error> errors;
    for (int i = 0; i < dials; ++i) {
      if (const auto outcome = stage_.run(outcomes.receive()); !outcome)
        errors.push_back(outcome.error());
    }
    return errors;
  };
  const std::vector<Error> errors = refused_of("another run");
  ASSERT_FALSE(errors.empty());
  EXPECT_LE(errors.size(), dials - HandshakeGate::stranger_burst);
  EXPECT_EQ(errors.front().cause(), ErrorCause::unknown_invite) << errors.front().message();
  EXPECT_EQ(refused_of("").size(), 0U);
}

TEST_F(GatedListener, SilentStrangersDoNotPushOutAMembersHandshake) {
  TlsSession member(TlsContext(identity_), TlsRole::dialler, std::nullopt);
  TcpStranger slow_member(stage_, listener_.address());
  slow_member.say(member.ciphertext());
  ASSERT_TRUE(dial(*dialer("")).ok());  // by now the listener has read that
  std::vector<std::unique_ptr<TcpStranger>> silent(600);
  for (auto& one : silent) one = std::make_unique<TcpStranger>(stage_, listener_.address());
  ASSERT_TRUE(stage_.run(silent.front()->dropped(stage_.late())));
  EXPECT_FALSE(stage_.run(slow_member.dropped(stage_.in(10ms))));
}

TEST(HandshakePass, IsValidOnlyWithTheSecretAndForItsOwnHello) {
  const Identity identity = Identity::ephemeral();
  const TlsContext run(identity, Cover::encrypted, as_bytes("secret"));
  const auto hello_of = [](const TlsContext& context) {
    return to_bytes(TlsSession(context, TlsRole::dialler, std::nullopt).ciphertext());
  };
  const auto pass_in = [&](const Bytes& hello) {
    std::optional<std::uint64_t> shown;
    TlsSession session(run, TlsRole::listener, std::nullopt);
    session.ask_first([&](std::optional<std::uint64_t> pass) {
      shown = pass;
      return false;
    });
    std::ranges::copy(hello, session.room().begin());
    session.feed(hello.size());
    EXPECT_EQ(session.ciphertext().size(), 7U) << "an alert, and no key exchange";
    return shown;
  };
  Bytes hello = hello_of(run);
  ASSERT_TRUE(pass_in(hello));
  EXPECT_EQ(pass_in(hello), pass_in(hello));
  EXPECT_NE(pass_in(hello), pass_in(hello_of(run)));
  EXPECT_FALSE(pass_in(hello_of(TlsContext(identity, Cover::encrypted, as_bytes("guess")))));
  hello.at(11) ^= std::byte{1};  // the first byte of the client random
  EXPECT_FALSE(pass_in(hello));
}

}  // namespace
}  // namespace moshpit
