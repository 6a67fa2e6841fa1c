"""Owner: makes a run's personal invites, and gives its orders."""

import datetime
import os
from collections.abc import Iterable
from typing import Callable, NamedTuple, Optional, Union

from moshpit import Error
from moshpit._base import log
from moshpit._base.arguments import whole_number
from moshpit._base.waiting import interruptibly
from moshpit._moshpit import _OrderReceipt, _Owner

_Path = Union[str, "os.PathLike[str]"]


class Member(NamedTuple):
    """One name that the owner has invited."""

    name: str
    helper: bool
    state: str  # "invited", "expired" or "removed"
    expires: Optional[datetime.datetime]
    machines: dict[str, str]  # the names of those that are online, by peer id


class Receipt(NamedTuple):
    """What has become of an order."""

    order: int  # its number
    machines: int  # that were reached
    delivered: bool  # False if no machine has it yet, or no trainer the checkpoint of a rollback
    message: str


class Owner:
    """Controls a run through its key file, like `moshpit members`, `remove`, `pause` and so on.

    owner = moshpit.Owner.create("owner.key", ["node1:4000"])
    invite = owner.invite("alice", expires=datetime.timedelta(days=30))
    ...
    moshpit.Owner("owner.key").remove("alice")

    The peers pass each order on and store it, so the owner need not stay online. An order that
    reaches no machine gives a warning, and members() delivers it later.
    """

    def __init__(self, key_file: _Path) -> None:
        self._owner = _Owner.open(key_file)

    @classmethod
    def create(cls, key_file: _Path, meeting_points: Union[str, Iterable[str]]) -> "Owner":
        """Writes the key of a new run. Meeting points are one to five times "HOST:PORT"."""
        points = meeting_points.split(",") if isinstance(meeting_points, str) else meeting_points
        _Owner.create(key_file, list(points))
        return cls(key_file)

    @property
    def own_invite(self) -> str:
        """For the owner's own machines. It cannot give orders."""
        return self._owner.own_invite()

    def invite(self, name: str, *, expires: Union[datetime.timedelta, float, None] = None,
               helper: bool = False) -> str:
        """Returns an invite for any number of one person's machines.

        `expires` is a timedelta or seconds from now. With `helper`, the invite can only relay.
        """
        seconds = expires.total_seconds() if isinstance(expires, datetime.timedelta) else expires
        if not (seconds is None or isinstance(seconds, (int, float))):
            raise Error("invalid_argument", "`expires` must be a timedelta or a number of seconds "
                                            f"from now, not {expires!r}.")
        return self._owner.invite(name, seconds, helper)

    def members(self) -> list[Member]:
        """Returns everybody who was invited, with their machines that are online."""
        members, is_reached = interruptibly(self._owner.members)
        if not is_reached:
            log.warn("No meeting point answers, so it is unknown who is online, and no order was "
                     "delivered.")
        return [Member(one.name, one.is_helper, one.state, _date_of(one.expires), one.machines)
                for one in members]

    def remove(self, name: str) -> Receipt:
        """Takes all machines of that name out of the run, and voids its invites so far."""
        return _give(lambda: self._owner.remove(name))

    def pause(self) -> Receipt:
        """Makes all machines wait in their next optimizer.step()."""
        return _give(self._owner.pause)

    def resume(self) -> Receipt:
        """Ends a pause, like `moshpit continue`. After stop(), it lets the run be extended."""
        return _give(self._owner.resume)

    def stop(self) -> Receipt:
        """Ends the run like Optimizer.end_run(), so all machines hold the same model."""
        return _give(self._owner.stop)

    def plan(self, checkpoint: _Path = "", *, steps: Optional[int] = None,
             samples: Optional[int] = None) -> Receipt:
        """Refuses guests whose model or options are not those of the checkpoint, or the live run.

        `steps` or `samples` replaces the length in all scripts, from their next start.
        """
        length = [0 if value is None else whole_number(name, value)
                  for name, value in (("steps", steps), ("samples", samples))]
        return _give(lambda: self._owner.sign_plan(length[0], length[1], checkpoint))

    def rollback(self, checkpoint: _Path) -> Receipt:
        """Makes all machines go on from a checkpoint file of this run, or the newest in a folder.

        Their own checkpoints move into a subfolder. A paused run stays paused.
        """
        return _give(lambda: self._owner.roll_back(checkpoint))


def _give(order: Callable[[], _OrderReceipt]) -> Receipt:
    receipt = interruptibly(order)
    if not receipt.is_delivered:
        log.warn(receipt.sentence)
    return Receipt(receipt.order, receipt.machines, receipt.is_delivered, receipt.sentence)


def _date_of(seconds: Optional[int]) -> Optional[datetime.datetime]:
    utc = datetime.timezone.utc
    return None if seconds is None else datetime.datetime.fromtimestamp(seconds, utc)
