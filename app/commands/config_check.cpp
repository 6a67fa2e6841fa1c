#include "app/commands/config_check.hpp"

#include <filesystem>
#include <string>
#include <system_error>
#include <unistd.h>

#include "app/commands/resume_check.hpp"
#include "app/system/known_host.hpp"
#include "app/training/data_check.hpp"
#include "app/training/training_files.hpp"
#include "base/typed_address.hpp"
#include "net/identity.hpp"
#include "peer/option_checks.hpp"
#include "wire/plan_check.hpp"

namespace moshpit {
namespace {

std::optional<Error> problem_with_host(const std::string& option, const Address& address) {
  if (is_known_host(address.text())) return std::nullopt;
  return Error(ErrorCode::invalid_argument, "Cannot resolve the host '" + address.host + "' of " +
                                                option + ". Use an address of this machine.");
}

std::optional<Error> problem_with_addresses(const ParticipationOptions& options) {
  const auto listen = listening_address(options.peer);
  if (!listen) return listen.error();
  const auto advertised = advertised_address(options.peer, *listen);
  if (!advertised) return advertised.error();
  if (auto problem = *listen ? problem_with_host("--listen", **listen) : std::nullopt) {
    return problem;
  }
  if (options.page.empty()) return std::nullopt;
  const auto page = typed_address(options.page);
  if (!page) return page.error();
  return problem_with_host("--page", page->completed("127.0.0.1", 0));
}

// Whether the path is a writable folder, or can be made one.
bool can_be_folder(const std::filesystem::path& path) {
  std::error_code unknown;
  std::filesystem::path there = std::filesystem::absolute(path, unknown);
  while (!std::filesystem::exists(there, unknown) && there.has_relative_path()) {
    there = there.parent_path();
  }
  return std::filesystem::is_directory(there, unknown) && access(there.c_str(), W_OK) == 0;
}

// A run makes its checkpoint folder first, so other files may go into that or into its parents.
bool can_be_file(const std::filesystem::path& path, const std::string& checkpoints) {
  std::error_code unknown;
  if (std::filesystem::is_directory(path, unknown)) return false;
  if (std::filesystem::exists(path, unknown)) return access(path.c_str(), W_OK) == 0;
  const auto full = [&](const std::filesystem::path& one) {
    return (std::filesystem::absolute(one, unknown) / "").lexically_normal().string();
  };
  const std::string folder = full(path / "..");
  const bool is_made = !checkpoints.empty() && full(checkpoints).starts_with(folder);
  return (is_made || std::filesystem::exists(folder, unknown)) && can_be_folder(folder);
}

std::optional<Error> problem_with_files(const ParticipationOptions& options) {
  const std::string& checkpoints = options.training.checkpoints;
  if (!checkpoints.empty() && !can_be_folder(checkpoints)) {
    return Error(ErrorCode::io, "Cannot write checkpoints to " + checkpoints +
                                    ". Pass --checkpoints a writable folder.");
  }
  const std::string& save = options.training.save;
  if (!save.empty() && !can_be_file(save, checkpoints)) return not_written(save);
  const std::string& key = options.peer.identity;
  if (std::error_code unknown; std::filesystem::exists(key, unknown)) {
    const auto identity = Identity::load_or_create(key, KeyUse::look);
    return identity ? std::nullopt : std::optional(identity.error());
  }
  if (key.empty() || can_be_file(key, checkpoints)) return std::nullopt;
  return Error(ErrorCode::io, "Cannot create the key file " + key +
                                  ". Check that its folder exists and is writable.");
}

// The model is not built, so the plan gets a size that every mode accepts.
std::optional<Error> problem_with_new_plan(const RunOptions& options) {
  const auto grid = first_grid(options);
  if (!grid) return grid.error();
  RunPlan plan = with_options(RunPlan(), options.participation.plan);
  plan.grid = *grid;
  plan.elements = std::uint64_t{1} << 24;
  plan.changes = plan.mode == TrainingMode::moshpit_sgd ? 0 : plan.elements / 2;
  if (options.grid.empty()) plan.largest_group = options.group;
  if (auto problem = problem_with(plan)) return problem;
  return check_place(plan, options.participation.peer);
}

Result<RunSettings> settings_to_train(const RunOptions& options) {
  const ParticipationOptions& own = options.participation;
  if (options.resume.empty()) {
    if (auto problem = problem_with_new_plan(options)) return *problem;
    return completed(own.settings, settings_given(*own.command), own.training.batch);
  }
  const auto loaded = checkpoint_to_resume(options.resume);
  if (!loaded) return loaded.error();
  auto settings = settings_to_resume(loaded->checkpoint.plan, own);
  if (settings && own.command->count("--lr") > 0) settings->rate = own.settings.rate;
  return settings;
}

}  // namespace

std::optional<Error> problem_with_run(const RunOptions& options) {
  const ParticipationOptions& own = options.participation;
  if (auto problem = problem_with_addresses(own)) return problem;
  if (auto problem = problem_with_files(own)) return problem;
  // An averaging check trains nothing, and its peers share one file of options.
  if (own.check.enabled) return problem_with_new_plan(options);
  if (auto problem = check_entrance(own.peer)) return problem;
  const auto settings = settings_to_train(options);
  if (!settings) return settings.error();
  if (auto problem = problem_with_choices(*settings, own.training.data)) return problem;
  return problem_with_data(*settings, own.training.data);
}

}  // namespace moshpit
