#include "web/odd_members.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <iterator>
#include <map>
#include <sstream>
#include <string>
#include <tuple>

#include "base/provenance.hpp"

namespace moshpit {
namespace {

// Data of another kind can have twice the loss, but seldom more.
constexpr double odd_loss_ratio = 2;
// Until then, single batches are no measure.
constexpr std::uint64_t steps_to_judge_loss = 20;
constexpr std::size_t most_odd_members_named = 8;

std::vector<std::string> words_of_settings(std::string text) {
  std::ranges::replace(text, ';', ' ');
  std::istringstream words(text);
  return {std::istream_iterator<std::string>(words), {}};
}

std::string words_only_in(const std::string& settings, const std::string& other) {
  std::vector<std::string> words = words_of_settings(settings);
  for (const std::string& word : words_of_settings(other)) std::erase(words, word);
  return words.empty() ? "no such setting" : fmt::format("{}", fmt::join(words, " "));
}

// Those of most members. Of two camps, the one that has trained for longer is taken to be right.
std::string usual_settings(const std::vector<MemberStatus>& members) {
  std::map<std::string, std::tuple<std::size_t, double>> camps;
  for (const MemberStatus& member : members) {
    if (member.health.optimizer_settings.empty()) continue;
    auto& [count, longest] = camps[member.health.optimizer_settings];
    ++count;
    longest = std::max(longest, member.health.time_use.total());
  }
  const auto largest =
      std::ranges::max_element(camps, {}, [](const auto& one) { return one.second; });
  return largest == camps.end() ? "" : largest->first;
}

// The upper median of the positive values of the others; 0 if there are fewer than `least`.
template <class Value>
double usual_among_others(const std::vector<MemberStatus>& members, const MemberStatus& member,
                          std::size_t least, Value value_of) {
  std::vector<double> values;
  for (const MemberStatus& other : members) {
    if (other.id != member.id && value_of(other) > 0) values.push_back(value_of(other));
  }
  if (values.size() < least) return 0;
  const auto middle = values.begin() + std::ssize(values) / 2;
  std::ranges::nth_element(values, middle);
  return *middle;
}

}  // namespace

std::vector<RunFinding> findings_on_setups(const std::vector<MemberStatus>& members) {
  std::vector<RunFinding> findings;
  const std::string usual = usual_settings(members);
  const auto batch_of = [](const MemberStatus& one) { return one.health.batch_size; };
  for (const MemberStatus& member : members) {
    if (findings.size() >= most_odd_members_named) break;
    const std::string label = named(member).label();
    const std::string& own = member.health.optimizer_settings;
    if (!own.empty() && own != usual) {
      findings.push_back(
          {"settings", fmt::format("The optimizer of {} has {}, where the run has {}. Use the same "
                                   "settings on all machines.",
                                   label, words_only_in(own, usual), words_only_in(usual, own))});
    }
    const double batch = usual_among_others(members, member, 1, batch_of);
    if (batch > 0 && batch_of(member) > miscounted_batch_ratio * batch) {
      findings.push_back(
          {"batch", fmt::format("The batch size of {} is more than {:.0f} times the others'. If it "
                                "counts tokens, let it count samples as they do. In auto mode with "
                                "three or more machines, its batches count like theirs.",
                                label, miscounted_batch_ratio)});
    }
  }
  return findings;
}

// The latest loss must agree with the usual one, which lags while the loss falls quickly.
std::vector<RunFinding> findings_on_losses(const std::vector<MemberStatus>& members) {
  std::vector<RunFinding> findings;
  const auto loss_of = [](const MemberStatus& one) {
    return one.local_steps >= steps_to_judge_loss ? one.health.usual_loss : 0;
  };
  for (const MemberStatus& member : members) {
    if (findings.size() >= most_odd_members_named) break;
    const double usual = usual_among_others(members, member, 2, loss_of);
    const double own = std::min(loss_of(member), member.loss);
    if (usual <= 0 || !(own > odd_loss_ratio * usual)) continue;
    findings.push_back(
        {"loss",
         fmt::format("The loss of {} is about {:.3g}, and that of the others {:.3g}. Unless "
                     "its data are harder, check its labels and its preprocessing.",
                     named(member).label(), loss_of(member), usual)});
  }
  return findings;
}

}  // namespace moshpit
