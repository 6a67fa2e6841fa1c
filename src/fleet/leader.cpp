#include "fleet/leader.hpp"

#include <algorithm>
#include <utility>

#include "base/fragments.hpp"
#include "fleet/sides.hpp"
#include "fleet/turn_order.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// With more members, more of them die and each one matters less.
constexpr Duration slack_of_all = 2s;
constexpr Duration least_slack = 20ms;
constexpr Duration most_slack = 700ms;  // two lost packets, or a machine that is busy
// For a run's first step, and for the sides of a partition: whoever misses it needs a merge.
constexpr Duration slack_of_a_meeting = 1s;
// For the other side's members to hear of this leader, to dial it and to join.
constexpr int round_trips_of_a_meeting = 8;
// The work that misses a run's last steps is lost. A member may need minutes to get a state.
constexpr Duration slack_of_last_steps = 5s;
constexpr Duration time_for_a_state = 60s;
// A member may notice a silent leader so much later than the others, and hold its last seal.
constexpr Duration slack_of_gathering = 3s;
// A peer that has stopped averaging gets no more results after both.
constexpr Duration longest_listening = 60s;
constexpr std::uint64_t periods_of_listening = 8;
constexpr std::size_t seals_kept = 16;
// A member that keeps coming back for both has found no way to catch up, and gets its merge.
constexpr Duration longest_refusal = 20s;
constexpr std::uint64_t periods_of_refusal = 4;

// A newcomer that steps with a downloaded state is behind already, so a merge costs it nothing.
bool may_be_level(const Enrolment* listener) {
  return listener->ready.step == 0 || listener->steps_attended > 0 || listener->was_level;
}

}  // namespace

Leader::Leader(const RunPlan& plan, const PeerId& self, double bulk_weight, Random random,
               Heritage heritage, Time now)
    : plan_(plan),
      self_(self),
      random_(random),
      calls_(plan, self, bulk_weight),
      heritage_(std::move(heritage)),
      inherited_(heritage_.linked) {
  for (const Lineup& lineup : heritage_.latest) calls_.adopt_seats(lineup);
  called_ = heritage_.called;
  heritage_.linked.push_back(self);
  gathering_.emplace(lags_, now, slack_of_gathering, 0s);
  for (std::uint32_t i = 0; i < heritage_.linked.size(); ++i)
    gathering_->expect(i, heritage_.linked[i] != self);
}

// --- members ---

Enrolment* Leader::enrol(const Contact& peer, Duration round_trip, Time now) {
  if (!has(peer.id) && members_.size() == fleet_limit) return nullptr;
  Enrolment& member = members_[peer.id];
  if (member.number == 0) {
    member.number = ++enrolled_;
    member.was_level = std::erase(inherited_, peer.id) > 0;
  }
  member.contact = peer;
  member.round_trip = round_trip;
  member.heard = now;
  member.calls_unheard = 0;
  return &member;
}

std::uint32_t Leader::place_in_heritage(const PeerId& peer) const {
  return static_cast<std::uint32_t>(std::ranges::find(heritage_.linked, peer) -
                                    heritage_.linked.begin());
}

void Leader::hear(const Contact& from, Join join, Duration round_trip, Time now) {
  Enrolment* const member = enrol(from, round_trip, now);
  if (member == nullptr) return;
  member->listens = member->listens || join.listens;
  member->was_level = member->was_level || (join.listens && !join.is_stepping);
  member->is_awaited = join.is_stepping || !has_called();
  member->ready.neighbors = std::move(join.neighbors);
  member->knows_call = 0;
  if (open_ && member->is_awaited && !member->sits_out && member->ready.step < open_->step)
    open_->notes.expect(member->number, member->has_seat);
  if (gathering_) {
    for (Seal& seal : join.seals) keep(std::move(seal));
    return gathering_->came(place_in_heritage(from.id), now);
  }
  letters_.push_back({{from.id}, welcome()});
  if (open_) letters_.push_back({{from.id}, Signal{Signal::Kind::due, open_->step}});
}

