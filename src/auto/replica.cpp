#include "auto/replica.hpp"

#include <algorithm>
#include <numeric>
#include <utility>

#include "auto/anchor_writer.hpp"
#include "base/norms.hpp"
#include "base/parallel.hpp"
#include "base/shared_draft.hpp"
#include "codec/packing.hpp"

namespace moshpit {
namespace {

// The offer to late peers, or a training side that pauses, may still hold the latest former anchor.
constexpr std::size_t most_spare_anchors = 2;

}  // namespace

Replica::Replica(const RunPlan& plan, const FragmentShapes& shapes, std::vector<Values> anchors,
                 std::uint64_t step)
    : plan_(plan), shapes_(shapes), steps_begun_(step) {
  for (Values& anchor : anchors) {
    SharedDraft::hide_from_forks(anchor);
    const Sketch sketch = sketch_of(anchor);
    parts_.push_back({std::move(anchor), sketch});
    parts_.back().lineage.note_replica(sketch);
  }
}

Values Replica::take_spare(std::size_t size) {
  const auto spare = std::ranges::find_if(spares_, [size](const Values& one) {
    return one.size() == size && SharedDraft::is_free(one);
  });
  if (spare == spares_.end()) return {};
  Values taken = std::move(*spare);
  spares_.erase(spare);
  return taken;
}

void Replica::keep(Part& part, Values anchor, const Sketch& sketch) {
  SharedDraft::hide_from_forks(anchor);
  spares_.push_back(std::exchange(part.anchor, std::move(anchor)));
  if (spares_.size() > most_spare_anchors) spares_.pop_front();
  part.sketch = sketch;
}

void Replica::prepare_mean(std::uint32_t fragment, const Packed& mean) {
  const Values& old = anchor(fragment);
  Sketcher sketcher(old.size());
  std::vector<Sketch> sums((old.size() + Sketcher::block_size - 1) / Sketcher::block_size);
  const std::span<const ChunkShape> chunks = shapes_.chunks(fragment);
  const std::vector<Range> batches = batches_of(chunks);
  std::vector<double> squares(chunks.size());
  Values moved = Values::written(old.size(), take_spare(old.size()), [&](std::span<float> out) {
    in_parallel(batches.size(), [&](std::size_t batch) {
      AnchorWriter writer(old, out, sketcher, sums);
      for (std::size_t i = batches[batch].begin; i < batches[batch].end; ++i) {
        const PackedChunk one = mean.at(i);
        writer.add(chunks[i], one);
        if (!one.bytes.empty()) squares[i] = packed_squares(chunks[i], one.codec, one.bytes.view());
      }
    });
  });
  for (const Sketch& one : sums) sketcher.add_sums(one);
  prepared_ = {old, &mean, std::move(moved), sketcher.sketch(),
               std::accumulate(squares.begin(), squares.end(), 0.0)};
}

double Replica::add_mean(std::uint32_t fragment, const Packed& mean) {
  const bool fits = prepared_.mean == &mean && prepared_.from.data() == anchor(fragment).data();
  if (!fits) prepare_mean(fragment, mean);
  Prepared next = std::exchange(prepared_, {});
  keep(parts_[fragment], std::move(next.anchor), next.sketch);
  return next.squares;
}

void Replica::advance_to(std::uint32_t fragment, Values anchor) {
  spares_.clear();
  SharedDraft::hide_from_forks(anchor);
  parts_[fragment].sketch = sketch_of(anchor);
  parts_[fragment].anchor = std::move(anchor);
}

void Replica::replace(std::uint32_t fragment, std::span<const float> anchor) {
  const auto write = [&](std::span<float> out) { std::ranges::copy(anchor, out.begin()); };
  Part& part = parts_[fragment];
  if (!same_bytes(std::as_bytes(anchor), std::as_bytes(std::span<const float>(part.anchor)))) {
    keep(part, Values::written(anchor.size(), take_spare(anchor.size()), write), sketch_of(anchor));
  }
  part.lineage.note_replica(part.sketch);
}

void Replica::load(std::span<const float> state, std::uint64_t step, Standing standing,
                   std::span<const double> work) {
  steps_begun_ = std::max(steps_begun_, step);
  for (std::uint32_t i = 0; i < parts_.size(); ++i) {
    Part& part = parts_[i];
    part.lineage.restart(standing, work[work.size() == parts_.size() ? i : 0]);
    replace(i, state.subspan(shapes_.range(i).begin, shapes_.range(i).size()));
    part.is_final = is_final_step(plan_, step) && standing != Standing::newcomer;
    part.steps_lacking = turns_of(plan_, i, steps_begun_) - turns_of(plan_, i, step);
  }
}

bool Replica::note_movement(std::uint32_t fragment) {
  Part& part = parts_[fragment];
  if (part.lineage.note_movement(part.sketch)) return true;
  part.lineage.restart(Standing::newcomer, 0);
  replace(fragment, std::vector<float>(part.anchor.size()));
  return false;
}

void Replica::step_ended(std::uint64_t step, bool is_common) {
  prepared_ = {};
  for (std::uint32_t i = 0; i < parts_.size(); ++i) {
    parts_[i].steps_lacking +=
        turns_of(plan_, i, std::max(step - 1, steps_begun_)) - turns_of(plan_, i, steps_begun_);
  }
  steps_begun_ = step;
  Part& part = parts_[fragment_at(plan_, step)];
  if (part.lineage.standing() == Standing::newcomer) return;
  if (is_common && part.lineage.standing() == Standing::level) part.steps_lacking = 0;
  if (part.steps_lacking > 0) --part.steps_lacking;
  if (is_common && is_closing(plan_, step)) part.is_final = true;
}

void Replica::skip_to(std::uint64_t step) { steps_begun_ = std::max(steps_begun_, step); }

void Replica::closing_begins() {
  const bool has_all_turns = is_closing(plan_, steps_begun_ + 1);
  for (Part& part : parts_) {
    part.is_final = has_all_turns && part.steps_lacking == 0 && standing() != Standing::newcomer;
  }
}

std::uint64_t Replica::step_of_state() const {
  if (parts_.size() == 1 || has_final_state()) return steps_begun_;
  const std::uint64_t lacking =
      std::ranges::max_element(parts_, {}, &Part::steps_lacking)->steps_lacking;
  return steps_begun_ - std::min(steps_begun_, lacking * parts_.size());
}

Replica::Standing Replica::standing() const {
  Standing worst = Standing::level;
  for (const Part& part : parts_) worst = std::min(worst, part.lineage.standing());
  return worst;
}

std::vector<double> Replica::work_by_fragment() const {
  std::vector<double> work;
  work.reserve(parts_.size());
  for (const Part& part : parts_) work.push_back(part.lineage.work());
  return work;
}

double Replica::step_work() const {
  double most = 0;
  for (const Part& part : parts_) most = std::max(most, part.lineage.step_work());
  return most;
}

bool Replica::has_final_state() const { return std::ranges::all_of(parts_, &Part::is_final); }

}  // namespace moshpit
