// ShadowModel: a copy of a model, which auto mode averages while the model itself trains on. Pure.
//
// The two meet in exchange(), between two local steps. There the model takes what averages have
// changed in the shadow, and hands over the parameters of the fragments that are due next.
#pragma once

#include <algorithm>
#include <bitset>
#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "base/fragments.hpp"
#include "moshpit/trained_model.hpp"
#include "train/buffers.hpp"

namespace moshpit {

using FragmentSet = std::bitset<fragments_limit>;

class ShadowModel {
 public:
  // Calls the model's callbacks, as do exchange() and repair_buffers(). The shadow may be averaged
  // while a callback runs.
  ShadowModel(const RunPlan& plan, TrainedModel model);

  // The shadow, which has no optimizer. This object must stay where it is.
  TrainedModel trained();
  const TrainedModel& model() const { return model_; }

  // Call it before an average changes the fragment. `share_of_others` is their part of the weight
  // if the average contains work of this peer, and otherwise 0.
  void expect_average(std::uint32_t fragment, double share_of_others);
  // Exchanges leave out a fragment that is held, unless they replace the model.
  void hold(std::uint32_t fragment, bool is_held) { parts_[fragment].is_held = is_held; }
  bool is_held(std::uint32_t fragment) const { return parts_[fragment].is_held; }
  // The next exchange overwrites the model, and its local work is lost.
  void replace_model();
  bool replaces_model() const { return std::ranges::any_of(parts_, &Part::replaces); }
  // So does every later one, until thaw().
  void freeze() {
    is_frozen_ = true;
    replace_model();
  }
  void thaw() { is_frozen_ = false; }
  // Replaces the model, and resets the optimizer, if Training has discarded the shadow's work.
  void follow_discard();

  void local_step_ended();
  // Their batches have turned out to be bad.
  void take_back_steps(std::uint64_t count);
  // After a forward pass that was not finite.
  void repair_buffers();
  // False if there was nothing to do.
  bool exchange(const FragmentSet& due);

  // The local steps that were handed over and that no averaging step has taken yet.
  std::uint64_t steps_handed_over(std::uint32_t fragment) const {
    return parts_[fragment].steps_handed_over;
  }
  std::uint64_t take_steps(std::uint32_t fragment);
  // How many steps' worth of late work exchanges have dropped since the last call.
  double take_steps_dropped(std::uint32_t fragment);
  // The local steps that replacements of the model have undone.
  double steps_lost() const {
    return static_cast<double>(steps_lost_) / static_cast<double>(parts_.size());
  }
  // The local steps that the shadow lacks.
  std::uint64_t steps_ahead(std::uint32_t fragment) const { return parts_[fragment].steps_ahead; }

 private:
  using Pieces = std::vector<std::span<float>>;

  struct Part {
    Range range;
    std::vector<float> before{};  // the shadow without the averages that the model lacks, if any
    double share_of_others = 0;
    double steps_dropped = 0;
    bool replaces = false;
    bool is_held = false;
    std::uint64_t steps_ahead = 0;
    std::uint64_t steps_handed_over = 0;

    bool is_left_out() const { return is_held && !replaces; }
    bool has_news() const { return replaces || !before.empty(); }
  };

  void exchange_by_copy(std::size_t first, std::size_t last, const FragmentSet& due);
  void exchange_with_device(std::size_t fragment, const FragmentSet& due,
                            const DeviceCallbacks& device);
  bool merge(Part& part, const Pieces& pieces, bool hands_over);
  void exchange_buffers();
  void reset_optimizer();

  TrainedModel model_;
  std::vector<Part> parts_;
  std::vector<std::vector<float>> spares_;  // for Part::before
  std::vector<float> parameters_;
  std::vector<float> buffers_;
  std::vector<float> buffers_before_;
  std::vector<float> attachments_;
  bool has_new_attachments_ = false;
  Buffers finite_buffers_;        // of the model
  float own_memory_ = 1;          // Training zeroes it when it discards work
  std::uint64_t steps_lost_ = 0;  // summed over the fragments
  bool is_frozen_ = false;
  bool replaces_buffers_ = false;
  bool resets_optimizer_ = false;
};

}  // namespace moshpit
