"""Turns: which of a run's peers saves into the folder that they share."""

import contextlib
import threading

from moshpit._folder.checkpoints import Checkpoints
from moshpit._moshpit import Peer

_CHANCES = 5  # that each peer gets before the next one steps in


class Turns:
    def __init__(self, checkpoints: Checkpoints) -> None:
        self._checkpoints = checkpoints
        self._seen: dict[int, int] = {}  # checkpoints, and when each was written
        self._seen_again = 0  # so many times without a change
        self._looking = threading.Thread()

    def is_up(self, peer: Peer) -> bool:
        """Ask when a save is due. The first of the peers saves. Where it does not, the next one
        steps in, and so on. A bucket's listing counts the next time, so that no step waits."""
        if not self._checkpoints.is_in_bucket:
            self._look()
        elif not self._looking.is_alive():
            self._looking = threading.Thread(target=self._look, daemon=True)
            self._looking.start()
        return self._seen_again >= _CHANCES * sum(member.id < peer.id for member in peer.members())

    def _look(self) -> None:
        with contextlib.suppress(OSError):
            seen = self._checkpoints.listed()
            self._seen_again = self._seen_again + 1 if seen == self._seen else 0
            self._seen = seen
