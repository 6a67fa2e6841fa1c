#include "base/running_sha256.hpp"

#include <array>
#include <bit>
#include <openssl/evp.h>

#include "base/assert.hpp"
#include "base/openssl_call.hpp"

namespace moshpit {

RunningSha256::RunningSha256() : context_(EVP_MD_CTX_new(), EVP_MD_CTX_free) {
  const OpenSslCall call;
  MOSHPIT_ASSERT(context_ && EVP_DigestInit_ex(context_.get(), EVP_sha256(), nullptr) == 1);
}

void RunningSha256::add(ByteView bytes) {
  MOSHPIT_ASSERT(EVP_DigestUpdate(context_.get(), bytes.data(), bytes.size()) == 1);
}

Digest RunningSha256::finish() {
  std::array<unsigned char, sizeof(Digest)> digest{};
  MOSHPIT_ASSERT(EVP_DigestFinal_ex(context_.get(), digest.data(), nullptr) == 1);
  return std::bit_cast<Digest>(digest);
}

}  // namespace moshpit
