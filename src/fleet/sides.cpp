#include "fleet/sides.hpp"

#include <algorithm>
#include <map>
#include <set>

#include "base/fingerprint.hpp"

namespace moshpit {

std::vector<bool> not_worth_a_merge(const Ruling& ruling, bool has_listeners) {
  const std::vector<Provenance>& members = ruling.members;
  const std::vector<MemberVerdict>& verdicts = ruling.verdict.members;
  std::vector<bool> sent_away(members.size());
  const auto best = std::ranges::find(members, ruling.verdict.best_work, &Provenance::work);
  if (!ruling.repairs || !ruling.common.tempo || best == members.end() ||
      2 * std::ranges::count(members, best->sketch, &Provenance::sketch) <= std::ssize(members))
    return sent_away;
  std::map<std::uint64_t, std::set<std::uint64_t>> anchors;  // of each side
  for (const Provenance& one : members) {
    anchors[fingerprint_of(one)].insert(fingerprint_of(one));
    anchors[fingerprint_of(one)].insert(one.anchors.kept.begin(), one.anchors.kept.end());
  }
  const auto is_common = [&of_best = anchors[fingerprint_of(*best)]](std::uint64_t anchor) {
    return of_best.contains(anchor);
  };
  std::vector<std::size_t> behind;
  bool is_needed = false;
  for (std::size_t i = 0; i < members.size(); ++i) {
    if (members[i].sketch == best->sketch) continue;
    const std::uint64_t side = fingerprint_of(members[i]);
    // Only members with more work serve a replay.
    const bool has_donors = members[i].work < best->work && !verdicts[i].outlier;
    if (has_donors && std::ranges::none_of(anchors[side], is_common)) {
      sent_away[i] = true;
    } else if (has_donors && is_common(side)) {
      behind.push_back(i);
    } else {
      is_needed = true;
    }
  }
  for (const std::size_t i : behind) sent_away[i] = has_listeners && !is_needed;
  return sent_away;
}

}  // namespace moshpit
