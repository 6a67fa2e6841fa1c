// RoundJudge: sees every round of every SwarmPeer at its two ends and holds it against the
// promises of a round: R1 exact, R2 agreement, R3 complete, R4 bounded, R5 once, R6 nothing lost (a
// chunk that was not averaged keeps its bytes), R7 checked, R8 mass. It knows what everybody
// brought; the peers do not.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "moshpit/report.hpp"
#include "reduce/all_reduce.hpp"
#include "sim/swarm/findings.hpp"
#include "sim/swarm/mass_judge.hpp"

namespace moshpit::sim {

class RoundJudge {
 public:
  RoundJudge(Findings& findings, double weight_limit, Codec codec = Codec::fp32)
      : findings_(findings), weight_limit_(weight_limit), codec_(codec), mass_(findings, codec) {}

  // A peer that contributes what is not allowed in. What it holds is its own business.
  void knows_poisoner(const PeerId& peer) { poisoners_.insert(peer); }
  // A peer that accepts no connections: two of them hear of each other through others only.
  void knows_guest(const PeerId& peer) { guests_.insert(peer); }
  // The peer stands still for a while: the round that it is in has no deadline.
  void freezes(const PeerId& peer) {
    const auto round = under_way_.find(peer);
    if (round != under_way_.end()) round->second.frozen = true;
  }

  // Each fragment has its own residual. Without this call a peer averages fragment 0.
  void step_begins(const PeerId& peer, std::uint32_t fragment) { fragments_[peer] = fragment; }
  // `now`: the peer's clock, read by the judge and not by the product.
  void round_begins(const PeerId& peer, RoundTime time, const WeightedVector& given, Time now);
  void round_ended(const PeerId& peer, const RoundReport& report, const WeightedVector& left,
                   Time now);
  // `most`: contributions of one member that waited at the peer at once during that round.
  void buffered(const PeerId& peer, const RoundReport& report, std::size_t most,
                std::size_t window);
  // The peer is killed and comes back: its round never ends.
  void dies(const PeerId& peer) {
    under_way_.erase(peer);
    held_.erase(peer);
  }
  // What a peer is given when a step is over: by R6 what its last round left.
  void step_ended(const PeerId& peer, const Values& values);
  // At the end of a run in which peers were killed and nothing else went wrong: those that live
  // finished each of their rounds, and together.
  void judge_take_overs(const std::set<PeerId>& living);
  // At the end of any run: those that somebody never ended whom nobody lost.
  void judge_open_rounds() { mass_.judge_open_rounds(); }
  // The run is over for a peer that lives.
  void leaves(const PeerId& peer, Time now);

  bool in_round(const PeerId& peer) const { return under_way_.contains(peer); }

  // That the judges had something to judge: chunks averaged by at least two, refusals, and rounds
  // whose report names a peer that was lost and not refused.
  struct Counters {
    std::size_t chunks_judged = 0;
    std::size_t refusals = 0;
    std::size_t rounds_with_loss = 0;
    std::size_t full_windows = 0;
  };
  const Counters& counters() const { return counters_; }

 private:
  using Key = std::pair<PeerId, RoundTime>;
  // What each member came with, in member order; null for one that never began the round.
  using Brought = std::vector<const WeightedVector*>;
  // A round as one of its members has ended it.
  struct Ended {
    const PeerId& peer;
    const RoundReport& report;
    Brought brought;
    const WeightedVector& left;
  };
  // One result of a chunk, and who holds it. Members with different views may hold different ones.
  struct Result {
    struct Holder {
      std::size_t member;
      MemberSet view;
    };
    std::vector<float> values;
    MemberSet contributors;
    double mean_weight = 0;
    std::vector<Holder> holders;
  };

  // A vector after the latest round, and what a report says of a take-over.
  struct Held {
    RoundTime time;
    WeightedVector vector;
  };
  struct Seen {
    PeerId peer;
    std::size_t self;
    MemberSet view;
    RoundTime time;
  };

  struct UnderWay {
    RoundTime time;
    Time began;
    bool frozen = false;
  };

  void judge_time(const PeerId& peer, const RoundReport& report, Time now);
  Brought brought_to(const RoundReport& report, const WeightedVector& vector) const;
  bool choose_lives(const RoundReport& report, const WeightedVector& vector,
                    std::span<const std::size_t> uncertain, Brought& brought) const;
  void judge_alone(const PeerId& peer, RoundTime time, const WeightedVector& left);
  void judge_chunk(const Ended& round, std::size_t index);
  void judge_contributors(const Ended& round, std::size_t index);
  bool judge_agreement(const Ended& round, std::size_t index);
  void judge_kept(const Ended& round, std::size_t index);
  void judge_completeness(const Ended& round);
  void judge_view(const Ended& round);
  void judge_losses(const Ended& round);
  bool has_weight(const RoundReport& report, std::size_t chunk) const;
  std::string forgotten(const PeerId& peer, RoundTime time, const Held& held,
                        const WeightedVector& brought) const;
  bool may_be_refused(const PeerId& peer, RoundTime time) const;
  bool allowed(const WeightedVector& brought, const ChunkReport& chunk, std::size_t index) const;
  void object(const char* promise, const PeerId& peer, RoundTime time, const std::string& what);
  void object(const char* promise, const Ended& round, const std::string& what) {
    object(promise, round.peer, round.report.time, what);
  }

  Findings& findings_;
  double weight_limit_;
  Codec codec_;
  std::set<PeerId> poisoners_;
  std::set<PeerId> guests_;
  // One a life: a peer that was killed in a round and comes back may begin it again. `mass_` looks
  // at them later.
  std::map<Key, std::deque<WeightedVector>> brought_;
  std::map<std::pair<RoundId, std::size_t>, std::vector<Result>> results_;
  std::map<PeerId, UnderWay> under_way_;
  std::map<PeerId, std::uint32_t> fragments_;             // of each peer's latest step
  std::map<PeerId, std::map<std::uint32_t, Held>> held_;  // by fragment
  std::map<RoundId, std::vector<Seen>> seen_;  // of groups whose members all accept connections
  MassJudge mass_;
  Counters counters_;
};

}  // namespace moshpit::sim
