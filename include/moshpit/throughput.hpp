// Throughput: the samples a second of all peers together, over those of the fastest one. It is no
// speed-up: the loss falls by less than the samples grow, as with any larger batch.
#pragma once

namespace moshpit {

struct Throughput {
  double recent = 1;   // in about the last ten periods
  double overall = 1;  // since this peer has joined
};

}  // namespace moshpit
