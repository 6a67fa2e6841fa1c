#include "web/contributions.hpp"

#include <algorithm>
#include <functional>

namespace moshpit {

void Contributions::look(const std::vector<MemberStatus>& members) {
  for (auto& [peer, machine] : machines_) machine.machines = 0;
  for (const MemberStatus& member : members) {
    const PeerHealth& health = member.health;
    Contributor& machine = machines_[member.id];
    machine.name = health.member.empty() ? health.name : health.member;
    machine.machines = 1;
    auto& [step, count] = latest_[member.id];
    if (member.step < step) continue;  // an outdated record
    // A process that restarts with the same identity counts from zero.
    machine.samples += health.merged_samples - (health.merged_samples < count ? 0 : count);
    step = member.step;
    count = health.merged_samples;
  }
}

std::vector<Contributor> Contributions::totals() const {
  std::map<std::string, Contributor> by_name;
  for (const auto& [peer, machine] : machines_) {
    Contributor& total = by_name[machine.name];
    total = {machine.name, total.machines + machine.machines, total.samples + machine.samples};
  }
  std::vector<Contributor> all;
  all.reserve(by_name.size());
  for (const auto& [name, total] : by_name) all.push_back(total);
  std::ranges::stable_sort(all, std::greater(), &Contributor::samples);
  if (!all.empty() && all.front().samples == 0) all.clear();
  return all;
}

}  // namespace moshpit
