#include "fleet/link_gauge.hpp"

#include <algorithm>
#include <cmath>
#include <numeric>

namespace moshpit {
namespace {

// One hiccup can delay three steps, because they overlap.
constexpr std::size_t few_steps = 4;
constexpr std::size_t many_steps = 8;
constexpr std::size_t steps_to_recover = 16;
constexpr std::size_t steps_remembered = 32;
// From here down, a member has no room for results.
constexpr double speed_without_chunks = 0.5;
// Equal links differ by less over many steps, and by less than its cube over a few.
constexpr double beyond_chance = 1.5;
// Seconds. An upload that takes less delays nobody.
constexpr double harmless_upload = 0.02;
// Nor does one of this share of a local step, unless results follow it.
constexpr double harmless_share_of_step = 0.125;
// Older work would need less weight, which only a follower's sponsor gives it.
constexpr double least_share_to_send = 0.25;
// The results alone fill a link that is so many times slower than the usual one.
constexpr double slowest_downlink = 2.5;
// Seconds. A busy machine can cause shorter delays.
constexpr double least_lateness = 0.1;
// After a freeze, many calls come at once, and their results queue behind each other.
constexpr Duration longest_burst = std::chrono::seconds(2);
// Of the fleet's slowest recent step, which is forgotten in about as many steps as are judged.
constexpr float fading = 0.85F;

// Over about one period, because a member may own a chunk more of one fragment than of the next.
double smoothed(double before, double latest) {
  return before > 0 && latest > 0 ? std::lerp(before, latest, 0.25) : std::max(before, latest);
}

double lateness_in(const LinkGauge::Step& step) {
  return std::max(least_lateness, step.local_step / 2);
}

}  // namespace

double LinkGauge::least(float LinkTimes::*time, std::size_t steps) const {
  if (recent_.size() < steps || steps == 0) return 0;
  return (*std::ranges::min_element(recent_.end() - static_cast<std::ptrdiff_t>(steps),
                                    recent_.end(), {}, time)).*
         time;
}

// The shortest time may be that of a late signal.
// Steps that overlap share the links, but that explains no more than twice the time.
double LinkGauge::best_usual_upload() const {
  const auto few = static_cast<std::ptrdiff_t>(std::min(few_steps, usual_uploads_.size()));
  std::deque<double> sorted = usual_uploads_;
  std::ranges::sort(sorted);
  return std::max(sorted[sorted.size() > many_steps ? 1 : 0],
                  *std::min_element(usual_uploads_.begin(), usual_uploads_.begin() + few) / 2);
}

double LinkGauge::share_to_send() const {
  return std::clamp(std::max(2 * speed_, harmless_share_), least_share_to_send, 1.0);
}

// A link that falls behind with the results makes its member miss every call. So does the backlog
// of an outage, but that shrinks.
void LinkGauge::listened(const Step& step, Time called) {
  const double usual = step.usual.round;
  const bool is_late =
      usual > 0 && step.own.round > std::max(slowest_downlink * usual, usual + lateness_in(step));
  if (late_listenings_ == 0) late_ = {called, HUGE_VALF};
  if (called > late_.first_call + longest_burst) late_ = {called, late_.longest};
  late_.longest = std::max(late_.longest, step.own.round);
  late_listenings_ = is_late ? late_listenings_ + 1 : 0;
  sets_the_pace_ =
      sets_the_pace_ || (late_listenings_ >= many_steps && step.own.round >= late_.longest_before);
}

void LinkGauge::step_ended(const Step& step) {
  late_listenings_ = 0;
  steps_untimed_ = step.own.upload > 0 ? 0 : steps_untimed_ + 1;
  float upload = step.own.upload > 0 ? step.own.upload : latest().upload;
  // Others carry its values out of its site by now.
  if (step.shares_its_link && steps_untimed_ >= few_steps)
    upload = std::min(upload, static_cast<float>(harmless_upload));
  recent_.push_back({upload, step.own.round});
  if (recent_.size() > many_steps) recent_.pop_front();
  if (step.usual.upload > 0) usual_uploads_.push_front(step.usual.upload);
  if (usual_uploads_.size() > steps_remembered) usual_uploads_.pop_back();
  const bool has_own_speed = step.has_majority && !step.shares_its_link;
  if (!has_own_speed) speed_ = 1;
  if (has_own_speed && step.own.upload > 0 && step.usual.upload > 0) follow_speed(step);
  // The period follows the largest claim, so that must not be the unluckiest measurement.
  const bool is_compared = !step.shares_its_link && step.usual.upload > 0;
  load_ = smoothed(load_, step.load);
  sending_ = load_ * (is_compared ? best_usual_upload() / speed_ : latest().upload);
  if (!step.has_majority) return excuse();
  judge(step);
}

// A round's time also depends on when the call came, so it needs more steps than an upload's.
void LinkGauge::judge(const Step& step) {
  ++steps_judged_;
  const double lateness = lateness_in(step);
  const auto is_late = [&](float LinkTimes::*time, double times, std::size_t steps) {
    float& slowest = slowest_usual_.*time =
                         std::max(step.usual.*time, fading * slowest_usual_.*time);
    const double usual = step.is_beside_main_site ? 0 : slowest;
    return steps_judged_ >= steps && slowest > 0 &&
           least(time, steps) > std::max(times * usual, usual + lateness);
  };
  const bool has_slow_uplink = is_late(&LinkTimes::upload, 2 / least_share_to_send, few_steps);
  sets_the_pace_ = is_late(&LinkTimes::round, slowest_downlink, many_steps) || has_slow_uplink;
}

void LinkGauge::follow_speed(const Step& step) {
  harmless_share_ = harmless_share_of_step * step.local_step / step.own.upload;
  const double usual = std::accumulate(usual_uploads_.begin(), usual_uploads_.end(), 0.0) /
                       static_cast<double>(usual_uploads_.size());
  // The usual time varies with the queues, so the one that makes this link more usual counts.
  const auto speed_at = [&](double upload) {
    const double own = std::max(upload, harmless_upload);
    const double best =
        std::max(std::min<double>(best_usual_upload(), step.usual.upload), harmless_upload);
    return std::min(
        fastest_uplink,
        std::clamp(own, best, std::max<double>({step.usual.upload, usual, harmless_upload})) / own);
  };
  const double recently = speed_at(least(&LinkTimes::upload, few_steps));
  const double lastingly = speed_at(least(&LinkTimes::upload, many_steps));
  const double now = speed_at(step.own.upload);
  const bool is_faster = now > beyond_chance * speed_ || (speed_ < 1 && beyond_chance * now > 1);
  faster_steps_ = is_faster ? faster_steps_ + 1 : 0;
  const double before = speed_;
  if (lastingly < before / (before == speed_without_chunks ? 1 : beyond_chance)) speed_ = lastingly;
  if (std::pow(beyond_chance, 3) * recently < before) speed_ = recently;
  if (faster_steps_ >= steps_to_recover)
    speed_ = speed_at(std::ranges::max(recent_, {}, &LinkTimes::upload).upload);
  // An owner's upload queues behind its results.
  if (step.is_owner)
    speed_ = std::max(speed_, std::min(before, before > 1 ? 1 : speed_without_chunks));
  if (!step.is_owner || step.has_few_hosts) speed_ = std::min(speed_, std::max(before, 1.0));
  if (speed_ != before) faster_steps_ = 0;
  if (speed_ < beyond_chance && beyond_chance * speed_ > 1) speed_ = 1;
}

}  // namespace moshpit
