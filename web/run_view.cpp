#include "web/run_view.hpp"

#include <algorithm>
#include <chrono>
#include <fmt/format.h>

#include "base/mode_name.hpp"
#include "web/diagnosis_json.hpp"
#include "web/metrics.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// Whoever trains tells of it several times a second, in a large run every twenty. One that makes a
// step a minute is not quiet after five seconds.
constexpr Duration quiet_at_least = 5s;
constexpr int quiet_after = 4;  // times what it usually takes

// A supervisor may restart what /healthz calls unhealthy, and an evaluation can take minutes.
constexpr std::chrono::minutes longest_standstill = 10min;

// A record may be late once; whoever is missing twice has left, or its record has run out.
constexpr int looks_until_gone = 2;

constexpr std::size_t most_events = 1000;
// More than all members of a large run tell of at a time.
constexpr std::size_t most_losses = 16'384;

std::string_view how(LossReason reason) {
  if (reason == LossReason::refused) return "it sent invalid data";
  if (reason == LossReason::unreachable) return "it was unreachable";
  return reason == LossReason::silent ? "it stopped responding" : "it disconnected";
}

}  // namespace

void RunView::look(const std::vector<MemberStatus>& members, const Grid& grid,
                   std::uint64_t newest_step, Time now, const std::vector<MemberStatus>& helpers,
                   const OwnerStatus& owner) {
  if (!began_) began_ = now;
  second_ = seconds(now - *began_);
  grid_ = grid;
  step_ = std::max(step_, newest_step);
  somebody_came_ = somebody_came_ || !members.empty();
  std::set<PeerId> there;
  for (const MemberStatus& status : members) {
    there.insert(status.id);
    step_ = std::max(step_, status.step);
    update(status, now);
  }
  hear_of_losses(members);
  hear_of_order(owner);
  look_for_the_quiet(now);
  helpers_ = helpers;
  forget_those_gone(there);
  diagnosis_ = diagnose(plan_, grid_, statuses(), helpers_, owner);
  keep_figures();
  clock_.reached(steps_done(), now);
}

// An auto run makes fewer averaging steps than its plan has, so its optimizer steps tell.
std::uint64_t RunView::steps_done() const {
  if (plan_.samples > 0 && !is_finished()) {
    const double share = diagnosis_.facts.samples / static_cast<double>(plan_.samples);
    return static_cast<std::uint64_t>(std::min(share, 1.0) * static_cast<double>(plan_.steps - 1));
  }
  const bool is_auto = plan_.mode == TrainingMode::automatic;
  return is_auto && !is_finished() ? diagnosis_.position * plan_.fragments : step_;
}

std::vector<MemberStatus> RunView::statuses() const {
  std::vector<MemberStatus> all;
  for (const auto& [peer, member] : members_) all.push_back(member.status);
  return all;
}

void RunView::update(const MemberStatus& status, Time now) {
  const auto [found, is_new] = members_.try_emplace(status.id);
  Member& member = found->second;
  const bool moved = !is_new && status.local_steps != member.status.local_steps;
  if (is_new || moved || status.step != member.status.step) last_progress_ = second_;
  member.status = status;
  member.steps.reached(status.local_steps, now);
  member.looks_without_it = 0;
  if (is_new && second_ > 0) tell(status.id, "came", "joined");
  if (moved && (member.quiet || member.lost)) tell(status.id, "back", "is training again");
  if (moved) member.quiet = member.lost = false;
}

// All of its group tell of it, one after the other, and go on telling. What was told before the
// first look is past.
void RunView::hear_of_losses(const std::vector<MemberStatus>& members) {
  for (const MemberStatus& member : members) {
    for (const PastLoss& loss : member.lost) {
      const bool is_news = losses_.emplace(loss.step, loss.peer).second;
      if (!is_news || second_ == 0) continue;
      tell(loss.peer, "lost", fmt::format("was lost in step {}: {}", loss.step, how(loss.reason)));
      const auto found = members_.find(loss.peer);
      if (found != members_.end()) found->second.lost = true;
    }
  }
  while (losses_.size() > most_losses) losses_.erase(losses_.begin());
}

void RunView::look_for_the_quiet(Time now) {
  for (auto& [peer, member] : members_) {
    const auto usual = member.steps.between_changes();
    const bool is_quiet =
        usual && member.steps.still(now) > std::max(quiet_at_least, quiet_after * *usual);
    const bool is_news = is_quiet && !member.quiet && !member.lost;
    member.quiet = is_quiet;
    if (is_news) tell(peer, "quiet", "has reported no progress for a while");
  }
}

