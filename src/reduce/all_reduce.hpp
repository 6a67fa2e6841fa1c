// AllReduce: one group's butterfly all-reduce over the links of its members.
//
// Every member owns a slice of the vector, sums what the others contribute to it and sends the mean
// back. The pure Reducer (reducer.hpp) holds the state of one round and decides; Round (round.hpp)
// only carries. Promises R1, R2, R4, R5, R7.
#pragma once

#include <cstddef>
#include <deque>
#include <memory>
#include <optional>
#include <utility>

#include "loop/event.hpp"
#include "loop/task.hpp"
#include "loop/task_group.hpp"
#include "moshpit/codec.hpp"
#include "moshpit/report.hpp"
#include "moshpit/time.hpp"
#include "net/network.hpp"
#include "reduce/early_frames.hpp"
#include "reduce/limits.hpp"
#include "reduce/measured_bandwidth.hpp"
#include "reduce/small_round_rate.hpp"
#include "reduce/spare_vectors.hpp"
#include "reduce/weighted_vector.hpp"
#include "wire/group.hpp"

namespace moshpit {

class Round;
struct RoundPlan;

class AllReduce final : public Service {
 public:
  // `weight_limit`: contributions that weigh more are refused, as are those of another codec (R7).
  AllReduce(Network& network, double weight_limit, Codec codec = Codec::fp32);
  ~AllReduce() override;

  // Of the rounds from now on: what the members of a group agree on.
  void use(Codec codec) { codec_ = codec; }

  // Treats short vectors like long ones, for the simulator: rounds have a send window of so many
  // chunks, and are confirmed. Requires: every member does the same.
  void use_window(std::size_t chunks) { window_ = chunks; }

  // Members may then send the values of later steps during a round.
  void expect_overlap() { overlaps_ = true; }
  // A round that was made elsewhere has shown what the links carry.
  void learn_from(const RoundReport& round);

  // The limits for a group and a vector of this size: from measured round trips and rates.
  RoundLimits limits(const Group& group, std::size_t elements) const;

  // Runs the round and assigns the result to the averaged chunks of `vector`; the others keep their
  // values and weights. Always returns within limits.round. `vector` must outlive the task. One
  // round runs at a time.
  Task<RoundReport> reduce(Group group, WeightedVector& vector, RoundLimits limits);

  // The member told that it takes no part in the round: nothing will come from it.
  void declined(const RoundId& round, const PeerId& member);

  // Of this peer's line, in bytes a second, as its rounds have shown it; 0: not known yet.
  double measured_bandwidth() const { return bandwidth_.bytes_per_second(); }
  // What it claims in its groups. Without a measurement that may be too little.
  double bandwidth() const {
    return measured_bandwidth() > 0 ? measured_bandwidth() : small_rounds_.bytes_per_second();
  }

  // Frames of rounds that this peer has not started that it keeps at the moment.
  std::size_t early_frames() const { return early_.count(); }
  // That are over and still answered for.
  std::size_t rounds_kept() const { return finished_rounds_.size(); }
  // The most contributions of one member that waited here at once, in the latest round.
  std::size_t most_buffered() const { return most_buffered_; }

  Task<Bytes> answer(Contact from, Bytes question) override;
  void hear(const PeerId& from, Bytes message) override;
  void disconnected(const PeerId& peer, LinkEnd end) override;

 private:
  class Running;

  RoundPlan plan(const Group& group, std::size_t elements, RoundLimits limits) const;
  void replay_early(Round& round);
  Task<> forget_early();
  void let_go_before(const Group& group);
  void keep_spare(Values before, const Values& after);
  void go_on_answering(std::unique_ptr<Round> round);
  Task<> let_go(RoundId id, Time deadline);
  bool has_surplus() const;
  void let_go_of_surplus();
  void let_go_of_confirmed();
  Round* finished_round(const RoundId& id) const;
  void decline(const PeerId& to, ByteView message);

  Network& network_;
  double weight_limit_;
  Codec codec_;
  bool overlaps_ = false;
  Goodput goodput_;
  MeasuredBandwidth bandwidth_;
  SmallRoundRate small_rounds_;
  EarlyFrames early_;
  Event early_came_;
  std::deque<std::pair<RoundId, PeerId>> early_declined_;  // the latest, of rounds to come
  std::deque<RoundId> finished_;
  Round* running_ = nullptr;
  // Until they answer no more: others may need what they hold.
  std::deque<std::unique_ptr<Round>> finished_rounds_;
  RoundId latest_finished_;
  SpareVectors spare_;
  std::optional<std::size_t> window_;
  std::size_t most_buffered_ = 0;
  TaskGroup tasks_;
};

}  // namespace moshpit
