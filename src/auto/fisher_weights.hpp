// FisherWeights: how much a peer counts for each weight in the run's last average. Pure.
//
// A plain mean takes a weight that only one peer's data determine only a part of the way, and no
// later average makes up for the rest. So each peer counts in proportion to its second moments
// (Matena and Raffel 2022). It multiplies its change by its own summary over the group's, averaged
// over the axes of a tensor. These factors have a mean of about 1 in the group.
#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "base/packed.hpp"
#include "codec/stretches.hpp"
#include "moshpit/trained_model.hpp"

namespace moshpit {

class FisherWeights {
 public:
  // All are 1.
  FisherWeights() = default;
  // From this peer's summary, and the group's mean.
  FisherWeights(std::span<const SecondMoments::Axis> axes, std::span<const float> own,
                std::span<const float> mean);

  // To the change of the parameters from `first` on. The chunks that it alters get this codec.
  void apply(std::size_t first, std::span<const ChunkShape> shapes, Packed& change,
             Codec codec) const;

 private:
  struct Lines {
    SecondMoments::Axis axis;
    std::vector<float> excess;  // what each row or column adds to a factor of 1
  };

  std::vector<float> factors_of(std::size_t first, std::size_t elements) const;

  std::vector<Lines> lines_;
};

}  // namespace moshpit