void Leader::hear(const Contact& from, Ready ready, Duration round_trip, Time now) {
  // A member that was dropped without its knowledge lacks the seals since then.
  if (!has(from.id) && !gathering_ && members_.size() < fleet_limit)
    letters_.push_back({{from.id}, welcome()});
  Enrolment* const member = enrol(from, round_trip, now);
  if (member == nullptr || ready.step < member->ready.step) return;
  const std::uint64_t step = ready.step;
  if (step > member->ready.step && member->ready.step >= (open_ ? open_->step : called_ + 1)) {
    if (member->later.size() < most_steps_at_once) member->later.emplace(step, std::move(ready));
    return;
  }
  member->listens = true;
  member->is_awaited = !ready.is_catching_up || (open_ && open_->needs_all);
  member->ready = std::move(ready);
  if (previous_ && step == previous_->step) previous_->notes.came(member->number, now);
  if (open_ && member->is_awaited && !member->sits_out)
    open_->notes.expect(member->number, member->has_seat);
  if (open_ && step >= open_->step) open_->notes.came(member->number, now);
  if (step <= called_ || (open_ && step < open_->step))
    letters_.push_back({{from.id}, Signal{Signal::Kind::passed, step}});
}

void Leader::remove(const PeerId& peer, bool is_lost, Time now) {
  if (gathering_) gathering_->excuse(place_in_heritage(peer), now);
  const auto member = members_.extract(peer);
  if (member && open_) open_->notes.excuse(member.mapped().number, now);
  if (member && is_lost && member.mapped().steps_attended > 0) lost_.push_back(peer);
}

void Leader::succeed(const PeerId& former, bool is_lost, Time now) {
  remove(former, false, now);
  if (is_lost) lost_.push_back(former);
}

std::vector<PeerId> Leader::members() const {
  std::vector<PeerId> all;
  all.reserve(members_.size());
  for (const auto& [id, member] : members_) all.push_back(id);
  return all;
}

std::optional<Contact> Leader::better_leader() const {
  const auto is_fit = [this](const Enrolment& one) {
    return 2 * one.ready.speed > 1 && one.calls_unheard <= periods_of_listening * plan_.fragments;
  };
  if (!has(self_) || is_fit(members_.at(self_))) return std::nullopt;
  for (const auto& [id, one] : members_) {
    const bool is_as_open =
        !one.contact.addresses.empty() || members_.at(self_).contact.addresses.empty();
    if (one.ready.speed >= 1 && one.latest_attended == called_ && one.contact.is_host() &&
        is_as_open)
      return one.contact;
  }
  return std::nullopt;
}

// --- seals ---

Welcome Leader::welcome() const { return {called_, {seals_.begin(), seals_.end()}}; }

void Leader::keep(Seal seal) {
  if (std::ranges::count(seals_, seal.call, &Seal::call) > 0) return;
  const auto place = std::ranges::upper_bound(seals_, seal.step, {}, &Seal::step);
  seals_.insert(place, std::move(seal));
  if (seals_.size() > seals_kept) seals_.pop_front();
}

MemberSet Leader::gone_from(const Lineup& lineup) const {
  MemberSet gone;
  for (std::size_t i = 0; i < lineup.call().attendees; ++i) gone[i] = !has(lineup.members()[i].id);
  return gone;
}

void Leader::seal(const Lineup& lineup, Seal seal) {
  seal.gone = gone_from(lineup);
  seal.lost = std::exchange(lost_, {});
  std::vector<PeerId> to = members();
  std::erase_if(to, [&](const PeerId& peer) { return !lineup.members().find(peer); });
  letters_.push_back({std::move(to), seal});
  keep(std::move(seal));
}

// Members that have joined take no seal of the former leader any more. So one that none of them has
// brought will be applied by none of them.
void Leader::end_gathering() {
  for (auto& [lineup, seal] : heritage_.unsealed) {
    seal.gone = gone_from(lineup);
    keep(std::move(seal));
  }
  for (const Seal& seal : seals_) {
    if (has_called() && seal.step <= heritage_.called + seals_kept)
      called_ = std::max(called_, seal.step);
  }
  heritage_ = {};
  gathering_.reset();
  letters_.push_back({members(), welcome()});
}

// --- calls ---

Duration Leader::round_trip() const {
  Duration longest{0};
  for (const auto& [id, member] : members_) longest = std::max(longest, member.round_trip);
  return longest;
}

Duration Leader::slack() const {
  return std::clamp(slack_of_all / std::ssize(members_), least_slack, most_slack) + round_trip();
}

void Leader::tick(const Outlook& outlook) {
  all_sealed_at_ =
      outlook.has_unsealed_step ? Time::max() : std::min(all_sealed_at_, outlook.now + least_slack);
  if (gathering_ && gathering_->is_over(outlook.now)) end_gathering();
  while (!gathering_) {
    if (!open_) open_next(outlook);
    if (!open_ || !outlook.may_call || outlook.now < deadline()) return;
    close(outlook.now);
  }
}

