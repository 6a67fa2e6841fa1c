"""Several peers in one process."""

import contextlib
import threading
import time

import moshpit
from averaging_test import together
from optimizer_runs import BATCH, TIMEOUT

PLANS = {"auto": {}, "moshpit-sgd": {"period": 4},
         "outer": {"mode": "outer", "period": 4, "fragments": 2, "codec": "fp32"},
         "collective": {"mode": "collective", "target_batch": BATCH}}


def join(model, inner, **options):
    return moshpit.Optimizer(model, inner, **{"steps": 1000, "batch_size": BATCH,
                                              "listen": "127.0.0.1:0", **options})


def train_together(pairs, iterate, until=None, **options):
    """Calls iterate(index, optimizer, calls so far) until the run ends, or `until` times in step.

    Returns each peer's metrics.
    """
    in_step, invites, has_started = threading.Barrier(len(pairs)), [], threading.Event()

    def meet():
        with contextlib.suppress(threading.BrokenBarrierError):
            in_step.wait(TIMEOUT)

    def peer(index):
        try:
            assert index == 0 or has_started.wait(TIMEOUT)
            with join(*pairs[index], run=invites[0] if invites else None, place=index,
                      grid=str(len(pairs)), **options) as optimizer:
                invites.append(optimizer.invite)
                has_started.set()
                done = 0
                while done != until and not optimizer.finished:
                    if until or done == 0:
                        meet()
                    iterate(index, optimizer, done)
                    done += 1
                    time.sleep(0 if until else 0.004)  # auto mode averages by the clock
                if until:
                    meet()
                return optimizer.metrics()
        finally:
            has_started.set()
            in_step.abort()

    return together(*(lambda index=index: peer(index) for index in range(len(pairs))))
