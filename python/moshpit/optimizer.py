"""Optimizer: wraps a script's optimizer, so that its training loop joins a run."""

import atexit
import os
import secrets
import weakref
from collections.abc import Iterable, Iterator, Sized
from types import TracebackType
from typing import Any, Callable, NamedTuple, Optional, TypeVar, Union

import torch
from torch.nn import DataParallel, Module
from torch.nn.parallel import DistributedDataParallel
from torch.utils.data import Sampler

from moshpit import Error
from moshpit._base import log
from moshpit._base.arguments import positive_number, whole_number
from moshpit._data.batches import BatchWatch, PeerSampler, repeated, reseed
from moshpit._integrations.accelerate import prepared_of
from moshpit._run.membership import Membership
from moshpit._run.settings import RunArgument, RunSettings
from moshpit._run.termination import Termination
from moshpit._state.optimizer_list import OneOrMore, Optimizers, as_one
from moshpit._step.ranks import Ranks
from moshpit._step.schedule import Schedule
from moshpit._step.stepped_model import RankedModel, SteppedModel, SteppedOptions

T = TypeVar("T")

_SEEDS = 2**30  # with the rank added, still a seed that NumPy takes
_ACCUMULATION_SEEN_AFTER = 8  # steps in a row; GradScaler skips fewer


class _Status(NamedTuple):
    """What rank 0 tells all ranks after each call."""

    steps_done: int = 0
    is_complete: bool = False
    is_stopping: bool = False
    metrics: Optional[dict[str, float]] = None


def _not_compiled(function: T) -> T:
    disable: Any = getattr(getattr(torch, "compiler", None), "disable", None)
    return disable(function) if disable else function


