#include "peer/seeker.hpp"

#include <algorithm>
#include <utility>

namespace moshpit {

void Seeker::asks(std::size_t point, Time now) {
  Point& known = points_.at(point);
  known.asked = now;
  known.failure.reset();
  if (known.answer) known.answer->may_start = false;
}

void Seeker::answered(std::size_t point, CheckInAnswer answer) {
  Point& known = points_.at(point);
  known.kept = answer.kept;
  known.answered = known.asked;
  known.answer = std::move(answer);
}

void Seeker::failed(std::size_t point, std::string reason) {
  points_.at(point).answer.reset();
  points_.at(point).failure = std::move(reason);
}

Seeker::Next Seeker::next(Time now) const {
  if (!members().empty()) return Next::join;
  const auto does_not_object = [now](const Point& point) {
    return point.failure ||
           (point.answer && point.answer->may_start && now - point.asked < permission_lasts);
  };
  return !are_all_down() && std::ranges::all_of(points_, does_not_object) ? Next::start
                                                                          : Next::wait;
}

std::vector<Contact> Seeker::members() const {
  std::vector<Contact> all;
  for (const Point& point : points_) {
    if (!point.answer) continue;
    for (const Contact& member : point.answer->members) {
      if (std::ranges::count(all, member.id, &Contact::id) == 0) all.push_back(member);
    }
  }
  return all;
}

std::uint32_t Seeker::supporters() const {
  std::uint32_t most = 0;
  for (const Point& point : points_) {
    if (point.answer) most = std::max(most, point.answer->supporters);
  }
  return most;
}

bool Seeker::is_barred(StartBar bar) const {
  const auto bars = [bar](const Point& point) { return point.answer && point.answer->bar == bar; };
  return members().empty() && std::ranges::any_of(points_, bars);
}

std::optional<std::size_t> Seeker::keeper_of(std::uint64_t model, std::uint64_t rollback,
                                             std::uint64_t beyond) const {
  std::optional<std::size_t> keeper;
  for (std::size_t point = 0; point < points_.size(); ++point) {
    const Point& known = points_[point];
    if (!known.kept || known.asked - known.answered > keeper_awaited) continue;
    const KeptCheckpoint& kept = *known.kept;
    if (kept.model != model || kept.rollback != rollback || kept.file.number <= beyond) continue;
    keeper = point;
    beyond = kept.file.number;
  }
  return keeper;
}

bool Seeker::are_all_down() const {
  return std::ranges::all_of(points_, [](const Point& point) { return point.failure.has_value(); });
}

std::string Seeker::explain() const {
  if (!members().empty()) return "Found the run. Connecting to its peers.";
  if (is_barred(StartBar::other_plan)) {
    return "The run had another plan than this machine has, so this one waits instead of starting "
           "it. Use the owner's script and arguments, or ask the owner to start the run.";
  }
  if (std::ranges::any_of(points_, [](const Point& point) { return point.answer.has_value(); })) {
    return "A meeting point answers. Waiting for the run to be found or started.";
  }
  if (!are_all_down()) return "";
  std::string message = "Waiting for a meeting point of the invite.";
  for (const Point& point : points_) message += " " + point.failure.value_or("");
  return message;
}

}  // namespace moshpit
