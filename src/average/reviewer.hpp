// Reviewer: lets the layer above decide what this peer's contribution weighs in each round of a
// step, from notes that the members of the group exchange when it forms. One thread: the loop's.
#pragma once

#include "base/bytes.hpp"
#include "base/ruling.hpp"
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
  // In its place in auto mode, where the leader reads the notes. False, and to no effect, if this
  // peer only listens and its replica is not the group's.
  virtual bool ruled(const Group& group, Ruling ruling, WeightedVector& vector) = 0;
  // Beside the packed mean. The values are empty if they were not averaged. See Review::sending.
  virtual void exchanged(Values moments, Values buffers, Duration sending) = 0;
  // In its place if the others have the mean, and this peer has not. See Review::counted.
  virtual void missed_mean(std::vector<bool> counted) = 0;
  // Whether this group will also average a state, before any other step.
  virtual bool needs_group_again() const = 0;
  // After the last round of a packed vector. Chunks that no round has averaged are empty.
  virtual void keep_mean(Packed /*mean*/) {}
  virtual void round_ended(const RoundReport& report) = 0;
};

}  // namespace moshpit
