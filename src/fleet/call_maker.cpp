#include "fleet/call_maker.hpp"

#include <algorithm>
#include <cmath>
#include <limits>
#include <utility>

#include "average/proximity.hpp"
#include "average/rulings.hpp"
#include "base/chunk_layout.hpp"
#include "base/fragments.hpp"
#include "base/random.hpp"
#include "wire/ruling_messages.hpp"

namespace moshpit {
namespace {

// A newcomer gets chunks once it has dialed the others, and a silent member loses them.
constexpr std::uint64_t periods_for_a_seat = 2;
// Calls and seals would queue behind its results, and so many others hardly notice its share.
constexpr std::ptrdiff_t most_hosts_beside_an_owning_leader = 20;
// About the size of a call.
constexpr double bytes_of_a_call = 600;
constexpr double bytes_for_a_member = 10;

float usual_time(std::span<Enrolment* const> attendees, float LinkTimes::*time) {
  std::vector<float> times;
  for (const Enrolment* one : attendees) {
    if (one->ready.times.*time > 0) times.push_back(one->ready.times.*time);
  }
  std::ranges::sort(times);
  return times.empty() ? 0 : times[(times.size() - 1) / 2];
}

Sites sites_among(std::span<Enrolment* const> members) {
  std::vector<PeerId> ids;
  std::vector<Neighbors> neighbors;
  for (const Enrolment* one : members) {
    ids.push_back(one->contact.id);
    neighbors.push_back(one->ready.neighbors);
  }
  return sites_of(ids, neighbors);
}

// Two members without a path between them take part as two that are outbound-only.
std::vector<Contact> contacts_of(std::span<Enrolment* const> members) {
  std::vector<Contact> contacts;
  for (const Enrolment* one : members) contacts.push_back(one->contact);
  for (std::size_t i = 0; i < members.size(); ++i) {
    for (const PeerId& peer : members[i]->ready.unreached) {
      const auto other = std::ranges::find(contacts, peer, &Contact::id);
      if (other == contacts.end()) continue;
      *other = {peer, {}};
      contacts[i] = {contacts[i].id, {}};
    }
  }
  return contacts;
}

// Without a site's costs the period would shrink, and its link could never carry the backlog of a
// short outage. It needs more time than before, because only an attendee passes results on.
void leave_time_for_absent_sites(const StepCall& call, std::span<Enrolment* const> members,
                                 Costs& costs) {
  constexpr int times_as_long = 2;
  const Duration period = cadence_for(costs).period;
  for (Enrolment* one : members.first(call.attendees)) one->period = period;
  for (std::size_t i = call.attendees; i < call.sites.size(); ++i) {
    const std::size_t first_of_site = call.sites[i];
    if (first_of_site >= call.attendees && first_of_site != i && !members[i]->takes_turns)
      costs = slowed_to(costs, times_as_long * members[i]->period);
  }
}

}  // namespace

void CallMaker::adopt_seats(const Lineup& lineup) {
  std::vector<PeerId> owners;
  for (const std::uint16_t owner : lineup.call().owners)
    owners.push_back(lineup.members()[owner].id);
  seats_.adopt(fragment_at(plan_, lineup.call().step), std::move(owners));
}

Ruling CallMaker::ruling_for(std::uint64_t step, std::span<Enrolment* const> attendees) const {
  std::vector<Bytes> notes;
  for (const Enrolment* one : attendees) notes.push_back(one->ready.note);
  std::vector<Provenance> members = provenances_in(notes, notes.size());
  // Members refuse a ruling that is out of range, so one bad note would stop them all.
  const double most = std::min<double>(plan_.weight_limit, std::numeric_limits<float>::max());
  for (Provenance& one : members) {
    one.weight = std::min(one.weight, most);
    one.missed_samples = std::min(one.missed_samples, most);
    one.anchors.kept.resize(std::min(one.anchors.kept.size(), AnchorNews::most_kept));
  }
  // A member that sends only in its turn has the time between turns, and few measurements.
  for (std::size_t i = 0; i < members.size(); ++i) {
    std::optional<Tempo>& tempo = members[i].tempo;
    if (tempo && attendees[i]->takes_turns && !attendees[0]->takes_turns)
      tempo->costs.sending = tempo->costs.latency = 0;
  }
  return ruling_on(std::move(members), {averaged_at(plan_, step), plan_.outlier_factor}, 0);
}

double CallMaker::bytes_a_bit(std::uint64_t step) const {
  return static_cast<double>(length_of(plan_, Averaged::change, fragment_at(plan_, step))) / 8 *
         bulk_weight_;
}

// A member with the usual uplink sends one fragment of contributions and one of results. So an
// uplink of `speed` has room for 2 speed - 1 of results, and the leader's calls take from that.
std::vector<double> CallMaker::shares_for(const StepCall& call, std::span<Enrolment* const> members,
                                          const StepMembers& list) const {
  const std::uint64_t trial = periods_for_a_seat * plan_.fragments;
  const std::uint64_t senior =
      std::ranges::max(members, {}, &Enrolment::steps_attended)->steps_attended;
  const auto size = static_cast<double>(members.size());
  const auto hosts =
      std::ranges::count_if(members, [](auto* one) { return one->contact.is_host(); });
  const double of_calls =
      hosts > most_hosts_beside_an_owning_leader
          ? HUGE_VAL
          : (size - 2) * (bytes_of_a_call + bytes_for_a_member * size) / bytes_a_bit(call.step);
  std::vector<double> shares;
  for (std::size_t i = 0; i < members.size(); ++i) {
    const Enrolment& one = *members[i];
    const bool is_proven = one.has_seat || one.steps_attended >= trial || senior <= trial;
    const bool may_own = list[i].is_host() && !one.takes_turns && is_proven &&
                         one.latest_attended + trial >= call.step;
    const double room = 2 * std::min<double>(one.ready.speed, fastest_uplink) - 1 -
                        (one.contact.id == self_ ? of_calls : 0);
    shares.push_back(may_own ? std::max(0.0, room) : 0);
  }
  if (std::ranges::max(std::span(shares).first(call.attendees)) > 0) return shares;
  const std::size_t leader = list.find(self_).value_or(0);
  const auto host = static_cast<std::size_t>(std::ranges::find_if(list.all(), &Contact::is_host) -
                                             list.all().begin());
  shares[leader < call.attendees ? leader : host < call.attendees ? host : 0] = 1;
  return shares;
}

void CallMaker::send(StepCall call, Ruling ruling, std::span<Enrolment* const> members,
                     Letters& out) {
  const auto attendees = members.first(call.attendees);
  const StepMembers list(contacts_of(members));
  const std::vector<std::size_t> held = seats_.chunks_of(list);
  for (std::size_t i = 0; i < members.size(); ++i) members[i]->has_seat = held[i] > 0;
  call.sites = sites_among(members);
  // An owner's upload competes with its results, so most members may be no measure for it.
  std::vector<Enrolment*> owners;
  for (std::size_t i = 0; i < attendees.size(); ++i) {
    if (attendees[i]->has_seat && attendees[i]->ready.times.upload > 0)
      owners.push_back(attendees[i]);
  }
  for (const auto time : {&LinkTimes::upload, &LinkTimes::round})
    call.usual.*time =
        std::max(usual_time(attendees, time), owners.size() > 2 ? usual_time(owners, time) : 0);
  call.content = attendees[0]->ready.content;
  for (const Enrolment* one : attendees) {
    if (one->ready.content != call.content) call.content = 0;
    if ((ruling.repairs || !one->ready.is_packed) && call.usual.upload > 0)
      call.bandwidths.push_back(static_cast<std::uint64_t>(
          std::min(1e12, one->ready.speed * bytes_a_bit(call.step) / call.usual.upload)));
  }
  if (attendees[0]->ready.is_packed && members.size() > 1) {
    const std::uint32_t fragment = fragment_at(plan_, call.step);
    const ChunkLayout layout(length_of(plan_, Averaged::change, fragment));
    call.owners = seats_.assign(fragment, layout.count(), list, shares_for(call, members, list),
                                call.attendees);
  }
  if (ruling.common.tempo) {
    ruling.common.tempo->costs.has_company = members.size() > 1;
    leave_time_for_absent_sites(call, members, ruling.common.tempo->costs);
  }
  call.ruling = encode(ruling, call.step);
  const std::size_t whole = members.size() > group_size_limit ? attendees.size() : members.size();
  address(call, list, members.first(whole), out);
  if (whole < members.size()) {
    call.ruling = encode_for_listeners(ruling, call.step);
    address(call, list, members.subspan(whole), out);
  }
  previous_ = list;
  previous_call_ = call.id;
}

// Those that have had the previous call get only the changes of the member list.
void CallMaker::address(StepCall call, const StepMembers& list,
                        std::span<Enrolment* const> receivers, Letters& out) const {
  std::vector<PeerId> regulars;
  std::vector<PeerId> newcomers;
  for (Enrolment* one : receivers) {
    const bool is_regular = std::exchange(one->knows_call, call.id) == previous_call_;
    (is_regular ? regulars : newcomers).push_back(one->contact.id);
  }
  // On a slow uplink, no member is to get its call always first, or always last.
  Random(call.id).shuffle(std::span(regulars));
  if (!newcomers.empty()) {
    call.roster = StepMembers().change_to(list);
    out.push_back({std::move(newcomers), call});
  }
  call.roster = previous_.change_to(list);
  call.roster.base = previous_call_;
  out.push_back({std::move(regulars), std::move(call)});
}

}  // namespace moshpit
