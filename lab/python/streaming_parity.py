#!/usr/bin/env python3
"""Compares streaming outer runs of four real processes with the blocking fp32 run.

A character GPT trains on the first megabyte of a book, in periods of 30 local steps. The runs are:

  blocking  the whole model in fp32, without overlap
  int4      6 fragments in int4, whose averages arrive 5 steps late and replace local values
  kill      the same; one peer gets SIGKILL at 40 % of the run, and a new one joins at 45 %
  add       as int4, but the local steps beside an average are added to it
  plain     6 blocking fp32 fragments, compared weight by weight with plain PyTorch (first seed)

The peers wait for each other before each optimizer step, so a busy machine does not make their step
counts differ. With overlap, relays hold all traffic back until the next average is due.
Exits with 1 if int4 or kill ends 1.5 % above blocking in a seed, or if plain differs
by more than rounding in its first period.
"""

import argparse
import contextlib
import math
import multiprocessing
import os
import pathlib
import signal
import statistics
import sys
import time
import zlib
from typing import Any, NamedTuple

import moshpit
import streaming_task as task
import torch
from char_gpt import Book
from gated_link import GatedLink

STRIDE = task.PERIOD // task.FRAGMENTS  # local steps from one average to the next
STREAMING = {"fragments": task.FRAGMENTS, "codec": "int4", "overlap": STRIDE, "merge": "replace"}
RUNS: dict[str, dict[str, Any]] = {
    "blocking": {"fragments": 1, "codec": "fp32", "overlap": 0},
    "int4": STREAMING,
    "kill": STREAMING,
    "add": {**STREAMING, "merge": "add"},
    "plain": {"fragments": task.FRAGMENTS, "codec": "fp32", "overlap": 0},
}
KILL_AT, REPLACE_AT = 0.4, 0.45
LOSS_TOLERANCE = 0.015
ROUNDING = 1e-4  # as a part of how far the weights have moved
forking = multiprocessing.get_context("fork")


class Outcome(NamedTuple):
    loss: float  # only the first peer computes it
    digest: int  # of the final weights
    local_steps: int
    lateness: list[int]  # of each average, in local steps
    group_sizes: list[int]
    weights: list[Any]  # of the first peer of a plain run, after each period


class Run:
    """What the processes of one run share. The last peer is the replacement."""

    def __init__(self, name: str, book: Book, seed: int, steps: int) -> None:
        self.name, self.book, self.seed, self.steps = name, book, seed, steps
        self._peers = task.PEERS + (name == "kill")
        is_late = RUNS[name]["overlap"] > 0
        self._gate = forking.Event()
        self._gate.set()
        self._links = [GatedLink(self._gate) for _ in range(self._peers) if is_late]
        # The local step that each peer is about to make; infinite if nobody has to wait for it.
        self._lock = forking.Lock()
        self._positions = forking.Array("d", [0] * task.PEERS + [math.inf], lock=False)
        self._moved = [forking.Semaphore(0) for _ in range(self._peers)]
        self._replacement_is_due = forking.Event()
        self._replacement_trains = forking.Event()
        self._invites: Any = forking.SimpleQueue()
        self._outcomes: Any = forking.Queue()

    def outcomes(self) -> list[Outcome]:
        """Trains, and returns the outcomes of the peers that were not killed."""
        relays = [forking.Process(target=link.serve) for link in self._links]
        peers = [forking.Process(target=self._peer, args=(i,)) for i in range(self._peers)]
        found: dict[int, Outcome] = {}
        with contextlib.ExitStack() as stack:
            for process in relays + peers:
                process.start()
                stack.callback(process.kill)
            survivors = peers[:1] + peers[2:] if self.name == "kill" else peers
            while len(found) < len(survivors):
                if any(process.exitcode for process in survivors):
                    sys.exit("A peer failed.")
                if self._outcomes.empty():
                    time.sleep(0.2)
                else:
                    found.update([self._outcomes.get()])
        return [found[index] for index in sorted(found)]

    def _enter(self, index: int, model: moshpit.TorchModel) -> moshpit.Peer:
        addresses: dict[str, Any] = {"listen": "127.0.0.1:0"}
        if self._links:
            link = self._links[index]
            addresses = {"listen": link.listen, "advertise": link.advertise}
        if index == task.PEERS:
            self._replacement_is_due.wait()
        if index > 0:
            return moshpit.Peer.join_run(self._invites.get(), **addresses)
        plan = moshpit.plan_for(model, "outer", period=task.PERIOD, outer_lr=task.OUTER_LR,
                                outer_momentum=task.OUTER_MOMENTUM, min_peers=task.PEERS,
                                **RUNS[self.name])
        plan.steps = moshpit.steps_for(plan, self.steps)
        peer = moshpit.Peer.start_run(plan, **addresses)
        for _ in range(self._peers - 1):
            self._invites.put(peer.invite())
        return peer

    def _move_to(self, index: int, position: float) -> None:
        with self._lock:
            self._positions[index] = position
            last = min(self._positions[:])
            # A handshake needs several round trips, and would time out behind the gate.
            is_joining = self._replacement_is_due.is_set() and not self._replacement_trains.is_set()
            if is_joining or math.isinf(last) or last % STRIDE == 0:
                self._gate.set()
            else:
                self._gate.clear()
        for moved in self._moved:
            moved.release()

    def _keep_pace(self, index: int, step: int) -> None:
        self._move_to(index, step)
        while min(self._positions[:]) < step:
            self._moved[index].acquire()

    def _strike(self, index: int, step: int) -> None:
        if index == 0 and step >= REPLACE_AT * self.steps:
            self._replacement_is_due.set()
        if index == 1 and step >= KILL_AT * self.steps + 2:  # while an average is under way
            self._move_to(index, math.inf)
            os.kill(os.getpid(), signal.SIGKILL)

    def _peer(self, index: int) -> None:
        replica = task.Replica(self.book, self.seed, index, self.steps)
        model = moshpit.TorchModel(replica.model, replica.optimizer)
        peer = self._enter(index, model)
        trainer = moshpit.Trainer(peer, model)
        if index == task.PEERS:
            self._replacement_trains.set()
        outcome = Outcome(math.nan, 0, 0, [], [], [])
        began = round(trainer.progress() * self.steps)  # the step of the latest average's start
        while (step := round(trainer.progress() * self.steps) + 1) <= self.steps:
            replica.prepare(step)
            if self.name == "kill":
                self._strike(index, step)
            self._keep_pace(index, step)
            for report in trainer.after_batch(task.BATCH):
                outcome.lateness.append(step - began if self._links else 0)
                outcome.group_sizes.extend(len(one.members) for one in report.rounds)
            self._move_to(index, step + 0.5)
            if step % STRIDE == 0:
                began = step
            if self.name == "plain" and index == 0 and step % task.PERIOD == 0:
                outcome.weights.append(replica.weights().numpy())
        self._move_to(index, math.inf)
        trainer.wait_for_step()
        trainer.finish()
        outcome = outcome._replace(digest=zlib.crc32(replica.weights().numpy().tobytes()),
                                   local_steps=trainer.local_steps())
        peer.leave()
        if index == 0 and self.name != "plain":
            outcome = outcome._replace(loss=self.book.validation_loss(replica.model))
        self._outcomes.put((index, outcome))


