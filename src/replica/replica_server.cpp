#include "replica/replica_server.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

namespace moshpit {
namespace {

// A visitor that has asked nothing for so long has joined another group, or stopped.
constexpr Duration visitor_is_kept = std::chrono::minutes(5);
// A peer that catches up repeats its question many times a second.
constexpr Duration request_stands = std::chrono::seconds(2);
constexpr Duration between_looks_for_piece = std::chrono::milliseconds(20);

}  // namespace

ReplicaServer::ReplicaServer(Network& network, const ReplicaLayout& layout, History& history,
                             OwnReplay own_replay)
    : network_(network),
      layout_(layout),
      history_(history),
      own_replay_(std::move(own_replay)),
      latest_(layout.plan().fragments) {
  network_.serve(Protocol::replica, *this);
  network_.serve(Protocol::pieces, *this);
}

ReplicaServer::~ReplicaServer() {
  network_.stop_serving(Protocol::replica);
  network_.stop_serving(Protocol::pieces);
}

std::vector<FollowerWork> ReplicaServer::step_ended(const StepReport& report,
                                                    const Provenance& provenance) {
  for (Provenance& one : latest_) {
    if (!one.tempo) one = provenance;  // until that fragment has had a step
  }
  cadence_ = cadence_for(provenance.tempo.value().costs);
  latest_[fragment_at(layout_.plan(), report.step)] = provenance;
  const Time now = network_.loop().now();
  for (const auto& [visitor, asked] : std::map(visitors_)) {
    const auto has_it = [&peer = visitor](const RoundReport& round) {
      return std::ranges::count(round.members, peer) > 0;
    };
    // A follower's last round can end here after its first question.
    const bool is_back =
        std::ranges::any_of(report.rounds, has_it) && asked < now - report.duration;
    if (is_back || now > asked + visitor_is_kept) forget(visitor);
  }
  if (!sponsorship_) return {};
  return sponsorship_->take_work();
}

// Training would wait for a period of more than `overlap` steps.
Duration ReplicaServer::period_asked_for() const {
  Duration longest{0};
  for (const auto& [peer, asked] : periods_asked_for_) {
    if (network_.loop().now() < asked.second + request_stands)
      longest = std::max(longest, asked.first);
  }
  return std::min(longest, cadence_.local_step * layout_.plan().overlap);
}

std::uint32_t ReplicaServer::fetching() const {
  const Time now = network_.loop().now();
  return static_cast<std::uint32_t>(std::ranges::count_if(visitors_, [&](auto& one) {
    return now < one.second + request_stands && !(sponsorship_ && one.first == follower_);
  }));
}

void ReplicaServer::dismiss_follower() {
  sponsorship_.reset();
  history_.mirror().clear();
}

void ReplicaServer::forget(PeerId peer) {
  visitors_.erase(peer);
  periods_asked_for_.erase(peer);
  if (visitors_.empty()) chains_ = {};
  if (peer == follower_) dismiss_follower();
}

Task<Bytes> ReplicaServer::answer(Contact from, Bytes question) {
  using Kind = ReplicaQuestion::Kind;
  auto asked = decode_replica_question(question);
  if (!asked || (asked->kind == Kind::sync && asked->index >= layout_.pieces().size()))
    co_return Bytes();
  if (asked->kind == Kind::sync && asked->insists && own_replay_() != nullptr) {
    auto piece = co_await passed_on(asked->index);
    co_return std::move(piece);
  }
  if (asked->kind == Kind::head && own_replay_() != nullptr)
    co_return encode(ReplicaHead{.pieces_downloaded = own_replay_()->pieces_downloaded()});
  if (!history_.has_replica()) co_return Bytes();
  if (asked->kind != Kind::head) visitors_[from.id] = network_.loop().now();
  if (!asked->holds_mirror && asked->kind != Kind::submit) {
    co_return is_open_ ? answer_anybody(from, *asked) : Bytes();
  }
  co_return from.id == follower_ ? answer_follower(*std::move(asked)) : Bytes();
}

Task<Bytes> ReplicaServer::passed_on(std::uint32_t piece) {
  Loop& loop = network_.loop();
  const Time deadline = loop.now() + longest_wait_in_chain;
  while (own_replay_() != nullptr && loop.now() < deadline) {
    if (const auto update = own_replay_()->piece(piece)) co_return encode(*update);
    co_await loop.sleep_for(between_looks_for_piece);
  }
  co_return Bytes();
}

// Only whole pieces go through chains. The results come from the members, who have a log of them.
Bytes ReplicaServer::fetched(const Contact& asker, const ReplicaQuestion& question) {
  if (!question.step && !question.results_only) {
    const auto referral = refer(network_, chains_, question.index, asker, question.insists);
    if (referral) return encode(*referral);
  }
  const auto update = sync_.answer(question);
  return update ? encode(*update) : Bytes();
}

Bytes ReplicaServer::answer_anybody(const Contact& asker, const ReplicaQuestion& question) {
  const PeerId& peer = asker.id;
  const Time now = network_.loop().now();
  if (question.kind == ReplicaQuestion::Kind::head) {
    if (question.period > 0) periods_asked_for_[peer] = {from_seconds(question.period), now};
    ReplicaHead own = sync_.head(cadence_, now);
    if (question.step) own.fingerprints = history_.fingerprints_at(*question.step);
    own.can_merge = history_.keeps_any_for(peer);
    own.fetching = fetching();
    return encode(own);
  }
  if (question.kind == ReplicaQuestion::Kind::sync) return fetched(asker, question);
  if (question.kind != ReplicaQuestion::Kind::follow || (sponsorship_ && follower_ != peer))
    return {};
  follower_ = peer;
  sponsorship_.emplace(layout_, history_.replica().step, now);
  sync_.begin_mirror(question.fingerprints);
  ReplicaHead own = sync_.head(cadence_, now);
  own.fingerprints = fingerprints_of(history_.replica());
  return encode(own);
}

Bytes ReplicaServer::answer_follower(ReplicaQuestion question) {
  if (!sponsorship_) return {};
  if (question.kind == ReplicaQuestion::Kind::sync) {
    if (!sponsorship_->collect(layout_.pieces()[question.index],
                               std::exchange(question.changes, {})))
      return {};
    const auto update = sync_.answer(question);
    return update ? encode(*update) : Bytes();
  }
  if (question.index >= latest_.size()) return {};
  const Time now = network_.loop().now();
  ReplicaHead own = sync_.head(cadence_, now);
  own.provenance = latest_[question.index];
  follower_ends_run_ = follower_ends_run_ || question.ends_run;
  own.verdict = sponsorship_->submit(question, latest_[question.index], own.step, now);
  return encode(own);
}

}  // namespace moshpit
