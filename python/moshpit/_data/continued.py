"""Continued: a loader whose epochs the fleet ends, in the middle of this machine's pass."""

from collections.abc import Iterator
from typing import Any, Callable

from moshpit._data.board import Board


class Continued:
    """In company, an iteration goes on where the previous one was left, so no batch is lost."""

    def __init__(self, iterate: Callable[[], Iterator[Any]], board: Board) -> None:
        self._iterate, self._board = iterate, board
        self._open: Iterator[Any] = iter(())

    def batches(self, is_endless: bool, ends_alone: bool = False) -> Iterator[Any]:
        """Yields at least one batch, unless the loader is empty.

        `is_endless`: one pass follows the other. With `ends_alone` that holds only in company.
        """
        if not self._board.has_had_company:
            self.close()
        is_fresh = False
        while True:
            has_yielded = False
            for batch in self._open:  # `yield from` would close it with this generator
                has_yielded = True
                yield batch
            goes_on = is_endless and (self._board.has_had_company or not ends_alone)
            if not goes_on if has_yielded else is_fresh:
                return
            self._open, is_fresh = self._iterate(), True

    def close(self) -> None:
        self._open = iter(())
