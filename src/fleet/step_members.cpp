#include "fleet/step_members.hpp"

#include <algorithm>
#include <numeric>
#include <utility>

namespace moshpit {
namespace {

auto id_in(const std::vector<Contact>& members) {
  return [&members](std::uint16_t member) -> const PeerId& { return members[member].id; };
}

std::vector<std::uint16_t> sorted_by_id(const std::vector<Contact>& members) {
  std::vector<std::uint16_t> order(members.size());
  std::iota(order.begin(), order.end(), std::uint16_t{0});
  std::ranges::sort(order, {}, id_in(members));
  return order;
}

}  // namespace

StepMembers::StepMembers(std::vector<Contact> members)
    : members_(std::move(members)), by_id_(sorted_by_id(*members_)) {}

std::optional<std::uint16_t> StepMembers::find(const PeerId& peer) const {
  const auto found = std::ranges::lower_bound(*by_id_, peer, {}, id_in(all()));
  if (found == by_id_->end() || all()[*found].id != peer) return std::nullopt;
  return *found;
}

RosterChange StepMembers::change_to(const StepMembers& next) const {
  RosterChange change;
  for (const Contact& member : next.all()) {
    const auto known = find(member.id);
    const bool is_known = known && all()[*known] == member;
    const auto index = static_cast<std::uint32_t>(is_known ? *known : size() + change.added.size());
    if (!is_known) change.added.push_back(member);
    auto& runs = change.runs;
    if (runs.empty() || runs.back().first + runs.back().count != index) runs.push_back({index, 0});
    ++runs.back().count;
  }
  return change;
}

std::optional<StepMembers> StepMembers::changed_by(const RosterChange& change) const {
  if (change.runs.size() == 1 && change.runs[0].first == 0 && change.runs[0].count == size())
    return *this;
  std::vector<Contact> members;
  for (const RosterChange::Run& run : change.runs) {
    const std::size_t end = std::size_t{run.first} + run.count;
    if (end > size() + change.added.size()) return std::nullopt;
    for (std::size_t i = run.first; i < end; ++i)
      members.push_back(i < size() ? all()[i] : change.added[i - size()]);
  }
  StepMembers next(std::move(members));
  if (std::ranges::adjacent_find(*next.by_id_, {}, id_in(next.all())) != next.by_id_->end())
    return std::nullopt;
  return next;
}

}  // namespace moshpit
