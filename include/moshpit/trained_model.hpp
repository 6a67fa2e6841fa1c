// TrainedModel: what is trained, as this library sees it: spans of floats, and one step of the
// caller's optimizer. Any framework's memory will do; nothing is copied but what travels.
// One thread: the caller's training thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "moshpit/result.hpp"
#include "moshpit/run_plan.hpp"

namespace moshpit {

struct BadBatches {
  double samples = 0;
  std::uint64_t batches = 0;
};

// What a model on a GPU can offer beside fetch and store, so that a Trainer rarely waits for it.
// Each `part` is one that fetch would take.
struct DeviceCallbacks {
  // Starts the copy for a fetch that follows, so that several parts need one wait.
  std::function<void(std::span<float> part)> prefetch;
  // Sets the model's parameters to `kept` times themselves plus the part, which was not fetched.
  // With 0, their old values play no role.
  std::function<void(std::span<const float> part, float kept)> blend;
  // Takes a batch without waiting to learn whether its gradients are finite, and makes bad ones
  // harmless. In collective mode it adds them up. False if the Trainer is to check the batch.
  std::function<bool(double samples)> defer_batch;
  // Returns the bad ones among the batches that were deferred since the last call. In collective
  // mode it writes the weighted mean of the others into `gradients`.
  std::function<BadBatches()> settle_batches;
};

// Kernels with which a GPU packs and applies the changes of auto mode itself. The Python package
// has them; their messages are internal, and may change with any release. A `part` is a fragment
// of `parameters`, or empty for a trial on made-up weights.
struct DevicePacker {
  // Waits for the device. False if it has given up for good, as it must if it is not trusted.
  std::function<bool(bool is_trusted)> prepare;
  // Describes a fragment, before its first pass.
  std::function<void(std::span<const float> part, std::string_view message)> load;
  // Gets the fragment's shared weights. Returns nothing if it could not make the pass, and has
  // changed nothing.
  std::function<std::string(std::span<const float> base, std::string_view message)> pass;
};

// A short summary of the second moments by which an optimizer such as Adam divides, for example the
// mean of each row. The peers of an auto run average it now and then, weighted by their samples.
// Without that, what only one peer has in its data may never be learnt.
struct SecondMoments {
  // Says that the summary has the mean of each row of a tensor, or of each column.
  struct Axis {
    std::size_t first = 0;  // the tensor's place in the parameters
    std::size_t elements = 0;
    std::size_t first_mean = 0;  // in the summary
    std::size_t means = 0;
    std::size_t row_length = 1;  // 1 for the means of columns, and for a vector's own values
  };

  std::span<float> summary;     // in the same order at all peers; at most twice the parameters
  std::function<void()> read;   // sets it
  std::function<void()> write;  // moves the optimizer's moments towards it
  // Optional. Weights whose second moments stand out along an axis are rounded more finely. In the
  // last average, a peer counts more for the rows and columns in which its moments are larger.
  std::vector<Axis> axes = {};
};

// A tensor in main memory. In TrainedModel::parameters, its last dimension varies fastest.
struct TensorView {
  struct Dimension {
    std::size_t size = 1;
    std::size_t stride = 1;  // in elements
  };
  void* data = nullptr;
  Codec type = Codec::fp32;  // or fp16 or bf16
  std::vector<Dimension> dimensions;
};

// The spans stay valid and keep their lengths as long as the model is trained; all peers of a run
// have the same lengths.
struct TrainedModel {
  std::span<float> parameters;
  std::span<float> gradients;   // as long as the parameters: of the mean loss of the latest batch
  std::span<float> statistics;  // of the data, as batch normalisation keeps them; may be empty
  // What the optimizer remembers from step to step, as the moments of Adam; may be empty.
  std::span<float> optimizer_state;
  // One step of the optimizer: changes the parameters and its state by what lies in `gradients`.
  std::function<void()> optimizer_step;
  // Whether that divides by some of the state, as Adam by its variances: then the state does not
  // travel as fp16 or int8, which round what is small to zero.
  bool divides_by_state = false;
  // What the optimizer remembers and keeps to itself: of no average, and set to zero when this
  // peer's training has run away and begins again from the mean, or had no state of the run and
  // takes it. May be empty.
  std::span<float> own_memory = {};
  // What the model has beside its parameters and is not trained, as the frozen layers of a
  // pretrained one, does not travel: a number made from it, which is to be the same at all peers.
  // 0: there is no such thing.
  std::uint64_t frozen = 0;

