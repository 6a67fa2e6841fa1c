"""One peer of the benchmark. Beside the model, it holds only a few layers' worth of memory."""

import contextlib
import hashlib
import logging
import time
from pathlib import Path
from typing import Any, Callable, NamedTuple, Optional

import moshpit
import torch
from compare import linux
from compare.with_moshpit import InviteReader
from torch import Tensor, nn

from size.devices import Cpu, FakeDevice
from size.figures import Clocks, Outcome, Step

Tell = Callable[[str, Any], None]

_MATRIX, _CONVOLUTION = (1000, 1000), (400, 100, 5, 5)  # a million values each
_WEIGHT_SCALE = 0.02  # as in GPT-2
_STEP_SCALE = 1e-3  # bf16 can still add it to such weights
_CHECKPOINTS = 4  # in a run, at most


class Setting(NamedTuple):
    millions: int
    dtype: str
    peers: int
    step_seconds: float
    steps: int
    mbit: Optional[float]
    channels_last: bool
    fake_device: bool
    replace: bool
    resume: bool

    @property
    def saves(self) -> bool:
        return self.replace or self.resume

    @property
    def parameters(self) -> int:
        return self.millions * 10**6


def digest_of(layers: list[Tensor]) -> Optional[str]:
    digest = hashlib.sha256()
    for layer in layers:
        if not layer.isfinite().all():
            return None
        digest.update(layer.flatten().view(torch.uint8).numpy().data)
    return digest.hexdigest()


class Peer:
    """It tells its "invite" if it starts a run without a folder, its "page" and its "progress"."""

    def __init__(self, setting: Setting, index: int, tell: Tell) -> None:
        self._setting, self._tell = setting, tell
        self._place = FakeDevice() if setting.fake_device else Cpu()
        self._noise = torch.empty(
            _CONVOLUTION if setting.channels_last else _MATRIX, dtype=getattr(torch, setting.dtype),
            memory_format=torch.channels_last if setting.channels_last else torch.contiguous_format)
        torch.manual_seed(0)
        self._noise.normal_(std=_WEIGHT_SCALE)
        self._model = nn.ParameterList(self._noise.to(self._place.device, copy=True)
                                       for _ in range(setting.millions))
        self._layers = [self._place.memory_of(one) for one in self._model]
        self._sent = self._last_step_began = 0.0
        self._training_peak = 0
        torch.manual_seed(1 + index)
        logging.basicConfig(level=logging.INFO, datefmt="%X",
                            format=f"%(asctime)s peer {index}: %(message)s")

    def train(self, run: Optional[str]) -> Outcome:
        plain, began, steps = _memory("VmRSS"), time.monotonic(), []
        with self._join(run) as optimizer:
            joined = self._last_step_began = time.monotonic()
            self._training_peak = _memory("VmHWM")
            self._tell("page", optimizer._membership.peer.serve_page("127.0.0.1:0"))
            while not optimizer.finished:
                steps.append(self._step(optimizer))
        parameters = self._setting.parameters
        return Outcome(steps, {"start_seconds": joined - began,
                               "end_seconds": time.monotonic() - self._last_step_began,
                               "training_peak_bytes": (self._training_peak - plain) / parameters,
                               "peak_bytes": (_memory("VmHWM") - plain) / parameters},
                       digest_of(self._layers))

    def _join(self, run: Optional[str]) -> moshpit.Optimizer:
        setting = self._setting
        options: dict[str, Any] = {"min_peers": setting.peers, "listen": "127.0.0.1:0"}
        if setting.mbit:
            options["bandwidth"] = "{0:.0f}/{0:.0f}".format(setting.mbit * 1e6 / 8)
        if setting.saves:
            options["checkpoint_every"] = setting.steps * setting.step_seconds / _CHECKPOINTS
        with contextlib.redirect_stderr(InviteReader(lambda invite: self._tell("invite", invite))):
            return moshpit.Optimizer(self._model, torch.optim.SGD(self._model.parameters()),
                                     steps=setting.steps, batch_size=1, run=run, **options)

    def _step(self, optimizer: moshpit.Optimizer) -> Step:
        """There are no gradients, so whatever step() changes in the weights is an average."""
        began = _clocks()
        self._move_weights()
        rows, self._training_peak = self._first_rows(), _memory("VmHWM")
        self._tell("progress", optimizer.progress)
        sent, self._sent = self._sent, optimizer.metrics()["bytes_sent"]
        time.sleep(max(0.0, began.wall + self._setting.step_seconds - time.monotonic()))
        before, self._place.kernel_seconds = _clocks(), 0.0
        optimizer.step()
        inside, self._last_step_began = _clocks().since(before), before.wall
        averaged = int(self._first_rows().ne(rows).any(dim=1).sum()) / len(rows)
        whole = _clocks().since(began)
        return Step(optimizer.progress, whole.wall, averaged,
                    inside.own_cpu - self._place.kernel_seconds, whole.background_cpu,
                    inside.slept_during_background_work(), self._sent - sent,
                    *self._place.take_traffic())

    def _move_weights(self) -> None:
        self._place.finish_copies()
        self._noise.copy_(torch.randn(self._noise.shape))  # normal_() is slow in other layouts
        for layer in self._layers:
            layer.add_(self._noise, alpha=_STEP_SCALE)

    def _first_rows(self) -> Tensor:
        return torch.stack([layer[0].flatten() for layer in self._layers])


def _clocks() -> Clocks:
    own = time.thread_time()
    return Clocks(time.monotonic(), own, time.process_time() - own, linux.seconds_waited_for_cpu())


def _memory(field: str) -> int:
    return 1024 * int(Path("/proc/self/status").read_text().split(f"{field}:")[1].split()[0])
