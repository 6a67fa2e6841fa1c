"""The batches of one peer: a sampler that differs between peers, and a watch on what they feed."""

import collections
import contextlib
import hashlib
import inspect
import itertools
import math
from collections.abc import Iterable, Iterator, Mapping, Sized
from typing import Any, Callable, Optional, TypeVar

import torch
from torch import Tensor
from torch.nn import Module
from torch.utils.data import Sampler

from moshpit import Error
from moshpit._state.bus import Bus
from moshpit._state.shards import local_part
from moshpit._state.tensors import bytes_of, is_dense

T = TypeVar("T")

_BATCHES_HASHED = 2
_VALUES_HASHED = 4096  # of each tensor
_LOSSES_KEPT = 64  # of those that a device delivers at once


class PeerSampler(Sampler[int]):
    """What a pickled sampler() becomes. It shuffles each epoch, and splits it among the ranks."""

    def __init__(self, data: Sized, seed: int, rank: int, ranks: int) -> None:
        self._data, self._seed, self._rank, self._ranks = data, seed, rank, ranks
        self._epoch = 0

    def __len__(self) -> int:
        return math.ceil(len(self._data) / self._ranks)

    def __iter__(self) -> Iterator[int]:
        generator = torch.Generator(device="cpu").manual_seed(self._seed + self._epoch)
        self._epoch += 1
        order = torch.randperm(len(self._data), generator=generator, device="cpu")
        own = torch.arange(len(self), device="cpu") * self._ranks + self._rank
        for piece in own.split(65536) if len(order) else ():
            yield from order[piece % len(order)].tolist()

    def set_epoch(self, epoch: int) -> None:
        """Optional: each pass takes the next epoch by itself."""
        self._epoch = epoch


def repeated(loader: Iterable[T], is_stopping: Callable[[], bool]) -> Iterator[T]:
    """Yields the loader's batches, epoch after epoch.

    A SIGTERM may kill its workers. Then the last batch repeats, so that all ranks still reach the
    step in which they stop together.
    """
    latest: list[T] = []
    while True:
        is_empty = True
        try:
            for batch in loader:
                latest, is_empty = [batch], False
                yield batch
        except Exception:
            if not (latest and is_stopping()):
                raise
            yield from itertools.repeat(latest[0])
        if is_empty:
            raise Error("invalid_argument", "The loader has no batches, or cannot be repeated: "
                                            "pass a DataLoader or a list, not an iterator.")


class BatchWatch:
    """Sees the model's inputs and loss through a forward hook, without waiting for a device."""

    def __init__(self, module: Module, bus: Bus) -> None:
        self._bus = bus
        self._latest = _LatestCall()
        self._handle: Any = None
        if not isinstance(module, torch.jit.ScriptModule):  # which takes no hooks
            known = inspect.signature(Module.register_forward_hook).parameters
            options = {"with_kwargs": True} if "with_kwargs" in known else {}
            self._handle = module.register_forward_hook(self._latest, **options)
        self._steps = 0
        self._samples: list[Optional[bytes]] = []  # of the first batches; None until it is here
        self._losses: collections.deque[float] = collections.deque(maxlen=_LOSSES_KEPT)
        self._told: object = None

    def saw(self, batch: object) -> None:
        """For a model whose forward() is not called through the hook."""
        self._latest.inputs = batch

    def saw_loss(self, loss: object) -> None:
        """This step's loss, which counts before what the closure or the model returns."""
        self._told = loss

    def end_step(self, returned: object) -> None:
        inputs, found = self._latest.take()
        loss = next((one for one in (self._told, returned, found)
                     if isinstance(one, (Tensor, int, float))), None)
        self._told = None
        self._steps += 1
        # The output of a CUDA graph is valid only until its next replay, and then raises.
        with contextlib.suppress(RuntimeError):
            if isinstance(loss, Tensor):
                self._bus.read(local_part(loss).detach().float().mean(),
                               lambda value: self._losses.append(float(value)))
            elif loss is not None:
                self._losses.append(float(loss))
            for one in _tensors_in(inputs) if self._steps <= _BATCHES_HASHED else ():
                self._read_sample(_sample_of(one))
        self._bus.poll()

    def take_loss(self) -> Optional[float]:
        """Returns the mean of the losses that have arrived since it last returned one."""
        losses = [*filter(math.isfinite, self._losses)] or [*self._losses]
        self._losses.clear()
        return sum(losses) / len(losses) if losses else None

    def take_digest(self) -> int:
        """Returns a hash of the first batches once, and otherwise 0."""
        if self._steps < _BATCHES_HASHED or None in self._samples:
            return 0
        data, self._samples = b"".join(filter(None, self._samples)), []
        return int.from_bytes(hashlib.sha256(data).digest()[:8], "little") if data else 0

    def _read_sample(self, sample: Tensor) -> None:
        def keep(values: Tensor) -> None:
            self._samples[index] = bytes_of(values).numpy().tobytes()

        index = len(self._samples)
        self._samples.append(None)
        self._bus.read(sample, keep)

    def close(self) -> None:
        if self._handle is not None:
            self._handle.remove()
        self._latest.take()


class _LatestCall:
    """The hook. It only stores references, which torch.compile can trace without a graph break."""

    def __init__(self) -> None:
        self.inputs: object = None
        self.loss: Optional[Tensor] = None

    def __call__(self, _module: Module, *inputs_and_output: Any) -> None:
        if torch.is_grad_enabled():
            self.inputs = inputs_and_output[:-1]
            self.loss = _loss_in(inputs_and_output[-1])

    def __reduce__(self) -> tuple[type, tuple[()]]:
        """A copy of the model, such as one for EMA, gets a hook that nobody reads."""
        return _LatestCall, ()

    def take(self) -> tuple[object, Optional[Tensor]]:
        taken = self.inputs, self.loss
        self.inputs = self.loss = None
        return taken


def _loss_in(output: Any) -> Optional[Tensor]:
    """Finds the loss in `loss`, `{"loss": loss}` and `(logits, loss)`."""
    if isinstance(output, dict):
        output = output["loss"] if "loss" in output else None
    candidates = output if isinstance(output, (tuple, list)) else [output]
    scalars = [one for one in candidates
               if isinstance(one, Tensor) and one.dim() == 0 and one.is_floating_point()]
    return scalars[0].detach() if len(scalars) == 1 else None


def _tensors_in(value: object) -> Iterator[Tensor]:
    if isinstance(value, Tensor):
        if is_dense(value) and not value.is_nested:
            yield value
    elif isinstance(value, (Mapping, tuple, list)):
        for item in value.values() if isinstance(value, Mapping) else value:
            yield from _tensors_in(item)


def _sample_of(tensor: Tensor) -> Tensor:
    """An odd stride, so that it does not only hit the padding or the corners of images."""
    flat = tensor.detach().flatten()
    return flat[::flat.numel() // _VALUES_HASHED | 1].clone()
