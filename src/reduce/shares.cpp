#include "reduce/shares.hpp"

#include <algorithm>
#include <functional>
#include <utility>

#include "base/assert.hpp"
#include "moshpit/bandwidth_limit.hpp"
#include "wire/relayed_members.hpp"

namespace moshpit {
namespace {

// A line that carried so much of what the best one did is as good: rounds measure a line to within
// a third, and shares that follow every measurement would swing. It costs a third of the optimum at
// most.
constexpr double as_good = 0.7;
// Bytes a second. What others claim comes off the wire; no line is slower or faster than this, and
// deadlines that follow from it stay within reason.
constexpr double slowest_believed = BandwidthLimit::least;
constexpr double fastest_believed = 1e12;
// Times the median of the group: whoever claims more and has it is held back little, and whoever
// claims it and has not holds the round up, but does not get all of the vector. A lone direct line
// among relayed members can, as it does before it has claimed anything.
constexpr double most_of_median = 8;

// 0 if it is not known.
double believed(std::uint64_t bandwidth) {
  const auto claimed = static_cast<double>(bandwidth);
  return bandwidth == 0 ? 0 : std::clamp(claimed, slowest_believed, fastest_believed);
}

std::vector<double> believed_lines(const Group& group) {
  std::vector<double> lines;
  for (const std::uint64_t bandwidth : group.bandwidths) lines.push_back(believed(bandwidth));
  lines.resize(group.size());
  return lines;
}

// Of those that are known, the lower one of two in the middle; 1 if none is.
double median_of(std::vector<double> lines) {
  std::erase(lines, 0.0);
  if (lines.empty()) return 1;
  const auto middle = lines.begin() + static_cast<std::ptrdiff_t>((lines.size() - 1) / 2);
  std::ranges::nth_element(lines, middle);
  return *middle;
}

// Relayed members measure their helpers, which say nothing about what a direct line can carry.
double median_of_direct(const Group& group, std::vector<double> lines) {
  for (std::size_t member = 0; member < group.size(); ++member) {
    if (is_relayed_beside_open_port(group, member)) lines[member] = 0;
  }
  return median_of(std::move(lines));
}

// Beside an open port, a relayed member owns nothing until that port is measured. Then it gets a
// slice, with which it measures its own paths. A stranded one may be out of some members' reach.
bool may_own(const Group& group, std::size_t member) {
  if (group.members[member].stranded) return !has_open_port(group);
  if (!is_relayed_beside_open_port(group, member)) return group.members[member].is_host();
  for (std::size_t other = 0; other < group.bandwidths.size(); ++other) {
    if (!group.members[other].addresses.empty() && group.bandwidths[other] > 0) return true;
  }
  return false;
}

// Of those that may own something. Whose line is not known yet may have one that holds everybody
// up.
bool most_are_known(const Group& group, const std::vector<double>& lines) {
  std::ptrdiff_t more_known = 0;
  for (std::size_t member = 0; member < group.size(); ++member) {
    if (may_own(group, member)) more_known += lines[member] > 0 ? 1 : -1;
  }
  return more_known > 0;
}

// Solves sum max(0, xi b_i - 1) = n - 2 over the best of the lines; O(n) of sorted ones.
double balance(std::vector<double> lines, std::size_t members) {
  std::sort(lines.begin(), lines.end(), std::greater<>());
  double sum = 0;
  double xi = 0;
  std::size_t used = 0;
  for (const double line : lines) {
    if (used > 0 && xi * line <= 1) break;
    sum += line;
    ++used;
    xi = (static_cast<double>(members - 2) + static_cast<double>(used)) / sum;
  }
  return xi;
}

std::vector<double> equal_shares(const std::vector<double>& bandwidths) {
  const auto owners = std::ranges::count_if(bandwidths, [](double line) { return line > 0; });
  std::vector<double> shares;
  for (const double line : bandwidths) {
    shares.push_back(line > 0 ? 1 / static_cast<double>(owners) : 0);
  }
  return shares;
}

}  // namespace

std::vector<double> balanced_shares(const std::vector<double>& bandwidths) {
  const std::size_t members = bandwidths.size();
  const double best = std::ranges::max(bandwidths);
  MOSHPIT_ASSERT(best > 0);
  if (members <= 2) return equal_shares(bandwidths);
  const double xi = balance(bandwidths, members);
  std::vector<double> shares;
  for (const double line : bandwidths) {
    shares.push_back(std::max(0.0, xi * line - 1) / static_cast<double>(members - 2));
  }
  return shares;
}

std::vector<double> shares_of(const Group& group) {
  std::vector<double> lines = believed_lines(group);
  const double median = median_of(lines);
  const double direct = std::max(median, median_of_direct(group, lines));
  const double unknown = most_are_known(group, lines) ? 0 : median;
  for (std::size_t member = 0; member < group.size(); ++member) {
    double& line = lines[member];
    const bool is_relayed = is_relayed_beside_open_port(group, member);
    if (line == 0) line = is_relayed ? median : unknown;
    line = std::min(line, most_of_median * (is_relayed ? median : direct));
  }
  const double best = std::ranges::max(lines);
  bool somebody_owns = false;
  for (std::size_t member = 0; member < group.size(); ++member) {
    double& line = lines[member];
    if (line >= as_good * best) line = best;
    if (!may_own(group, member)) line = 0;
    somebody_owns = somebody_owns || line > 0;
  }
  if (!somebody_owns) lines.front() = best;
  return balanced_shares(lines);
}

double time_of_shares(const std::vector<double>& shares, const std::vector<double>& lines) {
  MOSHPIT_ASSERT(shares.size() == lines.size());
  if (lines.size() < 2) return 0;
  const double others = static_cast<double>(lines.size()) - 2;
  double longest = 0;
  for (std::size_t member = 0; member < lines.size(); ++member) {
    if (lines[member] == 0) continue;
    longest = std::max(longest, (1 + others * shares[member]) / lines[member]);
  }
  return longest;
}

double seconds_a_byte(const Group& group, const std::vector<double>& shares) {
  return time_of_shares(shares, believed_lines(group));
}

}  // namespace moshpit
