"""Task, Fleet, and the training that real peers are compared with, in plain PyTorch."""

import math
from collections.abc import Sequence
from typing import Callable, NamedTuple, Optional

import torch
from compare.figures import lr_factor
from torch import Generator, Tensor, nn
from torch.optim import Optimizer
from torch.optim.lr_scheduler import LambdaLR

_VALIDATION_SEED = 2**31  # no peer has it
_MOST_PEERS = 64  # keeps the seeds of different runs' peers apart


class Fleet(NamedTuple):
    """Time passes in ticks. A tick is one step of the first peer, which is the fastest."""

    ticks_per_step: tuple[int, ...]  # of each peer
    period: int  # the ticks in which the links can average one bit for each weight

    def steps_at(self, peer: int, tick: int) -> bool:
        """Slow peers take turns, as independent machines would."""
        return (tick + peer) % self.ticks_per_step[peer] == 0


FLEETS = {"equal": Fleet((1, 1, 1, 1), period=4),
          "unequal": Fleet((1, 2, 4, 4), period=4),
          "thin": Fleet((1, 1, 1, 1), period=32)}
ALONE = Fleet((1,), period=1)


class Task(NamedTuple):
    build: Callable[[], nn.Module]
    optimizers: Callable[[nn.Module, float], list[Optimizer]]  # takes the learning rate
    lr: float
    # Takes the model, the batch size, the generator to draw with, and the peer: None validates.
    loss: Callable[[nn.Module, int, Generator, Optional[int]], Tensor]
    batch_size: int
    steps: int = 400
    tick_seconds: float = 0.04  # in which four peers step and average on about one CPU core
    validation_size: int = 4096
    max_grad_norm: Optional[float] = None

    def model(self, seed: int) -> nn.Module:
        torch.manual_seed(seed)
        return self.build()

    def schedulers(self, optimizers: Sequence[Optimizer]) -> list[LambdaLR]:
        return [LambdaLR(one, lambda done: lr_factor((done + 1) / self.steps))
                for one in optimizers]

    def backward(self, model: nn.Module, generators: dict[int, Generator]) -> None:
        """Sets the gradients to the mean over one batch of each of these peers."""
        model.zero_grad()
        for peer, generator in generators.items():
            (self.loss(model, self.batch_size, generator, peer) / len(generators)).backward()
        if self.max_grad_norm:
            nn.utils.clip_grad_norm_(model.parameters(), self.max_grad_norm, foreach=True)

    @torch.no_grad()
    def validation_loss(self, model: nn.Module) -> float:
        """It is infinite for a model that has diverged."""
        generator = Generator().manual_seed(_VALIDATION_SEED)
        loss = float(self.loss(model.eval(), self.validation_size, generator, None))
        return loss if math.isfinite(loss) else math.inf


def generator_of(peer: int, seed: int) -> Generator:
    """A peer draws the same batches alone, under DDP and in a run."""
    return Generator().manual_seed(_MOST_PEERS * (seed + 1) + peer)


def train_in_one_process(task: Task, fleet: Fleet, seed: int) -> float:
    """Returns the final loss of DDP on a free network, where no peer waits for a slower one."""
    model = task.model(seed)
    optimizers = task.optimizers(model, task.lr)
    schedulers = task.schedulers(optimizers)
    generators = [generator_of(peer, seed) for peer in range(len(fleet.ticks_per_step))]
    for tick in range(task.steps):
        task.backward(model, {peer: generator for peer, generator in enumerate(generators)
                              if fleet.steps_at(peer, tick)})
        for optimizer, scheduler in zip(optimizers, schedulers):
            optimizer.step()
            scheduler.step()
    return task.validation_loss(model)
