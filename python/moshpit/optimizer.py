"""Optimizer: wraps a script's optimizer, so that its training loop joins a run."""

import atexit
import contextlib
import os
import weakref
from collections.abc import Iterable, Iterator, Sized
from types import TracebackType
from typing import Any, Callable, Optional, TypeVar, Union

import torch
from torch.nn import Module
from torch.utils.data import Sampler

from moshpit import Error
from moshpit._base import environment, log, versions
from moshpit._base.arguments import positive_number, whole_number
from moshpit._base.patches import Patches
from moshpit._base.weak_calls import calling
from moshpit._data.batches import BatchWatch
from moshpit._data.feed import Feed
from moshpit._data.pace import Pace
from moshpit._integrations.accelerate import prepared_of
from moshpit._integrations.loop import Loop, epoch_watch
from moshpit._run.claims import take_over
from moshpit._run.length import length_from
from moshpit._run.loop_state import LoopState
from moshpit._run.membership import Membership
from moshpit._run.settings import RunArgument, RunSettings
from moshpit._run.shared_weights import SharedWeights
from moshpit._run.status import Status, status_after
from moshpit._run.termination import Termination
from moshpit._state.bus import refuse_graph_capture
from moshpit._state.optimizer_list import OneOrMore, Optimizers, as_one
from moshpit._step import advice
from moshpit._step.ranks import Ranks, count_of_ranks
from moshpit._step.schedule import Schedule
from moshpit._step.stepped_model import RankedModel, SteppedModel, SteppedOptions, unwrapped
from moshpit._step.weight_probe import WeightProbe

T = TypeVar("T")


def _not_compiled(function: T) -> T:
    disable: Any = getattr(getattr(torch, "compiler", None), "disable", None)
    return disable(function) if disable else function


