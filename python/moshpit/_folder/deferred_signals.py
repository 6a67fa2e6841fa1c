"""Delays Python's signal handlers, which would otherwise run inside the callbacks of a save."""

import contextlib
import signal
import threading
from collections.abc import Iterator


@contextlib.contextmanager
def deferred_signals() -> Iterator[None]:
    """Handlers run when the block has ended. Only the main thread runs any."""
    is_main = threading.current_thread() is threading.main_thread()
    handled = [one for one in signal.valid_signals() if is_main and callable(signal.getsignal(one))]
    arrived: set[int] = set()

    def deliver() -> None:
        for number in sorted(arrived):
            signal.raise_signal(number)

    with contextlib.ExitStack() as undo:
        undo.callback(deliver)
        for one in handled:
            before = signal.signal(one, lambda number, _: arrived.add(number))
            undo.callback(signal.signal, one, before)
        yield
