#include "replica/reunion.hpp"

#include <algorithm>
#include <chrono>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <string>
#include <utility>

namespace moshpit {
namespace {

constexpr Duration between_dials = std::chrono::seconds(1);

}  // namespace

std::vector<History::Attendee> Reunion::attendees(const RoundReport& round,
                                                  const Admission& admission,
                                                  const Review& review) const {
  const std::vector<Provenance>& notes = admission.members();
  std::vector<History::Attendee> others;
  others.reserve(round.members.size());
  for (std::size_t i = 0; i < round.members.size(); ++i) {
    if (i == round.self) continue;
    const bool is_same = notes[i].sketch == notes[round.self].sketch;
    others.push_back({round.members[i],
                      is_same,
                      round.view[i] && (is_same || !review.state.empty()),
                      {.settled_until = notes[i].anchors.settled_until,
                       .spoilt_step = notes[i].anchors.spoilt_step},
                      network_.is_relayed(round.members[i])});
  }
  return others;
}

void Reunion::step_ended(std::uint32_t fragment, StepAnchor anchor, const RoundReport& round,
                         const Admission& admission, Review& review) {
  anchor.position = review.provenance.tempo.value_or(Tempo()).position;
  history_.step_ended(fragment, std::move(anchor), attendees(round, admission, review),
                      round.view.count() != round.members.size());
  history_.look_for_absent(links(), network_.loop().now());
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
    if (!peer.is_host() || !history_.keeps_any_for(peer.id) || network_.connected(peer.id))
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

void Reunion::state_replaced(Review& review) {
  if (review.is_outside) history_.forget_anchors();
  warn_of_dropped_work(network_.linked_trainers(), true, review);
}

void Reunion::state_downloaded() {
  for (const PeerId& peer : network_.linked_trainers()) history_.lend_to(peer);
}

void Reunion::warn_of_dropped_work(std::span<const PeerId> others, bool has_lost, Review& review) {
  const auto parted = history_.take_given_up(others);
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

Holders::Links Reunion::links() const {
  Holders::Links links;
  links.linked = network_.linked_trainers();
  for (const Contact& peer : network_.silenced()) links.silent.insert(peer.id);
  links.downloading = donor_.takers();
  links.has_no_line = network_.seems_without_line();
  return links;
}

}  // namespace moshpit