Time Leader::deadline() const {
  if (gathering_) return gathering_->deadline();
  if (!open_) return Time::max();
  // An owner's note may queue behind its results of an earlier step.
  const bool lacks_owner = std::ranges::any_of(members_, [this](const auto& one) {
    return one.second.has_seat && one.second.is_awaited && one.second.ready.step < open_->step;
  });
  return std::max({open_->notes.deadline(), open_->merges_at.value_or(Time::min()),
                   lacks_owner ? all_sealed_at_ : Time::min(),
                   lacks_host() ? open_->since + Stragglers::usual_timeout : Time::min()});
}

// Outbound-only members cannot reach each other.
bool Leader::lacks_host() const {
  bool is_one_awaited = false;
  for (const auto& [id, member] : members_) {
    if (!member.contact.is_host()) continue;
    if (member.ready.step >= open_->step) return false;
    is_one_awaited = is_one_awaited || member.is_awaited;
  }
  return is_one_awaited;
}

void Leader::open_next(const Outlook& outlook) {
  std::uint64_t step = outlook.newest_step + 1;
  for (const auto& [id, member] : members_) {
    if (member.ready.step > called_) step = std::min(step, member.ready.step);
  }
  if (step > outlook.newest_step) return;
  const auto is_plain = [step](const auto& one) {
    return one.second.ready.step == step && !one.second.ready.is_packed;
  };
  const bool needs_all = is_last(step) || std::ranges::any_of(members_, is_plain);
  if (needs_all && !is_last(called_)) {
    for (auto& [id, member] : members_) member.is_awaited = member.is_awaited || member.listens;
  }
  const Duration extra = is_last(called_)                        ? time_for_a_state
                         : needs_all                             ? slack_of_last_steps
                         : has_called() && step > repairs_until_ ? 0s
                                                                 : slack_of_a_meeting;
  open_ = {step,
           outlook.now,
           needs_all,
           {lags_, outlook.now, slack() + extra,
            step <= repairs_until_ ? time_for_a_state : Stragglers::usual_timeout}};
  if (listeners(outlook.now).size() > group_size_limit) open_->notes.hurry_in(step);
  // Owners have the busiest links, and a step without most of them would overload the others.
  const auto is_owner = [&](const auto& one) {
    return one.second.has_seat && one.second.is_awaited;
  };
  const bool has_owners = std::ranges::count_if(members_, is_owner) > 2;
  Letter due{{}, Signal{Signal::Kind::due, step}};
  for (const auto& [id, member] : members_) {
    if (member.is_awaited && !member.sits_out)
      open_->notes.expect(member.number, member.has_seat || !has_owners);
    if (member.ready.step < step) due.to.push_back(id);
  }
  for (const auto& [id, member] : members_) {
    if (member.ready.step >= step) open_->notes.came(member.number, outlook.now);
  }
  letters_.push_back(std::move(due));
}

void Leader::await_other_side(Time now) {
  open_->notes = Stragglers(lags_, now, slack_of_a_meeting, 0s);
  open_->merges_at = now + least_slack + round_trips_of_a_meeting * round_trip();
  for (const auto& [id, member] : members_) {
    if (member.listens && member.ready.step < open_->step) open_->notes.expect(member.number);
  }
}

// In their turn, which it marks. The leader needs the results for its seal, even if it does not
// train.
std::vector<Enrolment*> Leader::listeners(Time now) {
  std::vector<Enrolment*> all;
  for (auto& [id, member] : members_) {
    if (member.calls_unheard > periods_of_listening * plan_.fragments &&
        now > member.heard + longest_listening)
      member.listens = false;
    if (member.listens || id == self_ || member.ready.step == open_->step) all.push_back(&member);
  }
  std::ranges::sort(all, {}, &Enrolment::number);
  order_by_turn(all, fragment_at(plan_, open_->step));
  for (Enrolment* one : all) one->sits_out = one->sits_out && !open_->needs_all;
  return all;
}

// Otherwise in the order of joining, which keeps the changes of the member list short. A listener's
// report names it after the attendees, so one place of a group stays free.
std::size_t Leader::put_attendees_first(std::vector<Enrolment*>& members) const {
  const auto is_ready = [this](const Enrolment* one) { return one->ready.step == open_->step; };
  const bool is_packed = std::ranges::any_of(
      members, [&](auto* one) { return is_ready(one) && one->ready.is_packed; });
  const auto others = std::stable_partition(members.begin(), members.end(), [&](auto* one) {
    return is_ready(one) && one->ready.is_packed == is_packed;
  });
  const auto ready = static_cast<std::size_t>(others - members.begin());
  if (members.size() <= group_size_limit) return ready;
  const std::size_t attendees = std::min(ready, group_size_limit - 1);
  const auto seniority = [](const Enrolment* one) {
    return std::pair(one->takes_turns, one->number);
  };
  std::ranges::sort(std::span(members).first(attendees), {}, seniority);
  std::ranges::sort(std::span(members).subspan(attendees), {}, seniority);
  return attendees;
}

