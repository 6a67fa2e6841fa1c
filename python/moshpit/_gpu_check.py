"""`moshpit check-gpu`: two local peers average on a device, and then on the CPU.

Each peer pulls all weights towards a target of its own, so only averaging makes them agree.
"""

import argparse
import contextlib
import hashlib
import io
import logging
import math
import multiprocessing
import sys
import tempfile
import time
from collections.abc import Sequence
from multiprocessing.connection import Connection, wait
from typing import NamedTuple, Union

import torch

import moshpit
from moshpit._base.log import logger
from moshpit._state.device_packer import DevicePacker

_SIDE = 1024  # of a weight matrix
_MOST_MATRICES = 12  # the cost of a larger model is scaled from these
_STEPS, _STEP_SECONDS = 80, 0.06
_MEASURED_STEPS = range(10, 70)  # the first and the last averages are made in another way
_LARGEST_ERROR = 0.5  # it is 1 at the start, and rounding to one bit leaves about 0.2
_HOST_BYTES, _PEAK_HOST_BYTES = 10, 22  # for a parameter, as in docs/limits.md
_TIMEOUT = 300  # seconds; it only ends a check that hangs


class Trial(NamedTuple):
    """What one peer has found on one device. Seconds are for one average of one parameter."""

    digest: str
    error: float
    stepping_seconds: float
    cpu_seconds: float
    why_on_cpu: str


class _PackingNotes(logging.Handler):
    why_on_cpu = ""

    def emit(self, record: logging.LogRecord) -> None:
        if record.getMessage().startswith("Averages are packed on the CPU"):
            self.why_on_cpu = record.getMessage()


def _train(optimizer: moshpit.Optimizer, weights: list[torch.Tensor],
           target: torch.Tensor) -> tuple[float, float]:
    """Returns the time in step(), and the CPU time, of one average.

    The loop moves the weights itself, so that step() has nothing to do but to average.
    """
    assert optimizer._membership is not None
    peer = optimizer._membership.peer
    stepping, stepping_cpu, marks = 0.0, 0.0, []
    while not optimizer.finished:
        due = time.monotonic() + _STEP_SECONDS
        for weight in weights:
            weight.lerp_(target, 0.1 * (1 + math.cos(math.pi * optimizer.progress)))
        weights[-1][0, 0].item()  # waits for the device
        time.sleep(max(0.0, due - time.monotonic()))
        began, cpu_began = time.monotonic(), time.thread_time()
        optimizer.step()
        weights[-1][0, 0].item()
        stepping += time.monotonic() - began
        stepping_cpu += time.thread_time() - cpu_began
        if optimizer.steps_done in _MEASURED_STEPS:
            cpu = stepping_cpu + time.process_time() - time.thread_time()
            marks.append((peer.snapshot().step / peer.plan.fragments, stepping, cpu))
    averages, stepping, cpu = (last - first for first, last in zip(marks[0], marks[-1]))
    return (stepping / averages, cpu / averages) if averages > 0 else (math.nan, math.nan)


def _try_device(index: int, device: str, matrices: int, folder: str) -> Trial:
    middle, offset = torch.randn(2, _SIDE, _SIDE, generator=torch.Generator().manual_seed(0))
    target = (middle + (offset if index else -offset)).to(device)
    model = torch.nn.ParameterList(torch.zeros(_SIDE, _SIDE) for _ in range(matrices)).to(device)
    logger.addHandler(notes := _PackingNotes())
    with moshpit.Optimizer(model, torch.optim.SGD(model.parameters(), 0.1), run=folder,
                           steps=_STEPS, batch_size=1, min_peers=2,
                           listen="127.0.0.1:0") as optimizer:
        stepping, cpu = _train(optimizer, [weight.data for weight in model], target)
    result = torch.stack([weight.data.cpu() for weight in model])
    # A faster peer has more weight, so any point between the two targets is right.
    leaning = (((result - middle) * offset).mean() / offset.square().mean()).clamp(-1, 1)
    error = (result - middle - leaning * offset).square().mean().sqrt()
    return Trial(hashlib.sha256(result.numpy().tobytes()).hexdigest(), float(error),
                 stepping / result.numel(), cpu / result.numel(), notes.why_on_cpu)


