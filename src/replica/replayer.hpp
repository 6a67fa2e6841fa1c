// Replayer: carries the questions of a Replay for as long as it lives. One thread: the loop's.
#pragma once

#include <cstddef>
#include <functional>
#include <set>
#include <vector>

#include "loop/event.hpp"
#include "loop/task_group.hpp"
#include "net/network.hpp"
#include "replica/replay.hpp"
#include "transfer/referrals.hpp"

namespace moshpit {

// Some linked members, in random order.
std::vector<PeerId> members_to_ask(Network& network);
// Empty if the peer refuses or its link fails. On a slow link this can take minutes.
Task<Bytes> ask_member(Network& network, PeerId member, ReplicaQuestion question);

class Replayer {
 public:
  // `neighbors`: as in Replay.
  Replayer(Network& network, const ReplicaLayout& layout, Replay::Start start,
           std::function<std::vector<PeerId>()> neighbors);

  // Whether the replay has a donor, or finds one within a short time.
  Task<bool> find_donor();
  // Until the next answer, or for a short time.
  Task<> await_news();
  Replay& replay() { return replay_; }
  const Replay& replay() const { return replay_; }

 private:
  Task<> poll(PeerId member);
  Task<> fetch_results(PeerId donor, ReplicaQuestion question);
  Task<> fetch_whole(PeerId donor, ReplicaQuestion question);
  void look_at_site();
  void go_on();

  Network& network_;
  Replay replay_;
  std::function<std::vector<PeerId>()> neighbors_;
  PieceFetcher fetcher_{network_, Protocol::pieces};
  std::set<PeerId> polled_;
  std::set<PeerId> unheard_;
  Event news_;
  TaskGroup tasks_;
};

}  // namespace moshpit