void RunView::forget_those_gone(const std::set<PeerId>& there) {
  for (auto& [peer, member] : members_) {
    if (there.contains(peer) || ++member.looks_without_it < looks_until_gone) continue;
    // All records also disappear when the last peer or helper that holds them is gone.
    const bool is_known = !there.empty() || !helpers_.empty() || is_finished();
    const char* const what = is_known ? "left" : "is out of sight: no peer or helper answers";
    if (!member.lost) tell(peer, "gone", what);
  }
  std::erase_if(members_, [](const auto& entry) {
    return entry.second.looks_without_it >= looks_until_gone;
  });
}

// Nobody is expected to make steps in a pause.
void RunView::hear_of_order(const OwnerStatus& owner) {
  if (std::exchange(order_, owner.order) != owner.order && second_ > 0)
    add_event("order", "", owner.latest_order);
  if (!owner.is_paused) return;
  last_progress_ = second_;
  for (auto& [peer, member] : members_) member.steps = {};
}

void RunView::keep_figures() {
  std::vector<MemberStatus> working;
  for (const auto& [peer, member] : members_) {
    if (!member.lost) working.push_back(member.status);
  }
  history_.add(second_, working, diagnosis_);
  contributions_.look(working);
}

void RunView::add_event(std::string kind, std::string peer, std::string sentence) {
  events_.push_back({second_, std::move(kind), std::move(peer), std::move(sentence)});
  if (events_.size() > most_events) events_.pop_front();
}

void RunView::tell(const PeerId& peer, std::string kind, const std::string& what) {
  const auto known = members_.find(peer);
  const std::string who =
      known != members_.end() ? named(known->second.status).label() : peer.brief();
  add_event(std::move(kind), peer.text(), who + " " + what);
}

std::string RunView::end() const {
  if (!somebody_came_ || !members_.empty()) return "";
  if (diagnosis_.state == RunCondition::stopped) return "the owner has stopped the run";
  return is_finished() ? "the run is finished" : "nobody answers any more";
}

const char* RunView::state() const {
  if (diagnosis_.state == RunCondition::stopped) return name_of(diagnosis_.state);
  if (is_finished()) return "finished";
  return end().empty() ? name_of(diagnosis_.state) : "gone";
}

std::string RunView::standstill() const {
  if (!somebody_came_ || is_finished() || diagnosis_.state == RunCondition::stopped) return "";
  if (members_.empty()) return end();
  if (second_ - last_progress_ < seconds(longest_standstill)) return "";
  return fmt::format("no peer has made a step for {} minutes", longest_standstill.count());
}

std::string RunView::as_metrics() const {
  const std::uint64_t step = is_finished() ? plan_.steps : step_;
  return metrics_text(plan_, step, statuses(), helpers_, diagnosis_);
}

std::optional<double> RunView::seconds_left() const {
  const double pace = clock_.per_second();
  const bool goes_on =
      std::ranges::any_of(members_, [](const auto& entry) { return entry.second.works(); });
  if (plan_.steps == 0 || pace <= 0 || !goes_on) return std::nullopt;
  return static_cast<double>(plan_.steps - std::min(steps_done(), plan_.steps)) / pace;
}

nlohmann::json RunView::json_of(const Member& member) const {
  const MemberStatus& status = member.status;
  const char* state = member.lost ? "lost" : member.quiet ? "quiet" : "trains";
  return {{"peer", status.id.text()},
          {"state", status.local_steps == 0 && !member.lost ? "begins" : state},
          {"step", status.step},
          {"local_steps", status.local_steps},
          {"local_steps_per_second", member.works() ? member.steps.per_second() : 0},
          {"loss", status.local_steps > 0 ? nlohmann::json(status.loss) : nlohmann::json()},
          {"place", status.place},
          {"addresses", status.addresses}};
}

nlohmann::json RunView::as_json() const {
  nlohmann::json members = nlohmann::json::array();
  for (const auto& [peer, member] : members_) {
    members.push_back(json_of(member));
    add_member_health(members.back(), member.status, diagnosis_);
  }
  nlohmann::json events = nlohmann::json::array();
  for (const Event& one : events_) {
    events.push_back({{"second", one.second},
                      {"kind", one.kind},
                      {"peer", one.peer},
                      {"sentence", one.sentence}});
  }
  const auto left = seconds_left();
  nlohmann::json run{{"model", plan_.model},
                     {"mode", name_of(plan_.mode)},
                     {"grid", grid_.text()},
                     {"side", grid_.side()},
                     {"dimensions", grid_.dimensions()},
                     {"step", plan_.steps > 0 ? std::min(step_, plan_.steps) : step_},
                     {"steps", plan_.steps},
                     {"second", second_},
                     {"seconds_left", left ? nlohmann::json(*left) : nlohmann::json()},
                     {"end", end()},
                     {"members", members},
                     {"moments", history_.moments()},
                     {"history", history_.columns()},
                     {"contributors", json_of_contributors(contributions_.totals())},
                     {"events", events}};
  add_run_health(run, diagnosis_, helpers_);
  run["state"] = state();
  return run;
}

}  // namespace moshpit
