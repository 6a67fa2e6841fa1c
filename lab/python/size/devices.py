"""Where the model lives: in main memory, or on the fake device of python/test."""

import importlib
import sys
import time
import warnings
from pathlib import Path
from typing import Any, Callable

import torch
from torch import Tensor


class Cpu:
    device = torch.device("cpu")
    kernel_seconds = 0.0  # CPU time of the training thread that a real device would not take

    def memory_of(self, tensor: Tensor) -> Tensor:
        """A view on the CPU, through which the benchmark causes no traffic on the bus."""
        return tensor.detach()

    def finish_copies(self) -> None:
        """A real device does so while it computes a batch."""

    def take_traffic(self) -> tuple[int, int]:
        """Returns the bytes to the host and to the device since the last call."""
        return 0, 0


class FakeDevice(Cpu):
    """Requires: a process has only one, and only its training thread uses the device."""

    def __init__(self) -> None:
        sys.path.append(str(Path(__file__).resolve().parents[3] / "python" / "test"))
        fake = self._fake = importlib.import_module("fake_device")
        self.device = fake.DEVICE
        fake._Stream.complete = self._timed(fake._Stream.complete)
        fake._all_operations._destroy()  # a backend can have only one fallback
        self._kernels = torch.library.Library("_", "IMPL")
        self._kernels.fallback(self._timed(fake._compute), "PrivateUse1")
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")  # that a kernel is overridden
            fake._exceptions.impl("copy_", self._timed(fake._copy), "PrivateUse1",
                                  allow_override=True)

    def memory_of(self, tensor: Tensor) -> Tensor:
        view: Tensor = self._fake._to_host(tensor.detach())
        return view

    def finish_copies(self) -> None:
        self._fake.current_stream().complete()

    def take_traffic(self) -> tuple[int, int]:
        counts = self._fake.traffic()
        return counts.pop("bytes_to_host", 0), counts.pop("bytes_to_device", 0)

    def _timed(self, kernel: Callable[..., Any]) -> Callable[..., Any]:
        def call(*arguments: Any, **options: Any) -> Any:
            outside = time.thread_time() - self.kernel_seconds  # so nested calls count once
            try:
                return kernel(*arguments, **options)
            finally:
                self.kernel_seconds = time.thread_time() - outside

        return call
