"""attach(): one line that makes a framework's Trainer take part in a run."""

from typing import TYPE_CHECKING, Any, Optional, Protocol

from moshpit import Error
from moshpit._base import versions

if TYPE_CHECKING:
    from moshpit.optimizer import Optimizer


class Attached(Protocol):
    optimizer: Optional["Optimizer"]


def attach(trainer: object, **options: Any) -> Attached:
    """Call this before train() of a transformers.Trainer, or fit() of a Lightning Trainer.

    When training begins, the trainer's own optimizer is wrapped in a moshpit.Optimizer with the
    trainer's steps, batch size, scheduler and gradient clipping. Machines with the same data share
    out the batches of its DataLoader. EarlyStopping ends the run on all machines.

    With keep_batch=True, the machines divide the trainer's batch among them, and make its steps
    and epochs together. With share_epochs=True, each has the whole batch, as under DDP, so they
    make fewer steps. Both end the run sooner. Otherwise each machine makes all epochs. Give the
    length in samples=, or in max_steps, if the machines have different data sets.

    The options are those of Optimizer, such as run, mode and min_peers. The attribute `optimizer`
    of the result is that Optimizer, once training has begun.
    """
    packages = {kind.__module__.partition(".trainer")[0] for kind in type(trainer).__mro__
                if kind.__name__ == "Trainer"}
    if "transformers" in packages:
        versions.require("transformers")
        from moshpit._integrations.transformers import TransformersRun
        return TransformersRun(trainer, options)
    for package in sorted(packages & {"lightning.pytorch", "pytorch_lightning"}):
        versions.require(package)
        from moshpit._integrations.lightning import attach_to
        return attach_to(trainer, package, options)
    raise Error("invalid_argument", "attach() takes a Trainer of Transformers or Lightning, not a "
                                    f"{type(trainer).__name__}. In your own loop, and with "
                                    "Accelerate, use moshpit.Optimizer.")
