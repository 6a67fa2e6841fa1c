#include "replica/replay.hpp"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <fmt/format.h>
#include <numeric>

#include "base/codec_traits.hpp"

namespace moshpit {
namespace {

// On a long way, one of them passes while the answers travel.
constexpr std::uint64_t near_periods = 3;
// For the size of an answer: a result has 1 to 4 bits of a value's 32.
constexpr std::size_t results_per_value = 16;
// Far below what a link lets wait (net/conversation.cpp).
constexpr std::size_t most_awaited_pieces = 48;  // in fp32
constexpr Duration time_queued = std::chrono::milliseconds(100);

// A rate is believed after so long, because TCP and the window below begin slowly.
constexpr Duration least_trial = std::chrono::seconds(2);
constexpr int round_trips_of_a_trial = 20;
// The members slow down a little while they send, so a somewhat lower rate may still do.
constexpr double hopeless_rate = 0.75;
constexpr std::uint64_t most_states_received = 6;
// Of the members, for the last results to reach peers that share their links.
constexpr Duration longest_wait_in_crowd = std::chrono::seconds(5);
// Of the members' optimizer steps. A peer that has made fewer was frozen, or adds little.
constexpr double share_worth_merging = 0.2;
// A merge stops the averages of all members. With more of them, one machine's work adds less to it,
// and outages are more frequent.
constexpr std::size_t most_members_stopped_for_one = 10;

double sum_of(const std::vector<double>& work) {
  return std::accumulate(work.begin(), work.end(), 0.0);
}

}  // namespace

Replay::Replay(const ReplicaLayout& layout, Start start)
    : layout_(layout), start_(std::move(start)), pieces_(layout.pieces().size()) {}

ReplicaQuestion Replay::head_question(Time now) const {
  return {.step = start_.base.step,
          .period = asks_for_longer_period_ ? 2 * time_of_results(now) : 0};
}

// A replay costs the members nothing. But it downloads the fragments that their log cannot bring,
// and after a few periods it drops what this peer has done meanwhile.
bool Replay::is_better_merged(const ReplicaHead& head) const {
  const RunState& base = start_.base;
  if (!(began_ ? can_merge_ : start_.can_merge && head.can_merge)) return false;
  if (head.fingerprints.empty() || head.fingerprints != fingerprints_of(base)) return true;
  if (began_ || head.step <= base.step + near_periods * layout_.plan().fragments) return false;
  if (start_.members > most_members_stopped_for_one) return false;
  const auto since_base = [&](std::uint64_t position) {
    return static_cast<double>(position - std::min(position, base.position));
  };
  return since_base(start_.position) >= share_worth_merging * since_base(head.position);
}

void Replay::hear(const PeerId& peer, std::optional<ReplicaHead> head, Time now) {
  if (!head || head->work.size() != layout_.plan().fragments || is_better_merged(*head) ||
      std::ranges::max(head->work) < start_.work ||
      sum_of(head->work) <= sum_of(start_.base.work_by_fragment)) {
    donors_.erase(peer);
    return;
  }
  if (!began_) {
    begin(*head, now);
  } else if (donors_.empty()) {
    *began_ +=
        now - std::ranges::max_element(heard_, {}, &decltype(heard_)::value_type::second)->second;
  }
  compare_base(*head);
  donors_[peer] = {head->step - std::min(head->step, head->logged_steps), head->step};
  heard_[peer] = now;
  crowds_ += std::max(head->fetching, 1U);
  ++heads_;
  pass_over_silent_donors(now);
  const auto is_later = [this](const Piece& piece) { return piece.step > newest_.step; };
  const bool is_far_enough =
      goal_ && newest_.step >= *goal_ && std::ranges::none_of(pieces_, is_later);
  if (head->step >= newest_.step && !is_far_enough) newest_ = *std::move(head);
}

// Another donor has just answered, so it is not this peer's link that is slow.
void Replay::pass_over_silent_donors(Time now) {
  for (const auto& [donor, heard] : heard_) {
    if (now - heard < least_trial / 2 || donors_.erase(donor) == 0) continue;
    for (Piece& piece : pieces_) {
      if (piece.asked == donor) release(piece);
    }
  }
}

void Replay::release(Piece& piece) {
  awaited_from_[piece.asked] -= piece.expected;
  awaited_ -= std::exchange(piece.expected, 0);
}

void Replay::begin(const ReplicaHead& head, Time now) {
  began_ = now;
  can_merge_ = start_.can_merge && head.can_merge;
  values_ = SharedDraft(layout_.elements());
  if (start_.members > 0 && !start_.base.more.empty()) seeks_log_until_ = now + least_trial / 2;
}

// A donor that has just caught up itself lacks the older results, and may be the first to answer.
void Replay::compare_base(const ReplicaHead& head) {
  if (head.fingerprints.empty() || received_ + awaited_ > 0) return;
  const Fingerprints own = fingerprints_of(start_.base);
  if (own.size() != head.fingerprints.size()) return;
  seeks_log_until_ = Time::min();
  has_common_base_ = own == head.fingerprints;
  for (std::uint32_t fragment = 0; fragment < own.size(); ++fragment) {
    if (own[fragment] != head.fingerprints[fragment]) continue;
    const Range range = layout_.pieces_of(fragment);
    for (auto i = range.begin; i < range.end; ++i) pieces_[i] = {start_.base.step, true};
  }
}

std::uint64_t Replay::periods_behind(std::size_t piece, std::uint64_t step) const {
  const auto fragment = layout_.pieces()[piece].fragment;
  const auto own = pieces_[piece].step;
  if (!fragment || !own || *own >= step) return 0;
  return turns_of(layout_.plan(), *fragment, step) - turns_of(layout_.plan(), *fragment, *own);
}

// The stalest first. A missing piece counts as half a log behind, so none drops out of the log.
std::vector<std::uint32_t> Replay::wanted() const {
  std::vector<std::uint32_t> all;
  for (std::uint32_t i = 0; i < pieces_.size(); ++i) {
    const Piece& piece = pieces_[i];
    const bool lacks = !piece.step || piece.is_in_base || periods_behind(i, newest_.step) > 0;
    if (lacks && piece.expected == 0) all.push_back(i);
  }
  const std::uint64_t half_a_log =
      std::max(newest_.logged_steps / 2, near_periods * layout_.plan().fragments);
  const std::uint64_t of_missing = newest_.step - std::min(newest_.step, half_a_log);
  std::ranges::stable_sort(all, {}, [&](auto i) { return pieces_[i].step.value_or(of_missing); });
  return all;
}

bool Replay::is_neighbor(const PeerId& peer) const {
  return std::ranges::count(neighbors_, peer) > 0;
}

bool Replay::needs_only_results() const {
  return can_merge_ || (start_.members > 0 && has_common_base_ && bytes_of_weights_ == 0);
}

bool Replay::has_donor_in_site() const {
  return !needs_only_results() &&
         std::ranges::any_of(donors_, [this](const auto& one) { return is_neighbor(one.first); });
}

std::optional<std::uint32_t> Replay::pieces_downloaded() const {
  if (!has_donor() || needs_only_results()) return std::nullopt;
  return static_cast<std::uint32_t>(
      std::ranges::count_if(pieces_, [](const Piece& piece) { return piece.step.has_value(); }));
}

// The wait outlasts the neighbor's download, because it serves only after its first step.
void Replay::hear_of_neighbor(std::uint32_t pieces, bool wins_tie, Time now) {
  const auto own = pieces_downloaded();
  if (!own || is_near() || pieces + (wins_tie ? 1 : 0) <= *own) return;
  waits_until_ = now + (pieces < pieces_.size() ? least_trial / 4 : longest_wait({}));
}

std::optional<PeerId> Replay::donor_for(std::uint32_t piece) {
  const bool any_will_do = !pieces_[piece].step || pieces_[piece].is_in_base;
  const bool stays_in_site = has_donor_in_site();
  const auto cost_of = [&](const PeerId& donor) {
    const bool sends_values = pieces_[piece].step && *pieces_[piece].step < donors_[donor].begin;
    return std::pair(sends_values, awaited_from_[donor]);
  };
  std::optional<PeerId> best;
  for (const auto& [donor, log] : donors_) {
    if (stays_in_site && !is_neighbor(donor)) continue;
    if (!any_will_do && periods_behind(piece, log.end) == 0) continue;
    if (!best || cost_of(donor) < cost_of(*best)) best = donor;
  }
  return best;
}

// The window keeps the link busy, but its queue short.
std::vector<std::pair<PeerId, ReplicaQuestion>> Replay::questions(Duration round_trip, Time now) {
  if (!began_ || donors_.empty()) return {};
  if (now < seeks_log_until_ || waits_for_neighbor(now)) {
    began_ = now;  // its rate is measured anew
    received_ = 0;
    asks_for_longer_period_ = false;
    return {};
  }
  const std::size_t usual = layout_.pieces()[layout_.pieces_of(0).begin].range.size();
  const auto least = static_cast<double>(usual * sizeof(float));
  const double rate = static_cast<double>(received_) / seconds(now - *began_ + Duration{1});
  const double window = std::min(2 * least + rate * seconds(3 * round_trip + time_queued),
                                 most_awaited_pieces * least);
  std::vector<std::pair<PeerId, ReplicaQuestion>> all;
  if (static_cast<double>(awaited_) > 0.9 * window) return all;  // so that one sort serves several
  for (const std::uint32_t i : wanted()) {
    if (static_cast<double>(awaited_) >= window) break;
    const auto donor = donor_for(i);
    if (!donor) continue;
    Piece& piece = pieces_[i];
    const std::size_t periods = piece.step ? periods_behind(i, newest_.step) : results_per_value;
    piece.expected = 1 + layout_.pieces()[i].range.size() * sizeof(float) *
                             std::clamp<std::size_t>(periods, 1, results_per_value) /
                             results_per_value;
    piece.asked = *donor;
    awaited_ += piece.expected;
    awaited_from_[*donor] += piece.expected;
    all.emplace_back(*donor, ReplicaQuestion{ReplicaQuestion::Kind::sync, i, piece.step});
    if (goal_) all.back().second.until = newest_.step;
    all.back().second.results_only = can_merge_ && layout_.pieces()[i].fragment;
  }
  return all;
}

void Replay::answered(const PeerId& donor, const ReplicaQuestion& question, ByteView answer) {
  Piece& own = pieces_[question.index];
  if (own.asked == donor) release(own);
  received_ += answer.size();
  if (own.step != question.step) return;  // another donor was faster
  const auto update = decode_piece_update(answer);
  if (update && (own.step || !update->values.empty())) {
    const ReplicaLayout::Piece& where = layout_.pieces()[question.index];
    const std::span<float> values = values_.part(where.range.begin, where.range.size());
    if (std::exchange(own.is_in_base, false)) copy_from(start_.base, where.range, values);
    own.step = update->step;
    if (where.fragment) bytes_of_weights_ += update->values.size();
    if (layout_.apply(*update, where, values)) return;
    own.step.reset();
  }
  donors_.erase(donor);
}

bool Replay::passed_on(const PeerId& donor, const ReplicaQuestion& question, ByteView answer) {
  const auto update = decode_piece_update(answer);
  if (!update || update->values.empty()) return false;
  answered(donor, question, answer);
  return true;
}

std::optional<PieceUpdate> Replay::piece(std::uint32_t index) const {
  if (index >= pieces_.size() || values_.size() == 0) return std::nullopt;
  const Piece& own = pieces_[index];
  if (!own.step || own.is_in_base) return std::nullopt;
  const Range range = layout_.pieces()[index].range;
  return PieceUpdate{*own.step, to_bytes(std::as_bytes(values_.part(range.begin, range.size())))};
}

bool Replay::waits_for_donor(Time now) const {
  return began_ && !can_merge_ && (now > *began_ + least_trial / 4 || now < waits_until_);
}

bool Replay::is_near() const {
  for (std::size_t i = layout_.pieces_of(0).begin; i < pieces_.size(); ++i) {
    if (!pieces_[i].step || periods_behind(i, newest_.step) > near_periods) return false;
  }
  return true;
}

Duration Replay::longest_wait(Duration round_trip) const {
  const Duration alone = from_seconds(near_periods * newest_.period);
  const Duration in_crowd =
      std::min(from_seconds(seconds(alone) * usual_crowd()), longest_wait_in_crowd);
  return std::max({least_trial, round_trips_of_a_trial * round_trip, alone, in_crowd});
}

bool Replay::is_too_slow(Duration round_trip, Time now) const {
  const Duration spent = now - began_.value_or(now);
  if (spent < std::max(least_trial, round_trips_of_a_trial * round_trip)) return false;
  // In a crowd, it may be the members' links that are slow, and their rounds with them.
  const double best_rate =
      static_cast<double>(received_ + awaited_) / seconds(spent) * usual_crowd();
  return (best_rate < hopeless_rate * newest_.logged_rate && !asks_for_longer_period_) ||
         has_received_too_much();
}

bool Replay::has_received_too_much() const {
  return received_ > most_states_received * layout_.elements() * sizeof(float);
}

double Replay::time_of_results(Time now) const {
  const double bytes =
      static_cast<double>(layout_.plan().changes) * bits_per_value(Codec::int1) / 8;
  return bytes * seconds(now - began_.value_or(now)) / static_cast<double>(received_ + 1);
}

double Replay::steps_for_results(Time now) const {
  return has_received_too_much() ? HUGE_VAL : time_of_results(now) / newest_.local_step;
}

std::optional<std::uint64_t> Replay::step() const {
  for (std::size_t i = 0; i < pieces_.size(); ++i) {
    const Piece& piece = pieces_[i];
    const bool is_here = piece.step && *piece.step <= newest_.step && !piece.is_in_base;
    if (!is_here || periods_behind(i, newest_.step) > 0) return std::nullopt;
  }
  return newest_.step;
}

// With a hair less work, it loses against a member's replica if the two differ after all.
RunState Replay::take() {
  for (double& work : newest_.work) work = std::nextafter(work, 0.0);
  return {.step = newest_.step,
          .values = std::exchange(values_, {}).values(),
          .work = std::ranges::min(newest_.work),
          .position = newest_.position,
          .work_by_fragment = newest_.work};
}

DownloadProgress Replay::progress(Time now) const {
  DownloadProgress progress;
  progress.step = newest_.step;
  progress.bytes_total = layout_.elements() * sizeof(float);
  progress.bytes_received = received_;
  for (std::size_t i = 0; i < pieces_.size(); ++i) {
    if (pieces_[i].step) progress.bytes += layout_.pieces()[i].range.size() * sizeof(float);
  }
  for (const auto& [donor, log] : donors_) progress.donors.push_back(donor);
  if (began_ && progress.bytes > 0) {
    const auto left = static_cast<double>(progress.bytes_total - progress.bytes);
    progress.remaining =
        from_seconds(seconds(now - *began_) * left / static_cast<double>(progress.bytes));
  }
  progress.sentence = fmt::format("Catching up with the run: {} % of the model is here.",
                                  100 * progress.bytes / progress.bytes_total);
  return progress;
}

}  // namespace moshpit
