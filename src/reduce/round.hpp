// Round: carries the frames of one Reducer over the links of its group. It decides nothing. After
// run() it goes on answering the others for as long as it lives. One thread: the loop's.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <vector>

#include "loop/event.hpp"
#include "loop/task.hpp"
#include "loop/task_group.hpp"
#include "moshpit/report.hpp"
#include "net/network.hpp"
#include "reduce/reducer.hpp"
#include "reduce/round_clock.hpp"
#include "reduce/round_traffic.hpp"
#include "wire/group.hpp"

namespace moshpit {

class Round {
 public:
  // The vector outlives run() and does not change until it is over.
  Round(Network& network, Group group, RoundPlan plan, const WeightedVector& vector);

  const RoundId& id() const { return group_.id; }
  const Reducer& reducer() const { return reducer_; }
  const RoundTraffic& traffic() const { return traffic_; }
  RoundStart start() const {
    return traffic_.start(reducer_.chunk_count() * reducer_.chunk_bytes());
  }
  bool has_no_members_besides(const Group& others) const;

  // Until the round is settled; at most plan.limits.round.
  Task<> run();
  // Others may have measured more patience, and ask later.
  Time answers_until() const { return start_ + 2 * limits_.round; }
  // Of the results that it holds, about.
  std::size_t bytes() const { return 1 + reducer_.elements() * sizeof(float); }

  void hear(const PeerId& from, Bytes frame);
  void disconnected(const PeerId& peer, LinkEnd end);
  void declined(const PeerId& peer);

  // As Reducer::assign(), all chunks. Requires: settled.
  Task<> assign(WeightedVector& vector);

  // Requires: settled.
  RoundReport report() const;

 private:
  // One a member: brings it its frames, with a window of them in flight.
  Task<> send_to(std::size_t to);
  Task<> connect(std::size_t to);
  Task<> look_at_start();
  bool send_next(std::size_t to);
  bool send(std::size_t to, Frame frame);
  std::uint64_t bytes_at_once() const;
  bool may_not_have_begun(std::size_t to) const;
  void send_notes();
  Duration pause_before_next(std::size_t to) const;
  std::optional<std::size_t> index_of(const PeerId& peer) const;
  LostPeer as_reported(Loss loss) const;
  Time due() const;
  void issue_complete();
  void look_for_parts();
  void changed();
  Task<> flush();
  std::optional<Frame> next_frame(std::size_t to);

  Network& network_;
  Group group_;
  Time start_;
  RoundLimits limits_;
  RoundClock clock_;
  Reducer reducer_;
  RoundTraffic traffic_;
  MemberSet link_wanted_;  // at some time of the round
  MemberSet link_closed_;
  std::size_t offered_ = 0;
  Time tick_at_{};
  std::size_t window_;                        // bytes that may wait on a link
  Event changed_;                             // it is settled, or to be ticked sooner
  std::vector<std::unique_ptr<Event>> work_;  // one a member: there may be frames for it
  TaskGroup senders_;
};

}  // namespace moshpit
