#include "lab/experiment/runners/resnet.hpp"

#include <fmt/format.h>
#include <memory>
#include <nlohmann/json.hpp>
#include <utility>

#include "lab/commands/picture_file.hpp"
#include "lab/experiment/resnet/tiny_resnet.hpp"
#include "lab/experiment/runners/data_fingerprint.hpp"
#include "lab/experiment/runners/resnet_report.hpp"
#include "lab/experiment/runners/resnet_scale.hpp"
#include "lab/experiment/runners/run_store.hpp"
#include "lab/experiment/training/known_accuracies.hpp"
#include "lab/experiment/training/study.hpp"
#include "lab/simulate/progress_bar.hpp"
#include "lab/simulate/side_by_side.hpp"
#include "lab/simulate/threads.hpp"
#include "models/data/digits.hpp"
#include "models/data/halve.hpp"
#include "models/data/read.hpp"

namespace moshpit {
namespace {

constexpr std::size_t hidden_units = 32;

Result<Dataset> load(const ResNetExperiment& options) {
  auto dataset = options.data.empty() ? Result<Dataset>(draw_digits()) : read_dataset(options.data);
  if (dataset && options.quick && can_halve(*dataset)) return halve(*dataset);
  return dataset;
}

std::unique_ptr<Model> make_model(const std::string& name, const Dataset& dataset) {
  if (name == "resnet") {
    return std::make_unique<ModelOf<TinyResNet>>(dataset.shape(), dataset.classes);
  }
  return std::make_unique<ModelOf<Mlp>>(MlpShape{dataset.pixels(), hidden_units, dataset.classes});
}

// It makes the steps of AR-SGD on devices of the usual speed (KnownAccuracies).
bool is_only_timed(const RunChoice& choice) {
  const bool is_that_one = choice.method == Method::all_reduce && choice.speed == 1;
  return !is_that_one && !describe(choice.method).averages_parameters;
}

class Runs {
 public:
  Runs(std::string model, const ResNetScale& scale, const Dataset& dataset, RunStore& store,
       const Output& output, const Interrupt& interrupt)
      : model_(std::move(model)),
        scale_(scale),
        dataset_(dataset),
        store_(store),
        output_(output),
        interrupt_(interrupt) {
    settings_ = fmt::format("{} batch {} passes {} evaluations {} data {}", model_, scale.batch,
                            scale.passes, scale.evaluations, fingerprint(dataset));
  }

  // First those that train: the others need what they found.
  std::optional<std::vector<TrainingResult>> all(const std::vector<RunChoice>& choices) {
    ProgressBar bar("runs", choices.size());
    std::optional<std::vector<TrainingResult>> results;
    for (const bool timed_ones : {false, true}) {
      const auto run = [&](std::size_t i) {
        if (is_only_timed(choices[i]) != timed_ones) {
          return results ? (*results)[i] : TrainingResult{};
        }
        TrainingResult result = one(choices[i], bar);
        bar.advance();
        return result;
      };
      results = side_by_side<TrainingResult>(choices.size(), cores(), interrupt_, run);
    }
    return results;
  }

 private:
  TrainingResult one(const RunChoice& choice, ProgressBar& bar) {
    const std::string key =
        fmt::format("{} | {} {} speed {} rate {} period {} slow {} seed {}", settings_,
                    describe(choice.method).word, choice.cluster, choice.speed, choice.rate,
                    choice.period, choice.slow_momentum, choice.seed);
    if (const auto done = store_.find(key)) return *done;
    const auto model = model_for(choice, bar);
    TrainingPlan plan;
    plan.rate = choice.rate;
    plan.period = choice.period;
    plan.slow_momentum = choice.slow_momentum;
    plan.batch = scale_.batch;
    plan.seed = choice.seed;
    const Cluster cluster =
        with_speed(read_cluster(devices_text(), choice.cluster).value(), choice.speed);
    plan.passes = scale_.passes_on(cluster.devices.size());
    plan.evaluations = scale_.evaluations;
    TrainingResult result = run_method(choice.method, cluster, plan, *model, dataset_);
    store_.add(key, result);
    bar.erase();
    tell(choice, result.curve.points.back().accuracy);
    return result;
  }

