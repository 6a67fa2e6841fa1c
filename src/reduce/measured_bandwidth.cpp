#include "reduce/measured_bandwidth.hpp"

namespace moshpit {

void MeasuredBandwidth::learn_relayed(double rate, const PeakRate& up) {
  constexpr double fastest = 1e12;
  if (up.bytes_per_second() > 0) rate = std::min(rate, up.bytes_per_second());
  // A small slice can pass in one burst, or arrive before the round begins here.
  if (bytes_per_second_ > 0) rate = std::min(rate, most_hoped * bytes_per_second_);
  seen_ = bytes_per_second_ = rate > 0 ? rate : std::min(growth * bytes_per_second_, fastest);
}

}  // namespace moshpit
