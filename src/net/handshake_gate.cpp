#include "net/handshake_gate.hpp"

#include <algorithm>

namespace moshpit {

HandshakeGate::Verdict HandshakeGate::judge(std::optional<std::uint64_t> pass, Time now) {
  if (pass && is_first_use(*pass)) return Verdict::member;
  const Time full_at = std::max(budget_full_at_, now) + stranger_interval;
  if (full_at - now > stranger_burst * stranger_interval) return Verdict::refused;
  budget_full_at_ = full_at;
  return Verdict::stranger;
}

bool HandshakeGate::is_first_use(std::uint64_t pass) {
  if (!used_.insert(pass).second) return false;
  used_in_order_.push_back(pass);
  if (used_in_order_.size() > passes_remembered) {
    used_.erase(used_in_order_.front());
    used_in_order_.pop_front();
  }
  return true;
}

}  // namespace moshpit
