"""The modules and optimizers of the checkpoints in files/torch/, optimizer/ and loop/."""

import itertools
import types

import moshpit

# isort: split
import torch

BATCH = 8


def numbers(*shape):
    """Returns values that do not depend on the random generator of a PyTorch version."""
    count = torch.Size(shape).numel()
    return ((torch.arange(count) * 7 % 11 - 5) / 8).reshape(shape)


class Buffers(torch.nn.Module):
    """Has each kind of tensor that 0.1.0 either puts into a checkpoint or leaves out of it."""

    def __init__(self):
        super().__init__()
        self.register_buffer("scale", torch.ones(3), persistent=False)
        self.register_buffer("mask", torch.tensor([0, -torch.inf]))
        self.register_buffer("order", torch.tensor([1, 0]))
        self.frozen = torch.nn.Parameter(numbers(3, 3), requires_grad=False)
        self.first = torch.nn.Linear(3, 4)
        self.norm = torch.nn.BatchNorm1d(4)
        self.last = torch.nn.Linear(4, 2)
        self.counting_norm = torch.nn.BatchNorm1d(2, momentum=None)

    def forward(self, inputs):
        self.scale += numbers(3) / 16
        hidden = self.norm(self.first(inputs @ self.frozen * self.scale).tanh())
        return self.counting_norm(self.last(hidden).tanh())


def build(name):
    """Returns the untrained TorchModel for the checkpoint in this folder."""
    if name == "buffers":
        module = Buffers()
        # The optimizer's order differs from the module's.
        groups = [{"params": [*module.counting_norm.parameters(), *module.last.parameters()]},
                  {"params": [*module.first.parameters(), *module.norm.parameters()]}]
        return moshpit.TorchModel(module, torch.optim.AdamW(groups, lr=0.01, amsgrad=True))
    module = torch.nn.Sequential(torch.nn.Linear(3, 4), torch.nn.Tanh(), torch.nn.Linear(4, 2))
    if name == "sgd":
        return moshpit.TorchModel(module, torch.optim.SGD(module.parameters(), 0.1, momentum=0.9))
    optimizer = torch.optim.Adam(module.parameters(), lr=0.01)
    if name == "own-moments":
        return moshpit.TorchModel(module, optimizer, average_moments=False)
    return moshpit.TorchModel(module, optimizer)


class Extras(Buffers):
    """Adds what 0.1.0 does not store or name: extra state and a tied weight."""

    def __init__(self):
        super().__init__()
        self.tied = self.first.weight
        self.calls = 0

    def forward(self, inputs):
        self.calls += 1
        return super().forward(inputs)

    def get_extra_state(self):
        return {"calls": self.calls}

    def set_extra_state(self, state):
        self.calls = state["calls"]


def script_for(name):
    """Returns the untrained module and the optimizer of a run in files/optimizer/."""
    if name in ("batch-norm", "two-peers"):
        # A bias before BatchNorm has only rounding errors as its gradient, which Adam would follow.
        module = torch.nn.Sequential(torch.nn.Linear(3, 4, bias=False), torch.nn.BatchNorm1d(4),
                                     torch.nn.Tanh(), torch.nn.Linear(4, 2))
        return types.SimpleNamespace(module=module,
                                     optimizer=torch.optim.Adam(module.parameters(), lr=0.01))
    module = Extras() if name == "extras" else torch.nn.Sequential(
        torch.nn.Linear(3, 4), torch.nn.Tanh(), torch.nn.Linear(4, 2))
    trainable = [one for one in module.parameters() if one.requires_grad]
    return types.SimpleNamespace(module=module, optimizer=torch.optim.AdamW(trainable, lr=0.01))


def scheduler_of(script):
    return torch.optim.lr_scheduler.ExponentialLR(script.optimizer, 0.99)


def wrap(script, arguments):
    """Folders among the arguments are relative to the working folder."""
    return moshpit.Optimizer(script.module, script.optimizer, batch_size=BATCH,
                             scheduler=scheduler_of(script), **arguments)


def backward(trained):
    trained.optimizer.zero_grad()
    loss = (trained.module(numbers(BATCH, 3)) - numbers(BATCH, 2)).square().mean()
    loss.backward()
    return loss.item()


def run_loop(steps):
    """Makes some more steps of the run in files/loop/, and returns what each of them saw.

    The loop has a sampler, random numbers, a remembered object and a learning rate that it sets.
    """
    torch.manual_seed(3)  # The order of the samples depends on it, also after a resume.
    script, data, seen = script_for("loop"), list(range(5 * BATCH)), []
    plateau = torch.optim.lr_scheduler.ReduceLROnPlateau(script.optimizer, factor=0.5, patience=2)
    with moshpit.Optimizer(script.module, script.optimizer, steps=14, batch_size=BATCH,
                           checkpoints="loop", listen="127.0.0.1:0") as optimizer:
        optimizer.remember("plateau", plateau)
        loader = torch.utils.data.DataLoader(data, BATCH, sampler=optimizer.sampler(data))
        for batch in itertools.islice(optimizer.batches(loader), steps):
            seen.append({"step": optimizer.steps_done, "samples": batch.tolist(),
                         "random": torch.rand(1).item(), "lr": optimizer.param_groups[0]["lr"]})
            backward(script)
            plateau.step(1.0)
            optimizer.step()
    return seen


def tensors_of(trained):
    tensors = dict(trained.module.named_parameters())
    for name, parameter in trained.module.named_parameters():
        for key, value in trained.optimizer.state.get(parameter, {}).items():
            tensors[f"{name}:{key}"] = value
    tensors.update(trained.module.named_buffers())
    return tensors


def set_values(trained, values):
    for name, tensor in tensors_of(trained).items():
        tensor.data.copy_(torch.tensor(values[name]).reshape(tensor.shape))
    if isinstance(trained.module, Extras):
        trained.module.calls, = values["calls"]


def values_of(trained):
    """Returns every tensor of the module and of the optimizer by name, as a flat list."""
    tensors = tensors_of(trained)
    if isinstance(trained.module, Extras):
        tensors["calls"] = torch.tensor(trained.module.calls)
    return {name: tensor.flatten().tolist() for name, tensor in tensors.items()}
