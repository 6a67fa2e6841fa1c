"""Membership: the Peer, the Trainer and the folder of an Optimizer. Only rank 0 has one."""

import contextlib
import math
import secrets
import sys
import time
import weakref
from collections.abc import Iterator
from typing import Any, Callable, Optional

import torch

from moshpit import Error
from moshpit._base import log
from moshpit._base.log import logger
from moshpit._base.waiting import interruptibly
from moshpit._data.batches import BatchWatch
from moshpit._data.board import Company
from moshpit._data.feed import FeedTerms
from moshpit._moshpit import (
    Checkpoint,
    Peer,
    StepReport,
    Trainer,
    _describe_final_model,
    _download_extras,
    _is_stopped,
    _offer_extras,
    _raise_dismissal,
)
from moshpit._run.arrival import Storage, arrive, course_from, storage_at
from moshpit._run.length import steps_per_period
from moshpit._run.monitor import Monitor
from moshpit._run.saver import Saver, restore
from moshpit._run.settings import RunSettings
from moshpit._step.ranks import Ranks
from moshpit._step.relay import Relay
from moshpit._step.stepped_model import SteppedModel
from moshpit.shared_folder import SharedFolder

_RECORD_DELAY = 3.0  # seconds until the DHT shows that a peer has joined, or has begun to train
_NEARLY = 0.9  # of the run; a script that has skipped steps, as for a GradScaler, gets further
_SEEDS = 2**30  # with the rank added, still a seed that NumPy takes


def _shares_of(uses: list[dict[str, float]], prefix: str) -> dict[str, float]:
    total = sum(sum(use.values()) for use in uses)
    names = {kind: "goodput" if kind == "training" else f"lost_{kind}" for kind in uses[0]}
    return {prefix + name: sum(use[kind] for use in uses) / total for kind, name in names.items()}


@contextlib.contextmanager
def _until_reentry() -> Iterator[None]:
    try:
        yield
    except Error as error:
        if error.cause == "rolled_back":
            logger.warning("The owner has rolled the run back. Entering it again.")
        elif error.cause == "checkpoint_fetched":
            logger.info("%s", error)
        else:
            raise