def _run_peer(index: int, devices: list[str], matrices: int, folder: str, pipe: Connection) -> None:
    torch.set_num_threads(1)
    try:
        with contextlib.redirect_stderr(io.StringIO()):  # the log has an invite, and is long
            pipe.send([_try_device(index, device, matrices, f"{folder}/{number}")
                       for number, device in enumerate(devices)])
    except Exception as error:
        pipe.send(f"{type(error).__name__}: {error}")


def _run_peers(devices: list[str], matrices: int) -> Union[list[list[Trial]], str]:
    """Returns each peer's trials, or why there are none."""
    spawn = multiprocessing.get_context("spawn")  # CUDA does not survive a fork
    with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as running:
        pipes = []
        for index in range(2):
            ours, theirs = spawn.Pipe(duplex=False)
            peer = spawn.Process(target=_run_peer, args=(index, devices, matrices, folder, theirs))
            peer.start()
            theirs.close()
            running.callback(peer.join)
            running.callback(peer.kill)
            pipes.append(ours)
        found: list[list[Trial]] = []
        while pipes:
            ready = wait(pipes, _TIMEOUT)
            if not ready:
                return f"the peers did not finish within {_TIMEOUT} s"
            try:
                found.append(pipes.pop(pipes.index(ready[0])).recv())  # type: ignore[arg-type]
            except EOFError:
                return "a peer has crashed, or was killed for lack of memory"
            if isinstance(found[-1], str):
                return found[-1]
        return found


def _report(device: str, pair: Sequence[Trial], parameters: int) -> bool:
    is_identical = pair[0].digest == pair[1].digest
    error = pair[0].error
    stepping = max(trial.stepping_seconds for trial in pair) * parameters
    cpu = max(trial.cpu_seconds for trial in pair) * parameters
    print(f"{device:<14}{'identical' if is_identical else 'DIFFERENT':<12}{error:<8.3f}"
          f"{f'{stepping:.3g} s':<12}{cpu:.3g} s")
    return is_identical and error < _LARGEST_ERROR


def _parse(arguments: Sequence[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        "moshpit check-gpu", description="Runs two local peers on a device and on the CPU, and "
        "prints what averaging costs. Exits with status 1 if a result is wrong.")
    parser.add_argument("--device", default="cuda", help="such as cuda:1 (default: cuda)")
    parser.add_argument("--millions", type=float, default=124,
                        help="the trainable parameters of your model, in millions (default: 124)")
    options = parser.parse_args(arguments)
    if not 1 <= options.millions <= 1e6:
        parser.error("--millions must be between 1 and 1000000, such as 7000 for a 7B model")
    try:
        torch.zeros(1, device=options.device).item()
    except Exception as error:  # its type depends on the device, and on how PyTorch was built
        parser.error(f"PyTorch cannot use the device '{options.device}': "
                     f"{str(error).splitlines()[0]} Check the driver and that PyTorch is built "
                     "for this device, or pass another --device.")
    return options


def main(arguments: Sequence[str]) -> int:
    options = _parse(arguments)
    devices = list(dict.fromkeys([options.device, "cpu"]))
    matrices, parameters = min(round(options.millions), _MOST_MATRICES), int(1e6 * options.millions)
    print(f"Two peers average {matrices * _SIDE**2 / 1e6:.1f}M parameters on "
          f"{' and on '.join(devices)}. Times are scaled to one average of {options.millions:g}M.",
          flush=True)
    found = _run_peers(devices, matrices)
    if isinstance(found, str):
        print(f"FAILED: {found}", file=sys.stderr)
        return 1
    print(f"{'device':<14}{'two models':<12}{'error':<8}{'in step()':<12}CPU time")
    passed = [_report(device, pair, parameters) for device, pair in zip(devices, zip(*found))]
    print(f"Memory beyond training alone: about {_HOST_BYTES * parameters / 1e9:.3g} GB of RAM, "
          f"and up to {_PEAK_HOST_BYTES * parameters / 1e9:.3g} GB while peers join or leave.")
    if options.device != "cpu":
        needed = DevicePacker(torch.device(options.device), parameters, float)._bytes_needed()
        print(found[0][0].why_on_cpu or found[1][0].why_on_cpu or
              f"The device packs the averages itself, if {needed / 1e9:.3g} GB of it are free.")
    print("OK" if all(passed) else
          f"FAILED: the two models must be identical, with an error below {_LARGEST_ERROR}.")
    return 0 if all(passed) else 1
