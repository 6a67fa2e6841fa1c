// StepMembers: the members of a step, in the order of its call. Calls send only how it changes.
// Copies are cheap. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/shared.hpp"
#include "wire/fleet_messages.hpp"

namespace moshpit {

class StepMembers {
 public:
  explicit StepMembers(std::vector<Contact> members = {});

  const std::vector<Contact>& all() const { return *members_; }
  std::size_t size() const { return members_->size(); }
  const Contact& operator[](std::size_t member) const { return all()[member]; }
  std::optional<std::uint16_t> find(const PeerId& peer) const;

  RosterChange change_to(const StepMembers& next) const;
  // Nothing if a run is out of range, or a peer would be listed twice.
  std::optional<StepMembers> changed_by(const RosterChange& change) const;

 private:
  Shared<std::vector<Contact>> members_;
  Shared<std::vector<std::uint16_t>> by_id_;
};

}  // namespace moshpit
