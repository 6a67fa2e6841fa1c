#include "sim/swarm/round_judge.hpp"

#include <algorithm>
#include <cmath>
#include <cstring>
#include <fmt/format.h>
#include <utility>

#include "codec/codec.hpp"
#include "reduce/partition.hpp"
#include "sim/swarm/chunk_mean.hpp"

namespace moshpit::sim {
namespace {

using namespace std::chrono_literals;

// A round whose group nobody comes to: the longest patience of a step with three rounds, and the
// overtime of a search.
constexpr Duration longest_matching = 15s;

bool same_bytes(std::span<const float> a, std::span<const float> b) {
  if (a.size() != b.size()) return false;
  return a.empty() || std::memcmp(a.data(), b.data(), a.size_bytes()) == 0;
}

bool same(const WeightedVector& a, const WeightedVector& b) {
  return same_bytes(a.values, b.values) && same_bytes(a.residuals, b.residuals) &&
         a.weights == b.weights;
}

// As a round contributes it: with residuals that weigh what the values do, and are zeros at first.
WeightedVector as_contributed(WeightedVector vector, Codec codec) {
  const bool is_so = !vector.residuals.empty() && vector.residual_weights.empty();
  if (is_so || codec == Codec::fp32) return vector;
  std::vector<float> residuals = vector.residuals.copied();
  residuals.resize(vector.values.size());
  const ChunkLayout layout(residuals.size());
  for (std::size_t chunk = 0; chunk < layout.count(); ++chunk) {
    const auto part = std::span(residuals).subspan(layout.begin(chunk), layout.size(chunk));
    multiply(part, static_cast<float>(vector.residual_factor(chunk)));
  }
  vector.residuals = std::move(residuals);
  vector.residual_weights.clear();
  return vector;
}

// In the next step a peer's contribution may weigh something else.
bool owe_the_same(const WeightedVector& a, const WeightedVector& b) {
  if (a.residuals.size() != b.residuals.size()) return false;
  const ChunkLayout layout(a.residuals.size());
  for (std::size_t i = 0; i < a.residuals.size(); ++i) {
    const std::size_t chunk = i / layout.chunk_elements();
    const double before = a.weights[chunk] * a.residuals[i];
    const double now = b.weights[chunk] * b.residuals[i];
    if (!(std::abs(now - before) <= 1e-6 * std::abs(before))) return false;
  }
  return true;
}

std::span<const float> elements_of(const WeightedVector& vector, const ChunkReport& chunk) {
  return std::span(vector.values).subspan(chunk.begin, chunk.end - chunk.begin);
}

std::span<const float> owed_of(const WeightedVector& vector, const ChunkReport& chunk) {
  if (vector.residuals.empty()) return {};
  return std::span(vector.residuals).subspan(chunk.begin, chunk.end - chunk.begin);
}

std::vector<const WeightedVector*> contributions_of(
    const std::vector<const WeightedVector*>& brought, const ChunkReport& chunk) {
  std::vector<const WeightedVector*> contributions;
  for (std::size_t i = 0; i < brought.size(); ++i) {
    if (chunk.contributors.test(i)) contributions.push_back(brought[i]);
  }
  return contributions;
}

bool names(const std::vector<LostPeer>& lost, const PeerId& peer) {
  return std::ranges::find(lost, peer, &LostPeer::peer) != lost.end();
}

}  // namespace

void RoundJudge::object(const char* promise, const PeerId& peer, RoundTime time,
                        const std::string& what) {
  findings_.add(promise, fmt::format("peer {}, step {}, round {}: {}", peer.brief(), time.step,
                                     time.round, what));
}

// Nothing, if all is there. From round to round of a step nothing changes. Who brings a weight that
// nobody takes pays nothing.
std::string RoundJudge::forgotten(const PeerId& peer, RoundTime time, const Held& held,
                                  const WeightedVector& brought) const {
  if (poisoners_.contains(peer)) return "";
  if (time.step == held.time.step) {
    return same(held.vector, brought) ? "" : "brings something else than the last round left";
  }
  return owe_the_same(held.vector, brought) ? "" : "forgot what it owed";
}

void RoundJudge::round_begins(const PeerId& peer, RoundTime time, const WeightedVector& given,
                              Time now) {
  const WeightedVector vector = as_contributed(given, codec_);
  const auto held = held_[peer].find(fragments_[peer]);
  const std::string what =
      held == held_[peer].end() ? "" : forgotten(peer, time, held->second, vector);
  if (!what.empty()) object("R6", peer, time, what);
  brought_[{peer, time}].push_back(vector);
  under_way_.insert_or_assign(peer, UnderWay{time, now});
}

void RoundJudge::round_ended(const PeerId& peer, const RoundReport& report,
                             const WeightedVector& left, Time now) {
  const WeightedVector vector = as_contributed(left, codec_);
  judge_time(peer, report, now);
  under_way_.erase(peer);
  held_[peer].insert_or_assign(fragments_[peer], Held{report.time, vector});
  if (poisoners_.contains(peer)) return;
  if (report.members.empty()) return judge_alone(peer, report.time, vector);
  const Ended round{peer, report, brought_to(report, vector), vector};
  for (std::size_t chunk = 0; chunk < report.chunks.size(); ++chunk) judge_chunk(round, chunk);
  judge_completeness(round);
  judge_view(round);
  const auto poisons = [&](const PeerId& member) { return poisoners_.contains(member); };
  // What a poisoner brings has no sum.
  if (std::ranges::none_of(report.members, poisons)) mass_.ended(report, round.brought, vector);
  judge_losses(round);
}

// Each lost member but the first can put chunks in front of those that were sent already.
void RoundJudge::buffered(const PeerId& peer, const RoundReport& report, std::size_t most,
                          std::size_t window) {
  if (report.members.empty()) return;
  if (most >= window) ++counters_.full_windows;
  const std::size_t lost = report.members.size() - report.view.count();
  if (most <= window * std::max<std::size_t>(lost, 1)) return;
  object("window", peer, report.time,
         fmt::format("buffered {} chunks of one member; the window is {}", most, window));
}

void RoundJudge::judge_alone(const PeerId& peer, RoundTime time, const WeightedVector& left) {
  const bool untouched = same(brought_.at({peer, time}).back(), left);
  if (!untouched) object("R6", peer, time, "met nobody and holds something else");
}

void RoundJudge::step_ended(const PeerId& peer, const Values& values) {
  const auto held = held_[peer].find(fragments_[peer]);
  if (held == held_[peer].end() || same_bytes(held->second.vector.values, values)) return;
  findings_.add("R6",
                fmt::format("peer {}, step {}: is given something else than its last round left",
                            peer.brief(), held->second.time.step));
}

// Promises R2 and R3 would be kept by members that fail whenever somebody dies, or leave each other
// out.
void RoundJudge::judge_take_overs(const std::set<PeerId>& living) {
  for (const auto& [id, all] : seen_) {
    for (const Seen& one : all) {
      for (const Seen& other : all) {
        const bool live = living.contains(one.peer) && living.contains(other.peer);
        if (!live || &one == &other || one.view[other.self]) continue;
        object("R3", one.peer, one.time,
               fmt::format("{} {}, who lives", one.view.none() ? "did not finish with" : "left out",
                           other.peer.brief()));
      }
    }
  }
}

// A report that says how long the round took is not believed.
void RoundJudge::judge_time(const PeerId& peer, const RoundReport& report, Time now) {
  const UnderWay& round = under_way_.at(peer);
  if (round.frozen) return;
  const Duration took = now - round.began;
  if (report.matching > longest_matching) {
    object("R4", peer, report.time,
           fmt::format("waited {:.3f} s for a group", seconds(report.matching)));
  }
  if (took - report.matching > report.deadline) {
    object("R4", peer, report.time,
           fmt::format("took {:.3f} s and had {:.3f} s", seconds(took - report.matching),
                       seconds(report.deadline)));
  }
}

void RoundJudge::leaves(const PeerId& peer, Time now) {
  const auto open = under_way_.find(peer);
  if (open == under_way_.end() || open->second.frozen) return;
  const Duration longest = longest_matching + 30s;  // far beyond the deadline of any small round
  if (now - open->second.began < longest) return;
  object("R4", peer, open->second.time, "never ended");
}

// Only one life of a peer is in a group: it has forgotten the groups of the one before. Which one
// is seen from the means, and all chunks must say the same.
RoundJudge::Brought RoundJudge::brought_to(const RoundReport& report,
                                           const WeightedVector& vector) const {
  Brought brought;
  std::vector<std::size_t> uncertain;
  for (std::size_t i = 0; i < report.members.size(); ++i) {
    const auto lives = brought_.find({report.members[i], report.time});
    brought.push_back(lives == brought_.end() ? nullptr : &lives->second.back());
    const bool again = brought.back() && lives->second.size() > 1;
    if (again && i != report.self) uncertain.push_back(i);
  }
  if (!uncertain.empty()) choose_lives(report, vector, uncertain, brought);
  return brought;
}

// If no choice explains the means, the last one stands to be objected to.
bool RoundJudge::choose_lives(const RoundReport& report, const WeightedVector& vector,
                              std::span<const std::size_t> uncertain, Brought& brought) const {
  if (!uncertain.empty()) {
    const std::size_t member = uncertain.front();
    for (const WeightedVector& life : brought_.at({report.members[member], report.time})) {
      brought[member] = &life;
      if (choose_lives(report, vector, uncertain.subspan(1), brought)) return true;
    }
    return false;
  }
  for (std::size_t index = 0; index < report.chunks.size(); ++index) {
    const ChunkReport& chunk = report.chunks[index];
    if (!chunk.averaged) continue;
    const Brought contributions = contributions_of(brought, chunk);
    if (std::ranges::count(contributions, nullptr) > 0) continue;
    const auto values = elements_of(vector, chunk);
    if (!objections_to_mean(contributions, chunk, index, values, codec_).empty()) return false;
  }
  return true;
}

void RoundJudge::judge_chunk(const Ended& round, std::size_t index) {
  const ChunkReport& chunk = round.report.chunks[index];
  if (!chunk.averaged) return judge_kept(round, index);
  if (!judge_agreement(round, index)) judge_contributors(round, index);
  if (chunk.contributors.count() > 1) ++counters_.chunks_judged;
}

void RoundJudge::judge_contributors(const Ended& round, std::size_t index) {
  const ChunkReport& chunk = round.report.chunks[index];
  for (std::size_t i = 0; i < round.brought.size(); ++i) {
    if (!chunk.contributors.test(i)) continue;
    if (round.brought[i] == nullptr) {
      return object("R1", round, "names a contributor that did not take part");
    }
    if (!allowed(*round.brought[i], chunk, index)) {
      return object(
          "R7", round,
          fmt::format("took in what {} must not contribute", round.report.members[i].brief()));
    }
  }
  for (const Objection& objection :
       objections_to_mean(contributions_of(round.brought, chunk), chunk, index,
                          elements_of(round.left, chunk), codec_)) {
    object(objection.promise, round, objection.sentence);
  }
}

// Promise R2: two members that finish, each in the other's view, hold the same. True if another
// one's result, which has been judged, was the very same.
bool RoundJudge::judge_agreement(const Ended& round, std::size_t index) {
  const RoundReport& report = round.report;
  const ChunkReport& chunk = report.chunks[index];
  const auto values = elements_of(round.left, chunk);
  std::vector<Result>& results = results_[{report.id, index}];
  Result* same = nullptr;
  for (Result& result : results) {
    if (same_bytes(result.values, values) && result.contributors == chunk.contributors &&
        result.mean_weight == chunk.mean_weight) {
      same = &result;
      continue;
    }
    for (const Result::Holder& holder : result.holders) {
      if (!report.view[holder.member] || !holder.view[report.self]) continue;
      object("R2", round,
             fmt::format("holds another chunk {} than {}", index,
                         report.members[holder.member].brief()));
    }
  }
  const bool known = same != nullptr;
  if (!known) {
    results.push_back({{values.begin(), values.end()}, chunk.contributors, chunk.mean_weight, {}});
    same = &results.back();
  }
  same->holders.push_back({report.self, report.view});
  return known;
}

// A report that left somebody out in silence would make promise R2 empty.
void RoundJudge::judge_view(const Ended& round) {
  const RoundReport& report = round.report;
  const auto is_guest = [this](const PeerId& member) { return guests_.contains(member); };
  if (std::ranges::none_of(report.members, is_guest)) {
    seen_[report.id].push_back({round.peer, report.self, report.view, report.time});
  }
  if (report.view.none()) return;
  if (!report.view[report.self]) return object("R2", round, "is not in its own view");
  for (std::size_t i = 0; i < report.members.size(); ++i) {
    const PeerId& member = report.members[i];
    if (report.view[i] || names(report.lost, member)) continue;
    return object("R2", round, fmt::format("has {} neither in its view nor lost", member.brief()));
  }
}

void RoundJudge::judge_kept(const Ended& round, std::size_t index) {
  const WeightedVector& before = *round.brought[round.report.self];
  const ChunkReport& chunk = round.report.chunks[index];
  const bool untouched = same_bytes(elements_of(before, chunk), elements_of(round.left, chunk)) &&
                         same_bytes(owed_of(before, chunk), owed_of(round.left, chunk)) &&
                         before.weights[index] == round.left.weights[index];
  if (!untouched) object("R6", round, fmt::format("changed chunk {} and says it kept it", index));
}

// Promise R3: whoever finishes has every chunk; whoever fails keeps all and says because of whom.
void RoundJudge::judge_completeness(const Ended& round) {
  const RoundReport& report = round.report;
  std::size_t covered = 0;
  for (const ChunkReport& chunk : report.chunks) {
    if (chunk.begin == covered) covered = chunk.end;
  }
  if (covered != round.left.values.size()) {
    return object("R3", round, fmt::format("says nothing of element {}", covered));
  }
  const bool failed = report.view.none();
  if (failed && report.lost.empty()) {
    return object("R3", round, "failed and does not say because of whom");
  }
  for (std::size_t chunk = 0; chunk < report.chunks.size(); ++chunk) {
    const bool averaged = report.chunks[chunk].averaged;
    if (failed ? !averaged : averaged || !has_weight(report, chunk)) continue;
    return object(
        "R3", round,
        fmt::format("{} chunk {}", failed ? "failed and averaged" : "finished without", chunk));
  }
}

// Whether somebody who took part, and brought what is allowed in, gave it any.
bool RoundJudge::has_weight(const RoundReport& report, std::size_t chunk) const {
  return std::ranges::any_of(report.members, [&](const PeerId& member) {
    const auto found = brought_.find({member, report.time});
    if (found == brought_.end() || poisoners_.contains(member)) return false;
    if (names(report.lost, member)) return false;
    return std::ranges::any_of(found->second,
                               [&](const auto& life) { return life.weights[chunk] > 0; });
  });
}

void RoundJudge::judge_losses(const Ended& round) {
  bool lost_one = false;
  for (const LostPeer& lost : round.report.lost) {
    if (lost.reason != LossReason::refused) {
      lost_one = true;
    } else if (may_be_refused(lost.peer, round.report.time)) {
      ++counters_.refusals;
    } else {
      object("R7", round, "refused what is allowed: " + lost.sentence);
    }
  }
  if (lost_one) ++counters_.rounds_with_loss;
}

// After a first round with others a poisoner holds their mean, and is as good as anybody.
bool RoundJudge::may_be_refused(const PeerId& peer, RoundTime time) const {
  const auto found = brought_.find({peer, time});
  if (found == brought_.end()) return false;
  for (const WeightedVector& life : found->second) {
    ChunkReport whole;
    whole.end = life.values.size();
    for (std::size_t chunk = 0; chunk < life.weights.size(); ++chunk) {
      if (!allowed(life, whole, chunk)) return true;
    }
  }
  return false;
}

// Promise R7.
bool RoundJudge::allowed(const WeightedVector& brought, const ChunkReport& chunk,
                         std::size_t index) const {
  const double weight = brought.weights[index];
  const auto values = elements_of(brought, chunk);
  return weight >= 0 && weight <= weight_limit_ &&
         std::ranges::all_of(values, [](float value) { return std::isfinite(value); });
}

}  // namespace moshpit::sim
