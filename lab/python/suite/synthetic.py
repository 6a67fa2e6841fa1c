"""The tasks whose data are generated. Every batch is new, so nothing is learnt by heart."""

from functools import partial
from typing import Optional

import torch
from torch import Generator, Tensor, nn
from torch.nn import functional
from torch.optim import Optimizer

from suite.task import Task

_LABEL_NOISE = 0.3  # in training only, so that a perfect regression validates at 0
_INPUTS, _OUTPUTS, _LARGE_INPUTS = 192, 24, 3
_FEATURES, _CLASSES, _HIDDEN = 32, 10, 64
_PEER_WITH_ALL_CLASSES, _COMMON_CLASSES = 3, 8
_ROWS, _RANK = 1000, 8
_PEERS, _WORDS = 4, 128
_SIDE = 12  # pixels


def adamw(model: nn.Module, lr: float) -> list[Optimizer]:
    return [torch.optim.AdamW(model.parameters(), lr, betas=(0.9, 0.95), fused=True)]


def _sgd(model: nn.Module, lr: float) -> list[Optimizer]:
    return [torch.optim.SGD(model.parameters(), lr, momentum=0.9)]


def _muon_and_adamw(model: nn.Module, lr: float) -> list[Optimizer]:
    """Muon takes the hidden matrices. Its steps are scaled so that both share a learning rate."""
    hidden = [one for one in model.parameters() if one.shape == (_HIDDEN, _HIDDEN)]
    rest = [one for one in model.parameters() if one.shape != (_HIDDEN, _HIDDEN)]
    return [torch.optim.Muon(hidden, lr, weight_decay=0.01, adjust_lr_fn="match_rms_adamw"),
            torch.optim.AdamW(rest, lr, betas=(0.9, 0.95), fused=True)]


def _constants(seed: int, *shape: int) -> Tensor:
    """What there is to learn does not depend on the run's seed."""
    return torch.randn(shape, generator=Generator().manual_seed(seed))


