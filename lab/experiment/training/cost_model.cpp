#include "lab/experiment/training/cost_model.hpp"

#include <algorithm>
#include <cmath>
#include <limits>

#include "base/codec_traits.hpp"
#include "lab/experiment/ring_cost.hpp"
#include "lab/experiment/training/all_reduce_sgd.hpp"

namespace moshpit {
namespace {

class CostModel {
 public:
  CostModel(const Cluster& cluster, double period) : cluster_(cluster), period_(period) {
    for (std::size_t i = 0; i < cluster.devices.size(); ++i) {
      step_ = std::max(step_, seconds(cluster.step_time(i)));
      fastest_step_ = std::min(fastest_step_, seconds(cluster.step_time(i)));
    }
  }

  double steps_per_second(Method method) const {
    const double sent = vector() * bits_per_value(gossip_codec(method)) / 32;
    switch (method) {
      case Method::all_reduce:
        return devices() / (step_ + longest_delay(devices()) + ring());
      case Method::all_reduce_overlapped:
        return devices() / beside_the_ring(step_);
      case Method::all_reduce_balanced:
        return devices() / beside_the_ring(seconds(cluster_.balanced_step_time()));
      case Method::parameter_server:
        return devices() / (step_ + delay() + (devices() + 1) * vector());
      case Method::local_sgd:
        return period_ * devices() / (period_ * step_ + longest_delay(devices()) + ring());
      case Method::ring_gossip:
        return period_ * devices() /
               ((period_ - 1) * step_ + std::max(step_, delay() + 2 * vector()));
      case Method::push_sum:
        return period_ * devices() / (period_ * step_ + delay() + vector());
      case Method::push_sum_two:
        return period_ * devices() / (period_ * step_ + delay() + 2 * vector());
      case Method::push_sum_overlapped:
      case Method::push_sum_int8:
        return period_ * devices() / std::max(period_ * step_, delay() + sent);
      case Method::push_sum_two_overlapped:
        return period_ * devices() / std::max(period_ * step_, delay() + 2 * vector());
      case Method::pair_gossip:
      case Method::pair_gossip_int8:
        return at_their_own_pace(delay() + sent);
      case Method::moshpit:
        return called_by_the_fastest(group_round(square_for(cluster_.devices.size())));
      case Method::moshpit_small_overlapped:
        return beside_their_rounds(smallest_groups_for(cluster_.devices.size()));
      case Method::moshpit_overlapped:
        return beside_their_rounds(square_for(cluster_.devices.size()));
      case Method::moshpit_fragments:
        return beside_their_rounds(smallest_groups_for(cluster_.devices.size()), period_);
      case Method::moshpit_int4:
        return called_by_the_fastest(int4_step(large_groups_for(cluster_.devices.size())));
      case Method::moshpit_auto:  // no device waits
        return cluster_.samples_per_second() / cluster_.charged_batch;
    }
    return 0;
  }

 private:
  double devices() const { return static_cast<double>(cluster_.devices.size()); }
  double vector() const { return cluster_.vector_bytes / cluster_.bytes_per_second; }
  double delay() const { return seconds(cluster_.round_delay); }
  double longest_delay(double among) const {
    double sum = 0;
    for (double i = 1; i <= among; ++i) sum += 1 / i;
    return sum * delay();
  }
  double latency() const { return seconds(cluster_.latency_min + cluster_.latency_max) / 2; }
  double ring() const {
    return ring_seconds(devices(), cluster_.vector_bytes, cluster_.bytes_per_second, latency());
  }
  // Each part of the gradients travels when it is there.
  double beside_the_ring(double step) const {
    return std::max(step + last_part_of_ring(),
                    computed_after(1) * step + longest_delay(devices()) + ring());
  }
  // The others went round beside the computing.
  double last_part_of_ring() const {
    return 2 * (devices() - 1) * (vector() / devices() / ring_parts + latency());
  }
  // Every other device communicates beside its steps.
  double at_their_own_pace(double communication) const {
    double sum = 0;
    for (std::size_t i = 0; i < cluster_.devices.size(); ++i) {
      const double own = period_ * seconds(cluster_.step_time(i));
      sum += period_ / (i % 2 == 0 ? std::max(own, communication) : own);
    }
    return sum;
  }

  double group_round(const Grid& grid, double fragments = 1) const {
    const auto side = static_cast<double>(grid.side());
    return longest_delay(side) + 2 * (side - 1) / side * vector() / fragments;
  }

  double int4_step(const Grid& grid) const {
    const auto side = static_cast<double>(grid.side());
    const double compressed = vector() * bits_per_value(Codec::int4) / bits_per_value(Codec::fp32);
    return longest_delay(devices()) + grid.dimensions() * 2 * (side - 1) / side * compressed;
  }

  // Whoever is ready first calls the others, which come when their step under way is done.
  double called_by_the_fastest(double averaging) const {
    const double working = std::max(period_ * fastest_step_, step_);
    double steps = 0;
    for (std::size_t i = 0; i < cluster_.devices.size(); ++i) {
      const double fit = std::floor(working / seconds(cluster_.step_time(i)) + 1e-9);
      steps += std::clamp(fit, 1.0, period_);
    }
    return steps / (working + averaging);
  }

  // They come when a part of their batch is done, and make up to the usual overlap beside a round.
  double beside_their_rounds(const Grid& grid, double fragments = 1) const {
    const double last_comes = (step_ - fastest_step_) / parts_of_a_batch / 2;
    const double overlap = std::min(std::ceil(period_ / 4), period_ / fragments);
    const double round = last_comes + group_round(grid, fragments);
    const double cycle =
        period_ * fastest_step_ + fragments * std::max(0.0, round - overlap * fastest_step_);
    double sum = 0;
    for (std::size_t i = 0; i < cluster_.devices.size(); ++i) {
      sum += std::min(period_ / cycle, 1 / seconds(cluster_.step_time(i)));
    }
    return sum;
  }

  const Cluster& cluster_;
  double period_;
  double step_ = 0;  // of the slowest device
  double fastest_step_ = std::numeric_limits<double>::infinity();
};

}  // namespace

double predicted_samples_per_second(Method method, const Cluster& cluster, std::uint32_t period) {
  return CostModel(cluster, period).steps_per_second(method) * cluster.charged_batch;
}

}  // namespace moshpit
