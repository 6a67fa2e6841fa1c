// TrainerWork: what a Trainer does. The calls themselves begin and settle the averaging steps
// (inline_work.cpp), or in auto mode a thread does (background_work.cpp). moshpit/trainer.hpp
// documents the functions.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "checkpoint/checkpoint_folder.hpp"
#include "moshpit/peer.hpp"
#include "moshpit/throughput.hpp"
#include "moshpit/trained_model.hpp"
#include "train/goodput_clock.hpp"
#include "train/owner_news.hpp"
#include "train/smoothed_loss.hpp"

namespace moshpit {

class TrainerWork {
 public:
  struct Status {
    bool has_state = false;
    std::uint64_t steps_begun = 0;
    std::uint64_t checkpoint_step = 0;
    std::uint64_t local_steps = 0;
    std::uint64_t local_steps_given = 0;
    std::uint64_t dropped = 0;
    double batches_lost = 0;
    std::uint64_t position = 0;
    std::optional<Cadence> cadence{};
    double samples = 0;
    Throughput throughput{};
  };

  explicit TrainerWork(Peer& peer) : peer_(peer) {}
  TrainerWork(const TrainerWork&) = delete;
  TrainerWork& operator=(const TrainerWork&) = delete;
  virtual ~TrainerWork() = default;

  // `checkpoint` may be null.
  virtual void start(const Checkpoint* checkpoint, Duration timeout) = 0;
  virtual std::vector<StepReport> after_batch(double samples) = 0;
  virtual std::optional<StepReport> within_batch() = 0;
  virtual std::optional<StepReport> wait_for_step() = 0;
  virtual std::vector<StepReport> end_period() = 0;
  virtual Result<StepReport> finish() = 0;
  // is_over() follows within a few calls of end_period().
  virtual void end_run() = 0;
  virtual void weights_edited() = 0;
  // Without the plan, the run and the loss. It is valid until the next call.
  virtual CheckpointSource checkpoint() = 0;
  virtual std::vector<Values> shared_weights() { return {}; }

  virtual bool is_over() = 0;
  virtual double progress() = 0;
  virtual Status status() = 0;
  virtual std::vector<std::string> take_warnings() = 0;
  virtual std::vector<std::string> take_news() { return {}; }

  Peer& peer() const { return peer_; }
  GoodputClock& clock() { return clock_; }
  OwnerNews& owner_news() { return owner_news_; }
  TimeUse time_use() {
    const Status now = status();
    return clock_.use(now.batches_lost / std::max(1.0, static_cast<double>(now.local_steps)));
  }
  // At most once a second, because it wakes the loop's thread.
  void publish_figures(double batch_size) {
    if (RealLoop::now() < publishes_again_) return;
    publishes_again_ = RealLoop::now() + std::chrono::seconds(1);
    peer_.publish_time_use(time_use());
    peer_.publish_batch_size(batch_size);
  }

  void note_loss(double loss) { loss_.add(loss, status().position); }
  std::optional<double> smoothed_loss() const { return loss_.value(); }

 private:
  Peer& peer_;
  GoodputClock clock_;
  Time publishes_again_{};
  SmoothedLoss loss_;
  OwnerNews owner_news_;
};

std::unique_ptr<TrainerWork> make_inline_work(Peer& peer, const TrainedModel& model);
Result<std::unique_ptr<TrainerWork>> make_background_work(Peer& peer, TrainedModel model);

}  // namespace moshpit