  // Only for a model whose own memory is elsewhere, as on a GPU, so that these spans are copies.
  // `part` is one of them, and may be empty. It is fetched from there before it is read or changed,
  // and stored there afterwards; for local steps neither happens.
  std::function<void(std::span<float> part)> fetch = [](auto) {};
  std::function<void(std::span<const float> part)> store = [](auto) {};
  // Looks at the gradients where they are. Without it they are fetched for each batch.
  std::function<bool()> gradients_are_finite = {};

  // What the values of the spans mean: one line for each tensor, with its name and shape, in the
  // order of the spans. A peer whose lines differ from the run's is refused. May be empty.
  std::string layout = {};
  // Returns this model with its spans in the order of another layout, or an error that names the
  // first difference. A Trainer calls it first if the run's layout is not this model's; an empty
  // layout asks for the order of release 0.1.0. Optional.
  std::function<Result<TrainedModel>(const std::string& layout)> arranged_as = {};
  // What a late or resumed peer needs bit for bit, but is never averaged, such as integer buffers.
  // The floats may hold any bits. fetch and store are called for it too. May be empty.
  std::span<float> attachments = {};
  // The optimizer's current settings as short text, such as "lr=0.001 weight_decay=0.01". Peers of
  // a collective run compare it at each step, and warn if it differs. Optional.
  std::function<std::string()> optimizer_settings = {};
  // Whether the model itself keeps constant statistics exact, and refuses int8 for those that
  // change. Otherwise a Trainer refuses int8 for a state with any statistics.
  bool guards_statistics = false;
  // Whether fetch and store also take any subspan of `parameters` and `optimizer_state`. A run with
  // fragments then copies one fragment at a time. store() follows a fetch() of the same subspan,
  // and such a fetch() may free the memory behind the rest of the span.
  bool fetches_ranges = false;
  // Whether a callback has failed during the Trainer's current call, so that the spans may not hold
  // the model's values. The Trainer then neither averages, offers nor saves them.
  std::function<bool()> has_failed = [] { return false; };
  // Tells the model the codec of the run's state, after arranged_as. Returning true has the same
  // effect as setting guards_statistics. Optional.
  std::function<bool(Codec codec)> fit_to_codec = {};
  // Where the model's own parameters lie, in their order, if all are floats in main memory and do
  // not overlap; otherwise nothing. Auto mode then uses them until the next callback, instead of
  // calling fetch and store. Optional.
  std::function<std::vector<std::span<float>>()> parameters_in_place = {};
  // With these, optimizer state that is not sent is fetched only for checkpoints. Requires:
  // fetches_ranges.
  std::optional<DeviceCallbacks> device = {};
  std::optional<SecondMoments> second_moments = {};
  // Like parameters_in_place, but also for 16-bit and strided tensors. If both are set, this one
  // is used. Optional.
  std::function<std::vector<TensorView>()> tensors_in_place = {};
  std::optional<DevicePacker> packer = {};  // requires `device`
};

// A plan for this model with what fits the mode: the lengths of its vectors, and how long local
// steps go on beside an averaging step. Grid, name and number of steps are the caller's.
RunPlan plan_for(const TrainedModel& model, TrainingMode mode);

// An outer plan with the fragments, codec and outer momentum that suit slow links, given its
// period and its number of parameters (Streaming DiLoCo).
RunPlan for_slow_links(RunPlan plan);

// The RunPlan::overlap that suits the plan's mode, period, period_time and fragments. Call it after
// you have set those. An average that is more than a quarter of a period late costs accuracy.
std::uint32_t usual_overlap(const RunPlan& plan);

// The RunPlan::steps in which each peer makes so many local steps; in a collective run, all peers
// together so many of the optimizer's; and in one with a period_time, so many periods. One more
// hands over what is left. By the plan's mode, period, period_time, fragments and state_every.
// An auto run makes at most so many, and skips the rest when its local steps are done.
std::uint64_t steps_for(const RunPlan& plan, std::uint64_t local_steps);

// The plan of a run that ends when all peers together have trained on so many samples. Its steps
// become a bound that no run reaches. Not for collective mode, whose steps have a known size.
RunPlan with_samples(RunPlan plan, std::uint64_t samples);

}  // namespace moshpit
