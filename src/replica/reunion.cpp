#include "replica/reunion.hpp"

#include <algorithm>
#include <chrono>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <string>
#include <utility>

#include "base/norms.hpp"
#include "base/tensor_starts.hpp"
#include "replica/anchor_merge.hpp"

namespace moshpit {
namespace {

constexpr Duration between_dials = std::chrono::seconds(1);

double total_weight_of(const ChunkReport& chunk) {
  return chunk.mean_weight * static_cast<double>(chunk.contributors.count());
}

Group part_of(const Group& whole, std::span<const std::size_t> members) {
  Group part{whole.id, whole.time, {}, {}, whole.spread, {}};
  for (const std::size_t member : members) {
    if (member == whole.self) part.self = part.size();
    part.members.push_back(whole.members[member]);
    part.digits.push_back(whole.digits[member]);
    if (member < whole.bandwidths.size()) part.bandwidths.push_back(whole.bandwidths[member]);
  }
  return part;
}

}  // namespace

Reunion::Reunion(Network& network, Averager& averager, const Donor& donor, const RunPlan& plan)
    : network_(network),
      averager_(averager),
      donor_(donor),
      plan_(plan),
      anchors_(plan.fragments) {}

Reunion::Step Reunion::step_begins(const StepRequest& request) {
  const Provenance& own = request.submission->provenance;
  if (!own.tempo || !own.has_state) {
    forget_anchors();
    return {};
  }
  if (auto replayed = before_replay_.extract(request.fragment)) {
    StepAnchor& former = replayed.mapped();
    former.fingerprint = fingerprint_of(sketch_of(former.values));
    if (former.fingerprint != fingerprint_of(own))
      anchors_.replayed_from(request.fragment, std::move(former));
  }
  Step step{request.fragment, anchors_.step_begins(request.step, request.fragment),
            anchors_.kept(request.fragment)};
  step.anchors.insert(step.anchors.begin(), {request.submission->state, fingerprint_of(own),
                                             own.work, request.step, own.tempo->position});
  return step;
}

void Reunion::forget_anchors() {
  anchors_.clear();
  before_replay_.clear();
}

void Reunion::replayed_from(const RunState& base) {
  for (std::uint32_t i = 0; i < base.work_by_fragment.size(); ++i) {
    before_replay_.try_emplace(
        i, StepAnchor{base.more[i], 0, base.work_by_fragment[i], base.step, base.position});
  }
}

Task<std::optional<RoundReport>> Reunion::merge(const Step& step, Admission& admission) {
  if (!admission.repairs_replicas()) co_return std::nullopt;
  auto terms = merge_terms(admission.members(), step.anchors, plan_.fragments);
  if (!terms) co_return std::nullopt;
  terms->weight = admission.has_sound_anchor() ? std::min(terms->weight, plan_.weight_limit) : 0;
  AnchorMerge own{*admission.group_for_state(), *terms, step.anchors.front().values,
                  tensor_starts_of_changes(plan_).at(step.fragment)};
  auto merged = co_await merge_anchors(averager_, network_.loop(), std::move(own));
  if (!std::ranges::all_of(merged.report.chunks, &ChunkReport::averaged))
    co_return std::move(merged.report);
  const double work = terms->base.work + total_weight_of(merged.report.chunks.front());
  if (terms->has_base) admission.anchors_merged(merged.anchor, work);
  if (std::ranges::count(terms->handed_on, merged.report.self) > 0)
    co_await hand_on(admission, *std::move(terms), std::move(merged.anchor), work);
  co_return std::move(merged.report);
}

// An fp32 round in which only the giver has a weight. That weight tells the merged anchor's work.
Task<> Reunion::hand_on(Admission& admission, MergeTerms terms, Values merged, double work) {
  const double best = admission.verdict().best_work;
  const double weight = std::clamp(1 + work - best, 1.0, plan_.weight_limit);
  WeightedVector state = terms.has_base ? WeightedVector(std::move(merged), weight)
                                        : WeightedVector(terms.base.values, 0);
  const Group group = part_of(*admission.group_for_state(), terms.handed_on);
  const auto report = co_await averager_.average_state_in(group, state);
  if (!terms.has_base) bytes_of_weights_ += report.bytes_received;
  if (terms.has_base || !std::ranges::all_of(report.chunks, &ChunkReport::averaged)) co_return;
  admission.anchors_merged(std::move(state.values),
                           best + total_weight_of(report.chunks.front()) - 1);
}

std::vector<CommonAnchors::Attendee> Reunion::attendees(const RoundReport& round,
                                                        const Admission& admission,
                                                        const Review& review) const {
  const std::vector<Provenance>& notes = admission.members();
  std::vector<CommonAnchors::Attendee> others;
  for (std::size_t i = 0; i < round.members.size(); ++i) {
    if (i == round.self) continue;
    const bool is_same = fingerprint_of(notes[i]) == fingerprint_of(notes[round.self]);
    others.push_back({round.members[i], is_same,
                      round.view[i] && (is_same || !review.state.empty()), notes[i].anchors,
                      network_.is_relayed(round.members[i])});
  }
  return others;
}

void Reunion::step_ended(const Step& step, const StepReport& report, const Admission& admission,
                         Review& review) {
  if (step.anchors.empty()) return;
  const RoundReport& round = report.rounds.back();
  StepAnchor anchor = step.anchors.front();
  anchor.position = review.provenance.tempo.value_or(Tempo()).position;
  anchors_.step_ended(step.fragment, std::move(anchor), attendees(round, admission, review),
                      round.view.count() != round.members.size());
  anchors_.look_for_absent(links(), network_.loop().now());
  dial_the_cut_off();
  if (review.state.empty()) return;
  const std::vector<MemberVerdict>& verdicts = admission.verdict().members;
  const bool has_lost = !verdicts[round.self].gives_state;
  std::vector<PeerId> other_side;
  for (std::size_t i = 0; i < round.members.size(); ++i) {
    if (verdicts[i].gives_state == has_lost) other_side.push_back(round.members[i]);
  }
  warn_of_dropped_work(other_side, has_lost, review);
}

// The DHT asks them too, but ever less often.
void Reunion::dial_the_cut_off() {
  for (Contact& peer : network_.silenced()) {
    if (!peer.is_host() || !anchors_.keeps_any_for(peer.id) || network_.connected(peer.id))
      continue;
    if (dialled_.insert(peer.id).second) dials_.spawn(dial(std::move(peer)));
  }
}

Task<> Reunion::dial(Contact peer) {
  const Time again = network_.loop().now() + between_dials;
  [[maybe_unused]] const auto linked = co_await network_.connect(peer, again);
  co_await network_.loop().sleep_until(again);
  dialled_.erase(peer.id);
}

void Reunion::state_replaced(std::span<const PeerId> donors, Review& review) {
  if (review.is_outside) forget_anchors();
  warn_of_dropped_work(donors, true, review);
}

void Reunion::state_downloaded() {
  for (const Contact& peer : network_.connected_peers()) {
    if (!network_.is_observer(peer.id)) anchors_.lend_to(peer.id);
  }
}

void Reunion::warn_of_dropped_work(std::span<const PeerId> others, bool has_lost, Review& review) {
  const auto parted = anchors_.take_given_up(others);
  if (parted.empty()) return;
  std::vector<std::string> names;
  names.reserve(parted.size());
  for (const auto& [peer, position] : parted) names.push_back(peer.brief());
  review.warnings.push_back(
      {fmt::format("apart {}", parted.begin()->second),
       fmt::format("This peer was cut off from {} at optimizer step {}, for too long to merge the "
                   "two models. The side that had trained less has taken the other's model, so {} "
                   "work since then was dropped.",
                   fmt::join(names, ", "), parted.begin()->second,
                   has_lost ? "this side's" : "their")});
}

CommonAnchors::Links Reunion::links() const {
  CommonAnchors::Links links;
  for (const Contact& peer : network_.connected_peers()) links.linked.insert(peer.id);
  for (const Contact& peer : network_.silenced()) links.silent.insert(peer.id);
  links.downloading = donor_.takers();
  links.has_no_line = network_.seems_without_line();
  return links;
}

}  // namespace moshpit
