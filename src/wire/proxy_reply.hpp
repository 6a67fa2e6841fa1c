// An HTTP proxy's reply to CONNECT (RFC 9110, section 9.3.6). Foreign bytes: this never asserts.
#pragma once

#include <cstddef>
#include <optional>

#include "base/bytes.hpp"

namespace moshpit {

struct ProxyReply {
  static constexpr std::size_t size_limit = 16384;
  int status = 0;  // 0: more bytes must come

  bool has_connected() const { return status / 100 == 2; }
};

// Nothing if the bytes are no beginning of such a reply. Interim ones (1xx) are skipped.
std::optional<ProxyReply> decode_proxy_reply(ByteView bytes);

}  // namespace moshpit
