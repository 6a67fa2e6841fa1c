#include "peer/average_log.hpp"

#include <algorithm>
#include <cmath>

#include "base/provenance.hpp"

namespace moshpit {
namespace {

// Seconds in which samples fade to 1/e, so that about the last minute counts.
constexpr double fading_time = 30;
constexpr std::size_t periods_observed = 4;

std::string site_in(const RoundReport& round) {
  if (round.sites.empty() || std::ranges::count(round.sites, round.sites[round.self]) < 2)
    return "";
  return round.members[round.sites[round.self]].brief();
}

}  // namespace

double AverageLog::faded(double amount, Time now) const {
  return amount * std::exp(-seconds(now - counted_at_) / fading_time);
}

// What a peer does alone is in the run's model only if the run has no other trainer.
void AverageLog::step_ended(const StepOutcome& outcome, bool has_company, Time now) {
  if (outcome.report.rounds.empty()) return;
  const bool is_shared = !shared_with(outcome.report).empty();
  if (is_shared) {
    averages_.push_back(now);
    if (averages_.size() > periods_observed * fragments_ + 1) averages_.pop_front();
    site_ = site_in(outcome.report.rounds.back());
  }
  if (const auto& review = outcome.review)
    samples_of_run_ = std::max(samples_of_run_, review->provenance.work + review->samples);
  const bool counts = outcome.review && (is_shared || !has_company) && first_step_;
  samples_ = (first_step_ ? faded(samples_, now) : 0) +
             (counts ? outcome.review->own_samples / fragments_ : 0);
  counted_at_ = now;
  if (!first_step_) first_step_ = now;
}

void AverageLog::add_to(PeerHealth& health, Time now) const {
  if (health.site.empty()) health.site = site_;
  health.samples = samples_of_run_;
  if (first_step_ && now > *first_step_) {
    const double span = -fading_time * std::expm1(-seconds(now - *first_step_) / fading_time);
    health.merged_samples_per_second = faded(samples_, now) / span;
  }
  if (averages_.empty()) return;
  const Duration age = now - averages_.back();
  health.average_age = age;
  if (!health.cadence || health.cadence->limit == CadenceLimit::alone || averages_.size() < 2)
    return;
  Cadence& cadence = *health.cadence;
  const Duration usual =
      (averages_.back() - averages_.front()) * fragments_ / (std::ssize(averages_) - 1);
  const double bytes = static_cast<double>(cadence.bytes_per_second) * seconds(cadence.period);
  cadence.period = std::max({usual, age, Duration{1}});
  cadence.bytes_per_second = static_cast<std::uint64_t>(bytes / seconds(cadence.period));
}

}  // namespace moshpit
