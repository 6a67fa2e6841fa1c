"""Runs the commands of `moshpit launch`, and passes signals and the exit status through."""

import ctypes
import signal
import subprocess
import sys
import time
from pathlib import Path
from typing import NamedTuple

_PASSED_ON = {signal.SIGTERM, signal.SIGINT, signal.SIGHUP, signal.SIGQUIT, signal.SIGUSR1,
              signal.SIGUSR2}
_AWAITED = {*_PASSED_ON, signal.SIGCHLD}
_PR_SET_PDEATHSIG = 1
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
    signal.pthread_sigmask(signal.SIG_BLOCK, _AWAITED)
    try:
        running = [subprocess.Popen(job.command, env=job.variables, preexec_fn=_prepare_child)
                   for job in jobs]
    except OSError as error:
        _say(f"cannot start {jobs[0].command[0]}: {error.strerror}.")
        return _NOT_FOUND if isinstance(error, FileNotFoundError) else _NOT_EXECUTABLE
    statuses: list[int] = []
    remind_at = time.monotonic() + _SILENCE
    while running:
        heard = signal.sigtimedwait(_AWAITED, 1.0)
        # The terminal sends its signals, which have no sender, to the commands too.
        if heard and heard.si_signo in _PASSED_ON and heard.si_pid:
            _send(heard.si_signo, running)
        for ended in [one for one in running if one.poll() is not None]:
            running.remove(ended)
            statuses.append(ended.returncode)
            if 0 < ended.returncode < 128:  # a peer that is killed or preempted stops nobody
                _send(signal.SIGTERM, running)
        if time.monotonic() > remind_at and not all(job.marker.exists() for job in jobs):
            remind_at = float("inf")
            _say(f"the command has not joined a run yet. If it is training, it is alone. {_HOOKS}")
    return _status_of(statuses, jobs)


def _status_of(statuses: list[int], jobs: list[Job]) -> int:
    if failed := next(filter(None, statuses), 0):
        return failed if failed > 0 else 128 - failed
    if not all(job.marker.exists() for job in jobs):
        _say(f"the command has ended without joining a run. {_HOOKS} Any other script needs "
             "moshpit.Optimizer.")
        return 1
    return 0


def _prepare_child() -> None:
    """The command must not outlive a launcher that is killed."""
    ctypes.CDLL(None).prctl(_PR_SET_PDEATHSIG, int(signal.SIGKILL))
    signal.pthread_sigmask(signal.SIG_UNBLOCK, _AWAITED)


def _send(number: int, processes: "list[subprocess.Popen[bytes]]") -> None:
    for process in processes:
        process.send_signal(number)


def _say(message: str) -> None:
    print(f"moshpit launch: {message}", file=sys.stderr, flush=True)
