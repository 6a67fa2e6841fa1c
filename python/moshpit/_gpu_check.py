"""`moshpit check-gpu`: starts two local peers for each way of using a device, and compares them.

Under torchrun, the ranks are one of the two, and rank 0 also starts the other.
"""

import argparse
import contextlib
import math
import multiprocessing
import os
import sys
import tempfile
from collections.abc import Sequence
from multiprocessing.connection import wait
from typing import Union

import torch

from moshpit._gpu_trial import SIDE, Setup, Trial, run_peer
from moshpit._state.device_packer import working_bytes, workspace_bytes

_MOST_MATRICES = 12  # the cost of a larger model is scaled from these
_LARGEST_ERROR = 0.5  # it is 1 at the start, and rounding to one bit leaves about 0.2
_HOST_BYTES, _PEAK_HOST_BYTES = 10, 22  # for a parameter, as in docs/limits.md
_TIMEOUT = 600  # seconds; it only ends a check that hangs


def _setups(device: str, ranks: int) -> list[Setup]:
    if ranks > 1:
        return [Setup(f"{kind}, cache {cache}", device, cache, kind == "FSDP2")
                for kind in ("replicas", "FSDP2") for cache in ("on", "off")]
    on_device = [Setup(f"{device}, cache {cache}", device, cache) for cache in ("on", "off")]
    return [*on_device * (device != "cpu"), Setup("cpu", "cpu", "off")]


def _run_peers(setups: list[Setup], matrices: int, rank: int) -> Union[list[list[Trial]], str]:
    """Returns each peer's trials, or why there are none."""
    spawn = multiprocessing.get_context("spawn")  # CUDA does not survive a fork
    with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as running:
        pipes = []
        for index in range(1 if rank else 2):
            ours, theirs = spawn.Pipe(duplex=False)
            peer = spawn.Process(target=run_peer, args=(index, setups, matrices, folder, theirs))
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


def kept_for(parameters: int, measured: float, tried: int, ranks: int) -> float:
    """Scales the bytes that were kept for `tried` parameters. A cache's workspace has a limit."""
    copies = measured - workspace_bytes(tried, ranks)
    if copies <= 0:  # there was no cache
        return measured * parameters / tried
    return copies * parameters / tried + workspace_bytes(parameters, ranks)


def _report(name: str, pair: Sequence[Trial], parameters: int, tried: int, ranks: int) -> bool:
    is_identical = len({digest for trial in pair for digest in trial.digests}) == 1
    error = pair[0].error
    stepping = max(trial.stepping_seconds for trial in pair) * parameters
    cpu = max(trial.cpu_seconds for trial in pair) * parameters
    least = min(trial.kept_bytes for trial in pair)  # the ranks keep less than one peer
    kept = kept_for(parameters, least * tried, tried, ranks)
    print(f"{name:<20}{'identical' if is_identical else 'DIFFERENT':<12}{error:<8.3f}"
          f"{f'{stepping:.3g} s':<12}{f'{cpu:.3g} s':<12}"
          f"{'-' if math.isnan(kept) else f'{kept / 1e9:.2f} GB'}")
    return is_identical and error < _LARGEST_ERROR


def _parse(arguments: Sequence[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        "moshpit check-gpu", description="Runs two local peers on a device and on the CPU, and "
        "prints what averaging costs. Exits with status 1 if a result is wrong. Under torchrun, it "
        "tries replicas and FSDP2 on all ranks.")
    parser.add_argument("--device", default="cuda", help="such as cuda:1 (default: cuda)")
    parser.add_argument("--millions", type=float, default=124,
                        help="the trainable parameters of your model, in millions (default: 124)")
    options = parser.parse_args(arguments)
    if not 1 <= options.millions <= 1e6:
        parser.error("--millions must be between 1 and 1000000, such as 7000 for a 7B model")
    if options.device == "cuda" and "LOCAL_RANK" in os.environ:
        options.device += ":" + os.environ["LOCAL_RANK"]
    try:
        torch.zeros(1, device=options.device).item()
    except Exception as error:  # its type depends on the device, and on how PyTorch was built
        parser.error(f"PyTorch cannot use the device '{options.device}': "
                     f"{str(error).splitlines()[0]} Check the driver and that PyTorch is built "
                     "for this device, or pass another --device.")
    return options


def main(arguments: Sequence[str]) -> int:
    options = _parse(arguments)
    rank, ranks = int(os.environ.get("RANK", 0)), int(os.environ.get("WORLD_SIZE", 1))
    setups = _setups(options.device, ranks)
    matrices, parameters = min(round(options.millions), _MOST_MATRICES), int(1e6 * options.millions)
    if rank == 0:
        print(f"Two peers average {matrices * SIDE**2 / 1e6:.1f}M parameters in {len(setups)} "
              f"way(s). Figures are scaled to one average of {options.millions:g}M.", flush=True)
    found = _run_peers(setups, matrices, rank)
    if isinstance(found, str):
        print(f"FAILED: {found}", file=sys.stderr)
        return 1
    if rank > 0:
        return 0
    print(f"{'setup':<20}{'models':<12}{'error':<8}{'in step()':<12}{'CPU time':<12}kept on a GPU")
    passed = [_report(one.name, pair, parameters, matrices * SIDE**2, ranks)
              for one, pair in zip(setups, zip(*found))]
    print(f"Memory beyond training alone: about {_HOST_BYTES * parameters / 1e9:.3g} GB of RAM, "
          f"and up to {_PEAK_HOST_BYTES * parameters / 1e9:.3g} GB while peers join or leave.")
    if options.device != "cpu":
        reasons = {trial.why_on_cpu for trials in found for trial in trials} - {""}
        print("\n".join(sorted(reasons)) or "The device packs the averages itself, if "
              f"{working_bytes(parameters, ranks) / 1e9:.2g} GB of it are free during step().")
    print("OK" if all(passed) else
          f"FAILED: all models must be identical, with an error below {_LARGEST_ERROR}.")
    return 0 if all(passed) else 1
