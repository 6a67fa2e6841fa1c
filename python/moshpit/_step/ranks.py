"""Ranks: the processes that torchrun has started, which together are one peer.

Rank 0 holds the Peer and the Trainer. While it is inside the Trainer, the other ranks wait, and
repeat each call that the Trainer makes on the model. They use a gloo group of their own for that,
because NCCL's watchdog would abort a rank that waits for a slow link.
"""

import contextlib
import datetime
import pickle
from typing import Any, Callable, Optional, TypeVar

import torch
import torch.distributed as dist
from torch import Tensor

from moshpit import Error

T = TypeVar("T")

_MESSAGE_SIZE = 1024  # bytes; a longer message takes a second broadcast
_LENGTH_SIZE = 8
# Rank 0 may wait for other machines for any time. A rank that dies closes its sockets at once.
_TIMEOUT = datetime.timedelta(days=20)
_FAILURE_TIMEOUT = datetime.timedelta(seconds=10)


def count_of_ranks() -> int:
    return dist.get_world_size() if dist.is_available() and dist.is_initialized() else 1


class Ranks:
    """Without torch.distributed there is one rank, and nothing is sent."""

    def __init__(self) -> None:
        self.is_distributed: bool = dist.is_available() and dist.is_initialized()
        self.count: int = count_of_ranks()
        self.index: int = dist.get_rank() if self.is_distributed else 0
        self._group: Any = None
        if self.count > 1:
            self._group = dist.new_group(backend="gloo", timeout=_TIMEOUT)

    def run(self, work: Callable[[], T], model: object) -> T:
        """Runs `work` on rank 0, and returns its result or raises its Error on every rank."""
        if self.count == 1:
            return work()
        if self.index > 0:
            result: T = self._follow(model)
            return result
        try:
            result = work()
        except BaseException as error:
            self._report(error)
            raise
        self._send(("return", result))
        return result

    def disband(self) -> None:
        """Sends nothing from now on, because the other ranks may be gone."""
        self.count = 1

    def announce(self, method: str, *arguments: object) -> None:
        """Makes the other ranks call this method of their model. For rank 0, within run()."""
        if self.count > 1:
            self._send(("call", (method, arguments)))

    def share(self, tensor: Tensor) -> None:
        """Overwrites a contiguous CPU tensor with that of rank 0."""
        if self.count > 1 and tensor.numel() > 0:
            dist.broadcast(tensor, 0, self._group)

    def sum(self, *numbers: float) -> list[float]:
        if self.count == 1:
            return list(numbers)
        total = torch.tensor(numbers, dtype=torch.float64, device="cpu")
        dist.all_reduce(total, group=self._group)
        return total.tolist()

    def gather(self, value: T) -> list[T]:
        values = [value] * self.count
        if self.count > 1:
            dist.all_gather_object(values, value, self._group)
        return values

    def collect(self, value: T) -> list[T]:
        """Like gather(), but only rank 0 gets the others' values."""
        values = [value] * self.count
        if self.count > 1:
            dist.gather_object(value, None if self.index else values, 0, self._group)
        return values

    def add_on_devices(self, tensor: Tensor) -> None:
        """Replaces it with the sum of all ranks. This uses the script's own group, such as NCCL."""
        if self.count > 1:
            from torch.distributed import _functional_collectives as collectives
            world: Any = dist.group.WORLD
            tensor.copy_(collectives.all_reduce(tensor, "sum", world))

    def _follow(self, model: object) -> Any:
        failure: Optional[Error] = None
        while True:
            kind, content = self._receive()
            if kind == "raise":
                raise content
            if kind == "return":
                if failure:
                    raise failure
                return content
            try:
                getattr(model, content[0])(*content[1])
            except Error as error:  # rank 0 has it too, and is about to report it
                failure = error

    def _report(self, error: BaseException) -> None:
        """The other ranks may be dead, or stuck in a collective that rank 0 has not entered."""
        if not isinstance(error, Error):
            error = Error("cancelled", f"Rank 0 stopped with {error!r}.")
        with contextlib.suppress(RuntimeError):
            self._send(("raise", error), _FAILURE_TIMEOUT)

    def _send(self, message: object, timeout: datetime.timedelta = _TIMEOUT) -> None:
        data = pickle.dumps(message)
        data = (len(data).to_bytes(_LENGTH_SIZE, "little") + data).ljust(_MESSAGE_SIZE)
        for part in filter(None, (data[:_MESSAGE_SIZE], data[_MESSAGE_SIZE:])):
            tensor = torch.frombuffer(bytearray(part), dtype=torch.uint8)
            sending: Any = dist.broadcast(tensor, 0, self._group, async_op=True)
            sending.wait(timeout)

    def _receive(self) -> Any:
        data = self._receive_bytes(_MESSAGE_SIZE)
        end = _LENGTH_SIZE + int.from_bytes(data[:_LENGTH_SIZE], "little")
        if end > _MESSAGE_SIZE:
            data += self._receive_bytes(end - _MESSAGE_SIZE)
        return pickle.loads(data[_LENGTH_SIZE:end])

    def _receive_bytes(self, count: int) -> bytearray:
        data = bytearray(count)
        self.share(torch.frombuffer(data, dtype=torch.uint8))
        return data
