"""Forked peers that step in lockstep, so that what they learn depends little on the load.

Time passes in ticks. A tick is one step of the fastest peer.
"""

import logging
import time
from typing import Callable, NamedTuple, Optional

import moshpit
import torch
from optimizer_runs import TIMEOUT, OptimizerRuns, forking

LONGEST_WAIT = 2  # seconds for another peer, which may be waiting for this one inside step()
NEVER = 2**31 - 1  # a tick


class Problem(NamedTuple):
    model: Callable
    optimizer: Callable  # takes the parameters
    loss: Callable  # takes the model and the peer's index, and draws from the global generator
    steps: int
    decays: bool = True  # whether the learning rate falls to zero

    def start(self):
        torch.manual_seed(0)
        model = self.model()
        optimizer = self.optimizer(model.parameters())
        return model, optimizer, torch.optim.lr_scheduler.LambdaLR(
            optimizer, lambda done: 1 - done / self.steps if self.decays else 1)

    def in_plain_pytorch(self, peers=1):
        """Returns the model after training on one batch of each peer in each step, as DDP does."""
        model, optimizer, scheduler = self.start()
        torch.manual_seed(1)
        for _ in range(self.steps):
            optimizer.zero_grad()
            for index in range(peers):
                (self.loss(model, index) / peers).backward()
            optimizer.step()
            scheduler.step()
        return model


class Machine(NamedTuple):
    ticks_per_step: int = 1
    joins_at: int = 0
    pauses_at: Optional[int] = None  # until the first peer has finished
    leaves_at: Optional[int] = None


class Lockstep:
    def __init__(self, machines, tick_seconds):
        self._ticks = forking.RawArray("i", [one.joins_at - 1 for one in machines])
        self._changed = forking.Condition()
        self._tick_seconds, self._earliest = tick_seconds, 0

    def begin(self, index, tick):
        time.sleep(max(0, self._earliest - time.monotonic()))  # auto mode averages by the clock
        self.announce(index, tick)
        with self._changed:
            self._changed.wait_for(lambda: min(self._ticks) >= tick, LONGEST_WAIT)
        self._earliest = time.monotonic() + self._tick_seconds

    def announce(self, index, tick):
        with self._changed:
            self._ticks[index] = max(self._ticks[index], tick)
            self._changed.notify_all()

    def wait_for_first(self, tick):
        with self._changed:
            assert self._changed.wait_for(lambda: self._ticks[0] >= tick, TIMEOUT)


class LockstepRuns(OptimizerRuns):
    @classmethod
    def setUpClass(cls):
        torch.optim.SGD([torch.zeros(1)], 0.1).step()  # imports once what each process would

    def train(self, problem, machines, measure, tick_seconds=0.01, **options):
        """Returns measure(model) of the first peer after each of its steps, by the steps done."""
        folder, lockstep = self.folder(), Lockstep(machines, tick_seconds)
        has_finished = forking.Event()
        options = {"min_peers": sum(one.joins_at == 0 for one in machines), **options}

        def peer(index, machine):
            logging.getLogger("moshpit").setLevel(logging.ERROR)
            model, inner, scheduler = problem.start()
            tick, measured = machine.joins_at, {}
            lockstep.wait_for_first(tick - 1)
            with moshpit.Optimizer(model, inner, steps=problem.steps, batch_size=1, run=folder,
                                   scheduler=scheduler, listen="127.0.0.1:0", **options) as run:
                torch.manual_seed(1 + index)
                while not run.finished and tick != machine.leaves_at:
                    # The last step waits for the final averages.
                    if tick == machine.pauses_at or run.steps_done >= problem.steps - 1:
                        lockstep.announce(index, NEVER)
                    if tick == machine.pauses_at:
                        assert has_finished.wait(TIMEOUT)
                    lockstep.begin(index, tick)
                    if (tick + index) % machine.ticks_per_step == 0:
                        run.zero_grad()
                        problem.loss(model, index).backward()
                        run.step()
                        if index == 0:
                            measured[run.steps_done] = measure(model)
                    tick += 1
                lockstep.announce(index, NEVER)
                if index == 0:
                    has_finished.set()
            return measured

        peers = [self.fork(peer, *one) for one in enumerate(machines)]
        return [one.result() for one in peers][0]
