#include "app/training/outage.hpp"

#include <algorithm>

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// Data are waited for as long as they were there: whoever has just begun hears soon that something
// is wrong. No cable or network comes back after half a minute.
constexpr Outage::Time::duration shortest_wait = 5s;
constexpr Outage::Time::duration longest_wait = 30s;
constexpr auto between_attempts = 1s;

}  // namespace

std::chrono::milliseconds Outage::note(bool could_read, Time now) {
  if (could_read) {
    since_.reset();
    return 0s;
  }
  if (!since_) {
    since_ = now;
    return 0s;
  }
  is_final_ = now - *since_ >= std::clamp(*since_ - began_, shortest_wait, longest_wait);
  return is_final_ ? 0s : between_attempts;
}

}  // namespace moshpit