class Membership:
    peer: Peer
    trainer: Trainer

    def __init__(self, settings: RunSettings, model: SteppedModel, ranks: Ranks,
                 checkpoint_every: Optional[float]) -> None:
        self.is_starting = False  # and has nothing to save yet
        self.is_complete = False  # this peer has the model that the run ended with
        self.saved_loop = b""
        self._settings, self._length = settings, settings.length
        self._last_step = self._length.steps  # unless the run is ended early
        self._bus = model._bus
        self._saver: Optional[Saver] = None
        self._checkpoint_every = checkpoint_every
        me = weakref.proxy(self)  # the garbage collector cannot see through a Trainer
        self._relay: Any = Relay(model, ranks, lambda: me.steps_done(), lambda: me.interrupt())
        model.edits.on_edit = lambda: me.trainer.weights_edited()
        self._folder: Optional[SharedFolder] = None
        self._own: Optional[Storage] = None
        self._monitor: Optional[Monitor] = None
        self._steps_of_whole_periods = self._length.steps
        self._loss: Optional[float] = None
        self._is_writer = True
        self._digest = 0  # until another peer turns out to have it too
        self._began = time.monotonic()
        self._waited = 0.0
        self._timeout = 0.0
        self._first_settings = model.first_settings()
        self.on_new_peer: Callable[[Peer], None] = lambda _: None  # after a rollback

    def start(self, timeout: float) -> None:
        """Starts, joins or resumes the run, whichever is due."""
        self.is_starting, self._timeout = True, timeout
        try:
            while not self._try_to_start():
                self._drop_run()
        finally:
            self.is_starting = False

    def _try_to_start(self) -> bool:
        with _until_reentry():
            self._start(self._timeout)
            return True
        return False

    def _drop_run(self) -> None:
        """A checkpoint that is being written must be there before the old ones are moved away."""
        if self._saver:
            self._saver.wait()
        if self._monitor:
            self._monitor.stop()
        if self._own:
            self._own.close()
        self.interrupt()
        if hasattr(self, "trainer"):
            del self.trainer
            self._relay.rewind()
        self._saver, self._loss, self._last_step = None, None, self._length.steps

    def finish_or_follow_owner(self) -> None:
        """Raises Error if the owner has removed this member. After a rollback it enters again."""
        while True:
            with _until_reentry():
                _raise_dismissal(self.peer)
                return self._finish_if_due()
            self._drop_run()
            self.start(self._timeout)
            self.on_new_peer(self.peer)
            needs_loop = self._relay.remembers() and not self.peer.started_the_run
            self._relay.after_rollback(
                self.saved_loop or (self.download_loop(self._timeout) if needs_loop else None))

    def owns_checkpoint(self) -> bool:
        """In a shared folder, only one machine may go on with the data of the one that saved."""
        is_shared = self._folder or (self._own and self._own.is_shared)
        return not is_shared or self.peer.started_the_run

    def feed_terms(self, batch_size: float) -> FeedTerms:
        assert self._monitor is not None
        plan, peers = self.peer.plan, self._monitor.peers()
        per_step, fleet = batch_size * peers, f", if {peers} such machine(s) train throughout"
        if plan.mode == "collective":
            per_step, fleet = max(plan.target_batch, batch_size), ""
        samples = 0 if plan.period_time else per_step * self._length.steps
        if plan.samples:
            samples, fleet = plan.samples, ""
        seed, is_first = secrets.randbelow(_SEEDS), self.peer.started_the_run
        return FeedTerms(seed, torch.initial_seed() if is_first else seed, plan.seed, is_first,
                         samples, fleet)

    def company(self) -> Company:
        """Before the first step, the DHT may not show all peers yet."""
        assert self._monitor is not None
        peers = self._monitor.peers()
        if not self.trainer.local_steps():
            has_begun = self.trainer.progress() > 0
            peers = max(peers, 1 if self.peer.started_the_run else 2,
                        0 if has_begun else self.peer.plan.min_peers)
        if not self.is_complete:
            self._is_writer = self._monitor.has_lowest_id()
        return Company(peers, self.trainer._throughput()[0], self._is_writer, time.monotonic(),
                       self.peer.id)

    def steps_done(self) -> int:
        """Returns the run's position in optimizer steps. The last period may be a short one."""
        if self.is_complete:
            return self._last_step
        progress = self.trainer.progress()
        if self._length.samples and progress < 1:
            return min(self._length.steps_in(self.trainer.samples()), self._length.steps)
        return min(round(progress * self._steps_of_whole_periods), self._length.steps)

    def _position(self) -> Optional[int]:
        """For a checkpoint. Steps that stand for samples are not those of the plan."""
        return None if self._length.samples else self.steps_done()

    def download_loop(self, timeout: float) -> Optional[bytes]:
        """Returns another peer's LoopState, or None if no peer sends one."""
        assert self._monitor is not None
        deadline = time.monotonic() + min(timeout, _RECORD_DELAY)
        self._monitor.look_up_members()
        while not (donors := self._monitor.training_peers()) and time.monotonic() < deadline:
            time.sleep(0.1)
            self._monitor.look_up_members()
        return interruptibly(lambda: _download_extras(self.peer, donors, timeout))

    def step(self, samples: float, watch: BatchWatch, compares_batches: bool) -> None:
        assert self._monitor is not None
        if (loss := watch.take_loss()) is not None:
            self._loss = loss
        began = self._monitor.waits_since = time.monotonic()
        trained = self._bus.training_time
        if self._loss is None:
            self.peer.publish_progress(self.trainer.local_steps() + 1, 0.0)
        with self._relay.in_trainer():
            reports = self.trainer.after_batch(samples, self._loss)
        self._waited += time.monotonic() - began - (self._bus.training_time - trained)
        self._monitor.waits_since = None
        self._note(reports)
        if (loss := watch.take_loss()) is not None:
            self._loss = loss
        if compares_batches and (digest := watch.take_digest()):
            self._digest = digest
            self.peer.publish_data_digest(digest)
        self._warn_of_same_batches()
        if self._saver and not self.peer.has_left():
            self._saver.keep(self.trainer, self._position())
        if self._monitor.extras_are_wanted and not self.peer.has_left():
            self._monitor.extras_are_wanted = False
            _offer_extras(self.peer, self._relay.loop_state())

    def may_end(self, is_early: bool, progress: float) -> bool:
        """Any rank. A loop may also run out early, or before a length that the owner has set."""
        if self._settings.is_guest and (is_early or self._length.is_owners or progress < _NEARLY):
            logger.warning("Only the owner ends this run, so this machine leaves it.")
            return False
        return True

    def end_run(self) -> None:
        if not self.trainer.finished():
            self._last_step = self.steps_done()
            self.trainer._complete_run()

    def _finish_if_due(self) -> None:
        """Makes the run's last averaging steps, after which all peers hold the same model."""
        assert self._monitor is not None
        steps = self._length.steps
        if self.steps_done() < steps and not self.trainer.finished():
            return
        self._monitor.is_finishing, self._monitor.waits_since = True, time.monotonic()
        if self._length.samples and not self.trainer.finished():
            self.trainer._complete_run()
        while not self.trainer.finished():
            self._note(self.trainer.end_period())
        self._monitor.look_up_members()
        self._is_writer = self._monitor.has_lowest_id()  # nobody has left for the run's end yet
        self._warn_of_same_batches()
        origin = self._finish()
        self._monitor.stop()
        self.is_complete = True
        if self.peer.plan.mode == "auto" and not self._length.samples:
            self._last_step = min(self.trainer._position(), steps)
        self._tell_of_end(origin)
        self._save_last()
        if self._own:
            self._own.close()

    def _tell_of_end(self, origin: str) -> None:
        length = self._length
        if not self.trainer.local_steps():
            logger.warning("Nothing was trained, because the run is already complete. The model "
                           "has its final weights. To train on, make the run longer than its %s. "
                           "To begin again, use another folder or invite.", length.in_words())
            return
        who = "its owner" if _is_stopped(self.peer) else "a script"
        logger.info("The run is complete after %s%s. %s", self._amount_trained(),
                    f", because {who} has ended it" if self._last_step < length.steps else "",
                    origin)
        if (throughput := self.trainer._throughput()[1]) > 1:
            logger.info("Throughput: %.1f times the fastest machine's samples a second.",
                        throughput)

    def _amount_trained(self) -> str:
        """Each peer has its own estimate of the samples, which passes the run's length a little."""
        length, samples = self._length, round(self.trainer.samples())
        if not length.samples:
            return f"{self._last_step} steps"
        part = f"about {samples} of its " if samples < length.samples else ""
        return part + length.in_words()

    def _save_last(self) -> None:
        if self._saver:
            self._saver.save_last(self.trainer, self._position(), self.is_complete)

    def _serve_late_peers(self) -> None:
        """A peer on a slow link gets the final model after the others, and only while they stay."""
        def is_needed() -> bool:
            is_here = self.is_complete and not self.peer.has_left()
            return is_here and self.peer.snapshot().serves_late_peer

        if is_needed():
            logger.warning("Staying until a slower peer has the final model. Ctrl+C leaves.")
        with contextlib.suppress(KeyboardInterrupt):
            while is_needed():
                time.sleep(0.05)

    def interrupt(self) -> None:
        """Leaves at once, which ends every wait of the Trainer. Any thread."""
        if hasattr(self, "peer"):
            self.peer.leave()

    def leave(self, no_save_because: str) -> None:
        is_unfinished = hasattr(self, "trainer") and not self.is_complete
        saves = is_unfinished and not no_save_because
        try:
            if saves:
                if self.peer.plan.mode != "auto":  # where a step can be a whole download
                    self.trainer.wait_for_step()
                logger.info("Leaving the run at step %d of %d.", self.steps_done(),
                            self._length.steps)
            elif is_unfinished and self._saver:
                logger.warning("Leaving the run without a checkpoint, because %s. The folder keeps "
                               "its last one.", no_save_because)
                self._saver.wait()
            if not self._folder:  # which has the final model
                self._serve_late_peers()
            if self._folder:
                self._folder._leave(self._save_last if saves else None)
            elif saves:
                self.interrupt()  # first, so that the other peers do not wait during the save
                self._save_last()
        finally:
            if self._own:
                self._own.close()
            if self._monitor:
                self._monitor.stop()
            self.interrupt()

    def metrics(self) -> dict[str, float]:
        assert self._monitor is not None
        snapshot = self.peer.snapshot()
        losses = self._monitor.losses() + ([] if self._loss is None else [self._loss])
        own = self.trainer.time_use()
        return {
            "step": self.steps_done(),
            "samples": self.trainer.samples(),
            "throughput": self.trainer._throughput()[0],
            "peers": self._monitor.peers(),
            "loss": sum(losses) / len(losses) if losses else math.nan,
            "bytes_sent": snapshot.bytes_sent,
            "bytes_received": snapshot.bytes_received,
            "model_bytes_received": snapshot.model_bytes_received,
            "waiting_fraction": self._waited / (time.monotonic() - self._began),
            "failed_rounds": self._monitor.failed_rounds,
            "dropped": self.trainer.dropped(),
            **_shares_of([own], ""),
            **_shares_of([own, *self._monitor.time_uses()], "fleet_"),
        }

    def _start(self, timeout: float) -> None:
        checkpoint = self._open_peer()
        plan = self.peer.plan
        self._settings.check(plan)
        period = steps_per_period(plan)
        self._steps_of_whole_periods = math.ceil(self._length.steps / period) * period
        if self.peer.started_the_run and not self._settings.invite:
            how = ("other machines join through the folder. To watch: moshpit status "
                   if self._folder else "to join or watch this run, set MOSHPIT_INVITE=")
            print(f"moshpit: {how}{self.peer.invite()}", file=sys.stderr, flush=True)
        if self._settings.page is not None:
            logger.info("Live page: %s", self.peer.serve_page(self._settings.page))
        self.peer.publish_optimizer_settings(self._first_settings)
        self._monitor = Monitor(self.peer)
        self.trainer = Trainer(self.peer, self._relay, checkpoint, timeout)
        self.saved_loop = restore(checkpoint, self._relay) if checkpoint else b""
        is_unfinished = not checkpoint or checkpoint.step < plan.steps
        if is_unfinished:  # a complete run's folder stays as it is
            self._saver = self._new_saver()
        self._relay.tell_of_local_state()
        self._monitor.is_starting, self._monitor.waits_since = False, None
        self._monitor.look_up_members()
        if is_unfinished and self.trainer.has_state():
            logger.info("Training from step %d of %d in %s mode, as peer %s.", self.steps_done(),
                        self._length.steps, plan.mode, self.peer.id[:8])
        self._began = time.monotonic()

    def _new_saver(self) -> Optional[Saver]:
        folder, own, peer = self._folder, self._own, self.peer
        terms = self._relay, self._checkpoint_every, self._settings.keeps_older
        if folder:
            return Saver(*terms, folder.folder, folder._writer(peer.run),
                         lambda: folder._turns.is_up(peer))
        return Saver(*terms, own.path, own.write, lambda: own.is_its_turn(peer)) if own else None

    def _finish(self) -> str:
        """A peer that was busy until the others had left takes the final model from the folder."""
        try:
            return _describe_final_model(self.trainer.finish())
        except Error as error:
            if not self._folder or error.code != "unreachable":
                raise
            if self._saver:
                self._saver.wait()
            final = self._folder.final_checkpoint()
            if final is None:
                raise
            del self.trainer
            self.trainer = Trainer(self.peer, self._relay, final, timeout=0.1)
            return "The final model was taken from the folder."

    def _open_peer(self) -> Optional[Checkpoint]:
        settings = self._settings
        if settings.folder:
            self._folder = SharedFolder(settings.folder)
            self.peer, checkpoint = self._folder._enter(
                lambda last: course_from(last, settings, self._relay),
                self._length.planned_steps, dict(settings.peer_options))
            return checkpoint
        if settings.checkpoints:
            self._own = storage_at(settings.checkpoints)
        self.peer, checkpoint = arrive(settings, self._relay, self._own)
        return checkpoint

    def _note(self, reports: list[StepReport]) -> None:
        assert self._monitor is not None
        for report in reports:
            self._monitor.note(report)

    def _warn_of_same_batches(self) -> None:
        assert self._monitor is not None
        if twin := self._monitor.peer_with_digest(self._digest):
            self._digest = 0
            log.warn(f"Peer {twin[:8]} began with the same batches as this one, so the two repeat "
                     "each other's work. Loop over optimizer.batches(loader), use "
                     "optimizer.sampler(data), or seed the data with optimizer.seed.")
