// Reviewer: lets the layer above decide what this peer's contribution weighs in each round of a
// step, from notes that the members of the group exchange when it forms. One thread: the loop's.
#pragma once

#include <optional>

#include "base/bytes.hpp"
#include "moshpit/codec.hpp"
#include "moshpit/grid.hpp"
#include "moshpit/report.hpp"
#include "reduce/weighted_vector.hpp"
#include "wire/group.hpp"

namespace moshpit {

class Reviewer {
 public:
  virtual ~Reviewer() = default;
  // What to tell the next group: at most member_note_limit bytes.
  virtual Bytes note() const = 0;
  // Called before the all-reduce, and may change the vector. `group` is null if nobody came.
  virtual void group_formed(const Group* group, const Grid& grid, WeightedVector& vector) = 0;
  // The codec of this group's packed means, in place of the run's. The run's last change has none.
  virtual std::optional<Codec> codec() const { return std::nullopt; }
  // Of this group's members.
  virtual Sites sites() const { return {}; }
  // Whether this group will also average a state, before any other step.
  virtual bool needs_group_again() const = 0;
  // After the last round of a packed vector. Chunks that no round has averaged are empty.
  virtual void keep_mean(Packed /*mean*/) {}
  virtual void round_ended(const RoundReport& report) = 0;
};

}  // namespace moshpit
