"""Makes Lightning's loops follow the run, while the Trainer's settings read as the script's."""

import sys
from typing import Any, Callable

from moshpit._base.patches import Patches
from moshpit._integrations.loaders import loaders_in


def defer_reading(fit: Any, patches: Patches, defers: Callable[[], bool],
                  on_new_loader: Callable[[], None]) -> None:
    """Lightning opens a loader as soon as it has one, which draws random numbers and batches."""
    module, setup_data = sys.modules[type(fit).__module__], fit.setup_data

    def open_empty(fetcher: Any) -> None:
        with Patches() as inside:
            for loader in loaders_in(fit._combined_loader.flattened):
                inside.override(loader, __iter__=lambda _: iter(()))
            iter(fetcher)

    def without_reading() -> None:
        before = fit._combined_loader
        with Patches() as inside:
            if defers():
                inside.set(module, "iter", open_empty)
            setup_data()
        if fit._combined_loader is not before:
            on_new_loader()

    patches.set(fit, "setup_data", without_reading)


def lift_limits(fit: Any, patches: Patches, is_lifted: Callable[[], bool],
                is_over: Callable[[], bool]) -> None:
    """A machine may make more steps than the run, and must stop with it despite min_epochs."""
    def without_limits(native: Any) -> Any:
        def is_done(loop: Any) -> bool:
            with Patches() as inside:
                if is_lifted():
                    inside.set(fit, "max_epochs", -1)
                    inside.set(fit.epoch_loop, "max_steps", -1)
                return bool(native.fget(loop))

        return property(is_done)

    can_stop, epoch_loop = type(fit)._can_stop_early, fit.epoch_loop
    can_stop_or_must: Any = property(lambda loop: is_over() or can_stop.fget(loop))
    patches.override(fit, done=without_limits(type(fit).done), _can_stop_early=can_stop_or_must)
    patches.override(epoch_loop,
                     _is_training_done=without_limits(type(epoch_loop)._is_training_done))


def validate_at_marks(trainer: Any, patches: Patches, jumps: Callable[[], bool]) -> None:
    """Lightning validates at multiples of a count that skips and repeats values in company."""
    loop = trainer.fit_loop.epoch_loop
    native, passed = loop._should_check_val_fx, [(-1, 0)]

    def is_due(*arguments: Any) -> bool:
        every, by_epoch = trainer.val_check_batch, trainer.check_val_every_n_epoch is not None
        if not isinstance(every, int):
            return bool(native(*arguments))
        count = (loop.batch_progress.current if by_epoch else loop.batch_progress.total).ready
        mark = (trainer.current_epoch if by_epoch else 0, count // every)
        is_first, is_new = passed[0][0] < 0, mark[1] > 0 and mark > passed[0]
        passed[0] = max(passed[0], mark)
        if not jumps() or (trainer.should_stop and trainer.fit_loop._can_stop_early):
            return bool(native(*arguments))
        return is_new and (count % every == 0 or not is_first) and loop._should_check_val_epoch()

    patches.set(loop, "_should_check_val_fx", is_due)
