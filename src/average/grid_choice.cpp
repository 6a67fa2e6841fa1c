#include "average/grid_choice.hpp"

#include <algorithm>
#include <memory>
#include <utility>

namespace moshpit {
namespace {

ShapeBook::Known single_group_of(std::uint32_t places) {
  return std::make_shared<const Shape>(Shape{0, Grid::create(places, 1).value(), {}});
}

}  // namespace

GridChoice::GridChoice(const Known& first, std::uint32_t largest_group)
    : one_group_(single_group_of(group_capacity(first->grid, largest_group))),
      is_automatic_(largest_group > 0),
      outlook_{first},
      shape_(shape_for(outlook_)) {}

// A peer that is alone may be cut off from a large run, and keeps its place there.
bool GridChoice::fits_one_group(std::size_t peers) const {
  return peers >= 2 && peers <= one_group_->grid.side();
}

std::uint32_t GridChoice::group_size() const { return shape_->grid.side(); }

GridChoice::Known GridChoice::shape_for(const Outlook& outlook) const {
  const bool is_one_group = outlook.agreed->grid.dimensions() == 1 || fits_one_group(outlook.peers);
  return is_one_group ? one_group_ : outlook.agreed;
}

Grid GridChoice::grid_for(const Outlook& outlook) const {
  if (outlook.peers == 1) return outlook.agreed->grid;
  const bool is_counted = is_automatic_ && fits_one_group(outlook.peers);
  if (is_counted) return Grid::fitting(outlook.peers, one_group_->grid.side());
  return shape_for(outlook)->grid;
}

std::optional<std::uint64_t> GridChoice::place_on(const Known& shape, const PeerId& self) const {
  if (shape == one_group_ && (!newcomer_ || named_place_)) return 0;
  return newcomer_ && shape->roster.empty() ? named_place_ : shape->place_of(self);
}

std::optional<bool> GridChoice::step_begins(const Outlook& outlook, std::uint32_t rounds) {
  const bool was_resized = std::exchange(outlook_, outlook).agreed != outlook.agreed;
  const Known before = std::exchange(shape_, shape_for(outlook));
  rounds_ = rounds > 0 ? rounds : shape_->grid.dimensions();
  newcomer_ = false;
  claimed_ = nullptr;
  saw_hole_ = false;
  if (regular_members() < grid().side()) return true;
  if (was_resized || shape_ != before) return has_holes();
  return std::nullopt;
}

// A fixed grid says how many peers to wait for, also if they have not connected yet.
std::size_t GridChoice::everybody() const {
  return is_automatic_ && fits_one_group(outlook_.peers) ? outlook_.peers : 0;
}

// The census also counts peers that make no steps, such as one that downloads the state. The agreed
// grid does not.
std::uint32_t GridChoice::regular_members() const {
  const Grid& agreed = outlook_.agreed->grid;
  return agreed.dimensions() == 1 ? std::min(agreed.side(), grid().side()) : grid().side();
}

// Whoever left after the peers of the shape were counted is still on its roster.
bool GridChoice::has_holes() const {
  const Shape& agreed = *outlook_.agreed;
  const bool left_since = lost_at_ && *lost_at_ + ShapeBook::notice >= agreed.first_step;
  const bool is_full_by_itself = !is_automatic_ && outlook_.peers == grid().places();
  return !is_full_by_itself && (left_since || agreed.roster.size() < agreed.grid.places());
}

// Guests beyond the places of a group come from keys that have no group.
void GridChoice::saw_group(std::size_t size) {
  saw_hole_ = saw_hole_ || size < regular_members() || size > shape_->grid.side();
}

// Once the run has counted its peers, an observer is not among them.
bool GridChoice::lost(const PeerId& peer, std::uint64_t step) {
  const Shape& agreed = *outlook_.agreed;
  if (!agreed.roster.empty() && !agreed.place_of(peer)) return false;
  lost_at_ = step;
  return true;
}

}  // namespace moshpit
