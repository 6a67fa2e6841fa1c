"""Runs the commands of `moshpit launch`, and passes signals and the exit status through."""

import subprocess
import sys
import time
from pathlib import Path
from typing import NamedTuple

from moshpit._base import system
from moshpit._launch.output import LabelledOutput

_SILENCE = 120.0  # seconds; loading a model and its data often takes that long
_NOT_FOUND, _NOT_EXECUTABLE = 127, 126  # as in a shell

_HOOKS = ("It attaches to a Trainer of Transformers or Lightning, or to a loop over a DataLoader "
          "that steps a torch.optim.Optimizer, in a Python that reads PYTHONPATH (not with -I, -E "
          "or -S, or inside a container).")


class Job(NamedTuple):
    command: list[str]
    variables: dict[str, str]
    marker: Path  # exists once the command has joined a run


def supervise(jobs: list[Job]) -> int:
    """Returns the status of the first command that fails, which also stops the others."""
    children = system.Children()
    try:
        for job in jobs:
            children.start(job.command, job.variables, subprocess.PIPE if len(jobs) > 1 else None)
    except OSError as error:
        say(f"cannot start {jobs[0].command[0]}: {error.strerror}.")
        return _NOT_FOUND if isinstance(error, FileNotFoundError) else _NOT_EXECUTABLE
    output = LabelledOutput(children.running)
    statuses: list[int] = []
    remind_at = time.monotonic() + _SILENCE
    while children.running:
        for status in children.ended():
            statuses.append(status)
            if 0 < status < 128:  # a peer that is killed or preempted stops nobody
                for other in children.running:
                    other.terminate()
        if time.monotonic() > remind_at and not all(job.marker.exists() for job in jobs):
            remind_at = float("inf")
            say(f"the command has not joined a run yet. If it is training, it is alone. {_HOOKS}")
    output.finish()
    return _status_of(statuses, jobs)


def _status_of(statuses: list[int], jobs: list[Job]) -> int:
    if failed := next(filter(None, statuses), 0):
        return failed
    if not all(job.marker.exists() for job in jobs):
        say(f"the command has ended without joining a run. {_HOOKS} Any other script needs "
            "moshpit.Optimizer.")
        return 1
    return 0


def say(message: str) -> None:
    print(f"moshpit launch: {message}", file=sys.stderr, flush=True)
