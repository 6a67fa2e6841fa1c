// Seeker: what a peer with a pre-made invite concludes from the answers of the meeting points. A
// pure machine.
//
// It joins if any meeting point names a member. It starts the run if every meeting point that is
// not down permits that, and at least one does. So two peers that reach a common meeting point
// never both start, however many others are down.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/address.hpp"
#include "moshpit/time.hpp"
#include "peer/meeting_point.hpp"
#include "wire/meeting_messages.hpp"

namespace moshpit {

class Seeker {
 public:
  enum class Next : std::uint8_t { wait, join, start };

  // The rest of the time for which the meeting point keeps it is for the check-in as a member.
  static constexpr Duration permission_lasts = MeetingPoint::forgotten_after / 2;

  // A helper that has named a checkpoint may be restarting, and the run would begin without it.
  static constexpr Duration keeper_awaited = std::chrono::minutes(1);

  explicit Seeker(std::size_t meeting_points) : points_(meeting_points) {}

  // A check-in is sent, which gives back that meeting point's permission.
  void asks(std::size_t point, Time now);
  void answered(std::size_t point, CheckInAnswer answer);
  void failed(std::size_t point, std::string reason);

  Next next(Time now) const;
  std::vector<Contact> members() const;
  std::uint32_t supporters() const;
  bool is_barred(StartBar bar) const;
  // The meeting point that keeps the newest such checkpoint beyond that step, if any does.
  std::optional<std::size_t> keeper_of(std::uint64_t model, std::uint64_t rollback,
                                       std::uint64_t beyond) const;
  // Requires: keeper_of() has named it.
  const FileOffer& offer_at(std::size_t point) const { return points_[point].kept->file; }
  bool is_down(std::size_t point) const { return points_.at(point).failure.has_value(); }
  bool are_all_down() const;
  // What the peer waits for, as a message. Empty until that is known.
  std::string explain() const;

 private:
  struct Point {
    Time asked{};
    std::optional<CheckInAnswer> answer;
    std::optional<std::string> failure;
    std::optional<KeptCheckpoint> kept;  // as of the latest answer
    Time answered{};
  };

  std::vector<Point> points_;
};

}  // namespace moshpit
