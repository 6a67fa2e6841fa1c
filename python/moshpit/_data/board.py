"""Board: what each peer has taken of each data set or stream, as their bulletins tell."""

import os
import time
import weakref
from typing import Callable, NamedTuple, Optional

from moshpit._data.identity import KEY_SIZE
from moshpit._moshpit import Peer, _bulletins, _post_bulletin

ENTRY_SIZE = 520  # bytes behind a key
_MOST_ENTRIES = 7  # in a bulletin
_FRESH_FOR = 0.002  # seconds
_GREETING = 1.0  # seconds to wait for the first bulletins of peers that start at the same time


class Company(NamedTuple):
    """The run's machines, as rank 0 saw them after the latest step."""

    peers: int = 1
    throughput: float = 1.0
    is_writer: bool = True
    time: float = 0.0
    own_id: str = ""


class Board:
    """Ranks must all make the same choices, so they hear the news together, after each step."""

    def __init__(self, has_ranks: bool) -> None:
        self.bulletins: dict[str, bytes] = {}
        self.company = Company()
        self.has_had_company = False  # until then, a loader behaves as in plain PyTorch
        self._has_ranks = has_ranks
        self._own: dict[bytes, bytes] = {}
        self._known: Callable[[], Optional[Peer]] = lambda: None
        self._process = os.getpid()
        self._fetched_at = 0.0

    @property
    def own_id(self) -> str:
        return self.company.own_id

    def connect(self, peer: Peer) -> None:
        self._known = weakref.ref(peer)

    def hear(self, company: Company, bulletins: Optional[dict[str, bytes]]) -> None:
        self.company = company
        self.has_had_company |= company.peers > 1
        if bulletins is not None:
            self.bulletins = bulletins

    def wait_for_others(self) -> dict[str, bytes]:
        deadline = time.monotonic() + _GREETING
        while self._peer() and len(self.fetch()) < self.company.peers - 1:
            if time.monotonic() > deadline:
                break
            time.sleep(_FRESH_FOR)
        return self.bulletins

    def post(self, key: bytes, entry: bytes) -> None:
        self._own.pop(key, None)
        self._own[key] = key + entry
        if peer := self._peer():
            _post_bulletin(peer, b"".join(list(self._own.values())[-_MOST_ENTRIES:]))

    def fetch(self) -> dict[str, bytes]:
        if time.monotonic() - self._fetched_at > _FRESH_FOR and (peer := self._peer()):
            self.bulletins, self._fetched_at = _bulletins(peer), time.monotonic()
        return self.bulletins

    def entries(self, key: bytes) -> dict[str, bytes]:
        """Returns that of each other peer which has these data."""
        size = KEY_SIZE + ENTRY_SIZE
        return {peer: text[at + KEY_SIZE:at + size]
                for peer, text in (self.bulletins if self._has_ranks else self.fetch()).items()
                for at in range(0, len(text) - size + 1, size) if text.startswith(key, at)}

    def _peer(self) -> Optional[Peer]:
        return self._known() if os.getpid() == self._process else None
