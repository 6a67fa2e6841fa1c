#include "lab/experiment/runners/albert.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>
#include <utility>

#include "app/training/learners.hpp"
#include "lab/commands/picture_file.hpp"
#include "lab/experiment/runners/albert_report.hpp"
#include "lab/experiment/runners/albert_runs.hpp"
#include "lab/experiment/runners/data_fingerprint.hpp"
#include "lab/experiment/training/cluster.hpp"

namespace moshpit {
namespace {

// Longer than any run takes, of virtual time: peers are taken all the time.
constexpr Duration horizon = std::chrono::hours(200);
constexpr std::uint64_t fleet_seed = 1;

// What is the same for all.
struct AlbertScale {
  AlbertChoice model;
  Lesson lesson;
};

AlbertScale scale_of(const AlbertExperiment& options) {
  AlbertScale scale;
  scale.model.data = options.data;
  scale.lesson.seed = fleet_seed;
  if (options.quick) {
    scale.model.sequence = 16;  // so that it learns from the context within a few hundred steps
    scale.lesson.batch = 512;
    scale.lesson.steps = 400;
    scale.lesson.evaluate_every = 10;
  } else {
    scale.model.vocabulary = 2000;
    scale.model.sequence = 128;
    scale.model.embedding = 64;
    scale.model.hidden = 128;
    scale.model.layers = 4;
    scale.lesson.batch = 1024;
    scale.lesson.steps = 500;
    scale.lesson.evaluate_every = 10;
  }
  if (options.steps > 0) scale.lesson.steps = options.steps;
  // The authors' schedule has a peak of .00176 and 5000 steps of warm-up, and goes on for tens of
  // thousands. LAMB's step is a share of a tensor's norm, so so few steps need a larger share.
  const auto steps = static_cast<double>(scale.lesson.steps);
  scale.lesson.rate = {.peak = options.quick ? 0.04 : 0.01,
                       .warm_up = steps / 6,
                       .total = 2 * steps,
                       .decay = Decay::linear};
  return scale;
}

std::string describe(const AlbertScale& scale) {
  const AlbertChoice& model = scale.model;
  return fmt::format("ALBERT {}x{} of {}, {} pieces, {} tokens, batch {}, {} steps", model.hidden,
                     model.layers, model.embedding, model.vocabulary, model.sequence,
                     scale.lesson.batch, scale.lesson.steps);
}

// For people. The text of describe() must not change: it is a key of cached results.
std::string heading_of(const AlbertScale& scale) {
  const AlbertChoice& model = scale.model;
  return fmt::format(
      "ALBERT: {} layers, hidden {}, embedding {}, vocab {}, seq {}, batch {}, {} steps",
      model.layers, model.hidden, model.embedding, model.vocabulary, model.sequence,
      scale.lesson.batch, scale.lesson.steps);
}

int report(const AlbertExperiment& options, const AlbertScale& scale, const AlbertFindings& found,
           const Output& output) {
  output.say(albert_text(found));
  nlohmann::json line = albert_json(found);
  line["quick"] = options.quick;
  line["model"] = describe(scale);
  output.event(line);
  if (!options.plot.empty()) {
    const auto drawn = write_picture(options.plot, albert_picture(found, heading_of(scale)));
    if (!drawn) return output.fail(drawn.error());
  }
  return 0;
}

}  // namespace

int run_albert_experiment(const AlbertExperiment& options, const Output& output,
                          const Interrupt& interrupt) {
  if (!has_torch()) return output.fail(become_torch_program());
  const auto fleet = read_fleet(devices_text());
  if (!fleet) return output.fail(fleet.error());
  const auto text = fingerprint_of_text(options.data);
  if (!text) return output.fail(text.error());
  auto kept = KeyedLines::open(options.results);
  if (!kept) return output.fail(kept.error());
  if (const auto good = check_picture_file(options.plot); !good) return output.fail(good.error());
  const AlbertScale scale = scale_of(options);
  const auto absences = draw_absences(*fleet, horizon, fleet_seed);
  output.say(heading_of(scale) + "\n");
  const auto learners = [&]() -> Result<LearnerSource> {
    output.say("training the tokenizer ...");
    auto parts = make_albert_parts(scale.model, fleet->peers.size());
    if (!parts) return parts.error();
    return LearnerSource(*std::move(parts));
  };
  const AlbertSetting setting{
      *fleet, absences, scale.lesson,
      fmt::format("{} rate {} text {}", describe(scale), scale.lesson.rate.peak, *text),
      options.auto_only};
  const auto outcomes = make_albert_runs(setting, learners, *kept, output, interrupt);
  if (!outcomes) return output.fail(outcomes.error());
  if (!*outcomes) return Interrupt::exit_code;
  return report(options, scale, find_out(**outcomes, *fleet, absences, scale.lesson), output);
}

}  // namespace moshpit
