#include "app/training/divergence_teller.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "checkpoint/checkpoint_folder.hpp"

namespace moshpit {
namespace {

// Two smoothed losses so far apart have few batches in common.
constexpr std::uint64_t batches_between_looks = 100;
// Noise does not keep a loss suspect for so long.
constexpr std::uint32_t looks_until_warning = 10;

}  // namespace

bool DivergenceTeller::loss_has_risen(std::optional<double> smoothed) {
  if (!smoothed || batches_++ % batches_between_looks != 0) return false;
  watch_.add({batches_, std::nullopt, smoothed});
  if (watch_.record().loss.suspect_for == looks_until_warning) {
    output_.warn("Training may be diverging: " + watch_.verdict().reason + " and stays high.");
  }
  const Health health = watch_.verdict().health;
  if (health == Health::suspect) return false;
  const bool had_risen = std::exchange(has_risen_, health == Health::diverged);
  return has_risen_ && !had_risen;
}

void DivergenceTeller::tell_rise(std::uint64_t step) const {
  if (!newest_is_bad_) tell(step, watch_.verdict().reason, "");
}

void DivergenceTeller::tell_not_finite(std::uint64_t step) const {
  std::string kept;
  if (!options_.checkpoints.empty()) {
    if (const auto loaded = load_newest_checkpoint(options_.checkpoints)) kept = loaded->file;
  }
  tell(step, "the loss is NaN or infinite", kept);
}

void DivergenceTeller::look_at_checkpoints(std::uint64_t step) {
  SystemFiles files;
  const auto found = CheckpointFolder(files, options_.checkpoints).divergence();
  const bool was_bad = std::exchange(newest_is_bad_, found.has_value());
  if (found && !was_bad) tell(step, found->reason, found->last_good_file);
}

void DivergenceTeller::tell(std::uint64_t step, const std::string& reason,
                            const std::string& kept) const {
  output_.event({{"event", "diverged"},
                 {"peer", peer_},
                 {"step", step},
                 {"reason", reason},
                 {"checkpoint", kept}});
  const std::string& data = options_.data.folder;
  const std::string advice =
      kept.empty() ? "If it does not recover, start again with a lower --lr."
                   : fmt::format(
                         "The last good checkpoint, {}, is kept. To go back to it, stop all peers "
                         "and run 'moshpit run --resume {}{}' with a lower --lr.",
                         kept, options_.checkpoints, data.empty() ? "" : " --data " + data);
  output_.say(fmt::format("Training has diverged: {}. {}", reason, advice));
}

}  // namespace moshpit
