"""Opens the peer of an Optimizer, in the way that the library decides."""

import contextlib
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Optional, Union

from moshpit import Error
from moshpit._base.log import logger
from moshpit._base.waiting import interruptibly
from moshpit._folder.files import Place, place_of
from moshpit._folder.own_folder import OwnFolder, load_unless_damaged
from moshpit._folder.run_bucket import RunBucket
from moshpit._moshpit import Checkpoint, Peer, _Course, _decide, _default_mode, _fit_checkpoint
from moshpit._run.relayout import rearranged
from moshpit._run.settings import RunSettings

Storage = Union[OwnFolder, RunBucket]  # what `checkpoints` names


def course_from(checkpoint: Optional[Checkpoint], settings: RunSettings,
                model: Any) -> tuple[_Course, Optional[Checkpoint]]:
    """Returns the checkpoint too, because it may have to be rearranged for the model."""
    if checkpoint:
        wanted = settings.plan_after(checkpoint.plan, model)
        checkpoint = rearranged(checkpoint, wanted, model)
    else:
        wanted = settings.new_plan(model, _default_mode(settings.invite))
    with _naming(settings.folder or settings.checkpoints):
        return _decide(wanted, settings.length.planned_steps, settings.invite,
                       checkpoint), checkpoint


def storage_at(checkpoints: str) -> Storage:
    place = place_of(checkpoints)
    return OwnFolder(place) if isinstance(place, Path) else RunBucket(place)


def arrive(settings: RunSettings, model: Any,
           folder: Optional[Storage]) -> tuple[Peer, Optional[Checkpoint]]:
    """For a run without a shared folder. Returns the checkpoint to pass to Trainer."""
    path = folder.path if folder else None
    last = folder.load(settings.invite) if folder else load_unless_damaged(settings.invite, None)
    course, checkpoint = course_from(last, settings, model)
    if checkpoint or course.action == "join":
        (logger.warning if course.has_changes else logger.info)("%s", course.reason)
    peer = _open(course, settings, model, path if isinstance(path, Path) else None)
    if checkpoint:
        with contextlib.ExitStack() as undo, _naming(path):
            undo.callback(peer.leave)
            if folder:
                folder.fit(checkpoint, peer, settings.length.planned_steps)
            else:
                _fit_checkpoint(checkpoint, peer, settings.length.planned_steps, None)
            undo.pop_all()
    if folder and checkpoint and peer.started_the_run:
        logger.info("Resumed the run from the checkpoint in %s.", folder.path)
    elif course.action == "meet":
        logger.info("%s the run.", "Started" if peer.started_the_run else "Joined")
    return peer, checkpoint


def _open(course: _Course, settings: RunSettings, model: Any, folder: Optional[Path]) -> Peer:
    options, other_default = settings.peer_options, None
    if folder:
        options = {**options, "orders_folder": folder}
    if course.action == "start" and options.get("outbound_only"):
        raise Error("invalid_argument", "A peer with outbound_only=True cannot start a run, "
                                        "because nobody could join: pass an invite as `run`, "
                                        "or set MOSHPIT_INVITE.")
    if course.action == "start" and "advertise" not in options:
        options = {"listen": "0.0.0.0:0", **options}
    if course.action == "meet" and settings.leaves_mode_open:
        other_mode = "moshpit-sgd" if course.plan.mode == "auto" else "auto"
        other_default = settings.new_plan(model, other_mode)

    def enter() -> Peer:
        return Peer._enter(course, other_default, settings.model_name, _tell, **options)

    return interruptibly(enter) if course.action == "join" else enter()  # whose attempts take long


@contextlib.contextmanager
def _naming(folder: Union[Place, str, None]) -> Iterator[None]:
    try:
        yield
    except Error as error:
        if error.cause == "checkpoint_ahead":
            fix = f"Stop the run and resume it from {folder}"
        elif error.code == "incompatible":
            fix = f"Use the arguments that {folder} was written with"
        else:
            raise
        raise Error(error.code, f"{error} {fix}, or pass another folder.", error.cause) from None


def _tell(news: str) -> None:
    logger.info("%s", news)
