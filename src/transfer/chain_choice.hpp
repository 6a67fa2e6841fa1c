// ChainChoice: whether a late peer takes its pieces from the donors or from the peers to which they
// refer it (piece_chains.hpp). Pure.
//
// It times the donors first. Then it stays in the chain unless pieces come less than half as fast
// there, which means that the donors have bandwidth to spare. In that case it insists on them for a
// while, twice as long each time, and so times them again.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <optional>

#include "moshpit/time.hpp"

namespace moshpit {

class ChainChoice {
 public:
  // A question for a piece is put. Each one ends once.
  void asked(Time now) {
    if (!insists_until_) insist(now);
    if (under_way_++ == 0) on_time_at_ += now - idle_since_;
  }
  void ended(Time now) {
    if (--under_way_ == 0) idle_since_ = now;
  }

  bool insists(Time now) const { return now < insists_until_; }
  void donor_gave(Time asked_at, Time now) {
    const Duration took = now - std::max(asked_at, last_from_donor_);
    of_donors_ = of_donors_ ? *of_donors_ + (took - *of_donors_) / smoothing : took;
    on_time_at_ = last_from_donor_ = now;
  }
  void chain_gave(Time now) { on_time_at_ = std::min(next_on_time().value_or(now), now); }
  // The chain's next piece is late after this. Nothing until the donors are timed.
  std::optional<Time> next_on_time() const {
    return of_donors_ ? std::optional(on_time_at_ + times_slower * *of_donors_) : std::nullopt;
  }
  // The chain is too late, or has refused a piece.
  void insist(Time now) {
    if (insists(now)) return;
    insists_until_ = now + trial_;
    trial_ *= 2;
  }

 private:
  static constexpr int times_slower = 2;
  static constexpr int smoothing = 4;

  Duration trial_ = std::chrono::seconds(1);  // enough for TCP to find its rate
  std::optional<Time> insists_until_;
  std::optional<Duration> of_donors_;  // from one piece to the next
  Time last_from_donor_{};
  Time on_time_at_{};  // when the chain's latest piece should have come
  std::size_t under_way_ = 0;
  Time idle_since_{};
};

}  // namespace moshpit
