#include "app/training/training.hpp"

#include <chrono>
#include <cmath>
#include <fmt/format.h>
#include <nlohmann/json.hpp>
#include <optional>
#include <utility>

#include "app/training/assembly.hpp"
#include "app/training/awaited_run.hpp"
#include "app/training/divergence_teller.hpp"
#include "app/training/download_teller.hpp"
#include "app/training/local_batches.hpp"
#include "app/training/losses.hpp"
#include "app/training/run_length.hpp"
#include "app/training/training_files.hpp"
#include "app/training/training_teller.hpp"
#include "base/bytes.hpp"
#include "base/hash.hpp"
#include "system/own_process.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;

// Until the next machine is there and has joined.
constexpr std::chrono::seconds renting_takes = 30min;
// A late peer gives up the download of the run's state when it comes no further for so long.
constexpr auto download_takes = 30s;
// Where the run is over whoever has its state may be gone at any moment.
constexpr auto download_of_the_end_takes = 10s;

constexpr const char* without_state =
    "Warning: this peer could not download the model from any other peer. Its training does not "
    "count, and it writes no checkpoints, until it has averaged with others.";
constexpr const char* nothing_is_kept =
    "The model will not be saved. Pass --save FILE for the final parameters, or --checkpoints DIR "
    "for a checkpoint every minute.";
constexpr const char* state_is_lost =
    "No reachable peer has this run's model. If the run continues elsewhere, join with a fresh "
    "invite; otherwise restart it with 'moshpit run --resume DIR'.";
constexpr const char* run_is_over =
    "This run has already finished. Start a new one with 'moshpit run'.";
constexpr const char* diverged_here =
    "Training has diverged: the loss is NaN or infinite. Start again with a lower --lr, or pass "
    "one to "
    "'moshpit run --resume DIR' if there is a checkpoint.";
constexpr const char* nothing_is_saved =
    "Nothing was saved, because recent losses were NaN or infinite. Resume from the last "
    "checkpoint "
    "if there is one.";

Error diverged() { return Error(ErrorCode::bad_data, diverged_here); }

// One peer's training, from the first batch to the last evaluation.
class LocalWork {
 public:
  LocalWork(Peer& peer, const Assignment& assignment, const TrainingOptions& options,
            Trainer trainer, Isolation& isolation, const Output& output, const Interrupt& interrupt)
      : peer_(peer),
        options_(options),
        output_(output),
        interrupt_(interrupt),
        trainer_(std::move(trainer)),
        batches_(peer, assignment, options, trainer_, output, interrupt),
        files_(options, trainer_, *assignment.learner),
        teller_(peer, trainer_, batches_.size(), options, isolation, output),
        divergence_(peer.id().text(), options, output) {}

  bool finished() const { return trainer_.finished(); }
  bool has_data() const { return batches_.has_data(); }
  // The run's state, or somebody who has it may still come back.
  bool has_run() const {
    return trainer_.has_state() || !run_.is_lost(is_without_line(), Clock::now());
  }

  void local_step() {
    wait_while_paused();
    // There is nothing to learn alone, and the steps would take the run's clock along.
    if (!trainer_.has_state() && is_without_line()) return interrupt_.pause(1s);
    const auto loss = batches_.compute([this](const StepReport& report) { step_settled(report); });
    if (!loss) return;
    note_loss(*loss);
    wait_while_paused();  // or the Trainer would wait, without a word
    const auto applied = trainer_.after_batch(batches_.size());
    teller_.tell_rounds();
    tell_warnings();
    for (const StepReport& report : applied) step_settled(report);
    // A checkpoint of the risen loss makes the folder protect the last good one.
    const bool has_risen = divergence_.loss_has_risen(losses_.smoothed());
    if (has_risen && is_worth_keeping()) write_checkpoint();
    tell_written(false);
    if (files_.checkpoint_is_due() && is_worth_keeping())
      files_.begin_checkpoint(losses_.smoothed());
    if (has_risen) divergence_.tell_rise(trainer_.steps_begun());
    const bool goes_on = !interrupt_.requested();  // or it has left, and knows nothing new
    if (goes_on && teller_.progress_is_due()) teller_.tell_progress(losses_.recent());
  }

  // The disk is gone, or the folder.
  int fail() {
    keep_work();
    return output_.fail(*batches_.problem());
  }

  // Whoever is told to go, as a machine that is taken back, keeps what it has done.
  int leave() {
    keep_work();
    return say_farewell();
  }

  // Its model is no longer the run's, so it saves nothing.
  int obey(const Error& dismissal) {
    tell_written(true);
    return output_.fail(dismissal);
  }

