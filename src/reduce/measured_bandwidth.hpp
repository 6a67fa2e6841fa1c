// MeasuredBandwidth: how many bytes a second this peer's line carries, learnt from the rounds that
// it takes part in. Pure.
#pragma once

#include <algorithm>
#include <cstdint>

#include "moshpit/time.hpp"

namespace moshpit {

// The most that one direction carried for a while within one round. What the whole round moved says
// how fast its slowest member is, and the best of its windows what this one could.
//
// Frames that share the line end together, so that a window of one such burst may see twice what it
// carries. One of two bursts does not; but it has more of the pauses in it in which all wait for
// somebody slow: where it saw less than half, the other one counts.
//
// Over a long path, acknowledgements and repaired losses come in bunches of up to a round trip. So
// the longer window also lasts several round trips.
class PeakRate {
 public:
  // `burst`: the bytes of frames that may end together.
  explicit PeakRate(Time start, std::uint64_t burst = 0, Duration round_trip = {})
      : short_(start, std::max(shortest, burst), window),
        long_(start, std::max(shortest, 2 * burst), window_for(round_trip)) {}

  static Duration window_for(Duration round_trip) {
    return std::max(window, round_trips * round_trip);
  }

  // What has passed so far, in whatever time, says nothing.
  void restart(std::uint64_t total, Time now) {
    short_.restart(total, now);
    long_.restart(total, now);
  }

  // So many bytes have passed until now, since the round began.
  void moved(std::uint64_t total, Time now) {
    short_.moved(total, now);
    long_.moved(total, now);
  }

  // 0: too little passed to tell.
  double bytes_per_second() const {
    return 2 * long_.best >= short_.best ? long_.best : short_.best;
  }

 private:
  // Long enough that the pauses of a scheduler are in it.
  static constexpr Duration window = std::chrono::milliseconds(50);
  // One bunch then adds at most a quarter, and shares ignore differences of 30 %.
  static constexpr int round_trips = 4;
  static constexpr std::uint64_t shortest = 256u << 10;

  // Of so many bytes at least, one after the other.
  struct Windows {
    Windows(Time start, std::uint64_t at_least, Duration lasting)
        : least(at_least), briefest(lasting), since(start) {}
    void restart(std::uint64_t total, Time now) {
      before = total;
      since = now;
    }
    void moved(std::uint64_t total, Time now) {
      const std::uint64_t bytes = total - before;
      const Duration duration = now - since;
      if (bytes < least || duration < briefest) return;
      best = std::max(best, static_cast<double>(bytes) / seconds(duration));
      restart(total, now);
    }

    std::uint64_t least;
    Duration briefest;
    Time since;
    std::uint64_t before = 0;
    double best = 0;
  };

  Windows short_;
  Windows long_;
};

// What a round shows depends on the part that one owned in it. Over long ways TCP begins each burst
// slowly, and one link is far from filling a line: with a small part a line looks slower than it
// is, and with a large one, to and from everybody at once, faster than those of the others. Taken
// at their word, rounds would soon give one member everything.
class MeasuredBandwidth {
 public:
  // `told`: what the peer knows before any round has shown it.
  explicit MeasuredBandwidth(double told = 0) : bytes_per_second_(told) {}

  // 0: not known yet.
  double bytes_per_second() const { return bytes_per_second_; }

  // After a round: what the two directions carried. The smaller one counts, because whoever owns a
  // slice needs both. `part`: what this peer owned of the vector, times an equal part.
  void learn(const PeakRate& up, const PeakRate& down, double part = 1) {
    const double measured = std::min(up.bytes_per_second(), down.bytes_per_second());
    if (part < small) return hope(measured);
    if (measured == 0 || (part > large && measured > bytes_per_second_)) return;
    const bool hoped = bytes_per_second_ != seen_;
    const bool anew = bytes_per_second_ == 0 || hoped;
    bytes_per_second_ = anew ? measured : newest * measured + (1 - newest) * bytes_per_second_;
    seen_ = bytes_per_second_;
  }

  // In place of learn(), with RoundTraffic::rate_through_helpers(). Only an owner can measure that,
  // so the estimate of a peer without a slice grows until it gets a small one.
  void learn_relayed(double rate, const PeakRate& up);

 private:
  // Times an equal part.
  static constexpr double small = 0.5;
  static constexpr double large = 2;
  // Weight of the newest round, as of the goodput's.
  static constexpr double newest = 0.5;
  // A line that lost packets in a bad moment is to get its part again, and shows then what it
  // carries: after a few rounds if it is nearly as good as the others. One that is half as good
  // holds them up once in twenty rounds, and one that is a third as good never.
  static constexpr double growth = 1.02;
  static constexpr double most_hoped = 2;

  void hope(double measured) {
    if (measured == 0 && seen_ == 0) return;
    seen_ = std::max(seen_, measured);
    bytes_per_second_ = std::clamp(growth * bytes_per_second_, seen_, most_hoped * seen_);
  }

  double bytes_per_second_;
  double seen_ = 0;  // the same without hope
};

}  // namespace moshpit
