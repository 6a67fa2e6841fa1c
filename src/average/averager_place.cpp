// The part of Averager that holds a place on the grid between rounds. grid_choice.hpp decides.
#include <chrono>
#include <limits>
#include <utility>

#include "average/averager.hpp"

namespace moshpit {
namespace {

// Whoever has its place by its digits or by a roster has it whoever else is there.
constexpr std::uint32_t everybody = std::numeric_limits<std::uint32_t>::max();
// A place that a person named is left by nobody before the first step.
constexpr Duration until_the_run_begins = std::chrono::hours(24);

}  // namespace

void Averager::take_place(std::optional<std::uint64_t> place) {
  if (fleet_) return fleet_->enrol();
  choice_.name_place(place);
  choice_.claim_on(coming_shape());
  claim(place);
}

void Averager::claim(std::optional<std::uint64_t> place) {
  const Grid& grid = choice_.claimed()->grid;
  if (place && *place < grid.places()) {
    const RoundTime time{clock_ + 1, 0};
    const Duration calm = choice_.is_newcomer() ? until_the_run_begins : patience_for_hosts(time);
    const GridKey key = GridKey::at_place(grid, *place);
    claims_.keep(time, grid, key, ClaimBoard::Stay{everybody, calm, std::nullopt});
  } else {
    claims_.claim_for(clock_ + 1, grid);
  }
}

bool Averager::give_up_place() {
  if (fleet_ && !under_way_ && fleet_->is_enrolled()) {
    fleet_->withdraw();
    return true;
  }
  if (!choice_.is_newcomer() || under_way_ || !choice_.claimed()) return false;
  choice_.claim_on(nullptr);
  claims_.give_up_claim();
  return true;
}

Task<bool> Averager::placed(Time deadline) {
  co_await surveyor_.informed().wait_until(deadline);
  if (fleet_) co_return is_placed();
  const bool settled = co_await claims_.settled().wait_until(deadline);
  co_return settled;
}

// The claim was made for the coming step as it was known then; the run may have gone on to another
// shape meanwhile.
void Averager::take_standpoint(std::uint32_t rounds) {
  const Outlook outlook = surveyor_.outlook(clock_);
  const bool claimed = choice_.claimed() == choice_.shape_for(outlook);
  // The claim of a newcomer may lie with those who were closest to it as far as it knew then.
  const bool lost = choice_.is_newcomer() && !claims_.is_placed();
  if (const auto holes = choice_.step_begins(outlook, rounds)) patience_.expect_holes(*holes);
  const RoundTime time{clock_, 0};
  if (claimed && !lost && claims_.stands_for(time)) return;
  claims_.release();
  if (!claimed) refuge_.reset();
  stand(time, claimed ? claims_.key() : first_key());
}

// The peer stays under the key that it came to, but goes on where it could find no group.
void Averager::stand(RoundTime time, const GridKey& key) {
  ClaimBoard::Stay stay{everybody, patience_for_hosts(time), refuge_};
  if (time.round == 0 && time.step > clock_) stay.room = room();
  claims_.keep(time, key_grid(), key, std::move(stay));
}

// How long to wait there for somebody who accepts connections. The round before the next step's
// first one is the last one of this step.
Duration Averager::patience_for_hosts(RoundTime time) const {
  const bool after_a_round = choice_.rounds() > 0 && time > RoundTime{clock_, 0};
  const std::uint32_t before = time.round > 0 ? time.round - 1 : choice_.rounds() - 1;
  const bool may_be_full = after_a_round && !choice_.saw_hole();
  const Duration others_stand = may_be_full ? patience_left(before) : patience_.share();
  return patience_.for_hosts(others_stand, network_.usual_round_trip());
}

// Where groups have guests, those who are too many in a cell would be too many in any.
std::uint32_t Averager::room() const {
  const std::uint32_t side = choice_.group_size();
  return patience_.expects_guests() ? most_in_group(side) : side;
}

// For a step on whose grid this peer has claimed no place.
GridKey Averager::first_key() {
  const auto place = choice_.place_on(choice_.shape(), network_.id());
  if (place) return GridKey::at_place(key_grid(), *place);
  return GridKey::at_random(key_grid(), network_.loop().random());
}

// Only while a place is claimed for the coming step: a step under way takes one when it ends.
void Averager::move_to_coming_shape() {
  if (choice_.claimed() && choice_.claimed() != coming_shape()) claim_on_coming_shape();
}

void Averager::claim_on_coming_shape() {
  choice_.claim_on(coming_shape());
  if (choice_.keeps_key()) return stand(RoundTime{clock_ + 1, 0}, key_);
  refuge_.reset();  // it is a key of the grid before
  claim(choice_.place_on(choice_.claimed(), network_.id()));
}

std::string Averager::place() const {
  if (fleet_) return "(*)";
  if (choice_.is_newcomer() && !is_placed()) return "";
  // In its last round a step still has its own grid, and the claim may be on the next one.
  const bool claims_the_next = under_way_ && choice_.claimed();
  return (claims_the_next ? key_ : claims_.key()).text();
}

}  // namespace moshpit