  int finish() {
    teller_.tell_progress(losses_.recent(), ProgressLines::Kind::last);
    // The others may take a minute, and somebody here lose patience.
    if (is_worth_keeping()) write_checkpoint();
    if (has_result()) files_.save(unfinished(options_.save));
    output_.say("all steps done; averaging for the last time with the remaining peers");
    const auto report = trainer_.finish();
    teller_.tell_rounds();
    tell_warnings();
    if (!report && interrupt_.requested()) return leave();
    if (!report) return output_.fail(report.error());
    step_settled(*report);
    if (!trainer_.has_state()) {
      return output_.fail(Error(ErrorCode::unreachable, state_is_lost));
    }
    const int code = keep_result(*report);
    serve_late_peers();
    return code;
  }

 private:
  void serve_late_peers() const {
    const auto is_needed = [this] {
      return !interrupt_.requested() && peer_.snapshot().serves_late_peer;
    };
    if (is_needed()) output_.say("staying until a slower peer has the final model; Ctrl+C leaves");
    while (is_needed()) interrupt_.pause(std::chrono::milliseconds(50));
  }

  void wait_while_paused() {
    if (!peer_.owner_status().is_paused) return;
    output_.event({{"event", "paused"}});
    while (trainer_.wait_while_paused(200ms)) tell_warnings();
  }

  bool is_without_line() const { return peer_.snapshot().connected.empty(); }

  void note_loss(double loss) {
    const bool diverged_before = losses_.diverge();
    losses_.add(loss);
    if (diverged_before || !losses_.diverge()) return;
    tell_written(true);
    divergence_.tell_not_finite(trainer_.steps_begun());
  }

  void tell_warnings() {
    for (const std::string& warning : trainer_.take_warnings()) output_.warn(warning);
    for (const std::string& line : trainer_.take_news()) output_.say(line);
  }

  void step_settled(const StepReport& report) {
    teller_.tell_step(report, losses_);
    losses_.begin_step();
    files_.step_settled();
    run_.step_settled(trainer_.has_state(), averaged_at(peer_.plan(), report.step), Clock::now());
  }

  // Anything else would take the place of what is good.
  bool is_worth_keeping() const { return trainer_.has_state() && !losses_.diverge(); }

  // Training goes on where the disk does not. Returns why none was written that was to be.
  std::optional<Error> write_checkpoint() {
    if (options_.checkpoints.empty()) return std::nullopt;
    tell_written(true);
    return tell_checkpoint(files_.write_checkpoint(losses_.smoothed()));
  }

  void tell_written(bool waits) {
    if (const auto file = files_.take_written(waits)) tell_checkpoint(*file);
  }

  std::optional<Error> tell_checkpoint(const Result<std::string>& file) {
    const std::string problem = file ? "" : file.error().message();
    output_.event({{"event", "checkpoint"}, {"file", file ? *file : ""}, {"problem", problem}});
    divergence_.look_at_checkpoints(trainer_.steps_begun());
    if (file) return std::nullopt;
    output_.say("Warning: no checkpoint was written. " + problem);
    return file.error();
  }

  // For the file of --save, if there is one.
  bool has_result() const {
    return !options_.save.empty() && is_worth_keeping() && trainer_.local_steps() > 0;
  }

  // Whatever is in the file of --save itself has been trained to the end.
  void keep_work() {
    const bool was_to_keep = !options_.checkpoints.empty() || !options_.save.empty();
    if (was_to_keep && losses_.diverge()) output_.say(nothing_is_saved);
    if (is_worth_keeping()) write_checkpoint();
    if (!has_result()) return;
    const std::string file = unfinished(options_.save);
    if (files_.save(file)) {
      output_.say("saved the unfinished parameters to " + file);
    } else {
      output_.fail(not_written(file));
    }
  }

  // What the training has come to. Returns why it could not be written.
  std::optional<Error> write_result() {
    const auto problem = write_checkpoint();
    if (options_.save.empty() || files_.save(options_.save)) return problem;
    return not_written(options_.save);
  }

  // The parameters first: to look at the test data may take hours. Where the training has diverged
  // lately only that tells whether they are worth keeping.
  int keep_result(const StepReport& last) {
    std::optional<Error> problem = diverged();
    if (!losses_.diverge()) problem = write_result();
    const Evaluation test = batches_.evaluate();
    const bool is_whole = !interrupt_.requested();
    const bool is_sound = std::isfinite(test.loss);
    if (problem && is_sound) problem = write_result();
    if (!is_whole && !problem) return leave_without_test();
    if (const auto unreadable = batches_.problem()) return output_.fail(*unreadable);
    if (!is_sound) return output_.fail(diverged());
    if (is_whole) teller_.tell_result(test, last);
    if (problem) return output_.fail(*problem);
    tell_where_it_is();
    return 0;
  }

