#include "lab/bench/optimum.hpp"

#include <algorithm>
#include <vector>

#include "codec/codec.hpp"
#include "reduce/shares.hpp"

namespace moshpit {

std::optional<double> optimum_of(const BenchAllReduceOptions& options, Codec codec) {
  std::vector<double> lines(options.peers, static_cast<double>(options.peer.bandwidth.slower()));
  if (options.last != BandwidthLimit()) lines.back() = static_cast<double>(options.last.slower());
  if (std::ranges::min(lines) == 0) return std::nullopt;
  const std::size_t elements = options.bytes / sizeof(float);
  return time_of_shares(balanced_shares(lines), lines) *
         static_cast<double>(encoded_size(codec, elements));
}

}  // namespace moshpit
