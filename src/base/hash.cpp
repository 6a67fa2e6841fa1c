#include "base/hash.hpp"

#include <algorithm>
#include <bit>
#include <cstring>
#include <memory>
#include <openssl/evp.h>
#include <openssl/params.h>

#include "base/assert.hpp"
#include "base/running_sha256.hpp"

namespace moshpit {
namespace {

// Never null: OpenSSL takes a null key or message for none at all, and fails.
const unsigned char* raw(ByteView bytes) {
  static constexpr unsigned char nothing = 0;
  return bytes.empty() ? &nothing : reinterpret_cast<const unsigned char*>(bytes.data());
}

struct Free {
  void operator()(EVP_MD_CTX* context) const { EVP_MD_CTX_free(context); }
  void operator()(EVP_MAC_CTX* context) const { EVP_MAC_CTX_free(context); }
};

// To make a context ready takes ten times as long as to hash a short message, and threads that do
// so wait for each other's counts of references. So each thread makes its own once.
std::unique_ptr<EVP_MD_CTX, Free> ready_for_sha256() {
  std::unique_ptr<EVP_MD_CTX, Free> context(EVP_MD_CTX_new());
  MOSHPIT_ASSERT(context && EVP_DigestInit_ex(context.get(), sha256_algorithm(), nullptr) == 1);
  return context;
}

std::unique_ptr<EVP_MAC_CTX, Free> ready_for_hmac() {
  EVP_MAC* const algorithm = EVP_MAC_fetch(nullptr, "HMAC", nullptr);
  std::unique_ptr<EVP_MAC_CTX, Free> context(EVP_MAC_CTX_new(algorithm));
  EVP_MAC_free(algorithm);
  char digest[] = "SHA256";
  const OSSL_PARAM parameters[] = {OSSL_PARAM_construct_utf8_string("digest", digest, 0),
                                   OSSL_PARAM_construct_end()};
  MOSHPIT_ASSERT(context && EVP_MAC_init(context.get(), raw({}), 0, parameters) == 1);
  return context;
}

unsigned char* raw(Digest& digest) { return reinterpret_cast<unsigned char*>(digest.data()); }

}  // namespace

Digest sha256(ByteView bytes) {
  static thread_local const auto context = ready_for_sha256();
  Digest digest;
  const bool done = EVP_DigestInit_ex(context.get(), nullptr, nullptr) == 1 &&
                    EVP_DigestUpdate(context.get(), raw(bytes), bytes.size()) == 1 &&
                    EVP_DigestFinal_ex(context.get(), raw(digest), nullptr) == 1;
  MOSHPIT_ASSERT(done);
  return digest;
}

Digest hmac_sha256(ByteView key, ByteView bytes) {
  static const EVP_MAC_CTX* const original = ready_for_hmac().release();  // a copy needs no lookup
  static thread_local const std::unique_ptr<EVP_MAC_CTX, Free> context(EVP_MAC_CTX_dup(original));
  Digest digest;
  std::size_t size = 0;
  const bool done = EVP_MAC_init(context.get(), raw(key), key.size(), nullptr) == 1 &&
                    EVP_MAC_update(context.get(), raw(bytes), bytes.size()) == 1 &&
                    EVP_MAC_final(context.get(), raw(digest), &size, digest.size()) == 1;
  MOSHPIT_ASSERT(done && size == digest.size());
  return digest;
}

// Four sums that do not wait for one another.
std::uint64_t checksum(ByteView bytes) {
  const auto mixed = [](std::uint64_t sum, std::uint64_t word) {
    return std::rotl(sum ^ word, 29) * 0x9e3779b97f4a7c15;
  };
  std::array<std::uint64_t, 4> sums{1, 2, 3, 4};
  std::array<std::uint64_t, 4> words{};
  std::uint64_t all = bytes.size();
  for (; !bytes.empty(); bytes = bytes.subspan(std::min(bytes.size(), sizeof(words)))) {
    if (bytes.size() < sizeof(words)) words = {};
    std::memcpy(words.data(), bytes.data(), std::min(bytes.size(), sizeof(words)));
    for (std::size_t i = 0; i < sums.size(); ++i) sums[i] = mixed(sums[i], words[i]);
  }
  for (const std::uint64_t sum : sums) all = mixed(all, sum);
  return all;
}

Hasher& Hasher::add(ByteView field) {
  append_little_endian<std::uint64_t>(bytes_, field.size());
  append(bytes_, field);
  return *this;
}

Hasher& Hasher::add(std::uint64_t number) {
  append_little_endian<std::uint64_t>(bytes_, 8);
  append_little_endian(bytes_, number);
  return *this;
}

}  // namespace moshpit
