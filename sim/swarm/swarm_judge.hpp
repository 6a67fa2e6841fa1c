// SwarmJudge: what is demanded of the rounds of all peers together: company, and where nothing goes
// wrong no losses, full groups, the exact mean, and not a byte too many.
#pragma once

#include <cstddef>
#include <map>
#include <utility>
#include <vector>

#include "sim/swarm/findings.hpp"
#include "sim/swarm/round_tally.hpp"
#include "sim/swarm/scenario.hpp"
#include "sim/swarm/traffic_judge.hpp"

namespace moshpit::sim {

class SwarmJudge {
 public:
  // `faultless`: nothing goes wrong in this run. References must outlive this.
  SwarmJudge(const Scenario& scenario, Codec codec, bool faultless, Findings& findings);

  // What an honest peer begins with. Before the first round.
  void brings(Values values, double weight) { tally_.brings(std::move(values), weight); }
  // Of a peer that was there from the beginning, by its number.
  void round_ended(std::size_t peer, const RoundReport& report, const WeightedVector& vector,
                   bool honest);
  // All that is judged of the rounds of a peer that came late.
  void count_bytes(const RoundReport& report);
  // When all have taken their steps.
  void judge(std::size_t rounds_with_loss);

  std::size_t rounds_ended() const { return all_.ended; }
  double grouped() const {
    return all_.grouped();
  }                              // the share of the rounds that were with somebody else
  double least_grouped() const;  // the same of the peer that was alone most often
  const std::vector<RoundRow>& rounds() { return tally_.rows(); }

 private:
  struct Rounds {
    std::size_t ended = 0;
    std::size_t alone = 0;

    void count(const RoundReport& report);
    double grouped() const;
  };

  void judge_losses(std::size_t rounds_with_loss);
  void judge_exactness();
  void judge_punctuality();
  void judge_company();
  void judge_wholeness(std::size_t peer, const RoundReport& report);
  bool is_full() const { return scenario_.peers == scenario_.grid.places(); }

  const Scenario& scenario_;
  Codec codec_;
  bool faultless_;
  Findings& findings_;
  RoundTally tally_;
  TrafficJudge traffic_;
  Rounds all_;
  std::map<std::size_t, Rounds> of_peers_;
  std::size_t rounds_short_ = 0;  // in a group with holes
};

}  // namespace moshpit::sim
