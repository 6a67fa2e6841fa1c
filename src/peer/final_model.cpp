// With whom the final model is shared (moshpit/report.hpp). Pure.
#include <algorithm>
#include <fmt/format.h>
#include <set>

#include "moshpit/report.hpp"

namespace moshpit {

std::vector<PeerId> shared_with(const StepReport& report) {
  std::set<PeerId> others;
  for (const RoundReport& round : report.rounds) {
    for (std::size_t i = 0; i < round.members.size(); ++i) {
      if (i != round.self && round.view[i]) others.insert(round.members[i]);
    }
  }
  return {others.begin(), others.end()};
}

std::string describe_final_model(const StepReport& report) {
  constexpr std::size_t most_named = 4;
  if (report.rounds.empty()) return "The final model was taken from the peers that ended the run.";
  const std::vector<PeerId> others = shared_with(report);
  if (others.empty()) {
    return "The final model is shared with no other peer. Any that trained on elsewhere has a "
           "different one.";
  }
  if (std::ranges::any_of(report.rounds, [](const auto& round) { return !round.lost.empty(); })) {
    return "It is not known who shares the final model, because the last average lost a peer.";
  }
  std::vector<std::string> names;
  for (const PeerId& peer : others) {
    if (names.size() <= most_named)
      names.push_back(names.size() < most_named ? peer.brief() : "...");
  }
  return fmt::format("The final model is shared with {} other peer{} ({}){}.", others.size(),
                     others.size() == 1 ? "" : "s", fmt::join(names, ", "),
                     report.rounds.size() > 1 ? ", and with their groups" : "");
}

}  // namespace moshpit
