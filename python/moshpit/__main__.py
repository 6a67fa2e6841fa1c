"""The command `moshpit`, also `python -m moshpit`: starts the program inside this package."""

import os
import signal
import sys
from pathlib import Path
from typing import NoReturn


def _check_gpu() -> int:
    try:
        from moshpit import _gpu_check
    except ModuleNotFoundError as error:
        sys.exit(f"moshpit: check-gpu needs PyTorch ({error}). Run: pip install torch")
    return _gpu_check.main(sys.argv[2:])


def main() -> NoReturn:
    """Replaces this process with the program, which thus gets its signals and sets its status."""
    if sys.argv[1:2] == ["check-gpu"]:
        sys.exit(_check_gpu())
    if sys.argv[1:2] == ["launch"]:
        from moshpit._launch import command
        sys.exit(command.main(sys.argv[2:]))
    program = Path(__file__).parent / "bin" / "moshpit"
    # Python ignores these signals, and the program would inherit that.
    for number in (signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(number, signal.SIG_DFL)
    try:
        os.execv(program, ["moshpit", *sys.argv[1:]])
    except OSError as error:
        sys.exit(f"moshpit: cannot start {program}: {error.strerror}. "
                 "Install the package again, or run script/setup in a clone of moshpit.")


if __name__ == "__main__":
    main()
