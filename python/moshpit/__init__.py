"""Train one model on many machines that are unequal, badly connected and may disappear.

Wrap your optimizer in an Optimizer; examples/quickstart.py is a complete script. It is built on
three public classes: a Peer connects this process to a run, a TorchModel wraps a PyTorch module and
its optimizer, and a Trainer trains it together with the other peers.
"""

from typing import TYPE_CHECKING

from moshpit._base import installation, moved
from moshpit._moshpit import (
    Checkpoint, LostPeer, MemberStatus, Peer, RoundReport, RunPlan, Snapshot, StepHandle,
    StepOutcome, StepReport, Trainer, load_newest_checkpoint, plan_for, save_checkpoint, steps_for)
from moshpit._moshpit import ChunkReport, DownloadProgress, with_samples, __version__ as __version__
from moshpit.trained_model import TrainedModel

if TYPE_CHECKING:
    from moshpit.frameworks import attach
    from moshpit.optimizer import Optimizer
    from moshpit.owner import Owner
    from moshpit.shared_folder import SharedFolder
    from moshpit.torch_model import TorchModel
    from moshpit.transformers_callback import TransformersCallback
    from moshpit.weights import load_state_dict

__all__ = [
    "ChunkReport", "DownloadProgress", "Optimizer", "Owner", "attach",
    "Checkpoint", "Error", "LostPeer", "MemberStatus", "Peer", "RoundReport", "RunPlan",
    "SharedFolder", "Snapshot", "StepHandle", "StepOutcome", "StepReport", "TorchModel",
    "TrainedModel", "Trainer", "TrainingWarning", "TransformersCallback", "load_newest_checkpoint",
    "is_writer", "load_state_dict", "plan_for", "save_checkpoint", "steps_for", "with_samples"]

installation.warn_about_shared_files()
moved.register_former_modules()


class Error(Exception):
    """An operation failed. The message names the cause and the fix.

    The failure of another peer during training is not an error: it is listed in RoundReport.lost.

    `code` is "invalid_argument", "refused", "unreachable", "address_in_use", "incompatible",
    "bad_data", "io" or "cancelled". `cause` tells some errors of one code apart, such as
    "no_checkpoint", "corrupt_checkpoints", "run_complete" and "dismissed" (by the run's owner).
    """

    def __init__(self, code: str, message: str, cause: str = "other") -> None:
        super().__init__(code, message)
        self.code = code
        self.cause = cause

    def __str__(self) -> str:
        return str(self.args[1])


class TrainingWarning(UserWarning):
    """Training continues, but something needs attention. The message names the cause and the fix.

    To stop on these warnings: warnings.simplefilter("error", moshpit.TrainingWarning).
    """


def is_writer() -> bool:
    """Is true in one process of the run, and in a script that has joined none.

    Let that process push to a hub, or send a report. See also Optimizer.is_writer.
    """
    from moshpit._base import environment
    return environment.is_writer


def __getattr__(name: str) -> object:
    """Imports these classes on first use, so that PyTorch and Transformers stay optional."""
    if name == "attach":
        from moshpit.frameworks import attach
        return attach
    if name == "Optimizer":
        from moshpit.optimizer import Optimizer
        return Optimizer
    if name == "Owner":
        from moshpit.owner import Owner

        return Owner
    if name == "SharedFolder":
        from moshpit.shared_folder import SharedFolder
        return SharedFolder
    if name == "TorchModel":
        from moshpit.torch_model import TorchModel
        return TorchModel
    if name == "TransformersCallback":
        from moshpit.transformers_callback import TransformersCallback
        return TransformersCallback
    if name == "load_state_dict":
        from moshpit.weights import load_state_dict
        return load_state_dict
    raise AttributeError(f"module 'moshpit' has no attribute '{name}'")
