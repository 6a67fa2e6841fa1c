#include "peer/average_log.hpp"

#include <algorithm>

#include "base/provenance.hpp"

namespace moshpit {
namespace {

constexpr std::size_t periods_observed = 4;

std::string site_in(const RoundReport& round) {
  if (round.sites.empty() || std::ranges::count(round.sites, round.sites[round.self]) < 2)
    return "";
  return round.members[round.sites[round.self]].brief();
}

}  // namespace

// What a peer does alone is in the run's model only if the run has no other trainer.
bool AverageLog::step_ended(const StepOutcome& outcome, bool has_company, Time now) {
  if (outcome.report.rounds.empty()) return false;
  const bool is_shared = !shared_with(outcome.report).empty();
  if (is_shared) {
    averages_.push_back(now);
    if (averages_.size() > periods_observed * fragments_ + 1) averages_.pop_front();
    site_ = site_in(outcome.report.rounds.back());
  }
  if (const auto& review = outcome.review)
    samples_of_run_ = std::max(samples_of_run_, review->provenance.work + review->samples);
  const bool counts = is_shared || !has_company;
  if (counts && outcome.review) samples_ += outcome.review->own_samples / fragments_;
  return counts;
}

void AverageLog::add_to(PeerHealth& health, Time now) const {
  if (health.site.empty()) health.site = site_;
  health.samples = samples_of_run_;
  health.merged_samples = samples_;
  if (averages_.empty()) return;
  const Duration age = now - averages_.back();
  health.average_age = age;
  if (!health.cadence || health.cadence->limit == CadenceLimit::alone || averages_.size() < 2)
    return;
  const Duration usual =
      (averages_.back() - averages_.front()) * fragments_ / (std::ssize(averages_) - 1);
  health.cadence->period = std::max({usual, age, Duration{1}});
}

}  // namespace moshpit