// They become listeners, whose step fails. Returns the number of attendees that are left.
std::size_t Leader::send_away(const Ruling& ruling, std::span<Enrolment*> members, Time now) {
  const auto attendees = members.first(ruling.members.size());
  for (const Enrolment* one : attendees) sent_away_.erase(one->contact.id);
  std::erase_if(sent_away_, [now](const auto& one) { return now > one.second + longest_refusal; });
  const bool has_listeners = std::ranges::any_of(members.subspan(attendees.size()), may_be_level);
  const std::vector<bool> goes = not_worth_a_merge(ruling, has_listeners || !sent_away_.empty());
  bool keeps_a_host = false;
  for (std::size_t i = 0; i < goes.size(); ++i)
    keeps_a_host = keeps_a_host || (!goes[i] && attendees[i]->contact.is_host());
  if (plan_.fragments == 1 || !keeps_a_host) return attendees.size();  // there is no replay
  const std::uint64_t steps_of_refusal = periods_of_refusal * plan_.fragments;
  std::vector<const Enrolment*> refused;
  for (std::size_t i = 0; i < goes.size(); ++i) {
    Enrolment& one = *attendees[i];
    // A merge that has begun goes on with the other fragments, of which some may be equal.
    const bool is_merging = one.latest_attended == called_ && called_ < one.merges_until;
    if (!goes[i] || is_merging) continue;
    if (one.steps_attended >= one.attended_at_refusal + plan_.fragments) one.refusals = 0;
    if (one.refusals++ == 0) one.first_refusal = now;
    if (one.refusals > steps_of_refusal && now > one.first_refusal + longest_refusal) continue;
    one.attended_at_refusal = one.steps_attended;
    one.is_awaited = false;
    letters_.push_back({{one.contact.id}, Signal{Signal::Kind::refuses, open_->step}});
    refused.push_back(&one);
    sent_away_[one.contact.id] = now;
  }
  // NOLINTNEXTLINE(bugprone-nondeterministic-pointer-iteration-order): it keeps their order
  std::stable_partition(attendees.begin(), attendees.end(), [&](const Enrolment* one) {
    return std::ranges::count(refused, one) == 0;
  });
  return attendees.size() - refused.size();
}

// A step that most members have skipped would give the others an anchor of their own.
void Leader::close(Time now) {
  const std::uint64_t step = open_->step;
  std::vector<Enrolment*> members = listeners(now);
  auto attendees = std::span(members).first(put_attendees_first(members));
  const auto ahead =
      std::ranges::count_if(members, [step](auto* one) { return one->ready.step > step; });
  if (ahead >= std::ssize(attendees)) {
    letters_.push_back({this->members(), Signal{Signal::Kind::passed, step}});
  } else {
    Ruling ruling = calls_.ruling_for(step, attendees);

    if (ruling.repairs && !open_->merges_at && step > repairs_until_) return await_other_side(now);
    attendees = attendees.first(send_away(ruling, members, now));
    if (attendees.size() < ruling.members.size()) ruling = calls_.ruling_for(step, attendees);
    if (ruling.repairs) {
      repairs_until_ = step + most_steps_at_once;
      for (Enrolment* one : attendees) one->merges_until = step + plan_.fragments - 1;
    }
    note_attendance(attendees);
    StepCall call{.step = step,
                  .id = random_.next() | 1U,
                  .attendees = static_cast<std::uint32_t>(attendees.size()),
                  .slack = is_last(step) ? time_for_a_state : slack()};
    calls_.send(std::move(call), std::move(ruling), members, letters_);
  }
  called_ = step;
  previous_ = std::exchange(open_, std::nullopt);
  for (auto& [id, member] : members_) {
    if (member.ready.step > step || member.later.empty()) continue;
    member.ready = std::move(member.later.extract(member.later.begin()).mapped());
  }
}

// Whoever has missed a deadline is not awaited until it speaks again.
void Leader::note_attendance(std::span<Enrolment* const> attendees) {
  for (Enrolment* one : attendees) {
    ++one->steps_attended;
    one->latest_attended = one->latest_turns[fragment_at(plan_, open_->step)] = open_->step;
  }
  for (auto& [id, member] : members_) {
    ++member.calls_unheard;
    if (member.ready.step < open_->step) member.is_awaited = false;
  }
}

}  // namespace moshpit
