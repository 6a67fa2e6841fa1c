"""PlainLoop: makes a script's own `for epoch: for batch:` loop train through an Optimizer."""

import atexit
import contextlib
import copy
import itertools
import math
import sys
from collections.abc import Iterator
from typing import Any, Callable, Optional

from torch import Tensor
from torch.optim import Optimizer as Inner
from torch.utils.data import DataLoader

from moshpit._base import environment, log
from moshpit._data.identity import length_of
from moshpit._integrations.loop import Loop
from moshpit._launch import refusals
from moshpit._launch.finding import instances_of, model_of
from moshpit._launch.own_schedule import OwnSchedule, refuse_plateau
from moshpit._launch.watch import Pass
from moshpit._state.randomness import Generators
from moshpit._step.clipping import Clipper, Gradients
from moshpit._step.ranks import count_of_ranks
from moshpit.optimizer import Optimizer


class PlainLoop:
    """It is created in the first step(). Epochs that the run has made already get only a few
    batches, and train nothing, so that the loop's counter and its schedule catch up."""

    def __init__(self, inner: Inner, first: Optional[Pass], accumulation: int) -> None:
        launch = environment.launch()
        if first is None or not (batches := length_of(first.loader)):
            raise refusals.other_batches()
        if launch is None or not launch.epochs:
            raise refusals.no_epochs()
        self._inner, self._loader, self._epochs = inner, first.loader, launch.epochs
        self._steps_in_epoch = math.ceil(batches / accumulation)
        self._accumulation, self._earlier_batches = accumulation, 0  # of the previous step
        refuse_plateau(inner)
        self._run = run = self._join(accumulation, launch.keeps_batch)
        self._schedule = OwnSchedule(inner, self._steps_in_epoch, run._patches,
                                     lambda: min(run.steps_done, self._last_step()))
        self._loop = Loop(run, _without_subclass(first.loader))
        self._accelerators = _accumulating(accumulation)
        run._pace.accumulation = accumulation if self._accelerators else 1
        run._pace.batches_per_step = self._loop.reader.batches_in_epoch() / self._steps_in_epoch
        self._epoch, self._first_epoch = 0, self._loop.first_epoch(self._steps_in_epoch)
        # Other machines leave out their first step: the run has replaced the weights on which the
        # gradient was computed, and the learning rate is not yet the run's.
        self._is_ready = run._feed.terms.started_the_run and run.steps_done == 0
        self._is_between_epochs = self._has_stepped_between = False
        self._calls = self._stepped_in = 0  # of step(), and the epoch of the latest
        self._batches, self._of_others = 1, 0  # since the last step
        self.parts = run._pace.parts
        self._clippers: dict[tuple[int, ...], Clipper] = {}
        self._validation = contextlib.ExitStack()
        self._take_over(first)
        atexit.register(self._end_if_complete)

    def reads(self, loader: Any) -> bool:
        """A loop may build its loader anew for each epoch."""
        own = self._loader
        return loader is own or (loader.dataset is own.dataset and len(loader) == len(own)
                                 and type(loader.sampler) is type(own.sampler))

    def next_epoch(self, begun: Pass) -> Iterator[Any]:
        """A pass without a step, such as a validation, is no epoch."""
        self._validation.close()
        if self._epoch < self._first_epoch:
            self._inner.zero_grad()
        has_counted = self._epoch < self._first_epoch or self._stepped_in == self._epoch
        self._epoch += has_counted
        self._is_between_epochs = self._has_stepped_between = False
        if self._epoch >= self._epochs:
            self._end_if_complete()
            return self._until_end(begun.native())
        if self._epoch < self._first_epoch:
            return itertools.islice(begun.native(), self._accumulation)
        if begun.loader is not self._loader:
            self._loader = begun.loader
            self._loop = Loop(self._run, _without_subclass(begun.loader))
        return self._until_end(self._loop.epoch(self._last_step()))

    def saw_batch_of(self, loader: Any) -> None:
        is_own = self.reads(loader)
        self._batches += is_own
        self._of_others += not (is_own or self._is_between_epochs)

    def step(self, inner: Inner, closure: Optional[Callable[[], Any]] = None, *others: Any,
             **options: Any) -> Any:
        run, is_late = self._run, self._epoch < self._first_epoch
        self._check_step(inner, bool(others or options))
        self._schedule.step_begins(self._epoch)
        self._calls += 1
        if self._is_ready:
            loss = run.step(closure)
            self._step_ended()
        else:
            loss = closure() if closure else None
        self._schedule.step_ended(self._epoch)
        self._stepped_in, self._is_ready = self._epoch, not is_late
        return loss

    def clip(self, parameters: list[Tensor], max_norm: float) -> Tensor:
        """In place of clip_grad_norm_(), which a loop may call for several sets of parameters."""
        clipper = self._clippers.setdefault(tuple(map(id, parameters)), Clipper(max_norm))
        clipper.max_norm, clipper.parts, gradients = max_norm, self.parts(), Gradients(parameters)
        clipper.clip(gradients)
        return gradients.norm

    def skip_step(self) -> None:
        self._batches = 0

    def _check_step(self, inner: Inner, has_arguments: bool) -> None:
        (own, self._batches), (others, self._of_others) = (self._batches, 0), (self._of_others, 0)
        if inner is not self._inner:
            raise refusals.other_optimizer()
        if has_arguments:
            raise refusals.step_arguments()
        if self._epoch >= self._epochs:
            raise refusals.more_epochs(self._epochs)
        # With Accelerate, the last batch of an epoch was drawn before the previous step.
        is_last = (self._is_between_epochs and not self._has_stepped_between
                   and _accelerate_is_reading())
        self._has_stepped_between = self._is_between_epochs
        if not (own or is_last or self._epoch < self._first_epoch) or (
                others and not self._schedule.is_known):
            raise refusals.other_batches()
        if self._calls == 2 and self._accumulation < own == self._earlier_batches:
            raise refusals.other_accumulation(self._accumulation, own)
        self._earlier_batches = own

    def _step_ended(self) -> None:
        run = self._run
        if self._epoch == self._epochs - 1 and self._calls >= run.steps:
            run._end_run()  # the script may count its steps, and leave the loop now
        for one in self._accelerators:
            if one.gradient_accumulation_steps != run._pace.micro_batches:
                one.gradient_accumulation_steps, one.step = run._pace.micro_batches, 0
        if self._is_between_epochs:
            self._validation.enter_context(run.shared_weights())

    def _join(self, accumulation: int, keeps_batch: bool) -> Optimizer:
        loader, inner, model = self._loader, self._inner, model_of(self._inner)
        steps, ranks = self._epochs * self._steps_in_epoch, count_of_ranks()
        samples = self._epochs * (length_of(loader.dataset) or len(loader) * ranks)
        log.show_progress()
        log.logger.info("Attached to the script's own loop: %s, %s, and %d epochs of %d batches%s.",
                        type(model).__name__, type(inner).__name__, self._epochs, len(loader),
                        f", {accumulation} for each step" if accumulation > 1 else "")
        rates = [group.get("lr") and float(group["lr"]) for group in inner.param_groups]
        run = Optimizer(model, inner, samples=samples, batch_size=samples / steps / ranks,
                        keep_batch=keeps_batch, _keeps_length=True)  # the loop counts its epochs
        run._loop.rates.leave_to_script(rates)
        run._schedule.checks_calls, run._has_warned_of_end = False, True
        return run

    def _take_over(self, first: Pass) -> None:
        """A lone machine reads its first batches again, and so goes on in the loader's order."""
        if self._first_epoch > 0:  # a second step shows the schedulers
            first.batches = itertools.islice(first.batches, self._accumulation)
            return
        first.batches = self._until_end(self._loop.epoch(self._last_step()))
        if self._is_ready and not self._run._feed.board.has_had_company:
            with Generators([]).forked():
                first.generators.load(first.randomness)
                for _ in itertools.islice(first.batches, first.drawn):
                    pass

    def _last_step(self) -> int:
        return (self._epoch + 1) * self._steps_in_epoch

    def _until_end(self, batches: Iterator[Any]) -> Iterator[Any]:
        """Between two epochs, the script validates and saves the weights that all share."""
        yield from batches
        self._is_between_epochs = True
        if not _accelerate_is_reading():
            self._validation.enter_context(self._run.shared_weights())

    def _end_if_complete(self) -> None:
        """A lone machine may have made fewer steps than planned, as with a GradScaler."""
        self._validation.close()
        if self._epoch + self._is_between_epochs >= self._epochs:
            self._run._end_run()


def _without_subclass(loader: Any) -> Any:
    """A subclass's __iter__() stays outside: it is what has called that of DataLoader."""
    if type(loader).__iter__ is DataLoader.__iter__:
        return loader
    plain = copy.copy(loader)
    plain.__class__ = DataLoader
    return plain


def _accelerate_is_reading() -> bool:
    """It fetches one batch ahead, so the epoch's last step is still to come."""
    module = sys.modules.get("accelerate.state")
    return module is not None and bool(module.GradientState().in_dataloader)


def _accumulating(accumulation: int) -> list[Any]:
    """Returns the Accelerator, if its accumulate() decides when the loop steps."""
    module = sys.modules.get("accelerate.accelerator")
    found = instances_of(module.Accelerator) if module and accumulation > 1 else []
    return [one for one in found if one.gradient_accumulation_steps == accumulation == one.step]