  // A log has no bar, and is all that is seen of hours.
  void tell(const RunChoice& choice, double accuracy) const {
    const MethodDescription& method = describe(choice.method);
    output_.say(fmt::format(
        "  {:.2f} %  {}: {} cluster at {:.0f} % GPU speed, lr {}, period {}, SlowMo {}, seed {}",
        100 * accuracy, method.title, choice.cluster, 100 * choice.speed, choice.rate,
        choice.period, choice.slow_momentum, choice.seed));
    output_.event({{"event", "run"},
                   {"method", method.word},
                   {"cluster", choice.cluster},
                   {"speed", choice.speed},
                   {"rate", choice.rate},
                   {"period", choice.period},
                   {"slow_momentum", choice.slow_momentum},
                   {"seed", choice.seed},
                   {"accuracy", accuracy}});
  }

  std::unique_ptr<Model> model_for(RunChoice choice, ProgressBar& bar) {
    if (!is_only_timed(choice)) return make_model(model_, dataset_);
    choice.method = Method::all_reduce;
    choice.speed = 1;
    return std::make_unique<KnownAccuracies>(one(choice, bar).curve);
  }

  std::string model_;
  const ResNetScale& scale_;
  const Dataset& dataset_;
  RunStore& store_;
  const Output& output_;
  const Interrupt& interrupt_;
  std::string settings_;
};

std::string title_of(const ResNetExperiment& options, const Cluster& cluster,
                     const ResNetScale& scale) {
  const std::string model = options.model == "resnet"
                                ? "a two-block ResNet"
                                : fmt::format("an MLP with {} hidden units", hidden_units);
  return fmt::format("{} cluster, {} GPUs; {}, batch size {}, {} epochs", options.cluster,
                     cluster.devices.size(), model, scale.batch,
                     scale.passes_on(cluster.devices.size()));
}

std::string choices_text(const ResNetExperiment& options, const ResNetScale& scale) {
  const Cluster chooses = read_cluster(devices_text(), scale.cluster_to_choose).value();
  return fmt::format(
      "Each method is tuned over learning rates {}, periods {} and SlowMo momenta {}; methods that "
      "average parameters are tuned on {} GPUs.\n"
      "Seeds: {} for tuning, {} for evaluation, {} at other GPU speeds.",
      fmt::join(scale.rates, "/"), fmt::join(scale.periods, "/"),
      fmt::join(scale.slow_momenta, "/"), chooses.devices.size(), scale.seeds_to_choose,
      options.seeds, scale.seeds_at_other_speeds);
}

}  // namespace

int run_resnet_experiment(const ResNetExperiment& options, const Output& output,
                          const Interrupt& interrupt) {
  const ResNetScale scale = scale_of(options);
  const auto cluster = read_cluster(devices_text(), options.cluster);
  if (!cluster) return output.fail(cluster.error());
  const auto dataset = load(options);
  if (!dataset) return output.fail(dataset.error());
  if (cluster->devices.size() > dataset->train.size()) {
    return output.fail(Error(ErrorCode::invalid_argument,
                             fmt::format("{} simulated GPUs need at least one image each, but the "
                                         "dataset has {}. Use a larger dataset.",
                                         cluster->devices.size(), dataset->train.size())));
  }
  auto store = RunStore::open(options.results);
  if (!store) return output.fail(store.error());
  if (const auto good = check_picture_file(options.plot); !good) return output.fail(good.error());
  const std::string title = title_of(options, *cluster, scale);
  output.say(title + "\n" + choices_text(options, scale));
  Runs runs(options.model, scale, *dataset, *store, output, interrupt);
  const StudyPlan plan{.cluster = options.cluster,
                       .cluster_to_choose = scale.cluster_to_choose,
                       .methods = scale.methods,
                       .rates = scale.rates,
                       .periods = scale.periods,
                       .slow_momenta = scale.slow_momenta,
                       .speeds = scale.speeds,
                       .seeds = options.seeds,
                       .seeds_to_choose = scale.seeds_to_choose,
                       .seeds_of_target = scale.seeds_of_target,
                       .seeds_at_other_speeds = scale.seeds_at_other_speeds};
  const auto outcome = run_study(
      plan,
      [](const std::string& name, double speed) {
        return with_speed(read_cluster(devices_text(), name).value(), speed);
      },
      [&](const std::vector<RunChoice>& choices) { return runs.all(choices); });
  if (!outcome) return Interrupt::exit_code;
  output.say("\n" + report_text(*outcome));
  nlohmann::json report = report_json(*outcome);
  report["cluster"] = options.cluster;
  report["quick"] = options.quick;
  report["model"] = options.model;
  output.event(report);
  if (!options.plot.empty()) {
    const auto drawn = write_picture(options.plot, report_picture(*outcome, title));
    if (!drawn) return output.fail(drawn.error());
  }
  return 0;
}

}  // namespace moshpit
