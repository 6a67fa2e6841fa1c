#include "web/diagnosis.hpp"

#include <algorithm>
#include <array>
#include <chrono>
#include <fmt/format.h>
#include <set>
#include <utility>

#include "base/fragments.hpp"
#include "web/odd_members.hpp"

namespace moshpit {
namespace {

using Members = std::vector<MemberStatus>;

// One bad round is normal when a peer joins or leaves.
constexpr std::uint64_t rounds_to_judge = 5;
constexpr std::uint64_t steps_apart_to_report = 3;
// On a grid with holes, up to half of the rounds find nobody.
constexpr double least_complete_share = 0.5;

// A slow peer costs a noticeable time, much of a round, and far more than a usual peer does.
constexpr double least_delay_to_report = 0.1;  // seconds
constexpr double least_share_of_a_round = 0.4;
constexpr double times_the_usual_delay = 2;
constexpr double share_of_an_only_waiter = 0.75;

constexpr Duration least_wait_to_report = std::chrono::seconds(1);
constexpr std::size_t most_peers_named = 3;
constexpr std::size_t most_paths_reported = 8;  // as findings; broken_paths has all

// Of a machine's training time, once it has trained for some seconds.
constexpr double useless_from_dropped = 0.8;
constexpr double seconds_to_judge = 10;

// Nobody waits for it, and its latest rounds say nothing about the run.
bool is_outside(const MemberStatus& member) {
  const Activity activity = member.health.activity;
  return activity == Activity::following || activity == Activity::downloading;
}

template <class Predicate>
std::string labels_of(const Members& members, Predicate is_meant) {
  std::string text;
  std::size_t count = 0;
  for (const MemberStatus& member : members) {
    if (!is_meant(member) || ++count > most_peers_named) continue;
    text += (text.empty() ? "" : ", ") + named(member).label();
  }
  if (count > most_peers_named) text += fmt::format(" and {} more", count - most_peers_named);
  return text;
}

// Weighted in floating point, because no sum of what peers claim may overflow.
std::optional<RoundMeans> recent_rounds_of(const Members& members) {
  RoundMeans sum;
  double rounds = 0;
  for (const MemberStatus& member : members) {
    if (is_outside(member)) continue;
    const RoundTotals& recent = member.health.recent;
    rounds += static_cast<double>(recent.rounds);
    sum.complete_share += static_cast<double>(recent.complete);
    sum.matching += seconds(recent.matching);
    sum.reducing += seconds(recent.reducing);
  }
  if (rounds == 0) return std::nullopt;
  return RoundMeans{sum.complete_share / rounds, sum.matching / rounds, sum.reducing / rounds};
}

// The matching time of a punctual member: the upper median among all but the one that came last.
Duration punctual_matching(const Members& members) {
  std::vector<Duration> times;
  for (const MemberStatus& member : members) {
    const auto& usual = member.health.usual_matching;
    if (usual && !is_outside(member)) times.push_back(*usual);
  }
  std::ranges::sort(times);
  return times.size() < 2 ? Duration{0} : times[(times.size() + 1) / 2];
}

std::map<PeerId, Delay> delays_of(const Members& members) {
  std::map<std::uint64_t, double> waits;
  for (const MemberStatus& member : members) {
    for (const AwaitedPeer& one : member.health.awaited) waits[one.peer] += seconds(one.waited);
  }
  const Duration punctual = punctual_matching(members);
  std::map<PeerId, Delay> delays;
  for (const MemberStatus& member : members) {
    const PeerHealth& health = member.health;
    Delay& delay = delays[member.id];
    if (is_outside(member)) continue;
    delay.arrival = std::max(0.0, seconds(punctual - health.usual_matching.value_or(punctual)));
    // Each other member of each of its groups has added its own wait.
    const double waiters = static_cast<double>(health.recent.rounds) * (health.largest_group - 1.0);
    if (waiters > 0) delay.transfer = waits[member.id.leading()] / waiters;
  }
  return delays;
}

// A peer that has left the run cannot be reached either, and that is no fault of the network.
std::vector<BrokenPath> broken_paths_among(const Members& members, const Members& helpers) {
  std::map<std::uint64_t, const MemberStatus*> present;
  for (const MemberStatus& helper : helpers) present[helper.id.leading()] = &helper;
  for (const MemberStatus& member : members) present[member.id.leading()] = &member;
  std::vector<BrokenPath> paths;
  for (const auto& [leading, from] : present) {
    std::set<std::uint64_t> seen{leading};
    for (const UnreachedPeer& one : from->health.unreached) {
      const auto to = present.find(one.peer);
      if (to == present.end() || !seen.insert(one.peer).second) continue;
      paths.push_back({named(*from), named(*to->second), one.address, one.is_relayed});
    }
  }
  return paths;
}

std::optional<NewestCheckpoint> newest_checkpoint_of(const Members& members) {
  std::optional<NewestCheckpoint> newest;
  for (const MemberStatus& member : members) {
    const auto& age = member.health.checkpoint_age;
    if (!age || (newest && newest->age <= seconds(*age))) continue;
    newest = NewestCheckpoint{member.id, member.health.checkpoint_step, seconds(*age)};
  }
  return newest;
}

// On one dimension, groups that never include everybody drift apart, though each agrees in itself.
bool average_in_separate_groups(const Grid& grid, const Members& members) {
  std::size_t established = 0;
  std::uint32_t largest = 0;
  for (const MemberStatus& member : members) {
    if (member.health.recent.rounds < rounds_to_judge || is_outside(member)) continue;
    ++established;
    largest = std::max(largest, member.health.largest_group);
  }
  return grid.dimensions() == 1 && largest < established;
}

void compare_replicas(const Grid& grid, const Members& members, Diagnosis& diagnosis) {
  const auto has_rounds = [](const MemberStatus& one) { return one.health.recent.rounds > 0; };
  if (std::ranges::count_if(members, has_rounds) < 2) return;
  const bool are_split = average_in_separate_groups(grid, members);
  const auto is_apart = [](const MemberStatus& one) { return one.health.steps_apart > 0; };
  diagnosis.replicas_agree = !are_split && std::ranges::none_of(members, is_apart);
  const std::string apart = labels_of(members, [](const MemberStatus& one) {
    return one.health.steps_apart >= steps_apart_to_report;
  });
  if (!apart.empty()) {
    diagnosis.findings.push_back(
        {"replicas", fmt::format("For {} or more steps, the model has not matched a group's on {}. "
                                 "Check their connections and learning rates.",
                                 steps_apart_to_report, apart)});
  } else if (are_split) {
    diagnosis.findings.push_back({"replicas",
                                  "The peers average in separate groups, so their models drift "
                                  "apart. Check that all of them can reach each other."});
  }
}

bool is_overdue(const MemberStatus& member) { return member.health.work_overdue.has_value(); }

void report_overdue_work(const Members& members, Diagnosis& diagnosis) {
  Duration least = Duration::max();
  for (const MemberStatus& one : members)
    least = std::min(least, one.health.work_overdue.value_or(least));
  const std::string labels = labels_of(members, is_overdue);
  if (labels.empty()) return;
  diagnosis.findings.push_back(
      {diagnosis.facts.is_stalled ? "stalled" : "overdue",
       fmt::format("No work from {} has reached the model for {:.0f} s. Unless the script "
                   "is validating or saving, check the log there.",
                   labels, seconds(least))});
}

void report_stall(const Members& members, Diagnosis& diagnosis) {
  if (diagnosis.state == RunCondition::training) report_overdue_work(members, diagnosis);
  if (diagnosis.state != RunCondition::stalled) return;
  if (diagnosis.replicas_agree == true) diagnosis.replicas_agree.reset();
  if (std::ranges::all_of(members, is_overdue)) return report_overdue_work(members, diagnosis);
  diagnosis.findings.push_back(
      {"stalled", fmt::format("No two machines have averaged for {:.0f} s. What they have trained "
                              "since is in no common model yet.",
                              diagnosis.facts.average_age.value_or(0))});
}

void report_broken_paths(Diagnosis& diagnosis) {
  for (std::size_t i = 0; i < std::min(diagnosis.broken_paths.size(), most_paths_reported); ++i) {
    const BrokenPath& path = diagnosis.broken_paths[i];
    const char* outcome = path.is_relayed
                              ? "A helper relays their traffic."
                              : "Open that port, correct its --advertise, or start a helper.";
    diagnosis.findings.push_back({path.is_relayed ? "relayed" : "unreachable",
                                  fmt::format("{} cannot reach {} at {}. {}", path.from.label(),
                                              path.to.label(), path.address, outcome)});
  }
}

// Names nobody: one broken peer spoils the rounds of all others.
void report_incomplete_rounds(const Members& members, Diagnosis& diagnosis) {
  const auto is_established = [](const MemberStatus& one) {
    return one.health.recent.rounds >= rounds_to_judge;
  };
  if (!diagnosis.rounds || std::ranges::count_if(members, is_established) < 2) return;
  if (diagnosis.rounds->complete_share >= least_complete_share) return;
  diagnosis.findings.push_back(
      {"incomplete", fmt::format("Only {:.0f}% of the recent rounds were complete. The others lost "
                                 "a member, or found no group.",
                                 100 * diagnosis.rounds->complete_share)});
}

void report_weak_machines(const Members& members, Diagnosis& diagnosis) {
  for (const MemberStatus& member : members) {
    const auto& time = member.health.time_use.seconds;
    const double trained = time[TimeUse::training] + time[TimeUse::dropped];
    const bool follows = member.health.activity == Activity::following;
    const std::string label = named(member).label();
    if (trained >= seconds_to_judge && time[TimeUse::dropped] >= useless_from_dropped * trained) {
      const char* cause = follows ? "Its link is so slow that its work is too old when it arrives."
                                  : "Its log says why; check its learning rate, data and link.";
      diagnosis.findings.push_back(
          {"useless", fmt::format("{} cannot help: {:.0f}% of its work was dropped. {}", label,
                                  100 * time[TimeUse::dropped] / trained, cause)});
    } else if (follows) {
      diagnosis.findings.push_back(
          {"following", label + " averages less often than the others, because its link is much "
                                "slower. Nobody waits for it."});
    }
  }
}

const MemberStatus* slow_member(const Members& members, const Diagnosis& diagnosis) {
  if (members.size() < 2 || !diagnosis.rounds) return nullptr;
  const auto delay = [&](const MemberStatus& one) { return diagnosis.delays.at(one.id).seconds(); };
  std::vector<double> delays(members.size());
  std::ranges::transform(members, delays.begin(), delay);
  std::ranges::sort(delays);
  const double usual = delays[(delays.size() - 1) / 2];
  const double least = std::max({least_delay_to_report, times_the_usual_delay * usual,
                                 least_share_of_a_round * diagnosis.rounds->seconds()});
  const MemberStatus& slowest = *std::ranges::max_element(members, {}, delay);
  const bool is_slow = slowest.health.recent.rounds >= rounds_to_judge && delay(slowest) >= least;
  return is_slow ? &slowest : nullptr;
}

// If only one member gets the data late, the fault may as well be that one's download.
const MemberStatus* only_waiter(const MemberStatus& slow, const Delay& delay,
                                const Members& members) {
  const auto wait_for_it = [&](const MemberStatus& one) {
    const auto found = std::ranges::find(one.health.awaited, slow.id.leading(), &AwaitedPeer::peer);
    return found == one.health.awaited.end() ? 0 : seconds(found->waited);
  };
  double all = 0;
  for (const MemberStatus& one : members) all += wait_for_it(one);
  const MemberStatus& longest = *std::ranges::max_element(members, {}, wait_for_it);
  const bool is_alone = wait_for_it(longest) >= share_of_an_only_waiter * all;
  return is_alone && delay.transfer > delay.arrival ? &longest : nullptr;
}

std::string link_between(const MemberStatus& from, const MemberStatus& to) {
  return "the link from " + named(from).label() + " to " + named(to).label();
}

RunFinding finding_on_slow(const MemberStatus& member, const Delay& delay, const Members& members) {
  if (const MemberStatus* waiter = only_waiter(member, delay, members)) {
    return {"slow",
            fmt::format("Each round waits {:.2f} s for {}. It is not known whether the upload or "
                        "the download is slow: run 'moshpit doctor' on both machines.",
                        delay.seconds(), link_between(member, *waiter))};
  }
  const char* cause = delay.arrival >= delay.transfer
                          ? "It comes late to its groups: give it a smaller batch or micro-batch."
                          : "Its data arrives late: check its link, or use a smaller codec.";
  return {"slow", fmt::format("Each round waits {:.2f} s for {}. {}", delay.seconds(),
                              named(member).label(), cause)};
}

// The record of a member that was lost says what it did before that.
const MemberStatus* longest_waiter(const Members& members) {
  const MemberStatus* longest = nullptr;
  for (const MemberStatus& member : members) {
    const PeerHealth& health = member.health;
    const bool needs_others =
        health.activity == Activity::averaging || health.activity == Activity::finishing;
    const Duration to_beat = longest ? longest->health.activity_time : least_wait_to_report;
    if (needs_others && health.activity_time >= to_beat && !lost_in(member, members)) {
      longest = &member;
    }
  }
  return longest;
}

std::string wait_of(const MemberStatus& waiter, const Members& members) {
  const bool is_finishing = waiter.health.activity == Activity::finishing;
  const std::string missing = labels_of(members, [&](const MemberStatus& one) {
    return one.step < waiter.step && one.health.activity == Activity::training;
  });
  const std::string step = is_finishing ? "the last step" : "the averaging step";
  const std::string& details = waiter.health.waiting_for;
  return fmt::format("{}; {} has waited {:.0f} s{}",
                     missing.empty() ? step + " to end" : missing + " to reach " + step,
                     named(waiter).label(), seconds(waiter.health.activity_time),
                     details.empty() ? "" : " (" + details + ")");
}

std::string what_the_run_waits_for(const RunPlan& plan, const Members& members,
                                   const MemberStatus* slow, const Diagnosis& diagnosis) {
  if (members.empty()) return "a peer that trains";
  const auto has_begun = [](const MemberStatus& one) { return one.local_steps > 0; };
  if (members.size() < plan.members_to_begin && std::ranges::none_of(members, has_begun)) {
    return fmt::format("more peers: {} of {} are here", members.size(), plan.members_to_begin);
  }
  if (const MemberStatus* waiter = longest_waiter(members)) return wait_of(*waiter, members);
  if (slow) {
    const MemberStatus* waiter = only_waiter(*slow, diagnosis.delays.at(slow->id), members);
    return (waiter ? link_between(*slow, *waiter) : named(*slow).label()) + " in every round";
  }
  const std::string downloading = labels_of(members, [](const MemberStatus& one) {
    return one.health.activity == Activity::downloading &&
           seconds(one.health.activity_time) >= seconds_to_judge;
  });
  if (!downloading.empty())
    return "the model to reach " + downloading + ", while the others train on";
  const bool rounds_fail =
      std::ranges::count(diagnosis.findings, "incomplete", &RunFinding::kind) > 0;
  return rounds_fail ? "an unknown cause of failing rounds: run 'moshpit doctor' on each machine"
                     : "nothing";
}

// Two that have lost each other are both alive, so only the word of the others counts.
std::set<PeerId> lost_among(const Members& members) {
  Members witnesses = members;
  std::erase_if(witnesses,
                [&](const MemberStatus& one) { return lost_in(one, members).has_value(); });
  std::set<PeerId> lost;
  for (const MemberStatus& member : members) {
    if (lost_in(member, witnesses)) lost.insert(member.id);
  }
  return lost;
}

RunCondition condition_of(const Members& members, const FleetFacts& facts,
                          const OwnerStatus& owner) {
  if (owner.is_stopped) return RunCondition::stopped;
  if (owner.is_paused) return RunCondition::paused;
  if (facts.is_stalled) return RunCondition::stalled;
  const auto has_begun = [](const MemberStatus& one) {
    return one.local_steps > 0 || one.step > 0;
  };
  return std::ranges::any_of(members, has_begun) ? RunCondition::training : RunCondition::waiting;
}

// The period and the codec are as the member that is furthest knows them.
void add_progress(const RunPlan& plan, const Members& members, Diagnosis& diagnosis) {
  std::uint64_t most_sent = 0;
  for (const MemberStatus& member : members) {
    diagnosis.time_use += time_use_of(member, diagnosis);
    if (!member.health.cadence) continue;
    most_sent = std::max(most_sent, member.health.cadence->bytes_per_second);
    if (member.health.position < diagnosis.position) continue;
    diagnosis.cadence = member.health.cadence;
    diagnosis.position = member.health.position;
    diagnosis.last_position = plan.samples > 0 ? 0 : last_position(plan);
  }
  if (diagnosis.cadence) diagnosis.cadence->bytes_per_second = most_sent;
}

}  // namespace

TimeUse time_use_of(const MemberStatus& member, const Diagnosis& diagnosis) {
  const PeerHealth& health = member.health;
  TimeUse use = health.time_use;
  if (diagnosis.state != RunCondition::stalled || health.work_overdue) return use;
  double& training = use.seconds[TimeUse::training];
  const double alone = std::min(training, seconds(health.average_age.value_or(Duration::max())));
  training -= alone;
  use.seconds[TimeUse::waiting] += alone;
  return use;
}

const char* activity_of(const MemberStatus& member, const Diagnosis& diagnosis) {
  constexpr std::array names{"training", "averaging", "downloading", "finishing", "following"};
  if (diagnosis.lost.contains(member.id)) return "lost";
  const Activity activity = member.health.activity;
  if (diagnosis.state == RunCondition::paused && activity != Activity::downloading) return "paused";
  return names.at(static_cast<std::size_t>(activity));
}

std::string NamedPeer::label() const {
  return name.empty() ? id.brief() : name + " (" + id.brief() + ")";
}

NamedPeer named(const MemberStatus& member) { return {member.id, member.health.name}; }

std::optional<RoundMeans> means_of(const RoundTotals& totals) {
  if (totals.rounds == 0) return std::nullopt;
  const auto rounds = static_cast<double>(totals.rounds);
  return RoundMeans{static_cast<double>(totals.complete) / rounds,
                    seconds(totals.matching) / rounds, seconds(totals.reducing) / rounds};
}

std::optional<std::uint64_t> lost_in(const MemberStatus& member,
                                     const std::vector<MemberStatus>& all) {
  std::optional<std::uint64_t> step;
  for (const MemberStatus& other : all) {
    for (const PastLoss& loss : other.lost) {
      if (loss.peer != member.id || loss.step < member.step) continue;
      step = std::max(step.value_or(0), loss.step);
    }
  }
  return step;
}

Diagnosis diagnose(const RunPlan& plan, const Grid& grid, const std::vector<MemberStatus>& members,
                   const std::vector<MemberStatus>& helpers, const OwnerStatus& owner) {
  Diagnosis diagnosis;
  diagnosis.lost = lost_among(members);
  Members working = members;
  std::erase_if(working, [&](const MemberStatus& one) { return diagnosis.lost.contains(one.id); });
  diagnosis.rounds = recent_rounds_of(members);
  diagnosis.delays = delays_of(members);
  diagnosis.broken_paths = broken_paths_among(members, helpers);
  diagnosis.paths = paths_among(members);
  diagnosis.facts = facts_of(working, owner.is_paused);
  diagnosis.state = condition_of(working, diagnosis.facts, owner);
  diagnosis.checkpoint = newest_checkpoint_of(members);
  add_progress(plan, working, diagnosis);
  report_broken_paths(diagnosis);
  report_incomplete_rounds(members, diagnosis);
  compare_replicas(grid, members, diagnosis);
  report_stall(working, diagnosis);
  for (const auto& findings : {findings_on_setups(members), findings_on_losses(members)}) {
    diagnosis.findings.insert(diagnosis.findings.end(), findings.begin(), findings.end());
  }
  report_weak_machines(members, diagnosis);
  const MemberStatus* slow = slow_member(members, diagnosis);
  if (slow)
    diagnosis.findings.push_back(finding_on_slow(*slow, diagnosis.delays.at(slow->id), members));
  diagnosis.waiting_for = owner.is_paused ? "its owner, who has paused it"
                                          : what_the_run_waits_for(plan, members, slow, diagnosis);
  return diagnosis;
}

}  // namespace moshpit
