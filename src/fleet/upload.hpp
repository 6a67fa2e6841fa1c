// Upload: a member's own contribution to one step, on its way. Pure.
//
// Owners rarely change, so it leaves with the member's note, by the routes of the fragment's
// previous turn. The call then says what must go elsewhere.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <vector>

#include "fleet/lineup.hpp"
#include "fleet/step_values.hpp"

namespace moshpit {

class Upload {
 public:
  // Only `share` of the change's chunks are sent, from the `first` on. The rest stays in the
  // weights.
  Upload(std::uint64_t step, StepVectors vectors, double share, std::size_t first);

  const StepVectors& vectors() const { return vectors_; }
  void drop_vectors() { vectors_ = {}; }
  std::size_t next_first() const { return next_first_; }

  // `values`: those of the lineup, or null if that is the previous turn's.
  void send(const Lineup& lineup, const StepValues* values, std::size_t part_size, Letters& out);
  // Before the first part to this peer: has it time the upload, unless enough others do.
  void begin_timing(const PeerId& peer, Letters& out);
  bool is_timed_by(const PeerId& peer) const { return timed_.contains(peer); }
  void receipt_came(const PeerId& from, Duration took);

  double bits() const { return bits_; }
  // As LinkTimes::upload, once most receipts are here.
  std::optional<double> seconds_a_bit() const;

 private:
  std::uint64_t step_;
  StepVectors vectors_;
  std::size_t next_first_ = 0;
  double bits_ = 0;              // that are sent for each value of the fragment
  std::vector<PeerId> sent_to_;  // by chunk
  std::set<PeerId> timed_;
  std::vector<Duration> deliveries_;
};

// Moments and buffers are divided as the change is.
inline std::uint16_t owner_of(const StepCall& call, std::size_t chunk) {
  return call.owners[chunk % call.owners.size()];
}

}  // namespace moshpit
