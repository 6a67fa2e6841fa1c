#include "auto/local_model.hpp"

#include <algorithm>
#include <utility>

#include "train/model_memory.hpp"

namespace moshpit {

LocalModel::LocalModel(const FragmentShapes& shapes, TrainedModel model)
    : model_(std::move(model)),
      weights_(shapes, model_),
      is_held_(shapes.count()),
      buffers_(model_),
      moments_(model_) {
  std::vector<Values> anchors = weights_.read();
  for (std::uint32_t i = 0; i < shapes.count(); ++i) {
    changes_.emplace_back(shapes.range(i), shapes.chunks(i), std::move(anchors[i]));
  }
}

std::vector<Values> LocalModel::first_anchors() const {
  std::vector<Values> anchors;
  anchors.reserve(changes_.size());
  for (const OwnChange& change : changes_) anchors.push_back(change.anchor());
  return anchors;
}

bool LocalModel::step(double samples) {
  if (!deferred_.add(model_, samples) && !has_finite_gradients(model_)) {
    buffers_.repair_model();
    return false;
  }
  deferred_.found_good();
  model_.optimizer_step();
  for (OwnChange& change : changes_) change.local_step_ended();
  return true;
}

LocalWork LocalModel::settle_batches() {
  const LocalWork bad = deferred_.settle(model_).bad;
  for (OwnChange& change : changes_) change.take_back_steps(bad.batches);
  return bad;
}

std::size_t LocalModel::exchange(LocalWeights::Orders orders) {
  // First, because the averaging side may run during the model's callback.
  for (std::optional<PassOrder>& order : orders) {
    if (order && order->kind == PassOrder::Kind::pack) order->magnified = moments_.sensitive();
  }
  for (std::size_t i = 0; i < changes_.size(); ++i) {
    const OwnChange& change = changes_[i];
    if (change.is_discarded() || (!orders[i] && change.has_news())) orders[i] = PassOrder();
    if (is_held_[i] && !change.is_discarded()) orders[i].reset();
  }
  const auto reads = [](const std::optional<PassOrder>& order) {
    return order && order->kind != PassOrder::Kind::apply;
  };
  if (std::exchange(resets_optimizer_, false)) {
    zero_part(model_, model_.optimizer_state);
    zero_part(model_, model_.own_memory);
  }
  const std::size_t passed = weights_.pass(changes_, orders);
  if (reads(orders.front()) || buffers_.must_overwrite_model()) buffers_.exchange();
  if (std::ranges::any_of(orders, reads)) moments_.exchange();
  return passed;
}

void LocalModel::continue_from(std::span<const float> weights) {
  weights_.write(weights);
  for (OwnChange& change : changes_) change.continue_work();
}

double LocalModel::discard() {
  std::uint64_t steps = 0;
  for (OwnChange& change : changes_) steps += change.discard();
  buffers_.discard();
  return static_cast<double>(steps) / static_cast<double>(changes_.size());
}

void LocalModel::reset_optimizer() {
  resets_optimizer_ = true;
  moments_.restart();
}

bool LocalModel::is_discarded() const {
  return std::ranges::any_of(changes_, &OwnChange::is_discarded);
}

}  // namespace moshpit
