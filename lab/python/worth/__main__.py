"""Measures how many machines a simulated fleet is worth, steady and with churn, beside DDP.

The worth is the time that one machine needs for the fleet's loss, over the fleet's time. It is the
median of the seeds. A run of 64 peers takes a core about 12 minutes, so finished runs are kept in
the output folder. Use a new folder after a change of the code.
"""

import argparse
import hashlib
import os
import re
import statistics
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from worth.figures import Worths, plot, table, worth_of

_STEPS, _BATCH, _STEP_SECONDS = 2000, 16, 0.2
_RATES = (2e-3, 4e-3, 8e-3, 1.6e-2)
_DDP = "DDP on a free network"
_LIVES = {"moshpit": 0, "moshpit with churn": 700}  # seconds; 0: nobody dies


class _Runs:
    def __init__(self, program: Path, text: bytes, folder: Path) -> None:
        self._program, self._text = program, text
        self._folder = folder / hashlib.sha256(text).hexdigest()[:12]
        self._folder.mkdir(parents=True, exist_ok=True)

    def worth(self, curve: str, peers: int, seed: int) -> float:
        alone = partial(self._alone, seed)
        if peers == 1:
            return 1.0
        if curve == _DDP:
            return worth_of(self._one_process(seed, peers, 1), alone)
        loss, seconds = self._numbers(seed=seed, peers=peers, life=_LIVES[curve])
        return worth_of(loss, alone) * _STEPS * _STEP_SECONDS / seconds

    def _alone(self, seed: int, times: int) -> float:
        """It may spend its batches on larger steps, or on more of them."""
        return min(self._one_process(seed, times // longer, longer)
                   for longer in {1, min(times, 4)})

    def _one_process(self, seed: int, larger: int, longer: int) -> float:
        return min(self._numbers(seed=seed, batch=larger * _BATCH, steps=longer * _STEPS, lr=lr)[0]
                   for lr in _RATES)

    def _numbers(self, **options: float) -> list[float]:
        words = [f"{name}={value}" for name, value in options.items()]
        kept = self._folder / ",".join(words)
        said = kept.read_text() if kept.exists() else ""
        if not said:
            said = subprocess.check_output([self._program, *(f"--{one}" for one in words)],
                                           input=self._text).decode()
            kept.write_text(said)
            print(f"{kept.name}: {said}", end="", file=sys.stderr)
        return [float(one) for one in re.findall(r"(?:loss|after) (\S+)", said)]


def _parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="script/worth", description=__doc__)
    add = parser.add_argument
    add("text", type=Path, help="a plain text of a few MB")
    add("--program", type=Path, required=True, help=argparse.SUPPRESS)
    add("--peers", nargs="+", type=int, default=[1, 4, 16, 64, 256], help="default: %(default)s")
    add("--seeds", nargs="+", type=int, default=[1, 2, 3], help="default: %(default)s")
    add("--output", type=Path, default=Path("build/worth"),
        help="for the runs and worth.svg; default: %(default)s")
    return parser.parse_args()


def _measure(options: argparse.Namespace) -> None:
    runs = _Runs(options.program, options.text.read_bytes(), options.output)
    worths: Worths = {curve: {} for curve in (_DDP, *_LIVES)}
    pool = ThreadPoolExecutor(len(os.sched_getaffinity(0)))
    try:
        cells = {(curve, peers): pool.map(partial(runs.worth, curve, peers), options.seeds)
                 for peers in options.peers for curve in worths}
        for (curve, peers), of_seeds in cells.items():
            worths[curve][peers] = statistics.median(of_seeds)
    finally:
        pool.shutdown(cancel_futures=True)
    print(table(worths))
    (options.output / "worth.svg").write_text(plot(worths))


if __name__ == "__main__":
    try:
        _measure(_parse())
    except (OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"script/worth: {error}")
    except KeyboardInterrupt:
        sys.exit(130)
