// Outage: how long a peer waits for data that cannot be read. A disk or a network share may be away
// for a while, and one damaged picture may have been a whole batch. A pure machine.
#pragma once

#include <chrono>
#include <optional>

namespace moshpit {

class Outage {
 public:
  using Time = std::chrono::steady_clock::time_point;

  explicit Outage(Time now) : began_(now) {}

  // After each batch: whether anything could be read. Returns how long to wait before the next one.
  std::chrono::milliseconds note(bool could_read, Time now);

  // Nothing could be read lately.
  bool lasts() const { return since_.has_value(); }
  // And nobody waits any longer.
  bool is_final() const { return is_final_; }

 private:
  Time began_;
  std::optional<Time> since_;
  bool is_final_ = false;
};

}  // namespace moshpit
