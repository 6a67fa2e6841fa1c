#include "base/running_sha256.hpp"

#include <array>
#include <bit>
#include <openssl/evp.h>

#include "base/assert.hpp"

namespace moshpit {

const evp_md_st* sha256_algorithm() {
  static const EVP_MD* const algorithm = EVP_MD_fetch(nullptr, "SHA256", nullptr);
  return algorithm;
}

RunningSha256::RunningSha256() : context_(EVP_MD_CTX_new(), EVP_MD_CTX_free) {
  MOSHPIT_ASSERT(context_ && EVP_DigestInit_ex(context_.get(), sha256_algorithm(), nullptr) == 1);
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
