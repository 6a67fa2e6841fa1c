#include "web/pair_paths.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <map>
#include <optional>
#include <utility>

namespace moshpit {
namespace {

constexpr std::size_t most_pairs = 256;
constexpr std::size_t most_pairs_in_a_line = 12;
constexpr std::string_view direct_path = name_of(Path::direct);

std::optional<Path> listed_path(const MemberStatus& from, const MemberStatus& to) {
  const auto found = std::ranges::find(from.health.paths, to.id.leading(), &PeerPath::peer);
  return found == from.health.paths.end() ? std::nullopt : std::optional(found->path);
}

bool finds_open_port(const MemberStatus& from, const MemberStatus& to) {
  return !to.addresses.empty() &&
         std::ranges::count(from.health.unreached, to.id.leading(), &UnreachedPeer::peer) == 0;
}

// One record may be older than the other, and paths only get better while a link stands.
std::string_view path_between(const MemberStatus& one, const MemberStatus& other) {
  const auto there = listed_path(one, other);
  const auto back = listed_path(other, one);
  if (there || back)
    return name_of(std::min(there.value_or(Path::relayed), back.value_or(Path::relayed)));
  if (std::min(one.health.paths.size(), other.health.paths.size()) >= PeerHealth::most_paths)
    return "unknown";
  return finds_open_port(one, other) || finds_open_port(other, one) ? direct_path : "none";
}

std::string distinct_name(const MemberStatus& member, const std::vector<MemberStatus>& all) {
  const std::string& name = member.health.name;
  const auto has_it = [&](const MemberStatus& one) { return one.health.name == name; };
  return !name.empty() && std::ranges::count_if(all, has_it) == 1 ? name : member.id.brief();
}

}  // namespace

std::vector<PairPath> paths_among(const std::vector<MemberStatus>& members) {
  std::vector<PairPath> pairs;
  for (const bool takes_direct : {false, true}) {
    for (auto one = members.begin(); one != members.end(); ++one) {
      for (auto other = std::next(one); other != members.end() && pairs.size() < most_pairs;
           ++other) {
        const std::string_view path = path_between(*one, *other);
        if ((path == direct_path) != takes_direct) continue;
        pairs.push_back({one->id, other->id, std::string(path),
                         distinct_name(*one, members) + " - " + distinct_name(*other, members)});
      }
    }
  }
  return pairs;
}

std::vector<std::string> describe_paths(const std::vector<PairPath>& pairs) {
  if (!pairs.empty() && pairs.front().path == direct_path) return {"all direct"};
  std::map<std::string, std::vector<std::string>> by_path;
  for (const PairPath& pair : pairs) {
    std::vector<std::string>& names = by_path[pair.path];
    if (names.size() > most_pairs_in_a_line) continue;
    names.push_back(names.size() < most_pairs_in_a_line ? pair.names : "...");
  }
  std::vector<std::string> lines;
  lines.reserve(by_path.size());
  for (const auto& [path, names] : by_path)
    lines.push_back(fmt::format("{}: {}", path, fmt::join(names, ", ")));
  return lines;
}

}  // namespace moshpit
