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
//
// Under a Trainer, peers match tensors and optimizer state by name. A finite float32 buffer is
// averaged once any peer has changed it, unless the state is sent as int8, and stays exact until
// then. Late and resumed peers get all other buffers bit for bit, whatever their dtype. If a
// floating-point buffer or a frozen parameter changes without being averaged, TORCH_WARN says so.
// If a tensor changes its shape or dtype, the next call throws a c10::Error that names it. A plan
// without a layout, as in checkpoints of release 0.1.0, averages buffers() and sends nothing else.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <torch/torch.h>
#include <vector>

#include "moshpit/result.hpp"
#include "moshpit/trained_model.hpp"

namespace moshpit {

struct ModuleOptions {
  // Floating-point tensors without gradients that training changes, such as EMA weights or a
  // codebook: names of buffers, of frozen parameters, or of submodules that hold them. They are
  // averaged and saved like running statistics. All peers name the same tensors.
  std::vector<std::string> averaged;
};

class ModuleVectors {
 public:
  // `optimizer` may be null; else it is SGD, Adam, AdamW or Lamb over parameters of this module.
  // Only finite float32 buffers are among buffers(). So is the count of a batch normalisation
  // without a momentum, at their end, which rises to what is stored there. Errors:
  // invalid_argument, with a sentence, for any other optimizer, for parameters and statistics that
  // are not float32, for sparse tensors (sparse gradients work), for parameters that share their
  // memory and are not one tensor, for a module on several devices, and for an unknown name in the
  // options.
  static Result<ModuleVectors> of(torch::nn::Module& module, torch::optim::Optimizer* optimizer);
  static Result<ModuleVectors> of(torch::nn::Module& module, torch::optim::Optimizer* optimizer,
                                  const ModuleOptions& options);

  // What a Trainer takes (moshpit/trainer.hpp). Requires: an optimizer; this object stays where it
  // is.
  TrainedModel trained();

  // In the order of module.parameters() and module.buffers(), each tensor row by row; of the
  // parameters those that are trained. trained() moves the averaged buffers before the others, and
  // a Trainer puts all tensors into the run's order. The spans keep their addresses and lengths.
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
  // One step of the optimizer along gradients(), where the module is. It leaves a parameter alone
  // if its gradient is all zeros, unless backward() reached it since the last step,
  // zero_gradients() or store() of the gradients. Requires: an optimizer.
  void step();

 private:
  friend struct ModuleVectorsProbe;  // tests have no GPU, and give the spans memory of their own
  struct Copies {
    torch::Tensor host;
    torch::Tensor own;  // the module's
  };

  struct Contents;  // the tensors by name, and their order

  ModuleVectors(torch::optim::Optimizer* optimizer, std::shared_ptr<Contents> contents);

  void allocate();
  Result<void> arrange(const std::string& layout);
  TrainedModel as_arranged();
  void take_back();
  void give_gradients();
  void gather_gradients();
  bool gradients_are_finite();
  std::optional<Copies> copies_of(std::span<const float> part);
  void step_optimizer();
  std::span<float> part(std::size_t first, std::size_t count);
  std::span<float> always_averaged();  // of buffers()

  torch::optim::Optimizer* optimizer_;
  std::shared_ptr<Contents> contents_;
  std::size_t parameters_ = 0;  // elements
  std::size_t buffers_ = 0;
  std::size_t counts_ = 0;  // of steps seen
  torch::Tensor flat_;      // on the module's device
  torch::Tensor flat_gradients_;
  torch::Tensor host_;  // the same tensors if that is the CPU
  torch::Tensor host_gradients_;
};

}  // namespace moshpit
