// HandshakeGate: decides which incoming TLS handshakes a peer answers. Pure.
//
// A handshake costs the loop thread 1 to 3 ms, which a round then lacks. A dialer that
// knows the run's secret shows a pass in its first message (tls.hpp), and is always answered. All
// other dialers share one small budget, which exists so that a wrong invite or version gets a clear
// error. Addresses play no part, so a flood cannot lock out a member behind the same NAT.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <set>

#include "moshpit/time.hpp"

namespace moshpit {

class HandshakeGate {
 public:
  // Ten strangers a second take 1 to 3 % of the loop's time.
  static constexpr Duration stranger_interval = std::chrono::milliseconds(100);
  // A whole job that starts with the wrong invite is told so.
  static constexpr std::int64_t stranger_burst = 64;
  // A pass is sent in the clear, so an eavesdropper can replay it. These take about 0.5 MB.
  static constexpr std::size_t passes_remembered = 8192;

  enum class Verdict : std::uint8_t { member, stranger, refused };

  // `pass` identifies the valid pass that the dialer has shown, if any. A pass counts once.
  Verdict judge(std::optional<std::uint64_t> pass, Time now);

 private:
  bool is_first_use(std::uint64_t pass);

  std::set<std::uint64_t> used_;
  std::deque<std::uint64_t> used_in_order_;
  Time budget_full_at_ = Time::min();
};

}  // namespace moshpit