class Optimizer(Optimizers):
    """Trains a model together with other machines, which all run the same script.

    optimizer = moshpit.Optimizer(model, AdamW(model.parameters()), samples=640_000, batch_size=32)
    with optimizer:
        for x, y in optimizer.batches(DataLoader(data, 32, shuffle=True)):
            optimizer.zero_grad()
            model(x, y).backward()
            optimizer.step()

    The constructor starts, joins or resumes the run, and gives the model the run's weights. So load
    pretrained weights and freeze layers before. The step that ends the run also makes the final
    averages, after which all peers hold the same model.

    Under torchrun, create it on every rank, with a model in DistributedDataParallel or
    fully_shard(). All ranks together are one peer.

    On SIGTERM it saves a checkpoint if the run has a folder, leaves the run, and calls the handler
    that was installed before it. Without one it raises SystemExit(143). SIGHUP and Ctrl+C save too.
    A resumed run takes the new steps and options, and goes on with the data where it was.

    Args:
        model: The module to train.
        optimizer: Its optimizer, or a list of them. It remains available as `inner`. With
            Accelerate, pass the model, optimizer and scheduler that prepare() has returned.
        samples: The run ends when all peers together have trained on so many, as under DDP, so
            more machines end it sooner. The attributes `steps` and `steps_done`, and the scheduler,
            then count in this machine's batches: make the schedule for one machine.
        steps: In place of `samples`: the optimizer steps of each peer, or in collective mode those
            that all peers make together. A peer that joins late makes only the remaining ones.
        batch_size: The samples behind one call of step() in this process, with all micro-batches
            of a gradient accumulation.
        keep_batch: The machines divide this batch among them, in batches() and epochs(). They
            then make the script's own `steps` together, each in less time.
        run: A folder or bucket ("s3://...") for all machines, which gets the checkpoints, or an
            invite. The default is $MOSHPIT_INVITE, or else a new run, whose invite is printed. With
            an invite from `moshpit invite new`, the machines agree on who starts or resumes it.
        checkpoints: Where a run with an invite saves and resumes: a folder of this machine alone,
            or a bucket for all. keep_older=True also keeps older checkpoints, at growing distances.
        scheduler: A scheduler of the inner optimizer, or a function that takes the inner optimizer
            and returns one; or a list. See follow().
        max_grad_norm: Clips the gradient that the step takes: in collective mode, the mean.
        checkpoint_every: Seconds between two checkpoints. By default 60, or more for a large model.
        page: A port or "HOST:PORT" for the live page, /metrics and /healthz: Peer.serve_page().
        timeout: Seconds without progress after which the download of the model is given up.
        gpu_cache: Whether the GPU keeps a copy of the shared weights and its working memory, for
            faster averages: "on", "off", or by default "auto": only with ample free memory.
        average_moments, also_average: As for TorchModel.
        **options: Any field of RunPlan (mode, min_peers, period, codec, target_batch, ...) and any
            option of Peer.start_run() (name, listen, advertise, bandwidth, ...). The mode is
            "auto", unless an option says how to average: then it is "moshpit-sgd". With
            mode="outer", the defaults of fragments, codec and outer_momentum suit slow links.

    Attributes:
        seed: A random seed that differs between peers and between ranks, for the data.
    """

    def __init__(self, model: Module, optimizer: OneOrMore, *, steps: Optional[int] = None,
                 batch_size: float, samples: Optional[int] = None,
                 run: RunArgument = None, scheduler: Any = None,
                 max_grad_norm: Optional[float] = None, checkpoint_every: Optional[float] = None,
                 timeout: float = 30.0, average_moments: bool = True,
                 also_average: Iterable[str] = (), checkpoints: RunArgument = None,
                 page: Union[int, str, None] = None, keep_batch: bool = False,
                 gpu_cache: Union[str, bool, None] = None, **options: Any) -> None:
        versions.require("torch")
        if not isinstance(model, Module):
            raise Error("invalid_argument", "The first argument must be the model, and the second "
                                            "its optimizer: Optimizer(model, AdamW(...), ...).")
        if isinstance(optimizer, Optimizer):
            optimizer = optimizer._given
        self._prepared = prepared_of(optimizer)
        super().__init__(self._prepared.inner if self._prepared else optimizer)
        self._given: OneOrMore = self._prepared.wrapper if self._prepared else self.members
        self.inner = as_one(self.members)
        self.batch_size = positive_number("batch_size", batch_size)
        own = length_from(steps, samples, self.batch_size * count_of_ranks(), keep_batch, options)
        settings = RunSettings(own, environment.applied_to(
            {"run": run, "checkpoints": checkpoints, "page": page, "gpu_cache": gpu_cache,
             **options}))
        self._length, self.steps = settings.length, settings.length.steps
        self._next_batch_size: Optional[float] = None
        if checkpoint_every is not None:
            positive_number("checkpoint_every", checkpoint_every)
        self._status = Status()
        self._is_busy = self._has_warned_of_end = False
        self._is_closed = True
        take_over(self, [model, *self.members], settings)
        self._patches = Patches()
        weakref.finalize(self, self._patches.close)
        self._schedule, self._ranks, self._probe = Schedule(self._patches), Ranks(), WeightProbe()
        self._schedule.pace = self._length.pace
        self._feed = Feed(self._ranks)
        self._pace = Pace(self._feed, model, keep_batch)
        self._loop = LoopState(self.inner, self._schedule, self._feed, self._ranks)
        stepping = SteppedOptions(self._schedule, max_grad_norm, average_moments, also_average,
                                  self._loop.encode, self._loop.remembers, self._loop.roll_back,
                                  self._pace.parts, settings.gpu_cache)
        try:
            if scheduler is not None:
                self.follow(scheduler(self.inner) if callable(scheduler) else scheduler)
            self._wrap(model, stepping)
            self._membership = Membership(settings, self._model, self._ranks, checkpoint_every)
            self._shared = SharedWeights(self._model, self._ranks, self._membership, self.members)
            self._start(timeout)
            self._steps_before = self.steps_done
        except BaseException:
            self._close(no_save_because="it has failed to start")
            self._patches.close()
            raise

    @property
    def invite(self) -> str:
        """Lets other machines and `moshpit status` into the run. Treat it as a password."""
        is_fresh = self._ranks.index == 0 and not self._is_closed
        return self._membership.peer.invite() if is_fresh else self._first_invite

    @property
    def finished(self) -> bool:
        """Whether to end the training loop: the run is complete, or this machine has left it."""
        return self._status.is_complete or self._is_closed

    @property
    def steps_done(self) -> int:
        """The run's optimizer steps so far, including those from before this peer joined."""
        return self._status.steps_done

    @property
    def progress(self) -> float:
        """The fraction of the run that is done, from 0 to 1."""
        return self.steps_done / self.steps

    @property
    def is_writer(self) -> bool:
        """Is true in one process of the run: let that one push to a hub, or send a report."""
        return self._ranks.index == 0 and self._status.company.is_writer

    def metrics(self) -> dict[str, float]:
        """Returns a flat dict for TensorBoard or W&B. It does not wait for other ranks or peers.

        step, peers; samples (of all peers); throughput (their samples a second over the fastest
        one's); loss (the mean of the peers' latest losses, or NaN: see step()); bytes_sent,
        bytes_received; model_bytes_received (the part that was whole weights, as in a download);
        waiting_fraction (of the time, spent on averaging instead of training);
        failed_rounds; dropped (batches and periods, for NaN or huge values); goodput and
        fleet_goodput (of the time, spent on work that was kept), and lost_CAUSE for the rest.
        """
        kept = self._status.metrics
        return dict(kept) if kept else self._membership.metrics()

    def sampler(self, data: Sized, *, shared: bool = True) -> Sampler[int]:
        """Returns a shuffling sampler that is split among the ranks, and goes on after a resume.

        Peers with the same data share out each pass over it. They compare three examples to find
        that out: pass shared=False if those are alike although each peer has its own data.
        """
        sampler = self._feed.sampler(data, shared)
        sampler.watch_epoch = epoch_watch(self)
        return sampler

    def remember(self, name: str, stateful: Any) -> None:
        """Saves the object's state_dict() in each checkpoint, and loads it now if there is one.

        A machine that joins late gets it from another one. Use it for an EMA or a GradScaler.
        """
        if not self.finished:
            self._loop.fetch(name)
        self._loop.remember(name, stateful)

    def batches(self, loader: Iterable[T]) -> Iterator[T]:
        """Yields the loader's batches, epoch after epoch, until the run is over.

        A resumed run goes on where it was. Peers with the same data get different batches.
        """
        yield from Loop(self, loader).batches()

    def epochs(self, loader: Iterable[T],
               count: Optional[int] = None) -> Iterator[tuple[int, Iterator[T]]]:
        """Yields the index of each epoch of the fleet, and this machine's batches in it.

        A late machine begins with the current epoch. A loader without a length needs `count`.
        """
        yield from Loop(self, loader).epochs(count)

    def every(self, steps: int) -> bool:
        """Whether the latest step() has reached a multiple of `steps`. steps_done may skip it."""
        return self._steps_before // whole_number("steps", steps) < self.steps_done // steps

    def micro_batches(self, accumulation: int) -> int:
        """Returns how many of the script's micro-batches to accumulate for the next step."""
        self._pace.accumulation = whole_number("accumulation", accumulation)
        return self._pace.micro_batches

    def follow(self, scheduler: Any, every: int = 1) -> None:
        """Steps the scheduler, or a list of them, once in `every` optimizer steps of the run.

        A late or resumed peer starts where the run is. Calls of scheduler.step() then do nothing.
        For a scheduler that counts epochs, pass every=len(loader).
        """
        for one in scheduler if isinstance(scheduler, (list, tuple)) else [scheduler]:
            self._schedule.add(one, whole_number("every", every))

    @_not_compiled
    def step(self, closure: Optional[Callable[[], Any]] = None, *, loss: Any = None,
             batch_size: Optional[float] = None) -> Any:
        """Steps the inner optimizer and averages with the other peers, each when it is due.

        `loss` is for metrics() and `moshpit status`. It is not needed if the closure or the model
        returns the loss. `batch_size` replaces the constructor's for this step.
        Of a list of optimizers, it leaves out those that the loop steps by itself.
        """
        self._shared.close()
        self._steps_before, given = self.steps_done, self._model.closure
        given.step_begins(closure, self._model._mode == "collective" or self.finished)
        if loss is not None:
            self._watch.saw_loss(loss)
        if batch_size is not None:
            self._next_batch_size = positive_number("batch_size", batch_size)
        if self._prepared and not self._is_closed:
            self._prepared.wrapper.step()  # which calls _step() when the gradients are complete
        else:
            self._step(given.loss)
        return given.step_ended()

    @contextlib.contextmanager
    def shared_weights(self) -> Iterator[None]:
        """Gives the model the weights that all machines share, to validate or save it.

        Otherwise it has this machine's own weights, which lean towards its data. Those wait in main
        memory, and return after the block, except in tensors that the block changes. All blocks
        between two steps see the same weights. Under torchrun, all ranks must enter the block.

        A step() ends it. It does nothing on a lone machine, after the run, and outside auto mode.
        """
        with contextlib.ExitStack() as block:
            if not (self.finished or self._is_busy or self._shared.is_open):
                block.callback(self._shared.close)
                with Patches() as patches:
                    patches.set(self, "_is_busy", True)
                    self._shared.open()
            yield

    def end_run(self) -> None:
        """Ends the run on all machines, as for early stopping, and marks it as finished.

        It makes the final averages, so all peers hold the same model. The others see `finished`
        after their next step(). Under torchrun, all ranks must call it. A guest only leaves.
        """
        self._end_run(is_early=True)

    def _end_run(self, is_early: bool = False) -> None:
        """Unless it is early, the script has done all the work that it asked for."""
        if not self.finished and self._membership.may_end(is_early, self.progress):
            self._together(self._membership.end_run)
        elif not self.finished:
            self._close(together=True)

    def zero_grad(self, *args: Any, **kwargs: Any) -> None:
        if self._prepared:  # which keeps them during a gradient accumulation
            self._prepared.wrapper.zero_grad(*args, **kwargs)
        else:
            super().zero_grad(*args, **kwargs)

    def load_state_dict(self, state_dict: dict[str, Any]) -> None:
        """Loads the inner optimizer's state. A followed scheduler keeps its hyperparameters."""
        scheduled = [{key: value for key, value in group.items() if key != "params"}
                     for group in self.param_groups if self._schedule]
        super().load_state_dict(state_dict)
        for group, kept in zip(self.param_groups, scheduled):
            group.update(kept)

    def close(self) -> None:
        """Leaves the run, and saves a checkpoint if it has a folder. `with` does this by itself.

        Under torchrun, all ranks must call it.
        """
        self._close(together=True)

    def __enter__(self) -> "Optimizer":
        return self

    def __exit__(self, kind: Optional[type[BaseException]], _error: Optional[BaseException],
                 _traceback: Optional[TracebackType]) -> None:
        if self._is_closed:
            return
        self._close(together=kind is None)
        if self._termination.is_requested:  # which may have killed the DataLoader's processes
            self._termination.pass_on(self._termination.number)

    def __getstate__(self) -> dict[str, Any]:
        raise TypeError("A moshpit.Optimizer cannot be copied or pickled: save its state_dict().")

    def _wrap(self, model: Module, stepping: SteppedOptions) -> None:
        kind = RankedModel if self._ranks.is_distributed else SteppedModel
        self._model = kind(unwrapped(model), self.inner, stepping, self._ranks)
        self._frozen = self._model._named.frozen()
        self._watch = BatchWatch(model, self._model._bus)
        self._patches.callback(self._watch.close)

    def _start(self, timeout: float) -> None:
        log.show_progress()
        self._process = os.getpid()
        me = weakref.ref(self)  # an optimizer that the script has dropped leaves the run
        environment.note_joining()
        self._termination = Termination(calling(me, Optimizer._interrupt),
                                        calling(me, Optimizer._stop_outside_a_step),
                                        self._ranks.count > 1)
        weakref.finalize(self, self._termination.close)
        self._is_closed, self._first_invite, self.seed = False, "", self._ranks.index
        self._together(lambda: self._join(timeout))
        if self._is_closed:
            return
        self._feed.terms, self._first_invite, saved, is_own = self._ranks.run(
            lambda: (self._feed.terms, self.invite, self._membership.saved_loop,
                     self._membership.owns_checkpoint()), self._model)
        if saved and self._ranks.index > 0:
            self._loop.resume(saved, is_own)
        if saved or not self._feed.terms.started_the_run:  # a checkpoint of 0.2.0 gets none
            self._model.warm_up.begin()
        own = weakref.proxy(self)
        self._loop.connect(
            lambda: own._ranks.run(lambda: own._membership.download_loop(timeout), own._model),
            self.steps_done > 0 and not (self._feed.terms.started_the_run or self.finished))
        self.seed += self._feed.terms.machine_seed
        if self._prepared:
            self._prepared.redirect(self._step, self._patches)
        for one in self.members if hasattr(self.inner, "register_step_pre_hook") else ():
            hook = one.register_step_pre_hook(calling(me, Optimizer._inner_step_begins, one))
            self._patches.callback(hook.remove)
            hook = one.register_step_post_hook(calling(me, lambda o: o._model.turns.step_ended()))
            self._patches.callback(hook.remove)
            self._patches.set(one, "_step_supports_amp_scaling", False)  # we clip unscaled ones
        atexit.register(calling(me, Optimizer._close))

    def _join(self, timeout: float) -> None:
        self._membership.start(timeout)
        self._feed.terms = self._membership.feed_terms(self.batch_size * self._ranks.count)
        self._feed.board.connect(self._membership.peer)
        self._membership.on_new_peer = self._feed.board.connect
        if self._membership.saved_loop:
            self._loop.resume(self._membership.saved_loop, self._membership.owns_checkpoint())

    def _step(self, returned_loss: object = None) -> None:
        refuse_graph_capture(self._model.devices)
        self._shared.close()
        self._schedule.own_steps += 1
        self._steps_before = self.steps_done
        if self.finished:
            if not self._has_warned_of_end:
                self._has_warned_of_end = True
                advice.warn_of_end()
            return
        self._watch.end_step(returned_loss)
        if self._schedule.own_steps == 1:
            advice.check_first_step(self._model, self._schedule, self.param_groups)
        advice.check_still_frozen(self._frozen, self.close)
        (share, seconds), termination = self._pace.step_begins(), self._termination
        own, self._next_batch_size = self._next_batch_size or share * self.batch_size, None
        samples, signals, seconds = self._ranks.sum(own, termination.is_requested, seconds)
        with termination.holding_ctrl_c():
            self._feed.step_ended(samples)
            self._loop.rates.step_begins()
            self._probe.step_begins()
            self._model.edits.step_begins(self._model.watched())
            compares = not self._feed.splits_a_stream()
            self._together(lambda: self._membership.step(samples, self._watch, compares),
                           max(self._ranks.gather(termination.number)) if signals else 0)
        self._pace.step_ended(seconds, self._schedule.own_steps > self.steps_done)

    def _together(self, work: Callable[[], None], signal: int = 0) -> None:
        """Rank 0 does the work with the help of the others, and then all learn how the run stands.

        A failure leaves the model in an unknown state, so this machine leaves without saving it.
        """
        self._is_busy = True
        try:
            with self._termination.holding_ctrl_c():
                self._shared.release()
                self._status = self._ranks.run(lambda: self._lead(work, signal), self._model)
            if self._schedule.own_steps:
                self._probe.step_ended(self._model._wrapped.parameters())
                self._model.edits.step_ended(self._model.watched())
        except BaseException as error:
            is_dismissed = isinstance(error, Error) and error.cause == "dismissed"
            self._close(no_save_because="this machine may no longer take part" if is_dismissed
                        else "a step or a rank has failed")
            raise
        finally:
            self._is_busy = False
            self._model.turns.end_iteration()
        self._feed.board.hear(self._status.company, self._status.bulletins)
        environment.is_writer = self.is_writer
        self._schedule.advance_to(self.steps_done)
        self._schedule.is_over = self.finished
        if self.finished:
            self._watch.close()
        if self._status.signal:
            self._close(together=True)
            self._termination.pass_on(self._status.signal)

    def _lead(self, work: Callable[[], None], signal: int) -> Status:
        membership = self._membership
        status = status_after(work, membership, self._termination, signal, self.steps)
        if self._ranks.count == 1 or not hasattr(membership, "trainer"):
            return status
        return status._replace(metrics=membership.metrics(), bulletins=self._feed.board.fetch())

    def _close(self, together: bool = False, no_save_because: str = "") -> None:
        """Without the other ranks, rank 0 can save only a model that is not sharded."""
        if self._is_closed or os.getpid() != self._process:
            return
        is_stopped = self._termination.is_requested or self._status.signal
        if not (no_save_because or self.finished or is_stopped) and self._ranks.index == 0:
            log.logger.warning("Training ended at step %d of %d, so this model is not the run's "
                               "final one.", self.steps_done, self.steps)
        self._is_closed = self._is_busy = True
        try:
            self._shared.release()
            if not together and self._ranks.count > 1:
                self._ranks.disband()
                if not self._model.is_whole:
                    no_save_because = "the other ranks have stopped"
            if not no_save_because and self._probe.is_swapped():
                no_save_because = "the script has put other weights into the model"
            self._ranks.run(lambda: self._membership.leave(no_save_because), self._model)
        finally:
            self._patches.close()
            self._termination.close()

    def _interrupt(self) -> None:
        if self._is_busy:
            self._membership.interrupt()

    def _stop_outside_a_step(self) -> None:
        if self._membership.is_starting:
            raise Error("cancelled", "The process was stopped before it had joined the run.")
        termination = self._termination
        can_save = self._model.is_whole and termination.is_overdue()
        if self._is_busy or not (can_save or self.finished):
            return
        # On its way out, the script may put the trained weights back. They are saved then.
        if not (self._probe.is_swapped() and termination.ends_the_script()):
            self._close()
        termination.pass_on(termination.number)

    def _inner_step_begins(self, member: torch.optim.Optimizer) -> None:
        if not (self._is_busy or self.finished):
            self._shared.close()
            self._model.turns.step_begins(member, self._model._mode)
