// The path between each two trainers, from their records. Pure.
#pragma once

#include <string>
#include <vector>

#include "moshpit/peer.hpp"

namespace moshpit {

struct PairPath {
  PeerId one;
  PeerId other;
  std::string path;  // name_of(Path), or "none", or "unknown" if their lists are cut off
  std::string names;
};

// Of a large run only some hundred, and first those that are not direct.
std::vector<PairPath> paths_among(const std::vector<MemberStatus>& members);
// A line for each kind of path, such as "punched: home - lab, home - office".
std::vector<std::string> describe_paths(const std::vector<PairPath>& pairs);

}  // namespace moshpit
