// Finds the weights whose rounding errors cost far more loss than their neighbours', such as the
// weights of an input with a large scale. Their second moments show that. Pure.
//
// A rotation gives all values of a block the same error. Adam's steps do not shrink with an input's
// scale, so the error of the other weights would throw these ones off in every average.
#pragma once

#include <vector>

#include "codec/magnified.hpp"
#include "moshpit/trained_model.hpp"

namespace moshpit {

// By their places in the parameters. Requires: the summary is finite.
std::vector<Magnified> sensitive_weights(const SecondMoments& moments);

}  // namespace moshpit
