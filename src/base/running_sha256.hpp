// RunningSha256: the digest of bytes that come in pieces. It equals sha256() of them all. Pure.
#pragma once

#include <memory>

#include "base/bytes.hpp"
#include "base/hash.hpp"

struct evp_md_ctx_st;
struct evp_md_st;

namespace moshpit {

// Looked up once. A lookup takes one of OpenSSL's global locks, which a fork could leave held.
const evp_md_st* sha256_algorithm();

class RunningSha256 {
 public:
  RunningSha256();

  void add(ByteView bytes);
  // Once, at the end.
  Digest finish();

 private:
  std::unique_ptr<evp_md_ctx_st, void (*)(evp_md_ctx_st*)> context_;
};

}  // namespace moshpit