class Optimizer(Optimizers):
    """Trains a model together with other machines, which all run the same script.

    optimizer = moshpit.Optimizer(model, AdamW(model.parameters()), steps=20_000, batch_size=32)
    loader = DataLoader(data, 32, sampler=optimizer.sampler(data))
    with optimizer:
        for x, y in optimizer.batches(loader):
            optimizer.zero_grad()
            model(x, y).backward()
            optimizer.step()

    The constructor starts, joins or resumes the run, and gives the model the run's weights. So load
    pretrained weights and freeze layers before. The step that ends the run also makes the final
    averages, after which all peers hold the same model.

    Under torchrun, create it on every rank, with a model in DistributedDataParallel or
    fully_shard(). All ranks together are one peer.

    On SIGTERM it saves a checkpoint if the run has a folder, leaves the run, and calls the handler
    that was installed before it. Without one it raises SystemExit(143).

    Args:
        model: The module to train.
        optimizer: Its optimizer, or a list of them. It remains available as `inner`. With
            Accelerate, pass the model, optimizer and scheduler that prepare() has returned.
        steps: The optimizer steps of the run: those of each peer, or in collective mode those that
            all peers make together. A peer that joins late makes only the remaining ones.
        batch_size: The samples behind one call of step() in this process, with all micro-batches
            of a gradient accumulation.
        run: A folder that all machines share and that gets the checkpoints, or an invite. The
            default is $MOSHPIT_INVITE, or else a new run, whose invite is printed. With an invite
            from `moshpit invite new`, the machines also agree on who starts or resumes the run.
        checkpoints: A folder of this machine alone, for a run without a shared folder. The run
            resumes from the newest checkpoint in it.
        scheduler: A scheduler of the inner optimizer, or a function that takes the inner optimizer
            and returns one; or a list. See follow().
        max_grad_norm: Clips the gradient that the step takes: in collective mode, the mean.
        checkpoint_every: Seconds between two checkpoints in the folder.
        page: A port or "HOST:PORT" for the live page, /metrics and /healthz: Peer.serve_page().
        timeout: Seconds without progress after which the download of the model is given up.
        average_moments, also_average: As for TorchModel.
        **options: Any field of RunPlan (mode, min_peers, period, codec, target_batch, ...) and any
            option of Peer.start_run() (name, listen, advertise, bandwidth, ...). The mode is
            "auto", unless an option says how to average: then it is "moshpit-sgd". With
            mode="outer", the defaults of fragments, codec and outer_momentum suit slow links.

    Attributes:
        seed: A random seed that differs between peers and between ranks, for the data.
    """

    def __init__(self, model: Module, optimizer: OneOrMore, *, steps: int, batch_size: float,
                 run: RunArgument = None, scheduler: Any = None,
                 max_grad_norm: Optional[float] = None, checkpoint_every: float = 60.0,
                 timeout: float = 30.0, average_moments: bool = True,
                 also_average: Iterable[str] = (), checkpoints: RunArgument = None,
                 page: Union[int, str, None] = None, **options: Any) -> None:
        if not isinstance(model, Module):
            raise Error("invalid_argument", "The first argument must be the model, and the second "
                                            "its optimizer: Optimizer(model, AdamW(...), ...).")
        self._prepared = prepared_of(optimizer)
        super().__init__(self._prepared.inner if self._prepared else optimizer)
        self.inner = as_one(self.members)
        settings = RunSettings(run, steps, options, checkpoints, page)
        self.steps = settings.steps
        self.batch_size = positive_number("batch_size", batch_size)
        self._next_batch_size: Optional[float] = None
        self._schedule = Schedule()
        if scheduler is not None:
            self.follow(scheduler(self.inner) if callable(scheduler) else scheduler)
        self._ranks = Ranks()
        stepping = SteppedOptions(self._schedule, max_grad_norm, average_moments, also_average)
        self._model = (RankedModel(_unwrapped(model), self.inner, stepping, self._ranks)
                       if self._ranks.is_distributed else
                       SteppedModel(_unwrapped(model), self.inner, stepping))
        self._membership = Membership(settings, self._model, self._ranks,
                                      positive_number("checkpoint_every", checkpoint_every))
        self._status = _Status()
        self._is_busy = self._is_closed = self._has_warned_of_end = False
        self._watch = BatchWatch(model)
        self._hooks: list[Any] = []
        self._start(timeout)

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

    def metrics(self) -> dict[str, float]:
        """Returns a flat dict for TensorBoard or W&B. It does not wait for other ranks or peers.

        step, peers; loss (the mean of the peers' latest losses, or NaN: see step()); bytes_sent,
        bytes_received; waiting_fraction (of the time, spent on averaging instead of training);
        failed_rounds; dropped (batches and periods, for NaN or huge values); goodput and
        fleet_goodput (of the time, spent on work that was kept), and lost_CAUSE for the rest.
        """
        kept = self._status.metrics
        return dict(kept) if kept else self._membership.metrics()

    def sampler(self, data: Sized) -> Sampler[int]:
        """Returns a shuffling sampler whose order differs between peers, split among the ranks."""
        return PeerSampler(data, self._machine_seed, self._ranks.index, self._ranks.count)

    def batches(self, loader: Iterable[T]) -> Iterator[T]:
        """Yields the loader's batches, epoch after epoch, until the run is over."""
        if self._prepared:  # then the loader is older than this object, and cannot use sampler()
            reseed(loader, self._machine_seed)
        size = getattr(loader, "batch_size", None)
        first_step = self._schedule.own_steps
        batches = repeated(loader, lambda: self._termination.is_requested)
        drawn = 0
        while not self.finished:
            batch = next(batches)
            self._watch.saw(batch)
            yield batch
            drawn += 1
            if size and self._schedule.own_steps - first_step == _ACCUMULATION_SEEN_AFTER:
                self._check_batch_size(size * drawn / _ACCUMULATION_SEEN_AFTER)
                size = None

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
        """
        result = None
        if closure is not None:
            with torch.enable_grad():
                result = closure()
        if loss is not None:
            self._watch.saw_loss(loss)
        if batch_size is not None:
            self._next_batch_size = positive_number("batch_size", batch_size)
        if self._prepared:
            self._prepared.wrapper.step()  # which calls _step() when the gradients are complete
        else:
            self._step(result)
        return result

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
            self._termination.pass_on()

    def __getstate__(self) -> dict[str, Any]:
        raise TypeError("A moshpit.Optimizer cannot be copied or pickled: save its state_dict().")

    def _start(self, timeout: float) -> None:
        log.show_progress()
        self._process = os.getpid()
        me = weakref.ref(self)  # an optimizer that the script has dropped leaves the run
        self._termination = Termination(_calling(me, Optimizer._interrupt),
                                        _calling(me, Optimizer._stop_outside_a_step))
        weakref.finalize(self, self._termination.close)
        self._machine_seed, self._first_invite = 0, ""
        self._together(lambda: self._membership.start(timeout))
        if not self._is_closed:
            self._machine_seed, self._first_invite = self._ranks.run(
                lambda: (secrets.randbelow(_SEEDS), self.invite), self._model)
        self.seed = self._machine_seed + self._ranks.index
        if self._prepared:
            self._prepared.redirect(self._step)
        if not self._is_closed and hasattr(self.inner, "register_step_pre_hook"):  # PyTorch 2
            self._hooks = [one.register_step_pre_hook(_calling(me, Optimizer._refuse_inner_step))
                           for one in self.members]
        atexit.register(_calling(me, Optimizer._close))

    def _step(self, returned_loss: object = None) -> None:
        if self.finished:
            self._warn_of_end()
            return
        self._watch.end_step(returned_loss)
        if self._schedule.own_steps == 0:
            self._check_first_step()
        self._schedule.own_steps += 1
        own, self._next_batch_size = self._next_batch_size or self.batch_size, None
        samples, signals = self._ranks.sum(own, self._termination.is_requested)
        self._together(lambda: self._membership.step(samples, self._watch), signals > 0)

    def _together(self, work: Callable[[], None], must_stop: bool = False) -> None:
        """Rank 0 does the work with the help of the others, and then all learn how the run stands.

        A failure leaves the model in an unknown state, so this machine leaves without saving it.
        """
        self._is_busy = True
        try:
            self._status = self._ranks.run(lambda: self._lead(work, must_stop), self._model)
        except BaseException:
            self._close(save=False)
            raise
        finally:
            self._is_busy = False
        self._schedule.advance_to(self.steps_done)
        if self._status.is_stopping:
            self._close(together=True)
            self._termination.pass_on()

    def _lead(self, work: Callable[[], None], must_stop: bool) -> _Status:
        membership = self._membership
        try:
            work()
            if not (must_stop or self._termination.is_requested):
                membership.finish_if_due()
        except Error:
            if not self._termination.is_requested:  # otherwise the signal has cut a wait short
                raise
        is_stopping = must_stop or self._termination.is_requested
        if not hasattr(membership, "trainer"):
            return _Status(is_stopping=True)
        # In auto mode the run can end in the background. One more step() makes the final averages.
        most = self.steps if membership.is_complete or is_stopping else self.steps - 1
        return _Status(min(membership.steps_done(), most), membership.is_complete, is_stopping,
                       membership.metrics() if self._ranks.count > 1 else None)

    def _close(self, together: bool = False, save: bool = True) -> None:
        """Without the other ranks, rank 0 can save only a model that is not sharded."""
        if self._is_closed or os.getpid() != self._process:
            return
        is_stopped = self._termination.is_requested or self._status.is_stopping
        if save and not self.finished and not is_stopped and self._ranks.index == 0:
            log.logger.warning("Training ended at step %d of %d, so this model is not the run's "
                               "final one.", self.steps_done, self.steps)
        self._is_closed = self._is_busy = True
        try:
            if not together and self._ranks.count > 1:
                self._ranks.disband()
                save = save and self._model.is_whole
            self._ranks.run(lambda: self._membership.leave(save), self._model)
        finally:
            for hook in self._hooks:
                hook.remove()
            self._watch.close()
            self._termination.close()

    def _interrupt(self) -> None:
        if self._is_busy:
            self._membership.interrupt()

    def _stop_outside_a_step(self) -> None:
        if self._membership.is_starting:
            raise Error("cancelled", "The process got SIGTERM before it had joined the run.")
        if not self._is_busy and (self._model.is_whole or self.finished):
            self._close()
            self._termination.pass_on()

    def _refuse_inner_step(self) -> None:
        if not self._is_busy:
            raise Error("invalid_argument", "The loop steps the inner optimizer, so the run would "
                                            "never advance: call step() of the moshpit.Optimizer.")

    def _check_first_step(self) -> None:
        if isinstance(self._model, RankedModel):
            self._model.check_gradients_agree()
        if not self._schedule and any("initial_lr" in group for group in self.param_groups):
            log.warn("A learning rate scheduler counts this machine's own steps, which is wrong "
                     "after a late join or a resume, and in collective mode. Pass it as "
                     "Optimizer(..., scheduler=scheduler), or call optimizer.follow(scheduler).")
        if self._schedule.is_ahead():
            log.warn("The scheduler has made more steps than the run, and stands still until the "
                     "run gets there. To resume a run, pass its folder as `run` instead of loading "
                     "the scheduler's state.")

    def _check_batch_size(self, drawn_per_step: float) -> None:
        if drawn_per_step >= 1.75 * self.batch_size:
            log.warn(f"The loop draws {drawn_per_step:.0f} samples for each step(), but batch_size "
                     f"is {self.batch_size:g}, so this peer's work counts too little. With "
                     "gradient accumulation, batch_size includes all micro-batches.")

    def _warn_of_end(self) -> None:
        if not self._has_warned_of_end:
            self._has_warned_of_end = True
            log.warn("The run is over for this machine, so optimizer.step() does nothing: end the "
                     "loop when optimizer.finished is true, or use optimizer.batches(loader).")


def _calling(known: "weakref.ref[Optimizer]",
             method: Callable[[Optimizer], None]) -> Callable[..., None]:
    def call(*_: object) -> None:
        if (optimizer := known()) is not None:
            method(optimizer)

    return call


def _unwrapped(model: Module) -> Module:
    """Drops the prefix "module.", so that machines with and without DDP have the same names."""
    inner: Any = getattr(model, "_orig_mod", model)
    is_wrapper = isinstance(inner, (DistributedDataParallel, DataParallel))
    return _unwrapped(inner.module) if is_wrapper else inner
