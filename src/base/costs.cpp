#include "base/costs.hpp"

#include <algorithm>
#include <cmath>

#include "base/codec_traits.hpp"

namespace moshpit {
namespace {

// The shares of the time that averaging may take. The rest of the link is for downloads, data
// loaders and other programs.
constexpr double share_of_link = 0.8;
constexpr double share_of_training_thread = 0.12;
constexpr double share_of_another_core = 0.3;
// Each further local step in a period costs about this share of the fleet's progress.
constexpr double lost_by_a_step = 0.01;
// Seconds. Messages cost CPU time that is not measured, however small the model is.
constexpr double least_period = 0.05;
// An early average is worth more than a precise one, so more bits may take only this share.
constexpr double share_for_precision = 0.25;
// A lone peer averages only to keep the state for late peers fresh, and spends so many times less.
constexpr double lone_thrift = 8;

struct PeriodBound {
  double seconds = 0;
  CadenceLimit limit = CadenceLimit::local_steps;
};

PeriodBound tighter(PeriodBound one, PeriodBound other) {
  return other.seconds > one.seconds ? other : one;
}

double period_of_cpu(const Costs& costs) {
  return std::max(costs.copying / share_of_training_thread,
                  costs.computing / share_of_another_core);
}

PeriodBound bound_of_machines(const Costs& costs) {
  const double busy = period_of_cpu(costs);
  // Below this period, the passes would take more from training than fresher means give back.
  const double balanced = std::sqrt(costs.copying * costs.local_step / lost_by_a_step);
  const double cpu =
      std::max({least_period, balanced, costs.has_company ? busy : lone_thrift * busy});
  return tighter({costs.local_step, CadenceLimit::local_steps}, {cpu, CadenceLimit::cpu});
}

// More bits also take more CPU time.
Codec finest_within(const Costs& costs, double spare, double share_for_sending) {
  if (costs.packs_on_device) return Codec::int1;
  const double for_a_bit = std::max(costs.sending / share_for_sending, period_of_cpu(costs));
  for (const Codec codec : {Codec::int4, Codec::int2}) {
    if (costs.sending > 0 && for_a_bit * bits_per_value(codec) <= spare) return codec;
  }
  return Codec::int1;
}

Codec codec_for(const Costs& costs) {
  return finest_within(costs, std::max({least_period, costs.local_step, costs.latency}),
                       share_for_precision);
}

PeriodBound bound_of_resources(const Costs& costs) {
  const PeriodBound machines = bound_of_machines(costs);
  if (!costs.has_company) return {machines.seconds, CadenceLimit::alone};
  return tighter(machines, {seconds(period_of_link(costs)), CadenceLimit::bandwidth});
}

}  // namespace

Costs combined(const Costs& one, const Costs& other) {
  const auto [shorter, longer] = std::minmax(one.local_step, other.local_step);
  return {.local_step = shorter > 0 ? shorter : longer,
          .copying = std::max(one.copying, other.copying),
          .computing = std::max(one.computing, other.computing),
          .latency = std::max(one.latency, other.latency),
          .sending = std::max(one.sending, other.sending),
          .bytes = std::max(one.bytes, other.bytes),
          .has_company = one.has_company || other.has_company,
          .packs_on_device = one.packs_on_device || other.packs_on_device};
}

Cadence cadence_for(const Costs& costs) {
  Cadence cadence{.local_step = from_seconds(costs.local_step), .codec = codec_for(costs)};
  PeriodBound bound = bound_of_resources(costs);
  if (costs.has_company) {
    const double bits = bits_per_value(cadence.codec);
    const double sending = costs.sending * bits;
    const auto limit = sending > costs.latency ? CadenceLimit::bandwidth : CadenceLimit::latency;
    bound = tighter(bound, {sending + costs.latency, limit});
    cadence.bytes_per_second = static_cast<std::uint64_t>(costs.bytes * bits / bound.seconds);
  }
  cadence.period = from_seconds(bound.seconds);
  cadence.limit = bound.limit;
  return cadence;
}

// Twice as many machines make a run about a third faster, so a machine counts half of its share.
bool is_worth_its_period(double share_of_machines, double period_in_steps) {
  return lost_by_a_step * period_in_steps <= share_of_machines / 2;
}

double steps_for_links(const Costs& costs) {
  Cadence cadence = cadence_for(costs);
  cadence.period -= from_seconds(bound_of_machines(costs).seconds) - cadence.local_step;
  return cadence.period_in_steps();
}

Costs slowed_to(Costs costs, Duration period) {
  const double sending = share_of_link * seconds(period) / bits_per_value(Codec::int1);
  costs.sending = std::max(costs.sending, sending);
  return costs;
}

// Sending takes less than the delay, so the delay that it causes in turn is shorter.
Codec codec_after(const Costs& costs, Duration since) {
  const double delay = seconds(since - cadence_for(costs).period);
  return std::ranges::max(codec_for(costs), finest_within(costs, delay, share_of_link), {},
                          bits_per_value);
}

Duration period_of_link(const Costs& costs) {
  return from_seconds(costs.sending * bits_per_value(codec_for(costs)) / share_of_link);
}

Duration shortest_period(const Costs& costs) {
  return from_seconds(bound_of_resources(costs).seconds);
}

}  // namespace moshpit
