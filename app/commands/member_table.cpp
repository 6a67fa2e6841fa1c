#include "app/commands/member_table.hpp"

#include <fmt/format.h>

#include "web/diagnosis.hpp"

namespace moshpit {
namespace {

std::string line_of(const MemberStatus& member, bool with_place) {
  const std::string loss = member.local_steps == 0 ? "-" : fmt::format("{:.3f}", member.loss);
  const std::string place = with_place ? fmt::format("  {:8}", member.place) : "";
  const std::string address = member.addresses.empty() ? "outbound only" : member.addresses[0];
  return fmt::format("{}  {:14}  {:11}  {:>6}{}  {:14}  {}", member.id.brief(), member.step,
                     member.local_steps, loss, place, state_of(member).value_or("-"), address);
}

}  // namespace

std::optional<std::string> state_of(const MemberStatus& member) {
  if (member.state_digest == 0) return std::nullopt;
  return fmt::format("{:08x}@{}", member.state_digest >> 32, member.state_step);
}

std::vector<std::string> member_table(const Grid& grid, const std::vector<MemberStatus>& members) {
  const bool with_place = grid.dimensions() > 1;  // on one dimension all meet all
  std::vector<std::string> lines{
      fmt::format("peer      averaging step  local steps    loss{}  {:14}  address",
                  with_place ? "  group   " : "", "state hash")};
  for (const MemberStatus& member : members) {
    const auto lost = lost_in(member, members);
    lines.push_back(line_of(member, with_place) +
                    (lost ? fmt::format("  lost in averaging step {}", *lost) : ""));
  }
  return lines;
}

}  // namespace moshpit
