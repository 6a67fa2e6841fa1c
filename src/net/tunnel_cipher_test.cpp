#include "net/tunnel_cipher.hpp"

#include <functional>
#include <gtest/gtest.h>

#include "net/identity.hpp"

namespace moshpit {
namespace {

struct CipherPair {
  // Whether both ends have their keys, if `change` alters the three frames of the handshake.
  bool shake_hands(const std::function<void(int, Bytes&)>& change) {
    std::optional<Bytes> frame = sender.opening();
    for (int i = 0; i < 3 && frame; ++i) {
      change(i, *frame);
      frame = i == 1 ? sender.take_handshake(*frame, second.id())
                     : receiver.take_handshake(*frame, first.id());
    }
    return frame && sender.is_ready() && receiver.is_ready();
  }

  explicit CipherPair(bool connects = true) {
    if (connects) {
      EXPECT_TRUE(shake_hands([](int, Bytes&) {}));
    }
  }
  Bytes sealed(bool is_bulk) { return sender.seal(to_bytes("text"), is_bulk); }

  Identity first = Identity::ephemeral();
  Identity second = Identity::ephemeral();
  TunnelCipher sender{first, to_bytes("name"), Role::dialler, sha256(first.public_key())};
  TunnelCipher receiver{second, to_bytes("name"), Role::acceptor, sha256(second.public_key())};
};

TEST(TunnelCipher, NoByteOfAProofOrAFrameCanChange) {
  for (std::size_t i = 0; i < 130; ++i) {
    for (int changed = 0; changed < 3; ++changed) {
      EXPECT_FALSE(CipherPair(false).shake_hands([&](int number, Bytes& frame) {
        if (number == changed) frame[i % frame.size()] ^= std::byte{1};
      })) << i;
    }
    CipherPair pair;
    Bytes frame = pair.sealed(true);
    frame[i % frame.size()] ^= std::byte{1};
    EXPECT_FALSE(pair.receiver.open(frame)) << i;
  }
}

// A helper that has recorded a tunnel opens it again, under the same name.
TEST(TunnelCipher, ProofsAndTheBindingHoldForOnePairOfSharesOnly) {
  CipherPair pair(false);
  std::vector<Bytes> recorded;
  ASSERT_TRUE(pair.shake_hands([&](int, Bytes& frame) { recorded.push_back(frame); }));
  EXPECT_EQ(pair.sender.binding(), pair.receiver.binding());

  TunnelCipher acceptor(pair.second, to_bytes("name"), Role::acceptor, sha256(as_bytes("fresh")));
  const auto answer = acceptor.take_handshake(recorded[0], pair.first.id());
  ASSERT_TRUE(answer);
  EXPECT_FALSE(acceptor.take_handshake(recorded[2], pair.first.id()));

  TunnelCipher dialler(pair.first, to_bytes("name"), Role::dialler,
                       sha256(pair.first.public_key()));
  ASSERT_TRUE(dialler.take_handshake(*answer, pair.second.id()));
  EXPECT_NE(dialler.binding(), pair.sender.binding());
}

TEST(TunnelCipher, OnlyControlFramesMayOvertake) {
  CipherPair pair;
  for (int i = 0; i < 20000; ++i) {  // beyond the first keys
    const Bytes bulk = pair.sealed(true);
    ASSERT_EQ(pair.receiver.open(pair.sealed(false)), to_bytes("text"));
    ASSERT_EQ(pair.receiver.open(bulk), to_bytes("text"));
  }
  pair.sealed(false);
  EXPECT_FALSE(pair.receiver.open(pair.sealed(true)));
}

TEST(TunnelCipher, AFrameCannotBeRepeatedOrSentBack) {
  CipherPair pair;
  const Bytes frame = pair.sealed(false);
  EXPECT_FALSE(pair.sender.open(frame));
  EXPECT_TRUE(pair.receiver.open(frame));
  EXPECT_FALSE(pair.receiver.open(frame));
}

}  // namespace
}  // namespace moshpit
