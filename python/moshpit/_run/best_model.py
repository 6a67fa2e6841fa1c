"""After a run, gives all machines the best of the models that each has kept.

Each machine posts the score of the model that it holds, and downloads a better one from a
neighbour. It is settled when no neighbour has a better one, and leaves when all neighbours are
settled on its own. Owners have links to all machines, so that is the best of all.
"""

import math
import struct
import time
from typing import Any, NamedTuple, Optional

import numpy as np

from moshpit._base import log
from moshpit._base.waiting import interruptibly
from moshpit._data.board import ENTRY_SIZE, Board
from moshpit._moshpit import Peer, _download_extras, _extras_are_wanted, _offer_extras

_KEY = b"the best"
_FORMAT = struct.Struct("<d8sB")
_PARTS = ("parameters", "attachments", "statistics")
_TIMEOUT = 600.0  # seconds for another machine's last validation, or for a piece of a download
_BETWEEN_LOOKS = 0.02  # seconds

TRAINING, READY, SETTLED = range(3)


class Claim(NamedTuple):
    score: float = math.inf  # lower is better
    origin: bytes = b""  # the peer that has kept the model; empty for the run's final model
    stage: int = TRAINING

    @property
    def model(self) -> tuple[float, bytes]:
        return self.score, self.origin.rstrip(b"\0")


class Decision(NamedTuple):
    stage: int
    donor: Optional[str] = None
    is_done: bool = False


def decide(own: Claim, others: dict[str, Claim]) -> Decision:
    if any(one.stage == TRAINING for one in others.values()):
        return Decision(READY)
    best = min(one.model for one in [own, *others.values()])
    holders = [peer for peer, one in others.items() if one.model == best and one.stage == SETTLED]
    if own.model == best:
        return Decision(SETTLED, is_done=len(holders) == len(others))
    return Decision(READY, donor=min(holders, default=None))


class BestModel:
    """Only rank 0 has one. From its creation on, other machines wait for this one's score."""

    def __init__(self, board: Board, relay: Any) -> None:
        self._board, self._relay, self._own = board, relay, Claim()
        self._post(TRAINING)

    def agree(self, peer: Peer, score: Optional[float]) -> float:
        """Returns the best score. Without a score, the model must be the run's final one."""
        if score is not None and math.isfinite(score):
            self._own = Claim(score, peer.id[:8].encode())
        deadline = time.monotonic() + _TIMEOUT
        while not peer.has_left():
            others = self._others()
            awaited = {name: one for name, one in others.items()
                       if one.stage != TRAINING or time.monotonic() < deadline}
            decision = decide(self._own, awaited)
            self._post(decision.stage)
            if decision.is_done:
                for name in others.keys() - awaited.keys():
                    _warn(f"Peer {name[:8]} has not ended its last validation in {_TIMEOUT:.0f} s")
                break
            donor = decision.donor
            if donor and not self._download(peer, donor) and donor in self._others():
                _warn(f"Peer {donor[:8]} has a better model, but has not sent it")
                break
            if decision.stage == SETTLED and _extras_are_wanted(peer):
                _offer_extras(peer, self._encode())
            time.sleep(_BETWEEN_LOOKS)
        return self._own.score

    def _post(self, stage: int) -> None:
        self._board.post(_KEY, _FORMAT.pack(*self._own.model, stage).ljust(ENTRY_SIZE))

    def _others(self) -> dict[str, Claim]:
        self._board.fetch()
        return {peer: Claim(*_FORMAT.unpack_from(entry))
                for peer, entry in self._board.entries(_KEY).items()}

    def _arrays(self) -> dict[str, Any]:
        return {part: array for part in _PARTS if (array := getattr(self._relay, part)).size}

    def _encode(self) -> bytes:
        for part in self._arrays():
            self._relay.fetch(part)
        return b"".join([_FORMAT.pack(*self._own), *self._arrays().values()])

    def _download(self, peer: Peer, donor: str) -> bool:
        log.logger.info("Downloading the best model from peer %s.", donor[:8])
        data = interruptibly(lambda: _download_extras(peer, [donor], _TIMEOUT))
        arrays, offset = self._arrays(), _FORMAT.size
        if not data or len(data) != offset + sum(one.nbytes for one in arrays.values()):
            return False
        for part, array in arrays.items():
            self._relay.fetch(part)  # a store may write only what differs
            array[:] = np.frombuffer(data, array.dtype, array.size, offset)
            self._relay.store(part)
            offset += array.nbytes
        self._own = Claim(*_FORMAT.unpack_from(data))
        return True


def _warn(cause: str) -> None:
    log.warn(f"{cause}, so the machines may end with different models. Take that of the machine "
             "with the best metric.")
