// Ruling: what follows from the notes of a training group's members (average/rulings.hpp). On a
// grid each member computes it. In auto mode the leader does, and sends it with its call. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/provenance.hpp"

namespace moshpit {

enum class Conduct : std::uint8_t { unknown, normal, beyond_limit, outlier };

struct Excess {
  std::size_t gauge = 0;
  double times = 0;  // the reference
};

struct MemberVerdict {
  std::optional<Excess> outlier;
  double missed = 0;         // whole averaging steps that its state is behind the best one
  bool is_in_line = false;   // its state is as good as the best one, and agrees with it
  bool gives_state = false;  // its replica goes into an average of replicas
  double factor = 0;         // of its weight
  // Only in auto mode. The factor includes both shares.
  Conduct conduct = Conduct::unknown;
  double update_ratio = 0;  // its update over the group's usual one
  double norm_limit = 0;    // of its update, at its whole weight; 0: none
  double batch_share = 1;
  double update_share = 1;
};

struct GroupVerdict {
  std::vector<MemberVerdict> members;
  double best_work = 0;
  double step_work = 0;
};

struct Ruling {
  // The notes. The wire keeps only their replicas, anchors, weights and strikes. The weights
  // include the emphasis that was granted.
  std::vector<Provenance> members;
  GroupVerdict verdict;
  // The notes combined. Its weight is the largest one, and so are the present norms.
  Provenance common;
  double samples = 0;    // of all members, with those of the turns that they have missed
  bool repairs = false;  // replicas differ, so a round for the state follows
};

}  // namespace moshpit
