"""The task of streaming_parity.py, and the rule of blocking fragments in plain PyTorch."""

import math
from collections.abc import Iterator

import torch
from char_gpt import Book, Gpt
from torch import Tensor
from torch.nn.utils import clip_grad_norm_, parameters_to_vector, vector_to_parameters

PEERS = 4
PERIOD = 30
FRAGMENTS = 6
BATCH = 8
CONTEXT = 48
OUTER_LR = 0.7
OUTER_MOMENTUM = 0.6
PEAK_LR = 6e-3
WARMUP = 45


class Replica:
    """One peer's model, optimizer and data. All replicas of a seed start with the same weights."""

    def __init__(self, book: Book, seed: int, index: int, steps: int) -> None:
        torch.manual_seed(seed)
        self.model = Gpt(book.vocabulary, 64, 2, CONTEXT)
        for embedding in self.model.tokens, self.model.positions:
            torch.nn.init.normal_(embedding.weight, std=0.02)
        self.optimizer = torch.optim.AdamW(self.model.parameters(), betas=(0.9, 0.95), fused=True)
        self._book = book
        self._steps = steps
        self._generator = torch.Generator().manual_seed(100 * seed + index)

    def prepare(self, step: int) -> None:
        """Sets the gradients and the learning rate of a local step, counted from 1."""
        decay = 0.1 + 0.9 * (1 + math.cos(math.pi * step / self._steps)) / 2
        self.optimizer.param_groups[0]["lr"] = PEAK_LR * min(step / WARMUP, decay)
        self.optimizer.zero_grad()
        self.model(self._book.batch(BATCH, self._generator)).backward()
        clip_grad_norm_(self.model.parameters(), 1.0)

    def weights(self) -> Tensor:
        return parameters_to_vector(self.model.parameters()).detach()


def plain_fragments(book: Book, seed: int, steps: int) -> Iterator[Tensor]:
    """Yields the first replica's weights after each period. The outer step is computed in fp64."""
    replicas = [Replica(book, seed, index, steps) for index in range(PEERS)]
    shared = replicas[0].weights()
    momentum = torch.zeros_like(shared)
    for turn in range(steps * FRAGMENTS // PERIOD):
        for replica in replicas:
            for step in range(PERIOD // FRAGMENTS):
                replica.prepare(turn * PERIOD // FRAGMENTS + step + 1)
                replica.optimizer.step()
        fragment = turn % FRAGMENTS
        part = slice(len(shared) * fragment // FRAGMENTS, len(shared) * (fragment + 1) // FRAGMENTS)
        weights = torch.stack([replica.weights() for replica in replicas])
        gradient = (shared[part] - weights[:, part]).double().mean(0).float().double()
        velocity = OUTER_MOMENTUM * momentum[part].double() + gradient
        momentum[part] = velocity
        shared[part] = shared[part].double() - OUTER_LR * (gradient + OUTER_MOMENTUM * velocity)
        weights[:, part] = shared[part]
        for replica, own in zip(replicas, weights):
            vector_to_parameters(own.clone(), replica.model.parameters())
        if fragment == FRAGMENTS - 1:
            yield replicas[0].weights()
