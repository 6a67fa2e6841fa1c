"""Status: how the run stands after a call of an Optimizer, as rank 0 tells all ranks."""

from typing import Callable, NamedTuple, Optional

from moshpit import Error
from moshpit._data.board import Company
from moshpit._run.membership import Membership
from moshpit._run.termination import Termination


class Status(NamedTuple):
    steps_done: int = 0
    is_complete: bool = False
    signal: int = 0  # that stops this machine
    metrics: Optional[dict[str, float]] = None
    bulletins: Optional[dict[str, bytes]] = None
    company: Company = Company()


def status_after(work: Callable[[], None], membership: Membership, termination: Termination,
                 signal: int, steps: int) -> Status:
    """Does the work, and finishes the run if that is due. `signal` is that of any rank."""
    try:
        work()
        if not (signal or termination.is_requested):
            membership.finish_or_follow_owner()
    except Error:
        is_cut_short = termination.is_requested and not membership.is_complete
        if not is_cut_short:
            raise
    signal = signal or termination.number
    if not hasattr(membership, "trainer"):
        return Status(signal=signal)
    # In auto mode the run can end in the background. One more step() makes the final averages.
    most = steps if membership.is_complete or signal else steps - 1
    return Status(min(membership.steps_done(), most), membership.is_complete, signal,
                  company=membership.company())
