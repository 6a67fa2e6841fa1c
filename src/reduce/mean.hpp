// The weighted mean of several members' values. Pure, and the same bits for the same contributions
// in the same order.
#pragma once

#include <span>

#include "codec/by_tensor.hpp"

namespace moshpit {

// The mean weight of the contributors, never above the largest of them; 0 if there is none.
double mean_weight(std::span<const WeightedChunk> contributions);
// The same if some of them are the means of several contributors, who are so many in all.
double mean_weight(std::span<const WeightedChunk> contributions, std::size_t contributors,
                   double weight_limit);

// out[i] = sum(weight * value[i]) / sum(weight), summed in the given order.
//
// Keeps R1: shares weight / sum(weight) and sums are fp64 and only the last step rounds to fp32.
// With v = 2^-53 the fp64 part errs by at most g'(2n) * sum(w|x|)/sum(w), g'(k) = kv/(1-kv), and
// rounding adds u = 2^-24 of the result. The total is below 2u for every n < 2^27, and R1 grants
// (n+1)u >= 2u. (Outside the range of normal floats u is no bound for any rounding.) Dividing the
// weights instead of the sums saves a division an element, and no product overflows. Half as fast
// as fp32 sums (4.7 GB/s of contributions on one core), which is far above what links carry.
// False if a mean is not finite: then one of the values is not, because means lie among them.
// Requires: the same number of values everywhere, and a sum of weights above zero and finite.
bool weighted_mean(std::span<const WeightedChunk> contributions, std::span<float> out,
                   ChunkTensors tensors = {});

}  // namespace moshpit
