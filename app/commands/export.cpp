// moshpit export: writes the weights in a checkpoint as a safetensors file.
#include <filesystem>
#include <fmt/format.h>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>

#include "app/commands/commands.hpp"
#include "app/commands/safetensors.hpp"
#include "app/system/output.hpp"
#include "app/system/write_file.hpp"
#include "moshpit/weights.hpp"

namespace moshpit {
namespace {

struct ExportOptions {
  std::string folder;
  std::string file;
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

int export_weights(const ExportOptions& options) {
  const Output output(options.json);
  if (const auto checked = check_export_target(options); !checked) {
    return output.fail(checked.error());
  }
  const auto loaded = load_file_or_newest(options.folder);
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
  CLI::App* command =
      program.add_subcommand("export", "Write the weights in a checkpoint as a safetensors file");
  command
      ->add_option("FOLDER", options->folder,
                   "Folder whose newest good checkpoint is exported, or one checkpoint file")
      ->required();
  command->add_option("FILE", options->file, "File to write; an existing one is replaced")
      ->required();
  command->add_flag("--json", options->json, "Print one JSON object per line");
  command->footer("Example:\n  moshpit export runs/gpt model.safetensors");
  command->callback([options, &exit_code] { exit_code = export_weights(*options); });
}

}  // namespace moshpit
