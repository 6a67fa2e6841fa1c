// What a Trainer keeps in a checkpoint beside the run's state. All of it is optional, because older
// checkpoints lack it. Any thread.
#pragma once

#include <span>
#include <string_view>

#include "checkpoint/checkpoint_source.hpp"
#include "moshpit/checkpoint.hpp"
#include "train/partial_period.hpp"
#include "train/shared_state.hpp"
#include "train/training.hpp"

namespace moshpit {

inline constexpr const char* period_samples_note = "period_samples";
inline constexpr const char* period_steps_note = "period_steps";
inline constexpr const char* local_section = "local";
// Checkpoints of release 0.1.0 lack it: all peers that go on from one count from 0.
inline constexpr const char* work_note = "work";

// Of a run whose length is in samples. Unlike the work, it includes those that are in no average.
inline constexpr const char* samples_note = "samples";

// Of a run that has ended. Releases up to 0.2.0 did not write it.
inline constexpr const char* finished_note = "finished";

// 0 unless the checkpoint has a note of this name with a finite, positive number.
double noted_amount(const Checkpoint& checkpoint, std::string_view name);
// The noted work, up to the noted samples. The last average of an auto run counts again the steps
// that were saved for it.
double work_in(const Checkpoint& checkpoint);

// Its notes and sections. Requires: the arguments outlive the source, and stay as they are.
CheckpointSource checkpoint_of(Training& training, const TrainedModel& model, const RunPlan& plan);
// Gives the training the state, as it was at the checkpoint's step.
void load_state(const Checkpoint& checkpoint, SharedState& training);
// For CheckpointExtras::has_only_weights.
void keep_only_weights(CheckpointSource& source);
void add_missing_notes(Checkpoint& checkpoint, const decltype(Checkpoint::notes)& notes);

// At most a whole period of the checkpoint's plan, and only finite values.
PartialPeriod partial_period_in(const Checkpoint& checkpoint);
// Its parameters, or in collective mode its mean gradient. Empty unless they are there and finite.
std::span<const float> local_parameters_in(const Checkpoint& checkpoint);

// The optimizer steps of the run. Outside auto mode, only a caller of the Trainer adds it.
inline constexpr const char* position_note = "position";
std::uint64_t position_in(const Checkpoint& checkpoint);

// With the notes that all modes have, and no section.
CheckpointSource empty_checkpoint(double work, std::size_t parameters);
void add_section(CheckpointSource& source, const std::string& name, std::size_t size,
                 ValueStream values);
// Of one of the model's spans.
ValueStream fetched(const RunPlan& plan, const TrainedModel& model, std::span<float> values);

// In auto and outer mode, where it is no part of the run's state.
void add_optimizer_state(CheckpointSource& source, const RunPlan& plan, const TrainedModel& model);
void load_optimizer_state(const Checkpoint& checkpoint, const TrainedModel& model);

}  // namespace moshpit