_SLOPES = _constants(1, _INPUTS, _OUTPUTS) / _INPUTS**0.5
_CENTRES = 0.5 * _constants(2, _CLASSES, _FEATURES)
_USERS, _ITEMS = 0.6 * _constants(3, 2, _ROWS, _RANK)
_POPULARITY = 1 / (1.0 + _constants(4, _ROWS).argsort())  # Zipf's law, in no order
_PATTERNS = _constants(5, _CLASSES, 4, 4).repeat(1, _SIDE // 4 + 1, _SIDE // 4 + 1)
_SUCCESSORS = (0.7 * _constants(8, _WORDS, _RANK) @ _constants(9, _RANK, _WORDS)).exp()
_TEACHER = _constants(6, _FEATURES, 16) / _FEATURES**0.5, _constants(7, 16, _CLASSES) / 4


def _noisy(targets: Tensor, generator: Generator, peer: Optional[int]) -> Tensor:
    if peer is None:
        return targets
    return targets + _LABEL_NOISE * torch.randn(targets.shape, generator=generator)


def _linear() -> nn.Module:
    return nn.Linear(_INPUTS, _OUTPUTS, bias=False)


def _regression(model: nn.Module, size: int, generator: Generator, peer: Optional[int],
                scale: float = 1) -> Tensor:
    """A few inputs are `scale` times as large as the others, and no more important."""
    inputs = torch.randn(size, _INPUTS, generator=generator)
    targets = _noisy(inputs @ _SLOPES, generator, peer)
    inputs[:, ::_INPUTS // _LARGE_INPUTS] *= scale
    return functional.mse_loss(model(inputs), targets)


def _mlp(hidden_layers: int, dtype: torch.dtype = torch.float32) -> nn.Module:
    layers = nn.Sequential()
    for inputs in [_FEATURES] + [_HIDDEN] * (hidden_layers - 1):
        layers.extend([nn.Linear(inputs, _HIDDEN), nn.ReLU()])
    return layers.append(nn.Linear(_HIDDEN, _CLASSES)).to(dtype)


def _clusters(model: nn.Module, size: int, generator: Generator, peer: Optional[int]) -> Tensor:
    classes = _CLASSES if peer in (None, _PEER_WITH_ALL_CLASSES) else _COMMON_CLASSES
    labels = torch.randint(classes, (size,), generator=generator)
    inputs = _CENTRES[labels] + torch.randn(size, _FEATURES, generator=generator)
    return functional.cross_entropy(model(inputs), labels)


def _own_classes(model: nn.Module, size: int, generator: Generator, peer: Optional[int]) -> Tensor:
    """No two of four peers have a class in common. As in images, all inputs have a common part."""
    own = torch.arange(_CLASSES) if peer is None else torch.arange(peer, _CLASSES, _PEERS)
    labels = own[torch.randint(len(own), (size,), generator=generator)]
    inputs = 0.5 + _CENTRES[labels] + torch.randn(size, _FEATURES, generator=generator)
    return functional.cross_entropy(model(inputs), labels)


def _parts(size: int, peer: Optional[int], count: int) -> Tensor:
    """For each sample, which of `count` things are its peer's. Validation mixes all peers."""
    peers = torch.arange(size) % _PEERS if peer is None else torch.full((size,), peer)
    return torch.arange(count) % _PEERS == peers[:, None]


def _own_scales(model: nn.Module, size: int, generator: Generator, peer: Optional[int]) -> Tensor:
    """At each peer, another quarter of the inputs is five times as large as the rest."""
    inputs = torch.randn(size, _INPUTS, generator=generator)
    inputs *= torch.where(_parts(size, peer, _INPUTS), 2.0, 0.4)
    return functional.mse_loss(model(inputs), _noisy(inputs @ _SLOPES, generator, peer))


def _bigrams() -> nn.Module:
    return nn.Sequential(nn.Embedding(_WORDS, _FEATURES), nn.Linear(_FEATURES, _WORDS))


def _own_words(model: nn.Module, size: int, generator: Generator, peer: Optional[int]) -> Tensor:
    """A word predicts the next one. Only the first quarter of the vocabulary is common."""
    known = _parts(size, peer, _WORDS) | (torch.arange(_WORDS) < _WORDS // _PEERS)
    words = known.float().multinomial(1, generator=generator)[:, 0]
    following = (_SUCCESSORS[words] * known).multinomial(1, generator=generator)[:, 0]
    return functional.cross_entropy(model(words), following)


def _imitation(model: nn.Module, size: int, generator: Generator, peer: Optional[int]) -> Tensor:
    """The targets are the outputs of a random network."""
    inputs = torch.randn(size, _FEATURES, generator=generator)
    targets = _noisy((inputs @ _TEACHER[0]).relu() @ _TEACHER[1], generator, peer)
    return functional.mse_loss(model(inputs.to(next(model.parameters()).dtype)).float(), targets)


class _Factorization(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.users, self.items = (nn.Parameter(0.1 * torch.randn(_ROWS, _RANK)) for _ in range(2))

    def forward(self, users: Tensor, items: Tensor) -> Tensor:
        return (self.users[users] * self.items[items]).sum(1)


def _ratings(model: nn.Module, size: int, generator: Generator, peer: Optional[int]) -> Tensor:
    users, items = _POPULARITY.expand(2, -1).multinomial(size, True, generator=generator)
    targets = _noisy((_USERS[users] * _ITEMS[items]).sum(1), generator, peer)
    return functional.mse_loss(model(users, items), targets)


def _convnet() -> nn.Module:
    layers = nn.Sequential()
    for inputs, outputs in ((1, 16), (16, 32)):
        layers.extend([nn.Conv2d(inputs, outputs, 3, stride=2, padding=1, bias=False),
                       nn.BatchNorm2d(outputs), nn.ReLU()])
    return layers.extend([nn.AdaptiveAvgPool2d(1), nn.Flatten(), nn.Linear(32, _CLASSES)])


def _textures(model: nn.Module, size: int, generator: Generator, _peer: Optional[int]) -> Tensor:
    """An image is its class's repeating pattern, at a random offset and with noise."""
    labels = torch.randint(_CLASSES, (size,), generator=generator)
    rows, columns = torch.randint(4, (2, size), generator=generator)
    images = _PATTERNS.unfold(1, _SIDE, 1).unfold(2, _SIDE, 1)[labels, rows, columns]
    images += 1.2 * torch.randn(images.shape, generator=generator)
    return functional.cross_entropy(model(images[:, None]), labels)


# Each learning rate is near the best one for a machine alone, except that of small-lr. As in
# fine-tuning, that one is too small to reach the optimum, so the length of the steps counts.
TASKS = {
    "small-lr": Task(_linear, adamw, 5e-4, _regression, batch_size=8),
    "scales-sgd": Task(_linear, _sgd, 0.03, partial(_regression, scale=10), batch_size=64),
    "scales-adam": Task(_linear, adamw, 2e-3, partial(_regression, scale=30), batch_size=64),
    "rare-classes": Task(partial(_mlp, 1), adamw, 5e-3, _clusters, batch_size=64),
    "rare-rows": Task(_Factorization, _sgd, 2.0, _ratings, batch_size=256),
    "batch-norm": Task(_convnet, _sgd, 0.1, _textures, batch_size=16),
    "muon": Task(partial(_mlp, 3), _muon_and_adamw, 1e-2, _imitation, batch_size=16),
    "bf16": Task(partial(_mlp, 2, torch.bfloat16), adamw, 1e-2, _imitation, batch_size=16),
}
# The peers do about equally badly alone, so the first one stands for the median.
DIFFERENT_DATA = {
    "own-classes-adam": Task(partial(_mlp, 1), adamw, 5e-3, _own_classes, batch_size=32),
    "own-classes-sgd": Task(partial(_mlp, 1), _sgd, 0.03, _own_classes, batch_size=32),
    "own-words-adam": Task(_bigrams, adamw, 1e-2, _own_words, batch_size=64),
    "own-words-sgd": Task(_bigrams, _sgd, 0.2, _own_words, batch_size=64),
    "own-scales-adam": Task(_linear, adamw, 3e-3, _own_scales, batch_size=32),
    "own-scales-sgd": Task(_linear, _sgd, 0.03, _own_scales, batch_size=32),
}
