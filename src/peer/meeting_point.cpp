#include "peer/meeting_point.hpp"

#include <algorithm>
#include <functional>
#include <tuple>

namespace moshpit {

CheckInAnswer MeetingPoint::check_in(const Contact& from, const CheckIn& said, Time now) {
  std::erase_if(visitors_, [&](const auto& entry) {
    const Visitor& visitor = entry.second;
    return now - visitor.last > forgotten_after ||
           (entry.first == from.id && visitor.said.role != said.role);
  });
  if (permitted_ && (*permitted_ == from.id || !visitors_.contains(*permitted_))) {
    permitted_.reset();
  }
  const auto known = visitors_.find(from.id);
  const Time since = known == visitors_.end() ? now : known->second.since;
  if (said.role == VisitorRole::member) saw_member(said, known == visitors_.end());
  visitors_.insert_or_assign(from.id, Visitor{from, said, since, now});

  CheckInAnswer answer{.members = members_for(from, said)};
  answer.awaits_final_model = said.has_completed && awaits_final_model();
  if (said.role != VisitorRole::candidate) return answer;
  answer.supporters = static_cast<std::uint32_t>(supporters_of(said));
  if (answer.members.empty()) answer.bar = bar_to(said);
  answer.may_start = !permitted_ && bar_to(said) == StartBar::none && is_chosen(from.id, now);
  if (answer.may_start) permitted_ = from.id;
  return answer;
}

void MeetingPoint::saw_member(const CheckIn& said, bool is_new) {
  const auto members = std::ranges::count_if(
      visitors_, [](const auto& entry) { return entry.second.said.role == VisitorRole::member; });
  memory_.saw_member(said, static_cast<std::size_t>(members), is_new);
  if (members == 0 && final_model_ != FinalModel::unwanted) final_model_ = FinalModel::ahead;
  if (said.has_completed && final_model_ == FinalModel::ahead) final_model_ = FinalModel::awaited;
}

bool MeetingPoint::has_run(Time now) const {
  return std::ranges::any_of(visitors_, [now](const auto& entry) {
    const Visitor& one = entry.second;
    return one.said.role == VisitorRole::member && !one.said.has_completed &&
           now - one.last <= forgotten_after;
  });
}

std::size_t MeetingPoint::supporters_of(const CheckIn& said) const {
  return static_cast<std::size_t>(std::ranges::count_if(visitors_, [&said](const auto& entry) {
    const CheckIn& other = entry.second.said;
    return other.role == VisitorRole::candidate && other.plan_digest == said.plan_digest;
  }));
}

// Reachable members come first, and of those the ones that were seen last. A member hears only of
// those with its own plan, because it merges its run with theirs. Others hear only of members that
// were alive after they came, or they would join what is left of a run whose trainers are all dead.
std::vector<Contact> MeetingPoint::members_for(const Contact& from, const CheckIn& said) const {
  std::vector<const Visitor*> members;
  for (const auto& [id, visitor] : visitors_) {
    if (visitor.said.role != VisitorRole::member || id == from.id) continue;
    const bool counts = said.role == VisitorRole::member
                            ? said.plan_digest == visitor.said.plan_digest
                            : visitor.last >= visitors_.at(from.id).since;
    if (counts) members.push_back(&visitor);
  }
  std::ranges::sort(members, std::greater<>(), [](const Visitor* member) {
    return std::tuple(!member->contact.addresses.empty(), member->last, member->contact.id);
  });
  std::vector<Contact> named;
  for (const Visitor* member : members) {
    if (named.size() < named_members_limit) named.push_back(member->contact);
  }
  return named;
}

// The rank uses only what a candidate says of itself. So all meeting points put any two candidates
// in the same order, and cannot block each other. Supporters count so that one machine with a wrong
// option does not start a run that refuses all the others.
bool MeetingPoint::is_chosen(const PeerId& candidate, Time now) const {
  const auto rank = [](const Visitor& visitor) {
    return std::tuple(visitor.said.checkpoint_step, visitor.said.supporters,
                      !visitor.contact.addresses.empty(), visitor.contact.id);
  };
  const auto own_rank = rank(visitors_.at(candidate));
  bool has_gathered = false;
  for (const auto& [id, visitor] : visitors_) {
    if (visitor.said.role == VisitorRole::member) return false;
    if (visitor.said.role != VisitorRole::candidate) continue;
    if (rank(visitor) > own_rank && bar_to(visitor.said) == StartBar::none) return false;
    has_gathered = has_gathered || now - visitor.since >= gathering_takes;
  }
  return has_gathered;
}

}  // namespace moshpit
