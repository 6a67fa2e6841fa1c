"""The logger "moshpit". It prints to stderr for as long as the script has not set up logging."""

import contextlib
import logging
import sys
import warnings
from types import FrameType
from typing import Optional

from moshpit import TrainingWarning

logger = logging.getLogger("moshpit")


class _Fallback(logging.Handler):
    def emit(self, record: logging.LogRecord) -> None:
        _clear_progress_bars()  # also for the script's handlers, which come after this one
        if not _is_configured() and not getattr(record, "is_python_warning", False):
            print(self.format(record), file=sys.stderr, flush=True)


_fallback = _Fallback()
_fallback.setFormatter(logging.Formatter("%(asctime)s moshpit: %(message)s", "%H:%M:%S"))
logger.addHandler(_fallback)


def show_progress() -> None:
    """Makes INFO the default level, unless the script has chosen one here or at the root."""
    if logger.level == logging.NOTSET and (logging.root.level == logging.WARNING
                                           or not _is_configured()):
        logger.setLevel(logging.INFO)


def warn(message: str) -> None:
    """Logs a problem, and issues it as a TrainingWarning at the line of the user's script."""
    logger.warning("%s", message, extra={"is_python_warning": True})
    frame: Optional[FrameType] = sys._getframe()
    level = 1
    while frame is not None and _package_of(frame) in ("moshpit", "torch"):
        frame, level = frame.f_back, level + 1
    warnings.warn(message, TrainingWarning, stacklevel=level)


def _clear_progress_bars() -> None:
    """They return at their next update. tqdm.write() would wait for a lock, which an interrupted
    thread may still hold."""
    with contextlib.suppress(Exception):  # no tqdm, or another thread is opening or closing a bar
        for bar in list(sys.modules["tqdm"].tqdm._instances):
            bar.clear(nolock=True)


def _package_of(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__")).partition(".")[0]


def _is_configured() -> bool:
    inherits = logger.propagate and logging.root.hasHandlers()
    return inherits or any(handler is not _fallback for handler in logger.handlers)
