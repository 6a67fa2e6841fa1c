#include "app/training/effort.hpp"

#include <algorithm>
#include <ctime>

namespace moshpit {
namespace {

using Clock = std::chrono::steady_clock;

// Others who call this peer give it up after a minute.
constexpr Clock::duration glance = std::chrono::seconds(1);

// Of this thread, so far.
std::chrono::nanoseconds processor_time() {
  timespec time{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  return std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec);
}

}  // namespace

Effort::Effort(double share, const Interrupt& interrupt) : share_(share), interrupt_(interrupt) {
  begin();
}

void Effort::begin() {
  began_ = Clock::now();
  busy_ = processor_time();
}

void Effort::rest(const GoesOn& goes_on) {
  if (share_ >= 1) return;
  const std::chrono::duration<double, std::nano> wanted((processor_time() - busy_) / share_);
  const auto end = began_ + std::chrono::duration_cast<Clock::duration>(wanted);
  for (auto now = Clock::now(); now < end && !interrupt_.requested() && goes_on();
       now = Clock::now()) {
    interrupt_.pause(std::min(end - now, glance));
  }
  begin();
}

}  // namespace moshpit
