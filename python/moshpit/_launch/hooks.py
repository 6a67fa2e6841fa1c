"""What `moshpit launch` changes in a library when the script imports it.

That may happen while moshpit imports the library, so most of moshpit is imported only later.
"""

import contextlib
import functools
from collections.abc import Iterator
from types import ModuleType
from typing import Any, Callable, Optional

from moshpit import Error
from moshpit._base import environment, log, versions
from moshpit._launch.watch import Watch

_watch = Watch()
_has_trained: list[str] = []


def install_in(module: ModuleType) -> None:
    if module.__name__ == "torch":
        versions.require("launch")
        _watch.install()
    elif module.__name__ == "transformers.trainer":
        _wrap(module.Trainer, "train", _train)
    else:
        _wrap(module.Trainer, "fit", _fit)


def _wrap(kind: type, name: str, replacement: Callable[..., Any]) -> None:
    native = getattr(kind, name)

    @functools.wraps(native)
    def method(trainer: Any, *arguments: Any, **options: Any) -> Any:
        with _watch.paused():
            return replacement(trainer, functools.partial(native, trainer, *arguments, **options))

    setattr(kind, name, method)


def _options() -> dict[str, Any]:
    launch = environment.launch()
    return {"keep_batch": launch is None or launch.keeps_batch, "_shares_length": True}


def _announce(trainer: Any) -> None:
    log.show_progress()
    launch, name = environment.launch(), type(trainer).__name__
    if _has_trained or _watch.loop:
        raise Error("invalid_argument", "moshpit launch trains one model for each command, but the "
                                        "script starts a second training. Make two commands of it, "
                                        "or call moshpit.attach(trainer, run=...) for each.")
    _has_trained.append(name)
    log.logger.info("Attached to the %s of %s%s.", name, type(trainer).__module__.partition(".")[0],
                    ", whose own length counts, not --epochs" if launch and launch.epochs else "")


def _train(trainer: Any, train: Callable[[], Any]) -> Any:
    versions.require("transformers")
    from moshpit._integrations.transformers import TransformersRun
    from moshpit.transformers_callback import TransformersCallback

    if any(isinstance(one, (TransformersRun, TransformersCallback))
           for one in trainer.callback_handler.callbacks):
        environment.note_joining()
        return train()
    _announce(trainer)
    options = _options()
    if options["keep_batch"] and hasattr(trainer, "num_generations"):  # as in GRPO and RLOO
        log.logger.info("Its loss compares the examples of a batch, so that is not divided.")
        options["keep_batch"] = False
    run = TransformersRun(trainer, options, train)
    _push_only_as_writer(trainer, lambda: run.optimizer)
    try:
        return run.train()
    finally:
        trainer.remove_callback(run)


def _push_only_as_writer(trainer: Any, optimizer: Callable[[], Any]) -> None:
    push, push_checkpoint = trainer.push_to_hub, trainer._push_from_checkpoint

    def is_writer() -> bool:
        return optimizer() is None or optimizer()._status.company.is_writer

    def push_or_save(*arguments: Any, **options: Any) -> Optional[Any]:
        if is_writer():
            return push(*arguments, **options)
        log.logger.info("Another machine pushes the model to the hub.")
        trainer.save_model(_internal_call=True)
        return None

    trainer.push_to_hub = push_or_save
    trainer._push_from_checkpoint = lambda *folder: is_writer() and push_checkpoint(*folder)


def _fit(trainer: Any, fit: Callable[[], Any]) -> Any:
    from moshpit import frameworks
    from moshpit._integrations.lightning import LightningRun
    from moshpit.optimizer import Optimizer

    if any(isinstance(one, LightningRun) for one in trainer.callbacks):
        return fit()
    run: Any = frameworks.attach(trainer, **_options())
    start = run.on_train_start

    def start_unless_joined(trainer: Any, module: Any) -> None:
        if any(isinstance(one, Optimizer) for one in trainer.optimizers):
            trainer.callbacks = [one for one in trainer.callbacks if one is not run]
            run.teardown(trainer, module, "fit")
            iter(trainer.fit_loop._data_fetcher)
        else:
            _announce(trainer)
            start(trainer, module)

    run.on_train_start = start_unless_joined
    with _removing(run, trainer):
        return fit()


@contextlib.contextmanager
def _removing(callback: object, trainer: Any) -> Iterator[None]:
    try:
        yield
    finally:
        trainer.callbacks = [one for one in trainer.callbacks if one is not callback]
