#include "app/training/awaited_run.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

constexpr int enough_averages_in_vain = 3;
// Where nobody is left who may have the state, and where somebody may.
constexpr AwaitedRun::Time::duration shortest_wait = 60s;
constexpr AwaitedRun::Time::duration longest_wait = shortest_wait + 10min;

}  // namespace

void AwaitedRun::step_settled(bool has_state, Averaged what, Time now) {
  if (has_state) {
    last_seen_ = now;
    averaged_in_vain_ = 0;
  } else if (what == Averaged::state) {
    ++averaged_in_vain_;
  }
}

bool AwaitedRun::is_lost(bool is_alone, Time now) const {
  const bool nobody_has_it = is_alone || averaged_in_vain_ >= enough_averages_in_vain;
  return now >= last_seen_ + (nobody_has_it ? shortest_wait : longest_wait);
}

}  // namespace moshpit
