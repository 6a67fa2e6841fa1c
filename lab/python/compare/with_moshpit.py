"""moshpit, with the arguments that a user has to give. It is told nothing about the links."""

import contextlib
import io
import os
import re
import time
from typing import Callable

import moshpit
import torch
from torch import Tensor

from compare.setting import PEERS
from compare.system import Seat, Stepper, Training

_ENDLESS = 10**6  # steps; the benchmark stops the peers


class InviteReader(io.StringIO):
    """Reads the invite that Optimizer() prints before it waits for the other peers."""

    def __init__(self, announce: Callable[[str], None]) -> None:
        super().__init__()
        self._announce = announce

    def write(self, text: str) -> int:
        if found := re.search(r"MOSHPIT_INVITE=(moshpit\d+:\S+)", text):
            self._announce(found[1])
        return os.write(2, text.encode())


def averager(seat: Seat, elements: int) -> Callable[[Tensor], Tensor]:
    listen = f"{seat.address}:0"
    if seat.contact:
        peer = moshpit.Peer.join_run(seat.contact, listen=listen)
    else:
        plan = moshpit.RunPlan(elements=elements, grid=str(PEERS))
        peer = moshpit.Peer.start_run(plan, listen=listen)
        seat.announce(peer.invite())
    peer.publish_progress(0, 0.0)
    while len(peer.members()) < PEERS:
        time.sleep(0.1)
    return lambda vector: torch.from_numpy(peer.average(vector.numpy()).wait().values)


def stepper(seat: Seat, training: Training) -> Stepper:
    inner = training.optimizer_for(training.model.parameters())
    keywords = {"steps": _ENDLESS, "batch_size": training.batch_size,
                "min_peers": len(seat.fleet.links), **seat.keywords}
    with contextlib.redirect_stderr(InviteReader(seat.announce)):
        optimizer = moshpit.Optimizer(training.model, inner, run=seat.contact,
                                      listen=f"{seat.address}:0", **keywords)

    def step() -> None:
        if keywords.get("mode") == "collective":
            training.agree_on_lr(optimizer.steps_done)
        optimizer.step()

    return Stepper(step)
