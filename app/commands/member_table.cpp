#include "app/commands/member_table.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace moshpit {
namespace {

std::string line_of(const MemberStatus& member, bool with_place) {
  const std::string loss = member.local_steps == 0 ? "-" : fmt::format("{:.3f}", member.loss);
  const std::string place = with_place ? fmt::format("  {:8}", member.place) : "";
  const std::string address = member.addresses.empty() ? "outbound only" : member.addresses[0];
  return fmt::format("{}  {:4}  {:11}  {:>6}{}  {:14}  {}", member.id.brief(), member.step,
                     member.local_steps, loss, place, state_of(member).value_or("-"), address);
}

}  // namespace

std::optional<std::uint64_t> lost_in(const MemberStatus& member,
                                     const std::vector<MemberStatus>& all) {
  std::optional<std::uint64_t> step;
  for (const MemberStatus& other : all) {
    for (const PastLoss& loss : other.lost) {
      if (loss.peer != member.id || loss.step < member.step) continue;
      step = std::max(step.value_or(0), loss.step);
    }
  }
  return step;
}

std::optional<std::string> state_of(const MemberStatus& member) {
  if (member.state_digest == 0) return std::nullopt;
  return fmt::format("{:08x}@{}", member.state_digest >> 32, member.state_step);
}

std::vector<std::string> member_table(const Grid& grid, const std::vector<MemberStatus>& members) {
  const bool with_place = grid.dimensions() > 1;  // on one dimension all meet all
  std::vector<std::string> lines{
      fmt::format("peer      step  local steps    loss{}  {:14}  address",
                  with_place ? "  group   " : "", "state hash")};
  for (const MemberStatus& member : members) {
    const auto lost = lost_in(member, members);
    lines.push_back(line_of(member, with_place) +
                    (lost ? fmt::format("  lost in step {}", *lost) : ""));
  }
  return lines;
}

}  // namespace moshpit
