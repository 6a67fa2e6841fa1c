#include "peer/progress_board.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// Whoever has told nothing new for so long, which is twice the longest pause between two records
// (MemberProgress), is gone or stands still, unless its batches take longer.
constexpr Duration believed_for = 10s;
constexpr int pauses_believed = 4;
// A machine that slept all night has no batches that take so long.
constexpr Duration longest_pause = 5min;
// Nobody reads a record so old any more: it would be new again.
constexpr Duration forgotten_after = 2 * pauses_believed * longest_pause;
// Of the past, with every batch: the last ten or so count.
constexpr double remembered = 0.9;

}  // namespace

void ProgressBoard::hear(const PeerId& peer, const WorkDone& work, Time now) {
  if (peer == self_) note_own_batch(work);
  const auto [known, is_new] = heard_.try_emplace(peer, Heard{work, now});
  Heard& heard = known->second;
  if (is_new || heard.work == work) return;
  // Whoever hands over its work tells of it soon after the last batch.
  heard = Heard{work, now, std::clamp(now - heard.at, heard.pause / 2, longest_pause)};
}

void ProgressBoard::note_own_batch(const WorkDone& work) {
  const auto before = heard_.find(self_);
  if (before == heard_.end() || work.samples <= before->second.work.samples) return;
  own_batch_ = work.samples - before->second.work.samples;
}

void ProgressBoard::begin(Time now) {
  began_ = now;
  std::erase_if(heard_, [now](const auto& one) { return now - one.second.at > forgotten_after; });
}

ProgressBoard::Estimate ProgressBoard::estimate(std::uint64_t step, Time now) const {
  Estimate all;
  all.target = target_;
  double most = 0;  // of one other peer
  double rest = 0;
  double own_guess = 0;
  for (const auto& [peer, heard] : heard_) {
    const Duration since = now - heard.at;
    if (since > std::max(believed_for, pauses_believed * heard.pause)) continue;
    ++all.peers;
    all.samples_per_second += heard.work.samples_per_second;
    const double done = done_by(heard, step, now);
    if (peer == self_) {
      // This peer decides between two batches, where its own count is exact.
      const double exact = heard.work.step >= step ? heard.work.samples : 0;
      rest += exact;
      own_guess = done - exact;
    } else {
      rest += std::min(done, most);
      most = std::max(done, most);
    }
  }
  all.samples = rest + most + own_guess;
  // The others finish the batches that they are in. Without this half of one, a target of one batch
  // each would be missed by a hair half of the time.
  all.confirmed = rest + std::min(rest, most) + std::min(own_batch_, most) / 2;
  return all;
}

double ProgressBoard::done_by(const Heard& heard, std::uint64_t step, Time now) const {
  const bool of_this_step = heard.work.step >= step;
  // A record is often read long after it was made. Unless it counts work of this step, that work
  // began when the last step ended.
  const bool has_count = of_this_step && heard.work.samples > 0;
  const Time from = has_count || began_ == Time{} ? heard.at : began_;
  const double since = heard.work.samples_per_second * seconds(now - from);
  return of_this_step ? heard.work.samples + since : since;
}

std::optional<Duration> ProgressBoard::Estimate::left() const {
  if (samples >= target) return Duration{0};
  if (samples_per_second <= 0) return std::nullopt;
  const double left = (target - samples) / samples_per_second;
  return std::chrono::duration_cast<Duration>(std::chrono::duration<double>(std::min(left, 1e6)));
}

std::string ProgressBoard::Estimate::sentence() const {
  const std::string done = fmt::format("{:.0f} of {:.0f} samples by {} peer{}, {:.0f} samples/s",
                                       std::min(samples, target), target, peers,
                                       peers == 1 ? "" : "s", samples_per_second);
  const auto time = left();
  if (!time) return done + ": no peer is training right now";
  return done + fmt::format(": {:.1f} s to go", seconds(*time));
}

void WorkSpeed::worked(double samples, Duration took) {
  if (batches_ < 2 && ++batches_ == 2) samples_ = seconds_ = 0;
  samples_ = remembered * samples_ + samples;
  seconds_ = remembered * seconds_ + seconds(took);
}

double WorkSpeed::samples_per_second() const { return seconds_ > 0 ? samples_ / seconds_ : 0; }

}  // namespace moshpit
