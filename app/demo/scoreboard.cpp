#include "app/demo/scoreboard.hpp"

#include <algorithm>
#include <fmt/format.h>

#include "app/system/output.hpp"

namespace moshpit {
namespace {

// The members of a round tell of it within seconds, in which there are some hundred.
constexpr std::size_t rounds_compared = 4096;

// Whether the peer is behind every mean that a member reports.
bool in_every_mean(const std::string& peer, const nlohmann::json& contributors) {
  const auto has_peer = [&](const nlohmann::json& set) {
    return std::find(set.begin(), set.end(), peer) != set.end();
  };
  return std::all_of(contributors.begin(), contributors.end(), has_peer);
}

}  // namespace

void Scoreboard::started(std::size_t peer, bool late) { peers_[peer].joined_late = late; }
void Scoreboard::killed(std::size_t peer, double now) { peers_.at(peer).killed_at = now; }

bool Scoreboard::survived(std::size_t peer) const {
  const auto found = peers_.find(peer);
  if (found == peers_.end() || found->second.killed_at) return false;
  return !found->second.joined_late || found->second.local_steps > 0;
}

void Scoreboard::saw(std::size_t peer, const nlohmann::json& event) {
  PeerLog& log = peers_.at(peer);
  const std::string kind = event.value("event", "");
  if (event.contains("peer")) log.id = event.at("peer");
  log.step = std::max(log.step, event.value("step", log.step));
  if (kind == "round" && event.at("outcome") == "averaged") averaged(peer, event);
  if (kind == "error") log.failure = event.at("message");
  if (kind == "step") log.steps_given = event.at("steps_given");
  if (kind == "progress") {
    log.loss = number_in(event.at("loss"));
    log.local_steps = event.at("local_steps");
    log.samples_per_second = event.at("samples_per_second");
  }
  if (kind == "finished") {
    log.local_steps = event.value("local_steps", log.local_steps);
    log.accuracy = event.value("accuracy", 0.0);
  }
}

void Scoreboard::averaged(std::size_t peer, const nlohmann::json& round) {
  const std::uint64_t step = round.at("step");
  const std::string id = round.at("id");
  const double began = round.at("began");
  const double ended = round.at("ended");
  for (const auto& [other, log] : peers_) {
    if (log.killed_at && began >= *log.killed_at) {
      peers_.at(peer).back_at.try_emplace(*log.killed_at, ended);
    }
  }
  if (last_round_.is_null() || last_round_.at("ended") < ended) last_round_ = round;
  std::vector<Account>& accounts = latest_[{step, id}];
  if (accounts.empty()) ++rounds_;
  Account own{peer, round.at("contributors")};
  for (Account& other : accounts) {
    compare(own, other);
    compare(other, own);
  }
  accounts.push_back(std::move(own));
  if (latest_.size() > rounds_compared) latest_.erase(latest_.begin());
}

// A peer whose own report shows it left out keeps its work and contributes it in the next step:
// nothing is lost then.
void Scoreboard::compare(Account& one, const Account& other) {
  PeerLog& log = peers_.at(one.peer);
  if (one.is_lost || peers_.at(other.peer).killed_at) return;
  one.is_lost =
      in_every_mean(log.id, one.contributors) && !in_every_mean(log.id, other.contributors);
  if (one.is_lost) ++log.rounds_lost;
}

double Scoreboard::mean_loss() const {
  double sum = 0;
  std::size_t count = 0;
  for (const auto& [peer, log] : peers_) {
    if (log.killed_at || log.local_steps == 0) continue;
    sum += log.loss;
    ++count;
  }
  return count == 0 ? 0 : sum / static_cast<double>(count);
}

double Scoreboard::samples_per_second() const {
  double sum = 0;
  for (const auto& [peer, log] : peers_) {
    if (!log.killed_at) sum += log.samples_per_second;
  }
  return sum;
}

std::uint64_t Scoreboard::step() const {
  std::uint64_t step = 0;
  for (const auto& [peer, log] : peers_) step = std::max(step, log.step);
  return step;
}

std::string Scoreboard::last_round() const {
  if (last_round_.is_null()) return "none yet";
  return fmt::format(
      "{} peers in group {}, {:.0f} ms", last_round_.at("members").size(),
      last_round_.at("group").get<std::string>(),
      1000 * (last_round_.at("ended").get<double>() - last_round_.at("began").get<double>()));
}

std::optional<double> Scoreboard::seconds_to_next_round(double killed_at) const {
  std::optional<double> slowest;
  for (const auto& [peer, log] : peers_) {
    if (log.killed_at || log.joined_late) continue;
    const auto back = log.back_at.find(killed_at);
    if (back == log.back_at.end()) return std::nullopt;
    slowest = std::max(slowest.value_or(0), back->second - killed_at);
  }
  return slowest;
}

std::uint64_t Scoreboard::steps_lost() const {
  std::uint64_t lost = 0;
  for (const auto& [peer, log] : peers_) {
    if (log.killed_at) continue;
    lost += log.local_steps - std::min(log.local_steps, log.steps_given);
    lost += log.rounds_lost;
  }
  return lost;
}

}  // namespace moshpit
