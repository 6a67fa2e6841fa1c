// What a Trainer keeps in a checkpoint beside the run's state. All of it is optional, because older
// checkpoints lack it. Any thread.
#pragma once

#include <span>
#include <string_view>

#include "checkpoint/checkpoint_source.hpp"
#include "moshpit/checkpoint.hpp"
#include "train/partial_period.hpp"
#include "train/training.hpp"

namespace moshpit {

inline constexpr const char* period_samples_note = "period_samples";
inline constexpr const char* local_section = "local";
// Checkpoints of release 0.1.0 lack it: all peers that go on from one count from 0.
inline constexpr const char* work_note = "work";

// 0 unless the checkpoint has a note of this name with a finite, positive number.
double noted_amount(const Checkpoint& checkpoint, std::string_view name);

// Its notes and sections. Requires: both arguments outlive the source, and stay as they are.
CheckpointSource checkpoint_of(Training& training, std::span<const float> attachments);
void add_missing_notes(Checkpoint& checkpoint, const decltype(Checkpoint::notes)& notes);

// At most a whole period of the checkpoint's plan, and only finite values.
PartialPeriod partial_period_in(const Checkpoint& checkpoint);
// The parameters that belong to it; empty if there are none, or if they are not finite.
std::span<const float> local_parameters_in(const Checkpoint& checkpoint);

// The optimizer steps of an auto run; 0 in other modes.
inline constexpr const char* position_note = "position";
std::uint64_t position_in(const Checkpoint& checkpoint);

// With the notes that all modes have, and no section.
CheckpointSource empty_checkpoint(const Training& training);
void add_section(CheckpointSource& source, const char* name, ValueStream values);

}  // namespace moshpit