def describe(outcomes: list[Outcome]) -> str:
    lateness = [late for one in outcomes for late in one.lateness]
    sizes = [size for one in outcomes for size in one.group_sizes]
    return (f"local steps {[one.local_steps for one in outcomes]}, averages "
            f"{statistics.mean(lateness):.2f} steps late, groups of {statistics.mean(sizes):.2f}")


def follows_plain_pytorch(run: Run) -> bool:
    real = run.outcomes()[0].weights
    start = task.Replica(run.book, run.seed, 0, run.steps).weights()
    plain = task.plain_fragments(run.book, run.seed, run.steps)
    errors = [float((torch.from_numpy(one) - other).norm() / (other - start).norm())
              for one, other in zip(real, plain)]
    for period, error in enumerate(errors, 1):
        if period & (period - 1) == 0 or period == len(errors):
            print(f"seed {run.seed} plain: after {period * task.PERIOD} steps the weights differ "
                  f"by {error:.2g} of the distance that they have moved", flush=True)
    return errors[0] <= ROUNDING


def compare(book: Book, seed: int, options: argparse.Namespace) -> bool:
    losses: dict[str, float] = {}
    for name in RUNS:
        if name == "plain" or name not in options.runs:
            continue
        outcomes = Run(name, book, seed, options.steps).outcomes()
        if len({one.digest for one in outcomes}) > 1:
            sys.exit("The peers ended with different models.")
        loss = losses[name] = outcomes[0].loss
        change = f" ({loss / losses['blocking'] - 1:+.2%})" if "blocking" in losses else ""
        print(f"seed {seed} {name}: loss {loss:.4f}{change}, {describe(outcomes)}", flush=True)
    limit = losses.get("blocking", math.inf) * (1 + LOSS_TOLERANCE)
    return all(losses[name] <= limit for name in ("int4", "kill") if name in losses)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("book", type=pathlib.Path, help="a text file, plain or gzipped")
    parser.add_argument("--runs", nargs="+", choices=RUNS, default=list(RUNS))
    parser.add_argument("--seeds", nargs="+", type=int, default=[1, 2, 3])
    parser.add_argument("--steps", type=int, default=3000, help="local steps of each peer")
    options = parser.parse_args()
    if options.steps <= 0 or options.steps % task.PERIOD:
        parser.error(f"--steps must be a positive multiple of the period, {task.PERIOD}")
    torch.set_num_threads(1)
    book = Book(options.book, task.CONTEXT, 1_000_000)
    task.Replica(book, 0, 0, options.steps)  # an optimizer's slow imports, once for all processes
    passed = [compare(book, seed, options) for seed in options.seeds]
    if "plain" in options.runs:  # last, because a process that has run autograd must not fork
        run = Run("plain", book, options.seeds[0], options.steps)
        passed.append(follows_plain_pytorch(run))
    return int(not all(passed))


if __name__ == "__main__":
    sys.exit(main())
