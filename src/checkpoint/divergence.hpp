// DivergenceWatch: judges a run's checkpoints in order, and names the last good one. Pure.
//
// It follows two measures, the largest parameter and the loss, against a baseline that only good
// checkpoints move, so a slow explosion cannot drag the baseline along. There are two thresholds:
// - suspect (low): the last good checkpoint must be kept, which costs little if it is wrong;
// - diverged (high): the user is told, and resuming goes back to the last good checkpoint.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <span>
#include <string>

#include "moshpit/checkpoint.hpp"
#include "wire/checkpoint_health.hpp"

namespace moshpit {

// What Training::state() gives.
inline constexpr auto state_section = "state";
// Notes, as decimal text: the smoothed loss, and how many values of the state are parameters.
inline constexpr auto loss_note = "loss";
inline constexpr auto parameters_note = "parameters";

struct Measures {
  std::uint64_t step = 0;
  std::optional<double> size{};
  std::optional<double> loss{};
};

// Measures::size of a state that comes in pieces.
class SizeOfState {
 public:
  explicit SizeOfState(std::size_t parameters) : parameters_left_(parameters) {}

  void add(std::span<const float> piece);
  double value() const;

 private:
  std::size_t parameters_left_;
  float largest_parameter_ = 0;
  float largest_other_ = 0;
};

// How many values at the start of the state are known to be parameters.
std::size_t parameters_in(const Checkpoint& checkpoint);
// Sections other than the state are not looked at.
Measures measures_of(const Checkpoint& checkpoint, std::size_t parameters);

// Release 0.2.0 counted the loss of a model on a GPU as 0 until its first average had been applied.
// Whether such zeros may be a large part of this checkpoint's smoothed loss.
bool may_understate_loss(const Checkpoint& checkpoint);

struct HealthVerdict {
  Health health = Health::good;
  std::uint64_t last_good_step = 0;  // only if the health is not good
  std::string reason{};              // likewise, such as "the loss rose from 0.06 to 2.3"
};

class DivergenceWatch {
 public:
  explicit DivergenceWatch(const HealthRecord& record = {}) : record_(record) {}

  // A measure that is missing or not finite leaves its trend as it is.
  void add(const Measures& measures);
  // Whoever removes the last good checkpoint accepts the newer ones: its trend starts again.
  void forget_all_but(const std::set<std::uint64_t>& steps);
  void forget_loss() { record_.loss = {}; }

  // Of the latest checkpoint.
  HealthVerdict verdict() const;
  // The steps of the checkpoints that must not be removed: at most two, and none in a healthy run.
  std::set<std::uint64_t> protected_steps() const;
  const HealthRecord& record() const { return record_; }

 private:
  HealthRecord record_;
};

}  // namespace moshpit
