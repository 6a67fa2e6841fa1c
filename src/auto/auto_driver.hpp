// AutoDriver: runs an AutoTraining. The same driver serves a real peer, where each side has a
// thread (background_work.cpp), and a simulated one, where each is a coroutine. Its host only
// waits, keeps the time and carries steps to the network. One side at a time, except during
// AutoHost::beside_training().
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "auto/auto_training.hpp"
#include "auto/cadence_news.hpp"

namespace moshpit {

class AutoHost {
 public:
  enum class Side : std::uint8_t { training, averaging };

  AutoHost() = default;
  AutoHost(const AutoHost&) = delete;
  AutoHost& operator=(const AutoHost&) = delete;
  virtual ~AutoHost() = default;

  virtual RunSeen run() = 0;
  // Does the work, and returns the time that it has cost that side.
  virtual Duration measure(Side side, const std::function<void()>& work) = 0;
  // Does work of the averaging side, and may let the training side run meanwhile.
  virtual void beside_training(const std::function<void()>& work) { work(); }
  // Whether a core is idle, beside the caller's.
  virtual bool has_free_core() { return false; }
  // For how long the calling thread has been ready to run without a core, in all.
  virtual Duration waited_for_core() { return Duration{0}; }
  // AutoDriver::advance() has something to do.
  virtual void wake_averaging_side() = 0;

  virtual void begin_step(StepRequest request) = 0;
  // Of the oldest step, once it has ended.
  virtual std::optional<Result<StepOutcome>> take_outcome() = 0;
  // The state has changed, by a step or because `was_loaded`, and may be offered to late peers.
  virtual void state_changed(const StepReport& report, bool was_loaded) = 0;
  // As Peer::works_for().
  virtual void works_for(Duration duration) = 0;
  // False if the peer had left the run already.
  virtual bool leave() = 0;
};

class AutoDriver {
 public:
  // What the averaging side is to do until it is woken, or a step ends, or others begin one.
  struct Wait {
    std::optional<Time> until{};
    bool closes = false;  // instead: the closing steps are due
  };

  // The arguments outlive it.
  AutoDriver(AutoTraining& training, AutoHost& host) : training_(training), host_(host) {}

  // --- the training side ---

  void after_batch(double samples);
  void exchange();
  // Then exchange() follows the wait.
  bool must_wait();
  std::vector<StepReport> take_reports();
  std::optional<StepReport> take_oldest_report();
  std::vector<std::string> take_news() { return std::exchange(news_, {}); }

  // --- the averaging side ---

  // Settles the steps that have ended, and begins those that are due.
  Wait advance();

  // --- either side ---

  void start() { is_running_ = true; }
  // No further step begins.
  void stop() { is_running_ = false; }
  std::uint64_t steps_begun() const { return steps_begun_; }
  std::uint64_t steps_ended() const { return steps_ended_; }

 private:
  void begin_step(const RunSeen& run);
  void settle_step(Result<StepOutcome> outcome);
  Wait wait_to_close(const RunSeen& run);
  void tell_of(StepReport report);

  AutoTraining& training_;
  AutoHost& host_;
  std::deque<StepReport> reports_;
  CadenceNews cadence_news_;
  std::vector<std::string> news_;
  std::uint64_t steps_begun_ = 0;
  std::uint64_t steps_ended_ = 0;
  Duration beginning_{0};  // of the latest step
  Duration settling_{0};
  std::optional<Time> closes_at_;
  bool was_outside_ = false;
  bool is_running_ = false;
};

}  // namespace moshpit