  int leave_without_test() const {
    output_.say("training is complete; the evaluation was interrupted");
    tell_where_it_is();
    return Interrupt::exit_code;
  }

  void tell_where_it_is() const {
    const std::string sentence = where_the_parameters_are(options_);
    if (!sentence.empty()) output_.say(sentence);
  }

  int say_farewell() const {
    output_.say(fmt::format("left the run after {} local steps", trainer_.local_steps()));
    if (const auto step = files_.step_kept(); step && !divergence_.newest_checkpoint_is_bad()) {
      output_.say(fmt::format(
          "if all peers have stopped, 'moshpit run --resume {}' resumes from {}",
          options_.checkpoints,
          peer_.plan().mode == TrainingMode::automatic ? fmt::format("averaging step {}", *step)
                                                       : how_far(peer_.plan(), *step, 0)));
    }
    return Interrupt::exit_code;
  }

  Peer& peer_;
  const TrainingOptions& options_;
  const Output& output_;
  const Interrupt& interrupt_;
  Trainer trainer_;
  LocalBatches batches_;
  TrainingFiles files_;
  TrainingTeller teller_;
  DivergenceTeller divergence_;
  Losses losses_;
  AwaitedRun run_{Clock::now()};
};

// Lowers the priority of this thread, which trains, below that of the peer's: what other peers wait
// for takes microseconds and comes first, also where there are more threads than cores.
void yield_to_network() {
  static bool has_yielded = false;  // before a rollback
  if (std::exchange(has_yielded, true)) return;
  lower_thread_priority(5);
}

// Of this peer, and of where it begins: when it comes back it goes on with another order.
std::uint64_t own_seed(const Peer& peer) {
  const Digest digest =
      Hasher().add(peer.plan().seed).add(peer.id().bytes).add(peer.newest_step()).digest();
  return read_little_endian<std::uint64_t>(digest);
}

bool is_over(const Peer& peer) {
  return peer.plan().steps > 0 && peer.newest_step() >= peer.plan().steps;
}

// From a checkpoint, which is then let go of, from the state of the run, or from parameters that
// all draw alike.
Result<Trainer> begin(Peer& peer, Assignment& assignment, const Output& output) {
  Learner& learner = *assignment.learner;
  learner.begin(peer.plan().seed);
  learner.reshuffle(own_seed(peer));
  TrainedModel model = learner.trained(peer.plan().mode);
  const DownloadTeller teller(peer, output);
  const auto from = std::exchange(assignment.from, std::nullopt);
  if (from) return Trainer::resume(peer, std::move(model), *from);
  const Duration patience = is_over(peer) ? download_of_the_end_takes : download_takes;
  return Trainer::begin(peer, std::move(model), patience);
}

}  // namespace

std::string join_command(const Invite& invite, const TrainingOptions& options) {
  const std::string data = options.data.folder.empty() ? "" : " --data DIR";
  return "moshpit join " + invite.text() + data;
}

int train(Peer& peer, Assignment assignment, const TrainingOptions& options, Isolation& isolation,
          const Output& output, const Interrupt& interrupt) {
  const bool comes_late = has_begun(peer);  // later they may all have left
  auto trainer = begin(peer, assignment, output);
  if (!trainer) return output.fail(trainer.error());
  if (!trainer->has_state()) {
    if (is_over(peer)) return output.fail(Error(ErrorCode::unreachable, run_is_over));
    output.say(without_state);
  }
  if (options.save.empty() && options.checkpoints.empty()) output.say(nothing_is_kept);
  if (!comes_late && !is_over(peer)) {
    const Gathering all{trainer->steps_begun(), renting_takes};
    const auto all_came = wait_for_members(peer, all, output, interrupt);
    if (!all_came && !interrupt.requested()) return output.fail(all_came.error());
  }
  LocalWork work(peer, assignment, options, *std::move(trainer), isolation, output, interrupt);
  yield_to_network();
  if (options.effort < 1) assignment.learner->work_alone();
  const bool has_something_to_save = !options.checkpoints.empty() || !options.save.empty();
  if (has_something_to_save) interrupt.take_time();
  const Interrupt::Answer answer(interrupt, [&peer] { peer.leave(); });
  const auto goes_on = [&] { return !work.finished() && work.has_data() && work.has_run(); };
  while (!interrupt.requested() && goes_on()) work.local_step();
  const std::optional<Error> dismissal = peer.owner_status().dismissal;
  if (dismissal && !interrupt.requested()) return work.obey(*dismissal);
  if (!work.has_data()) return work.fail();
  if (!work.has_run()) return output.fail(Error(ErrorCode::unreachable, state_is_lost));
  return interrupt.requested() ? work.leave() : work.finish();
}

}  // namespace moshpit
