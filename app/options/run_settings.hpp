// RunSettings: what all peers of a run train, and how. Whoever starts the run chooses them; they
// travel in its plan, and who joins takes them from there.
#pragma once

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "moshpit/result.hpp"

namespace moshpit {

struct RunSettings {
  std::string model = "mlp";
  std::uint32_t hidden = 256;     // mlp: units of its hidden layer
  std::string optimizer = "sgd";  // sgd, adam or lamb
  double rate = 0.05;             // the highest of the schedule
  std::uint32_t rate_batch = 0;   // examples of the batch that this is for; 0: of any
  double momentum = 0.9;          // sgd: Nesterov's
  double weight_decay = 0;
  double warm_up = 50;              // optimizer steps of the run until the rate is reached
  std::string augment = "yes";      // resnet: photographs are cropped and mirrored at random
  std::uint32_t sequence = 128;     // albert: tokens of an example
  std::uint32_t vocabulary = 4000;  // albert: pieces of words

  bool operator==(const RunSettings&) const = default;
};

// One of them: its name, as an option has it, and what it is for.
struct RunSetting {
  std::string name;
  std::variant<std::string RunSettings::*, double RunSettings::*, std::uint32_t RunSettings::*>
      field;
  std::string help;
};
const std::vector<RunSetting>& run_settings();

// What whoever starts a run left open, as it suits the model, the optimizer and its own batch:
// ALBERT is trained with LAMB, and Adam and LAMB at rates of their own. `given` names what was not
// left open.
RunSettings completed(RunSettings settings, const std::vector<std::string>& given,
                      std::uint32_t batch);

// The rate for local steps with batches of this size. The gradient of a smaller batch is rougher,
// and its steps are smaller: in proportion (Goyal et al. 2017, arXiv 1706.02677), with Adam and
// LAMB by the root of it.
double rate_for(const RunSettings& settings, std::uint32_t batch);

std::string text_of(const RunSettings& settings, const RunSetting& one);

// A line each, as "rate = 0.05", the model first: what RunPlan::settings carries.
std::string to_text(const RunSettings& settings);
// ErrorCode::bad_data with a sentence for what this version does not understand, incompatible for
// what another program says of its run.
Result<RunSettings> run_settings_from(const std::string& text);

// What `asked` names and the run has otherwise: "rate is 0.05 and not 0.1, hidden is 4 and not 8".
// Empty if there is no such thing.
std::string difference(const RunSettings& run, const RunSettings& own,
                       const std::vector<std::string>& asked);

}  // namespace moshpit
