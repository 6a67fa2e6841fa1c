#include "lab/experiment/runners/albert_runs.hpp"

#include <algorithm>
#include <array>
#include <fmt/format.h>
#include <span>

#include "app/system/output.hpp"
#include "lab/experiment/albert/machine_run.hpp"
#include "lab/simulate/progress_bar.hpp"
#include "lab/simulate/side_by_side.hpp"

namespace moshpit {
namespace {

using nlohmann::json;

struct Run {
  const char* name;
  bool is_swarm;
  std::uint32_t overlap;
  double speed;
  TrainingMode mode = TrainingMode::collective;
};

// The first sets the target.
constexpr std::array all_runs{Run{"one machine", false, 0, 1},
                              Run{"moshpit, auto mode", true, 0, 1, TrainingMode::automatic},
                              Run{"moshpit", true, whole_overlap, 1},
                              Run{"moshpit at 75 %", true, whole_overlap, slower_speed},
                              Run{"moshpit at 125 %", true, whole_overlap, faster_speed},
                              Run{"moshpit, waiting", true, 0, 1}};
constexpr std::size_t runs_without_collective_mode = 2;
constexpr std::uint64_t percents = 100;
// Where there is no terminal to draw a bar on, a sentence tells how far a run is.
constexpr std::uint64_t said_every = 20;

json to_json(const SwarmOutcome& outcome) {
  json points = json::array();
  for (const LossPoint& point : outcome.curve) {
    points.push_back({point.steps, point.samples, point.seconds, point.dollars, point.loss});
  }
  const SampleTally& samples = outcome.samples;
  return {{"points", points},
          {"samples", {samples.worked, samples.trained, samples.lost, samples.in_hand}},
          {"steps", outcome.steps},
          {"preemptions", outcome.preemptions},
          {"returns_with_state", outcome.returns_with_state},
          {"rounds", outcome.rounds},
          {"rounds_failed", outcome.rounds_failed},
          {"members", outcome.members},
          {"averaging_seconds", outcome.averaging_seconds}};
}

SwarmOutcome outcome_from(const json& value) {
  SwarmOutcome outcome;
  for (const json& point : value.at("points")) {
    outcome.curve.push_back(
        {point.at(0), point.at(1), point.at(2), point.at(3), number_in(point.at(4))});
  }
  const json& samples = value.at("samples");
  outcome.samples = {samples.at(0), samples.at(1), samples.at(2), samples.at(3)};
  outcome.steps = value.at("steps");
  outcome.preemptions = value.at("preemptions");
  outcome.returns_with_state = value.at("returns_with_state");
  outcome.rounds = value.at("rounds");
  outcome.rounds_failed = value.at("rounds_failed");
  outcome.members = value.at("members");
  outcome.averaging_seconds = value.at("averaging_seconds");
  return outcome;
}

class AlbertRunner {
 public:
  AlbertRunner(const AlbertSetting& setting, KeyedLines& kept, const Output& output,
               const Interrupt& interrupt)
      : setting_(setting),
        kept_(kept),
        output_(output),
        interrupt_(interrupt),
        wanted_(setting.auto_only ? runs_without_collective_mode : all_runs.size()) {
    for (std::size_t i = 0; i < wanted_; ++i) {
      if (const auto found = kept.find(key(i))) outcomes_[i] = outcome_from(*found);
    }
  }

  bool complete() const {
    return std::ranges::none_of(std::span(outcomes_).first(wanted_),
                                [](const auto& o) { return o.curve.empty(); });
  }

  // Two at a time: each is one thread's work and independent of the others.
  void run(const LearnerSource& source) {
    if (const auto loss = source(0, 1)->loss_by_frequencies()) kept_.add(frequencies_key(), *loss);
    ProgressBar bar("all runs", percents * wanted_);
    bar_ = &bar;
    if (outcomes_[0].curve.empty()) {
      SwarmOutcome alone = one(0, source);
      if (interrupt_.requested()) return;
      outcomes_[0] = std::move(alone);
    }
    auto made = side_by_side<SwarmOutcome>(wanted_, 2, interrupt_, [&](std::size_t i) {
      return outcomes_[i].curve.empty() ? one(i, source) : outcomes_[i];
    });
    if (made) std::ranges::move(*made, outcomes_.begin());
  }

  AlbertOutcomes outcomes() const {
    return {.alone = outcomes_[0].curve,
            .overlapped = outcomes_[2],
            .waiting = outcomes_[5],
            .slower = outcomes_[3],
            .faster = outcomes_[4],
            .in_auto_mode = outcomes_[1],
            .loss_by_frequencies = kept_.find_as<double>(frequencies_key())};
  }

 private:
  std::string frequencies_key() const { return setting_.name + " | token frequencies"; }
  std::string key(std::size_t index) const {
    return fmt::format("{} | {}", setting_.name, all_runs.at(index).name);
  }

  SwarmOutcome one(std::size_t index, const LearnerSource& source) {
    std::uint64_t shown = 0;
    const auto go_on = [&](double share) {
      while (shown < static_cast<std::uint64_t>(share * percents)) {
        bar_->advance();
        if (++shown % said_every == 0) say(fmt::format("{}: {} %", all_runs.at(index).name, shown));
      }
      return !interrupt_.requested();
    };
    SwarmOutcome outcome = make(all_runs.at(index), source, go_on);
    if (interrupt_.requested()) return outcome;
    kept_.add(key(index), to_json(outcome));
    say(fmt::format("{}: loss {:.3f} after {} steps", all_runs.at(index).name,
                    outcome.curve.back().loss, outcome.curve.back().steps));
    return outcome;
  }

  void say(const std::string& sentence) {
    bar_->erase();
    output_.say(sentence);
  }

  SwarmOutcome make(const Run& run, const LearnerSource& source, const GoOn& go_on) const {
    if (!run.is_swarm) {
      SwarmOutcome outcome;
      outcome.curve = learn_alone(setting_.lesson, source, go_on);
      return outcome;
    }
    if (run.mode == TrainingMode::automatic) {
      return run_in_auto_mode(setting_.fleet, setting_.absences, setting_.lesson,
                              target_of(outcomes_[0].curve, setting_.lesson), source, go_on);
    }
    return run_swarm(with_peer_speed(setting_.fleet, run.speed), setting_.absences, setting_.lesson,
                     {run.overlap, setting_.lesson.seed}, source, go_on);
  }

  const AlbertSetting& setting_;
  KeyedLines& kept_;
  const Output& output_;
  const Interrupt& interrupt_;
  std::size_t wanted_;  // the first of all_runs
  ProgressBar* bar_ = nullptr;
  std::array<SwarmOutcome, all_runs.size()> outcomes_;
};

}  // namespace

Result<std::optional<AlbertOutcomes>> make_albert_runs(
    const AlbertSetting& setting, const std::function<Result<LearnerSource>()>& source,
    KeyedLines& kept, const Output& output, const Interrupt& interrupt) {
  AlbertRunner runner(setting, kept, output, interrupt);
  if (!runner.complete()) {
    const auto learners = source();
    if (!learners) return learners.error();
    runner.run(*learners);
  }
  if (!runner.complete()) return std::optional<AlbertOutcomes>();
  return std::optional(runner.outcomes());
}

}  // namespace moshpit
