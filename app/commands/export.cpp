// moshpit export: writes the weights of a checkpoint or a live run as a safetensors file.
#include <filesystem>
#include <fmt/format.h>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>

#include "app/commands/commands.hpp"
#include "app/commands/given_invite.hpp"
#include "app/commands/safetensors.hpp"
#include "app/system/output.hpp"
#include "app/system/write_file.hpp"
#include "moshpit/lifecycle.hpp"
#include "moshpit/weights.hpp"

namespace moshpit {
namespace {

struct ExportOptions {
  std::string folder;
  std::string file;
  std::string invite_file;
  bool json = false;
};

Error cannot_export_to(const std::string& file) {
  return {ErrorCode::io, "Cannot write " + file +
                             ". Name a file in a folder that exists, is writable and has room."};
}

Result<void> check_export_target(const ExportOptions& options) {
  std::error_code unknown;
  if (options.file.ends_with(".checkpoint") ||
      std::filesystem::equivalent(options.folder, options.file, unknown)) {
    return Error(ErrorCode::invalid_argument,
                 options.file +
                     " is the name of a checkpoint or its folder. Name the output last, as in "
                     "'moshpit export FOLDER model.safetensors'.");
  }
  if (!can_write_file(options.file)) return cannot_export_to(options.file);
  return {};
}

// Even a damaged invite must not be repeated as the name of a file.
bool looks_like_invite(const std::string& text) {
  const std::size_t name = text.find("moshpit");
  std::error_code unknown;
  return name != std::string::npos && text.find(':', name) == name + 8 &&
         !std::filesystem::exists(text, unknown);
}

Result<LoadedCheckpoint> model_to_export(const ExportOptions& options) {
  const bool is_live = options.folder.empty() || looks_like_invite(options.folder);
  if (!is_live) return load_file_or_newest(options.folder);
  const auto invite = required_invite(options.folder, options.invite_file);
  auto checkpoint = invite ? fetch_checkpoint(*invite) : invite.error();
  if (!checkpoint) return checkpoint.error();
  return LoadedCheckpoint{*std::move(checkpoint), "the live run", {}};
}

// With an invite from a file or the environment, the only argument is the output.
Result<void> settle_arguments(ExportOptions& options) {
  if (!options.file.empty()) return {};
  if (!options.folder.ends_with(".safetensors")) {
    return Error(ErrorCode::invalid_argument,
                 "FILE is required: name the output last, as in 'moshpit export FOLDER "
                 "model.safetensors'.");
  }
  std::swap(options.folder, options.file);
  return {};
}

int export_weights(ExportOptions options) {
  const Output output(options.json);
  if (const auto settled = settle_arguments(options); !settled) return output.fail(settled.error());
  if (const auto checked = check_export_target(options); !checked) {
    return output.fail(checked.error());
  }
  const auto loaded = model_to_export(options);
  if (!loaded) return output.fail(loaded.error());
  for (const std::string& warning : loaded->skipped) output.warn(warning);
  const auto weights = weights_of(loaded->checkpoint);
  if (!weights) return output.fail(weights.error());
  const auto file = as_safetensors(loaded->checkpoint, *weights);
  if (!file) return output.fail(file.error());
  if (!write_file(options.file, file->pieces())) return output.fail(cannot_export_to(options.file));
  for (const std::string& warning : file->warnings) output.warn(warning);
  if (weights->frozen > 0) {
    output.warn(fmt::format(
        "The model has {} frozen parameters, such as {}, which no checkpoint holds. Build the "
        "model "
        "as for training (with LoRA, call get_peft_model() with the same config), and load the "
        "file into that with strict=False.",
        weights->frozen, weights->first_frozen));
  }
  output.say(fmt::format("Wrote {} tensors from {} to {}.", file->tensors.size(), loaded->file,
                         options.file));
  output.event({{"event", "exported"},
                {"file", options.file},
                {"checkpoint", loaded->file},
                {"step", loaded->checkpoint.step},
                {"tensors", file->tensors.size()}});
  return 0;
}

}  // namespace

void declare_export(CLI::App& program, int& exit_code) {
  auto options = std::make_shared<ExportOptions>();
  CLI::App* command = program.add_subcommand(
      "export", "Write the weights of a checkpoint or a live run as safetensors");
  command
      ->add_option(
          "FOLDER", options->folder,
          "Folder whose newest good checkpoint is exported, one checkpoint file, or a live run's "
          "invite. Leave it out with MOSHPIT_INVITE or --invite-file")
      ->required();
  command->add_option("FILE", options->file, "File to write; an existing one is replaced");
  declare_invite_file(*command, options->invite_file);
  command->add_flag("--json", options->json, "Print one JSON object per line");
  command->footer(
      "Examples:\n  moshpit export runs/gpt model.safetensors\n"
      "  moshpit export --invite-file run.invite model.safetensors");
  command->callback([options, &exit_code] { exit_code = export_weights(*options); });
}

}  // namespace moshpit
