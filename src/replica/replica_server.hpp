// ReplicaServer: a member's answers to the peers outside the rounds of an auto run: any number that
// catch up, and one follower. One thread: the loop's.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "net/network.hpp"
#include "replica/replay.hpp"
#include "replica/sponsorship.hpp"
#include "replica/sync.hpp"
#include "transfer/referrals.hpp"

namespace moshpit {

class ReplicaServer final : public Service {
 public:
  using OwnReplay = std::function<const Replay*()>;  // null unless this peer is catching up

  ReplicaServer(Network& network, const ReplicaLayout& layout, History& history,
                OwnReplay own_replay);
  ReplicaServer(const ReplicaServer&) = delete;
  ReplicaServer& operator=(const ReplicaServer&) = delete;
  ~ReplicaServer() override;

  // Only a peer whose replica is that of a group serves it. Its follower stays in any case.
  void set_open(bool is_open) { is_open_ = is_open; }
  void dismiss_follower();
  // Returns the follower's work that has come since the last call.
  std::vector<FollowerWork> step_ended(const StepReport& report, const Provenance& provenance);
  bool follower_ends_run() const { return follower_ends_run_; }
  // The longest period that a peer has asked for, which is catching up over a site's slow link.
  Duration period_asked_for() const;
  // Whether a linked peer has taken pieces here, and has not been in this peer's group since.
  bool has_visitors() const { return !visitors_.empty(); }
  // The peers that are catching up from this one now.
  std::uint32_t fetching() const;

  Task<Bytes> answer(Contact from, Bytes question) override;
  void hear(const PeerId& /*from*/, Bytes /*message*/) override {}
  void disconnected(const PeerId& peer, LinkEnd /*end*/) override { forget(peer); }

 private:
  Bytes answer_follower(ReplicaQuestion question);
  Bytes answer_anybody(const Contact& asker, const ReplicaQuestion& question);
  Bytes fetched(const Contact& asker, const ReplicaQuestion& question);
  Task<Bytes> passed_on(std::uint32_t piece);
  void forget(PeerId peer);

  Network& network_;
  const ReplicaLayout& layout_;
  History& history_;
  Sync sync_{layout_, history_};
  OwnReplay own_replay_;
  PieceChains chains_;
  Cadence cadence_;
  std::map<PeerId, std::pair<Duration, Time>> periods_asked_for_;  // and when
  std::vector<Provenance> latest_;                                 // by fragment
  bool is_open_ = false;
  std::optional<Sponsorship> sponsorship_;
  PeerId follower_;
  bool follower_ends_run_ = false;
  std::map<PeerId, Time> visitors_;  // and their latest questions
};

}  // namespace moshpit
