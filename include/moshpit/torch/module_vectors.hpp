// ModuleVectors: a torch module and its optimizer, seen as flat vectors of floats, which is all
// that averaging knows. One piece of memory holds the parameters, then the buffers (running
// statistics), then the optimizer's state; another the gradients. The module's own tensors become
// views of them, so that on the CPU nothing is ever copied. For a module on a GPU the same layout
// lies there, and the spans are copies in main memory, which a Trainer brings up to date and takes
// back around averaging steps. A training loop is LibTorch's usual one, with Trainer::after_batch()
// where optimizer.step() was.
//
// The sizes are final from the start: what an optimizer would create in its first step is created
// here. Do not move the module to another device and do not load the optimizer's state afterwards:
// either gives them tensors of their own again. So does torch::load() of the module, whose tensors
// the next trained(), fetch() or step() takes back with what was loaded. One thread at a time;
// module and optimizer outlive this object.
//
// Parameters that require no gradient when this object is made do not travel, and stay as they are
// even if they require one later: who fine-tunes some layers of a large model, or what was put
// beside them, averages those alone. All peers bring the same weights for the others.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <span>
#include <torch/torch.h>
#include <vector>

#include "moshpit/result.hpp"
#include "moshpit/trained_model.hpp"

namespace moshpit {

class ModuleVectors {
 public:
  // `optimizer` may be null; else it is SGD, Adam, AdamW or Lamb over parameters of this module.
  // Buffers of other types than floats, and those that are not finite, as a mask of -inf, are
  // constants: they stay what they are at each peer. But the count of a batch normalisation without
  // a momentum is among buffers(), at their end, and rises to what is stored there. Errors:
  // invalid_argument, with a sentence, for any other optimizer, for parameters and statistics that
  // are not float32, for parameters that share their memory and are not one tensor, and for a
  // module on several devices.
  static Result<ModuleVectors> of(torch::nn::Module& module, torch::optim::Optimizer* optimizer);

  // What a Trainer takes (moshpit/trainer.hpp). Requires: an optimizer; this object stays where it
  // is.
  TrainedModel trained();

  // In the order of module.parameters() and module.buffers(), each tensor row by row; of the
  // parameters those that are trained.
  std::span<float> parameters() { return part(0, parameters_); }
  std::span<float> gradients();
  std::span<float> buffers() { return part(parameters_, buffers_); }
  // By parameter as the optimizer lists them: SGD's momentum; for the others the first moment and
  // the second. Behind those of all parameters the maxima of the second, where there are any
  // (AMSGrad), and then, but for SGD, how many steps each parameter has seen: without that a late
  // peer would take moments for those of a first step.
  std::span<float> optimizer_state();
  // Buffers and optimizer state: what is averaged beside the parameters.
  std::span<float> averaged();
  // All of it: what a peer that comes late downloads.
  std::span<float> state();

  // For whoever reads or writes spans beside a Trainer. `part` is gradients(), or any part of
  // state(): fetch it before you read it, and store what you wrote before the module is used. On
  // the CPU this only copies counts, and gathers gradients that backward() put elsewhere, because
  // zero_grad() had taken the others away.
  void fetch(std::span<float> part);
  void store(std::span<const float> part);

  // As the optimizer's zero_grad(), but backward() adds to the same memory: that saves a copy.
  void zero_gradients();
  void set_learning_rate(double rate);
  // One step of the optimizer along gradients(), where the module is. Requires: an optimizer.
  void step();

 private:
  friend struct ModuleVectorsProbe;  // tests have no GPU, and give the spans memory of their own
  struct Copies {
    torch::Tensor host;
    torch::Tensor own;  // the module's
  };

  struct Counter {
    torch::Tensor count;  // the module's integer
    std::size_t at;       // in state()
  };

  ModuleVectors(torch::nn::Module& module, torch::optim::Optimizer* optimizer);

  Result<void> collect();
  void flatten();
  void take_back();
  void give_gradients();
  void gather_gradients();
  bool gradients_are_finite();
  std::optional<Copies> copies_of(std::span<const float> part);
  torch::Tensor steps_seen();
  void count_steps();
  std::span<float> part(std::size_t first, std::size_t count);

  torch::nn::Module* module_;
  torch::optim::Optimizer* optimizer_;
  std::set<const void*> trained_;       // parameters, by identity
  std::vector<torch::Tensor> frozen_;   // the others
  std::vector<torch::Tensor> tensors_;  // parameters, buffers, optimizer state
  std::size_t parameter_tensors_ = 0;   // how many of tensors_
  std::size_t parameters_ = 0;          // elements
  std::size_t buffers_ = 0;
  std::vector<Counter> counters_;
  std::size_t counts_ = 0;  // of steps seen
  torch::Tensor flat_;      // on the module's device
  torch::Tensor flat_gradients_;
  std::vector<torch::Tensor> slopes_;  // its parts, one a parameter
  torch::Tensor host_;                 // the same tensors if that is the CPU
  torch::Tensor host_gradients_;
};

}  // namespace moshpit
