#include "checkpoint/retention.hpp"

#include <algorithm>

namespace moshpit {
namespace {

HealthVerdict newest_verdict(const std::vector<StoredCheckpoint>& stored) {
  for (auto one = stored.rbegin(); one != stored.rend(); ++one) {
    if (one->watch) return one->verdict();
  }
  return {};
}

// The newest of the same run, or else of the run that this one was resumed from.
DivergenceWatch watch_before(const std::vector<StoredCheckpoint>& stored, const RunId& run,
                             std::uint64_t step) {
  DivergenceWatch watch;
  bool is_own = false;
  for (const StoredCheckpoint& one : stored) {
    if (!one.watch || one.step > step || (is_own && one.run != run)) continue;
    watch = *one.watch;
    is_own = one.run == run;
  }
  return watch;
}

}  // namespace

void accept_losses(std::vector<StoredCheckpoint>& stored,
                   const std::set<std::uint64_t>& understated) {
  for (StoredCheckpoint& one : stored) {
    if (!one.watch) continue;
    const Trend loss = one.watch->record().loss;
    if (loss.best == 0 || (loss.last_good && understated.contains(loss.last_good->step))) {
      one.watch->forget_loss();
    } else if (one.is_final && loss.health == Health::diverged &&
               one.watch->record().size.health != Health::diverged) {
      one.overruled = one.watch->verdict();
      one.overruled.health = Health::suspect;
      one.watch->forget_loss();
    }
  }
}

Retention::Retention(const std::vector<StoredCheckpoint>& stored, const RunId& run,
                     const Measures& measures)
    : step_(measures.step) {
  const HealthVerdict newest = newest_verdict(stored);
  for (const StoredCheckpoint& one : stored) {
    const bool is_bad = newest.health == Health::diverged && one.step > newest.last_good_step;
    if (!is_bad || (one.run == run && one.step <= step_)) {
      others_.push_back(one);
    } else if (one.step != step_) {
      abandoned_.push_back(one.step);
    }
  }
  watch_ = watch_before(others_, run, step_);
  watch_.add(measures);
  std::erase_if(others_, [this](const StoredCheckpoint& one) { return one.step == step_; });
}

bool Retention::overwrites_last_good() const {
  const HealthVerdict verdict = watch_.verdict();
  return verdict.health == Health::diverged && verdict.last_good_step == step_;
}

// Distances only grow, so the ratio between two neighbours that stay only falls.
std::set<std::uint64_t> Retention::at_growing_distances() const {
  std::vector<std::uint64_t> distances;
  for (const StoredCheckpoint& one : others_) {
    const bool is_usable = one.step < step_ && one.verdict().health != Health::diverged;
    if (is_usable) distances.push_back(step_ - one.step);
  }
  std::set<std::uint64_t> steps;
  for (std::size_t i = 0; i < distances.size(); ++i) {
    const bool is_bridged = !steps.empty() && i + 1 < distances.size() &&
                            step_ - *steps.rbegin() <= 2 * distances[i + 1];
    if (!is_bridged) steps.insert(step_ - distances[i]);
  }
  return steps;
}

std::vector<std::uint64_t> Retention::surplus(std::size_t keep, bool keeps_older) const {
  const std::set<std::uint64_t> spared = watch_.protected_steps();
  std::vector<std::uint64_t> steps;
  for (const bool diverged : {true, false}) {  // a diverged file goes before any other
    for (const StoredCheckpoint& one : others_) {
      const bool is_its_turn = (one.verdict().health == Health::diverged) == diverged;
      if (is_its_turn && !spared.contains(one.step)) steps.push_back(one.step);
    }
  }
  const std::size_t files = others_.size() + 1;
  steps.resize(std::min(steps.size(), files - std::min(files, keep)));
  if (keeps_older) {
    const std::set<std::uint64_t> older = at_growing_distances();
    std::erase_if(steps, [&](std::uint64_t step) { return older.contains(step); });
  }
  return steps;
}

}  // namespace moshpit
