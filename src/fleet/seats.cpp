#include "fleet/seats.hpp"

#include <numeric>
#include <tuple>
#include <utility>

namespace moshpit {
namespace {

// Shares drift with every join and death. An owner keeps so much of its due beyond it.
constexpr double tolerated_surplus = 0.1;

// The members' chunks in one fragment, beside what their shares would give them.
class SeatBalance {
 public:
  SeatBalance(std::span<const double> shares, std::size_t chunks, std::vector<std::size_t> in_all)
      : due_(shares.begin(), shares.end()), held_(shares.size()), in_all_(std::move(in_all)) {
    const double total = std::accumulate(shares.begin(), shares.end(), 0.0);
    for (double& due : due_) due *= static_cast<double>(chunks) / total;
  }

  void count(std::size_t member, double chunks) { held_[member] += chunks; }
  bool has_too_many(std::size_t member, std::size_t beside) const {
    return surplus(member) - surplus(beside) > 1 + tolerated_surplus * due_[member];
  }
  // Among equals, the one with the fewest chunks of other fragments.
  std::uint16_t neediest(std::size_t attendees) const {
    const auto need = [this](std::size_t i) {
      return std::tuple(due_[i] == 0, surplus(i), in_all_[i]);
    };
    std::size_t best = 0;
    for (std::size_t i = 1; i < attendees; ++i) {
      if (need(i) < need(best)) best = i;
    }
    return static_cast<std::uint16_t>(best);
  }

 private:
  double surplus(std::size_t member) const { return held_[member] - due_[member]; }

  std::vector<double> due_;
  std::vector<double> held_;
  std::vector<std::size_t> in_all_;
};

}  // namespace

std::vector<std::size_t> Seats::chunks_of(const StepMembers& members) const {
  std::vector<std::size_t> counts(members.size());
  for (const auto& [fragment, table] : tables_) {
    for (const PeerId& owner : table) {
      if (const auto member = members.find(owner)) ++counts[*member];
    }
  }
  return counts;
}

std::vector<std::uint16_t> Seats::assign(std::uint32_t fragment, std::size_t chunks,
                                         const StepMembers& members, std::span<const double> shares,
                                         std::size_t attendees) {
  constexpr auto nobody = static_cast<std::uint16_t>(fleet_limit);
  std::vector<PeerId>& table = tables_[fragment];
  table.resize(chunks);
  SeatBalance balance(shares, chunks, chunks_of(members));
  std::vector<std::uint16_t> owners(chunks, nobody);
  for (std::size_t chunk = 0; chunk < chunks; ++chunk) {
    const auto owner = members.find(table[chunk]);
    if (owner && shares[*owner] > 0) balance.count(owners[chunk] = *owner, 1);
  }
  std::uint16_t neediest = balance.neediest(attendees);
  const auto move_if = [&](const auto& is_to_move) {
    for (std::uint16_t& owner : owners) {
      if (!is_to_move(owner)) continue;
      if (owner != nobody) balance.count(owner, -1);
      balance.count(owner = neediest, 1);
      neediest = balance.neediest(attendees);
    }
  };
  move_if([&](std::uint16_t owner) { return owner == nobody; });
  move_if([&](std::uint16_t owner) { return balance.has_too_many(owner, neediest); });
  for (std::size_t chunk = 0; chunk < chunks; ++chunk) table[chunk] = members[owners[chunk]].id;
  move_if([&](std::uint16_t owner) { return owner >= attendees; });
  return owners;
}

}  // namespace moshpit
