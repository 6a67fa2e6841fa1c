// FleetModel: what one machine of an AutoFleet trains.
#pragma once

#include <vector>

#include "moshpit/trained_model.hpp"

namespace moshpit::sim {

class FleetModel {
 public:
  static constexpr int batch_size = 4;

  FleetModel() = default;
  FleetModel(const FleetModel&) = delete;
  FleetModel& operator=(const FleetModel&) = delete;
  virtual ~FleetModel() = default;

  virtual TrainedModel trained() = 0;
  virtual void compute_gradients() = 0;
  virtual const std::vector<float>& parameters() const = 0;
  // Of any weights, without noise.
  virtual double validation_loss(const std::vector<float>& weights) const = 0;
  double validation_loss() const { return validation_loss(parameters()); }
};

}  // namespace moshpit::sim
