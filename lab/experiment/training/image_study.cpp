#include "lab/experiment/training/image_study.hpp"

#include <utility>

namespace moshpit {

ImageStudy::ImageStudy(const ImageCourse& course, const Dataset& data, Shard shard, Mlp& mlp,
                       std::uint64_t& samples)
    : course_(course),
      data_(data),
      shard_(std::move(shard)),
      mlp_(mlp),
      parameters_(mlp.initial(course.seed)),
      gradients_(parameters_.size()),
      sgd_(parameters_.size(), course.optimizer),
      samples_(samples) {}

TrainedModel ImageStudy::trained() {
  TrainedModel model;
  model.parameters = parameters_;
  model.gradients = gradients_;
  // Without momentum a step leaves nothing behind.
  if (course_.optimizer.momentum > 0) model.optimizer_state = sgd_.velocity();
  model.optimizer_step = [this] { sgd_.step(parameters_, gradients_, course_.rate); };
  return model;
}

double ImageStudy::work() {
  shard_.next(data_.train, course_.batch, batch_);
  mlp_.loss_and_gradient(parameters_, batch_, gradients_);
  samples_ += course_.batch;
  has_worked_ = true;
  return static_cast<double>(course_.batch);
}

}  // namespace moshpit
