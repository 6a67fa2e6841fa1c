// moshpit experiment: the experiments for which the paper is known, with real gradients, and all
// but one in virtual time.
#include <CLI/CLI.hpp>
#include <memory>
#include <string>
#include <vector>

#include "app/commands/participation.hpp"
#include "app/options/mode_option.hpp"
#include "app/options/number_range.hpp"
#include "lab/commands/commands.hpp"
#include "lab/experiment/runners/albert.hpp"
#include "lab/experiment/runners/federated.hpp"
#include "lab/experiment/runners/kills.hpp"
#include "lab/experiment/runners/preemption.hpp"
#include "lab/experiment/runners/resnet.hpp"
#include "lab/experiment/training/methods.hpp"
#include "lab/simulate/whole_number.hpp"

namespace moshpit {
namespace {

// What all experiments have in common.
template <class Options, class Run>
void when_called(CLI::App& command, const std::shared_ptr<Options>& options, Run run,
                 int& exit_code) {
  command.add_flag("--json", options->json, "Print one JSON object per line");
  command.callback([options, run, &exit_code] {
    const Output output(options->json);
    const Interrupt interrupt;
    exit_code = run(*options, output, interrupt);
  });
}

void declare_results(CLI::App& command, std::string& folder) {
  command
      .add_option("--results", folder,
                  "Folder that caches finished runs, so that an interrupted experiment resumes")
      ->capture_default_str();
}

void declare_resnet(CLI::App& experiment, int& exit_code) {
  auto options = std::make_shared<ResNetExperiment>();
  CLI::App* command =
      experiment.add_subcommand("resnet",
                                "Compare Moshpit SGD with all-reduce, a parameter server and "
                                "gossip SGD on the paper's clusters (simulated)");
  command
      ->add_option("--cluster", options->cluster,
                   "Simulated cluster: homogeneous (16 GPUs) or heterogeneous (81 GPUs)")
      ->check(CLI::IsMember({"homogeneous", "heterogeneous"}))
      ->capture_default_str();
  command
      ->add_option("--model", options->model,
                   "Model: resnet (a small ResNet) or mlp (one hidden layer)")
      ->check(CLI::IsMember({"mlp", "resnet"}))
      ->capture_default_str();
  std::vector<std::string> words;
  for (const MethodDescription& method : methods) words.emplace_back(method.word);
  command
      ->add_option(
          "--methods", options->methods,
          "Comma-separated methods to compare, for example ar-sgd,ad-psgd,moshpit-sgd-overlap")
      ->delimiter(',')
      ->check(CLI::IsMember(words));
  command
      ->add_option("--passes", options->passes,
                   "Epochs on the 16-GPU cluster (default: 10, fewer with --quick)")
      ->check(number_from(0.01, 10'000.0));
  command->add_option("--data", options->data,
                      "Folder with a dataset in IDX format (default: synthetic digits)");
  command->add_flag("--quick", options->quick,
                    "Run a smaller version that takes about 20 minutes on 2 CPU cores");
  command->add_option("--seeds", options->seeds, "Number of seeds to evaluate each method with")
      ->check(whole_number())
      ->check(CLI::Range(1, 100))
      ->capture_default_str();
  declare_results(*command, options->results);
  command->add_option("--plot", options->plot, "Plot accuracy against time to this SVG file");
  command->footer(
      "Examples:\n"
      "  moshpit experiment resnet --cluster heterogeneous --quick --data fashion-mnist\n"
      "  moshpit experiment resnet --cluster homogeneous --json\n"
      "  moshpit experiment resnet --model mlp --quick --passes 10 --methods ar-sgd,moshpit-sgd\n");
  when_called(*command, options, run_resnet_experiment, exit_code);
}

void declare_albert(CLI::App& experiment, int& exit_code) {
  auto options = std::make_shared<AlbertExperiment>();
  CLI::App* command =
      experiment.add_subcommand("albert",
                                "Train a small ALBERT on 66 heterogeneous preemptible peers and on "
                                "one fast machine (simulated)");
  command->add_option("--data", options->data, "Text file, or folder of text files, to train on")
      ->required();
  command->add_flag("--quick", options->quick,
                    "Run a smaller version, with a tiny model and 16 tokens a sequence");
  command
      ->add_option("--steps", options->steps, "Optimizer steps (default: 500, or 400 with --quick)")
      ->check(CLI::Range(5, 1'000'000));
  command->add_flag("--auto-only", options->auto_only,
                    "Leave out the four runs in collective mode");
  declare_results(*command, options->results);
  command->add_option("--plot", options->plot, "Plot loss against time to this SVG file");
  command->footer(
      "Examples:\n"
      "  moshpit experiment albert --quick --data classic-books --plot albert.svg\n"
      "  moshpit experiment albert --data my-text.txt --json\n");
  when_called(*command, options, run_albert_experiment, exit_code);
}

void declare_kills(CLI::App& experiment, int& exit_code) {
  auto options = std::make_shared<KillsExperiment>();
  CLI::App* command =
      experiment.add_subcommand("kills",
                                "Compare the test loss of a run whose peers are repeatedly killed "
                                "with that of a run without failures (simulated)");
  SurvivalPlan& plan = options->plan;
  command->add_option("--peers", plan.peers, "Number of concurrent peers")
      ->check(CLI::Range(2, 4096))
      ->capture_default_str();
  command
      ->add_option("--kills", plan.kills, "Total number of peers to kill; a new peer replaces each")
      ->check(CLI::Range(0, 1'000'000))
      ->capture_default_str();
  command
      ->add_option(
          "--batches", plan.batches,
          "Batches trained by a peer that is never killed; each takes 1 s of simulated time")
      ->check(CLI::Range(1, 1'000'000))
      ->capture_default_str();
  command->add_option("--period", plan.period, "Local steps between averaging steps")
      ->check(CLI::Range(1, 1'000'000))
      ->capture_default_str();
  command->add_option("--seed", plan.seed, "Random seed")->capture_default_str();
  declare_mode(*command, plan.mode);
  command->add_option("--data", options->data,
                      "Folder with labelled images (default: synthetic digits)");
  command->footer("Example: moshpit experiment kills --peers 16 --kills 100 --batches 400");
  when_called(*command, options, run_kills_experiment, exit_code);
}

void declare_preemption(CLI::App& experiment, int& exit_code) {
  auto options = std::make_shared<PreemptionExperiment>();
  CLI::App* command =
      experiment.add_subcommand("preemption",
                                "Train with real processes on this machine, kill them at random, "
                                "and compare the loss with single-process training");
  PreemptionPlan& plan = options->plan;
  command->add_option(
      "--data", plan.data,
      "Training data, as for 'moshpit run': text for ALBERT, images for the other models");
  declare_run_settings(*command, plan.settings);
  command
      ->add_option("--peers", options->peers,
                   "Number of concurrent peer processes; they average in one group")
      ->check(CLI::Range(2, 16))
      ->capture_default_str();
  command
      ->add_option("--steps", plan.steps,
                   "Global optimizer steps (default: 1200, or 400 with --quick)")
      ->check(CLI::Range(1, 1'000'000));
  command
      ->add_option("--target-batch", plan.target_batch,
                   "Global batch size: samples per step, summed over all peers")
      ->check(CLI::PositiveNumber)
      ->capture_default_str();
  command->add_option("--kill-every", plan.kill_every, "Mean seconds between two kills (SIGKILL)")
      ->check(number_from(0.1, 1e6))
      ->capture_default_str();
  command->add_option("--away", plan.away, "Mean seconds until a killed process is replaced")
      ->check(number_from(0.0, 1e6))
      ->capture_default_str();
  command->add_option("--seed", plan.seed, "Random seed")->capture_default_str();
  command->add_flag("--quick", options->quick,
                    "Run a smaller version that takes about 20 minutes on 2 CPU cores");
  declare_results(*command, options->results);
  command->add_option("--plot", options->plot, "Plot the training loss to this SVG file");
  command->footer(
      "Exits with code 1 if the run hangs or no peer finishes it.\n"
      "Examples:\n"
      "  moshpit experiment preemption --quick --data classic-books --plot preemption.svg");
  command->parse_complete_callback([command, options] {
    RunSettings& settings = options->plan.settings;  // those of ALBERT, unless they are given
    const RunSettings usual;
    if (settings.model.starts_with("albert")) return;
    if (command->count("--optimizer") == 0) settings.optimizer = usual.optimizer;
    if (command->count("--rate") == 0) settings.rate = usual.rate;
    if (command->count("--warm-up") == 0) settings.warm_up = usual.warm_up;
  });
  when_called(*command, options, run_preemption_experiment, exit_code);
}

void declare_federated(CLI::App& experiment, int& exit_code) {
  auto options = std::make_shared<FederatedExperiment>();
  CLI::App* command =
      experiment.add_subcommand("federated",
                                "Compare Moshpit SGD with server-based FedAvg on non-IID data, "
                                "while peers leave and rejoin (simulated)");
  FederatedPlan& plan = options->plan;
  command->add_option("--data", options->data,
                      "Folder with labelled images (default: synthetic digits)");
  command->add_option("--peers", plan.peers, "Number of concurrent peers")
      ->check(CLI::Range(4, 1024))
      ->capture_default_str();
  command
      ->add_option("--concentration", plan.concentration,
                   "Concentration (alpha) of the Dirichlet label split; smaller is more non-IID")
      ->check(number_from(0.001, 1e6))
      ->capture_default_str();
  command
      ->add_option("--outbound-only", plan.outbound_only,
                   "Fraction of peers behind NAT or a firewall (outbound-only)")
      ->check(number_from(0.0, 0.95))
      ->capture_default_str();
  command
      ->add_option("--departures", plan.departures,
                   "Mean number of times that each peer leaves or crashes during the run")
      ->check(number_from(0.0, 100.0))
      ->capture_default_str();
  command->add_option("--period", plan.period, "Local steps between averaging steps")
      ->check(CLI::Range(1, 1'000'000))
      ->capture_default_str();
  command->add_option("--seeds", options->seeds, "Number of seeds to evaluate each method with")
      ->check(CLI::Range(1, 100))
      ->capture_default_str();
  command->add_option("--seed", plan.seed, "First random seed")->capture_default_str();
  command->add_flag("--quick", options->quick,
                    "Run a smaller version that takes about 20 minutes on 2 CPU cores");
  declare_results(*command, options->results);
  command->add_option("--plot", options->plot, "Plot accuracy against samples to this SVG file");
  command->footer(
      "Examples:\n"
      "  moshpit experiment federated --quick --data fashion-mnist --plot federated.svg\n"
      "  moshpit experiment federated --concentration 0.1 --json\n");
  when_called(*command, options, run_federated_experiment, exit_code);
}

}  // namespace

void declare_experiment(CLI::App& program, int& exit_code) {
  CLI::App* experiment =
      program.add_subcommand("experiment",
                             "Run the paper's training experiments: 'preemption' with real "
                             "processes, the others in simulated time");
  experiment->require_subcommand(1);
  experiment->footer("Example: moshpit experiment resnet --quick --plot resnet.svg");
  declare_resnet(*experiment, exit_code);
  declare_albert(*experiment, exit_code);
  declare_kills(*experiment, exit_code);
  declare_preemption(*experiment, exit_code);
  declare_federated(*experiment, exit_code);
}

}  // namespace moshpit
