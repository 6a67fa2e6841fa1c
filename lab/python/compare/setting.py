"""The conditions of the comparison, and how they scale to a smaller model."""

from typing import NamedTuple

SYSTEMS = ("moshpit", "hivemind", "torchft")
PEERS = 4
PERIOD = 30  # local steps between two averages of the same parameter
STEP_SECONDS = 0.2
PARAMETERS = 25_000_000
KILL_EVERY = 60.0  # seconds
FP32_BYTES = 4


class Failure(Exception):
    """A measurement could not be made, or its result was wrong."""


class Link(NamedTuple):
    """What connects each host to the others."""

    bytes_per_second: float = 12.5e6  # each way
    round_trip: float = 0.05
    loss: float = 0.0  # the fraction of packets between two hosts
    congestion_control: str = "cubic"  # the system's default
    is_locked: bool = False  # whether a program is refused another congestion control

    def all_reduce_seconds(self, size: int, peers: int = PEERS) -> float:
        """The lower bound for `size` bytes: the payload alone, without headers or latency."""
        return 2 * (peers - 1) / peers * size / self.bytes_per_second

    def scaled(self, parameters: int) -> "Link":
        """The link on which this model takes as long to send as the headline's does on this one."""
        return self._replace(bytes_per_second=self.bytes_per_second * parameters / PARAMETERS)
