#include "fleet/step_book.hpp"

#include <algorithm>
#include <utility>

#include "base/fragments.hpp"
#include "base/tensor_starts.hpp"
#include "wire/ruling_messages.hpp"

namespace moshpit {
namespace {

// Larger parts would delay the notes behind them, and an owner's first results.
constexpr double bytes_of_a_part = 32 << 10;
// Steps that this member has applied, for others to fetch from. Small ones follow faster.
constexpr double bytes_of_past_steps = 8 << 20;
constexpr double least_past_steps = 2 * most_steps_at_once;
constexpr double most_past_steps = 32;
// A member that is further behind replays the results instead.
constexpr std::ptrdiff_t times_as_many_ahead = 8;
// Beside twice a fragment in int8. Early parts are kept for as long as a call may take.
constexpr std::size_t most_early_bytes = 64U << 20U;
constexpr std::size_t overhead_of_early_chunk = 256;
constexpr Duration longest_early = std::chrono::minutes(2);
// More steps are never open at once.
constexpr std::size_t seals_told = most_steps_at_once + 1;

}  // namespace

StepBook::StepBook(Network& network, Courier& courier, const RunPlan& plan)
    : network_(network), courier_(courier), plan_(plan) {
  auto starts = tensor_starts_of_changes(plan);
  starts.resize(plan.fragments);
  for (auto& one : starts) fragments_.push_back({{std::move(one)}});
}

std::size_t StepBook::part_size() const {
  return static_cast<std::size_t>(bytes_of_a_part / network_.bulk_weight()) + 1;
}

CalledStep* StepBook::find(std::uint64_t step) {
  const auto found = steps_.find(step);
  return found == steps_.end() ? nullptr : &found->second;
}

std::optional<std::uint64_t> StepBook::first_after(std::uint64_t step) const {
  const auto next = steps_.upper_bound(step);
  return next == steps_.end() ? std::nullopt : std::optional(next->first);
}

// --- a step begins ---

void StepBook::offer(std::uint64_t step, StepVectors vectors, std::optional<Carry> carry,
                     double share) {
  Fragment& fragment = fragments_[fragment_at(plan_, step)];
  Offer& offer =
      offers_.emplace(step, Offer{{step, std::move(vectors), share, fragment.next_first}, carry})
          .first->second;
  fragment.next_first = offer.upload.next_first();
  if (!fragment.lineup || !fragment.lineup->is_regular()) return;
  Letters letters;
  offer.upload.send(*fragment.lineup, nullptr, part_size(), letters);
  for (Letter& letter : letters) {
    const std::size_t bytes = courier_.send(letter);
    offer.sent.emplace_back(std::move(letter), bytes);
  }
}

bool StepBook::hear(const PeerId& leader, StepCall call) {
  const std::uint64_t number = call.step;
  const std::uint32_t fragment = fragment_at(plan_, number);
  if (call.roster.base != 0 && call.roster.base != latest_call_) return false;
  const auto members = (call.roster.base == 0 ? StepMembers() : members_).changed_by(call.roster);
  const auto self = members ? members->find(network_.id()) : std::nullopt;
  auto ruling = decode_ruling(std::exchange(call.ruling, {}), number);
  const bool has_all_chunks =
      call.owners.size() == ChunkLayout(length_of(plan_, Averaged::change, fragment)).count();
  if (!self || !ruling || ruling->members.size() != call.attendees ||
      !(call.owners.empty() || has_all_chunks))
    return false;
  if (std::exchange(call.roster, {}).base == 0) whole_after_ = number - 1;
  members_ = *members;
  latest_call_ = call.id;
  // Its note may have waited at a frozen leader until this member had given the step up.
  if (*self < call.attendees && has_all_chunks && !offers_.contains(number))
    courier_.send({{leader}, Signal{Signal::Kind::lacks, number}});
  if (number <= released_ && leader != network_.id()) return true;
  const auto [step, is_new] = steps_.try_emplace(
      number, CalledStep{{std::move(call), members_, *self, leader}, *std::move(ruling), now()});
  fragments_[fragment].lineup.reset();
  if (is_new && has_all_chunks) begin_exchange(step->second);
  lost_.clear();
  if (members_.size() == 1) fragments_[fragment].memory.residuals.clear();
  forget_old();
  return true;
}

void StepBook::begin_exchange(CalledStep& step) {
  const std::uint64_t number = step.lineup.call().step;
  Fragment& fragment = fragments_[fragment_at(plan_, number)];
  fragment.lineup = step.lineup;
  step.traffic.resize(members_.size());
  const auto offer = offers_.extract(number);
  const bool takes_part = offer && step.lineup.attends();
  StepValues values(plan_, number, step.ruling, fragment.memory,
                    takes_part ? offer.mapped().carry : Carry());
  step.exchange.emplace(step.lineup, std::move(values),
                        takes_part ? std::optional(std::move(offer.mapped().upload)) : std::nullopt,
                        lags_, part_size(), now());
  for (const std::uint16_t partner : step.exchange->partners()) courier_.reach(members_[partner]);
  if (takes_part) {
    for (const auto& [letter, bytes] : offer.mapped().sent) step.count_sent(letter, bytes);
  }
  send_letters(step);
  for (const EarlyPart& early : early_) {
    if (early.part.step == number) take(step, early.from, early.part, early.bytes);
  }
  for (const PeerId& peer : lost_) {
    if (!network_.connected(peer)) step.exchange->excuse(peer, now());
  }
}

// --- its messages ---

CalledStep* StepBook::hear(const PeerId& from, StepPart part, std::size_t bytes) {
  heard_[from] = now();
  if (const auto began = uploads_.find({part.step, from});
      part.wants_receipt && began != uploads_.end()) {
    courier_.send({{from}, Signal{Signal::Kind::receipt, part.step, now() - began->second}});
    uploads_.erase(began);
  }
  if (CalledStep* const step = find(part.step)) {
    if (!step->exchange) return nullptr;
    take(*step, from, part, bytes);
    return step;
  }
  if (part.step <= released_ ||
      early_bytes_ > most_early_bytes + 2 * plan_.changes / plan_.fragments)
    return nullptr;
  early_bytes_ += bytes + overhead_of_early_chunk * part.chunks.size();
  early_.push_back({from, std::move(part), bytes, now()});
  return nullptr;
}

void StepBook::take(CalledStep& step, const PeerId& from, const StepPart& part, std::size_t bytes) {
  const Time before = network_.loop().this_instant();
  step.exchange->hear(from, part, now());
  step.exchange->work(now());
  step.summing += network_.loop().this_instant() - before;
  step.count_received(from, part, bytes, now());
  send_letters(step);
}

void StepBook::send_letters(CalledStep& step) {
  for (const Letter& letter : step.exchange->take_letters()) {
    const StepMembers& members = step.lineup.members();
    if (const auto asked = members.find(letter.to[0]);
        asked && std::holds_alternative<Fetch>(letter.message))
      courier_.reach(members[*asked]);
    step.count_sent(letter, courier_.send(letter));
  }
}

void StepBook::hear(const PeerId& from, const Fetch& fetch) {
  CalledStep* const step = find(fetch.step);
  if (step != nullptr && step->exchange) {
    step->exchange->hear(from, fetch);
    return send_letters(*step);
  }
  courier_.send({{from}, Signal{Signal::Kind::lacks, fetch.step}});
}

void StepBook::hear(const PeerId& from, const Signal& signal) {
  CalledStep* const step = find(signal.step);
  Exchange* const exchange = step != nullptr && step->exchange ? &*step->exchange : nullptr;
  if (signal.kind == Signal::Kind::lacks && exchange != nullptr) exchange->excuse(from, now());
  if (signal.kind == Signal::Kind::uploads) uploads_[{signal.step, from}] = now();
  if (uploads_.size() > fleet_limit) uploads_.erase(uploads_.begin());
  if (signal.kind != Signal::Kind::receipt) return;
  Upload* upload = exchange != nullptr ? exchange->upload() : nullptr;
  if (offers_.contains(signal.step)) upload = &offers_.at(signal.step).upload;
  if (upload != nullptr) upload->receipt_came(from, signal.took);
}

void StepBook::hear(const Seal& seal) {
  CalledStep* const step = find(seal.step);
  if (step != nullptr && step->exchange) step->exchange->hear(seal);
}

void StepBook::hear(const PeerId& leader, const Welcome& welcome) {
  for (const Seal& seal : welcome.seals) hear(seal);
  for (auto& [number, step] : steps_) {
    const bool may_be_open =
        step.lineup.leader() == leader && number + 2 * seals_told > welcome.called;
    if (step.exchange && !step.exchange->seal() && !may_be_open) step.exchange->fail();
  }
  whole_after_ = welcome.called;
}

void StepBook::excuse(const PeerId& peer) {
  heard_.take(peer);
  if (members_.find(peer)) lost_.insert(peer);
  for (auto& [number, step] : steps_) {
    if (step.exchange) step.exchange->excuse(peer, now());
  }
}

void StepBook::stop_awaiting(const PeerId& peer) {
  for (auto& [number, step] : steps_) {
    if (step.exchange && step.lineup.leader() == network_.id()) step.exchange->excuse(peer, now());
  }
}

// On a slow link, one part can take longer than a wait.
Time StepBook::tick() {
  const auto complete = std::find_if(steps_.rbegin(), steps_.rend(), [](const auto& one) {
    return one.second.exchange && one.second.exchange->is_complete();
  });
  Time next = Time::max();
  for (auto& [number, step] : steps_) {
    if (step.is_over()) continue;
    if (complete != steps_.rend() && complete->first > number + 2 * seals_told &&
        step.lineup.leader() != network_.id()) {
      step.exchange->overtaken(now());
      send_letters(step);
    }
    if (step.exchange->deadline() <= now()) {
      for (const std::uint16_t partner : step.exchange->partners()) {
        const PeerId& peer = step.lineup.members()[partner].id;
        const bool has_spoken = step.exchange->seal() && heard_.contains(peer);
        step.exchange->progress(
            partner, std::max(network_.still_coming(peer), has_spoken ? heard_.at(peer) : Time{}));
      }
      const Time before = network_.loop().this_instant();
      step.exchange->tick(now());
      step.summing += network_.loop().this_instant() - before;
      send_letters(step);
    }
    next = std::min(next, step.exchange->deadline());
  }
  return next;
}

// --- afterwards ---

void StepBook::release(std::uint64_t step) {
  released_ = std::max(released_, step);
  offers_.erase(offers_.begin(), offers_.upper_bound(step));
  forget_old();
}

void StepBook::forget_old() {
  const double bytes =
      static_cast<double>(plan_.changes) / plan_.fragments / 8 * network_.bulk_weight();
  const auto past = static_cast<std::ptrdiff_t>(
      std::clamp(bytes_of_past_steps / bytes, least_past_steps, most_past_steps));
  while (std::distance(steps_.begin(), steps_.upper_bound(released_)) > past ||
         std::ssize(steps_) > times_as_many_ahead * past) {
    whole_after_ = std::max(whole_after_, steps_.begin()->first);
    steps_.erase(steps_.begin());
  }
  std::erase_if(early_, [this](const EarlyPart& early) {
    return early.part.step <= released_ || steps_.contains(early.part.step) ||
           early.since + longest_early < now();
  });
  early_bytes_ = 0;
  for (const EarlyPart& early : early_)
    early_bytes_ += early.bytes + overhead_of_early_chunk * early.part.chunks.size();
}

void StepBook::withdraw() {
  steps_.clear();
  members_ = StepMembers();
  latest_call_ = 0;
  for (Fragment& fragment : fragments_) fragment = {{std::move(fragment.memory.tensor_starts)}};
}

std::vector<Seal> StepBook::seals() const {
  std::vector<Seal> seals;
  for (auto step = steps_.rbegin(); step != steps_.rend() && seals.size() < seals_told; ++step) {
    const std::optional<Exchange>& exchange = step->second.exchange;
    if (exchange && exchange->seal()) seals.push_back(*exchange->seal());
  }
  return seals;
}

Leader::Heritage StepBook::heritage() const {
  Leader::Heritage heritage;
  heritage.called = steps_.empty() ? 0 : steps_.rbegin()->first;
  for (const Fragment& fragment : fragments_) {
    if (fragment.lineup) heritage.latest.push_back(*fragment.lineup);
  }
  for (const auto& [number, step] : steps_) {
    if (!step.is_over() && !step.exchange->seal())
      heritage.unsealed.emplace_back(step.lineup, step.exchange->empty_seal());
  }
  for (const Contact& member : members_.all()) {
    if (network_.connected(member.id)) heritage.linked.push_back(member.id);
  }
  return heritage;
}

}  // namespace moshpit
