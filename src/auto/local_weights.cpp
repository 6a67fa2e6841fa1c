#include "auto/local_weights.hpp"

#include <algorithm>
#include <utility>

#include "auto/host_pass.hpp"

namespace moshpit {
namespace {

// For a smaller model a callback costs more than the copy, so one call serves several fragments.
constexpr std::size_t copied_at_once = std::size_t{1} << 22;

}  // namespace

// The least that fetch takes, and that contains these fragments.
std::span<float> LocalWeights::part(std::uint32_t first, std::uint32_t last) const {
  if (!model_.fetches_ranges) return model_.parameters;
  const std::size_t begin = shapes_.range(first).begin;
  return model_.parameters.subspan(begin, shapes_.range(last).end - begin);
}

// Empty if the model is to be fetched and stored.
WeightMemory LocalWeights::in_place() const {
  if (model_.tensors_in_place) return WeightMemory(model_.tensors_in_place());
  if (model_.parameters_in_place) return WeightMemory::of_floats(model_.parameters_in_place());
  return WeightMemory::of_floats({});
}

std::vector<Values> LocalWeights::read() const {
  std::vector<Values> copies(shapes_.count());
  const WeightMemory memory = in_place();
  for (std::uint32_t i = 0; i < shapes_.count(); ++i) {
    if (memory.empty() && (i == 0 || model_.fetches_ranges)) model_.fetch(part(i, i));
    copies[i] = (memory.empty() ? copy_ : memory).copy(shapes_.range(i));
  }
  return copies;
}

void LocalWeights::write(std::span<const float> weights) {
  std::ranges::fill(drifts_, DriftVector());
  for (std::uint32_t i = 0; i < (model_.fetches_ranges ? shapes_.count() : 1); ++i) {
    const std::span<float> own = part(i, i);
    model_.fetch(own);
    std::ranges::copy(weights.subspan(shapes_.range(i).begin, own.size()), own.begin());
    model_.store(own);
  }
}

std::size_t LocalWeights::pass(std::span<OwnChange> changes, const Orders& orders) {
  std::vector<std::uint32_t> wanted;
  for (std::uint32_t i = 0; i < orders.size(); ++i) {
    if (orders[i]) wanted.push_back(i);
  }
  if (wanted.empty()) return 0;
  WeightMemory memory = in_place();
  const bool is_small = model_.parameters.size() <= copied_at_once;
  if (memory.empty() && !model_.device && (is_small || !model_.fetches_ranges)) {
    pass_by_copy(changes, orders, wanted.front(), wanted.back());
    return std::exchange(passed_, 0);
  }
  for (const std::uint32_t i : wanted) {
    // The callback lets the averaging side answer the other peers.
    if (i != wanted.front() && !is_small && !memory.empty()) memory = in_place();
    const PassOrder order = orders[i].value_or(PassOrder());
    if (!memory.empty()) {
      pass_over(i, changes[i], memory, order);
    } else if (!device_.pass(i, changes[i], order)) {
      device_.end_drift(i);
      pass_by_copy(changes, orders, i, i);
    }
  }
  return std::exchange(passed_, 0);
}

bool LocalWeights::pass_over(std::uint32_t fragment, OwnChange& change, const WeightMemory& memory,
                             const PassOrder& order) {
  Pass pass = change.begin_pass(order);
  // A device that makes the next pass could not restore W.
  if (!device_.is_in_use() || &memory != &copy_) pass.drift_on_host = &drifts_[fragment];
  const bool has_changed = change.has_news() || pass.moves_drift();
  change.end_pass(order, pass_on_host(pass, memory));
  if (has_changed) passed_ += change.anchor().size();
  if (order.kind != PassOrder::Kind::apply) passed_ += change.anchor().size();
  return has_changed;
}

void LocalWeights::pass_by_copy(std::span<OwnChange> changes, const Orders& orders,
                                std::uint32_t first, std::uint32_t last) {
  const std::span<float> values = part(first, last);
  model_.fetch(values);
  if (model_.has_failed()) return;
  bool has_changed = false;
  for (std::uint32_t i = first; i <= last; ++i) {
    const std::optional<PassOrder>& order = orders[i];
    if (order) has_changed = pass_over(i, changes[i], copy_, *order) || has_changed;
  }
  if (has_changed) model_.store(values);
}

}  // namespace moshpit
