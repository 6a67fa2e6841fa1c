#include "net/tunnel_cipher.hpp"

#include <gtest/gtest.h>

#include "net/identity.hpp"

namespace moshpit {
namespace {

struct CipherPair {
  CipherPair() {
    EXPECT_TRUE(sender.take_proof(receiver.proof(), second.id()));
    EXPECT_TRUE(receiver.take_proof(sender.proof(), first.id()));
  }
  Bytes sealed(bool is_bulk) { return sender.seal(to_bytes("text"), is_bulk); }

  Identity first = Identity::ephemeral();
  Identity second = Identity::ephemeral();
  TunnelCipher sender{first, to_bytes("name"), Role::dialler, sha256(first.public_key())};
  TunnelCipher receiver{second, to_bytes("name"), Role::acceptor, sha256(second.public_key())};
};

TEST(TunnelCipher, NoByteOfAProofOrAFrameCanChange) {
  for (std::size_t i = 0; i < CipherPair().sender.proof().size(); ++i) {
    CipherPair pair;
    Bytes proof = pair.sender.proof();
    proof[i] ^= std::byte{1};
    EXPECT_FALSE(pair.receiver.take_proof(proof, pair.first.id())) << i;
    Bytes frame = pair.sealed(true);
    frame[i % frame.size()] ^= std::byte{1};
    EXPECT_FALSE(pair.receiver.open(frame)) << i;
  }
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
