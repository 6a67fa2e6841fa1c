#include "app/commands/helper_checkpoints.hpp"

#include <chrono>
#include <condition_variable>
#include <fmt/format.h>
#include <mutex>
#include <nlohmann/json.hpp>
#include <utility>

#include "checkpoint/checkpoint_folder.hpp"
#include "checkpoint/rollback_note.hpp"
#include "moshpit/lifecycle.hpp"
#include "peer/plan_terms.hpp"

namespace moshpit {
namespace {

constexpr double seconds_between_looks = 1;
constexpr int tries_for_final_model = 4;

void rest(double seconds, const std::stop_token& stop) {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any().wait_for(lock, stop, std::chrono::duration<double>(seconds),
                                         [] { return false; });
}

Result<KeptFile> kept_as(const Checkpoint& checkpoint, const std::string& file, const RunId& run) {
  const auto offer = offer_of(file, checkpoint.step);
  if (!offer) return offer.error();
  return KeptFile{{*offer, model_digest(checkpoint.plan), rollback_before(checkpoint, run)}, file};
}

}  // namespace

std::optional<KeptFile> newest_kept(const std::string& folder, const Invite& invite,
                                    const Output& output) {
  const auto last = load_newest_checkpoint(folder, Loading::spilled);
  if (last && last->checkpoint.run != invite.run) return std::nullopt;
  auto kept = last ? kept_as(last->checkpoint, last->file, invite.run) : last.error();
  if (kept) return *std::move(kept);
  if (kept.error().cause() != ErrorCause::no_checkpoint) output.warn(kept.error().message());
  return std::nullopt;
}

HelperCheckpoints::HelperCheckpoints(Helper& helper, Invite invite, BandwidthLimit bandwidth,
                                     Options options, std::optional<KeptFile> kept,
                                     const Output& output)
    : helper_(helper),
      invite_(std::move(invite)),
      bandwidth_(bandwidth),
      options_(std::move(options)),
      output_(output),
      kept_(std::move(kept)),
      thread_([this](const std::stop_token& stop) { work(stop); }) {}

void HelperCheckpoints::work(const std::stop_token& stop) {
  helper_.keep_final_models();
  for (double until_due = 0; !stop.stop_requested(); until_due -= seconds_between_looks) {
    rest(seconds_between_looks, stop);
    const HelperStatus status = helper_.status();
    if (status.awaits_final_model) {
      keep_final_model(stop);
    } else if (status.has_run && until_due <= 0) {
      until_due = keep(stop);
    }
  }
}

// A download takes a state that two trainers have reached, and the second may be late.
void HelperCheckpoints::keep_final_model(const std::stop_token& stop) {
  is_final_ = false;
  for (int tries = 0; tries < tries_for_final_model && !is_final_; ++tries) {
    rest(tries * seconds_between_looks, stop);
    keep(stop);
  }
  helper_.stop_awaiting();
}

double HelperCheckpoints::keep(const std::stop_token& stop) {
  const auto checkpoint = fetch_checkpoint(invite_, bandwidth_, stop);
  if (checkpoint && checkpoint->step == 0) return 0;
  const auto saved = checkpoint ? save(*checkpoint) : checkpoint.error();
  is_final_ = saved && checkpoint->step >= checkpoint->plan.steps;
  if (!saved && !stop.stop_requested()) {
    output_.warn("No checkpoint was saved this time. " + saved.error().message());
  }
  return saved ? options_.seconds : options_.seconds / 10;
}

// The folder follows the live run. What that does not continue is set aside, and never deleted.
Result<void> HelperCheckpoints::save(const Checkpoint& checkpoint) {
  const KeptCheckpoint last = kept_ ? kept_->checkpoint : KeptCheckpoint();
  const bool is_same_line = last.model == model_digest(checkpoint.plan) &&
                            last.rollback == rollback_before(checkpoint, invite_.run);
  if (is_same_line && checkpoint.step == last.file.number) return {};
  SystemFiles files;
  CheckpointFolder folder(files, options_.folder);
  if (!is_same_line || checkpoint.step < last.file.number) {
    if (auto done = folder.set_all_aside(); !done) return done;
  }
  const auto file = folder.save(checkpoint, options_.keep);
  auto kept = file ? kept_as(checkpoint, *file, invite_.run) : file.error();
  if (!kept) return kept.error();
  if (!folder.divergence()) helper_.offer_checkpoint(kept_.emplace(*std::move(kept)));
  output_.event({{"event", "checkpoint"}, {"file", *file}, {"problem", ""}});
  output_.say("Saved the checkpoint " + *file + ".");
  return {};
}

}  // namespace moshpit
