"""Opens the peer of an Optimizer, in the way that the library decides."""

import base64
import contextlib
import hashlib
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Optional, Union

from moshpit import Error
from moshpit._base.log import logger
from moshpit._base.waiting import interruptibly
from moshpit._folder.own_folder import OwnFolder
from moshpit._moshpit import Checkpoint, Peer, RunPlan, _Course, _decide, _fit_checkpoint
from moshpit._run.relayout import rearranged
from moshpit._run.settings import RunSettings

_PREMADE = "moshpit2:"
_SECRET_SIZE = 16  # Invite::secret_size
_AUTO_MARK = bytes(2)  # `moshpit invite new` makes the run id begin with it


def course_from(checkpoint: Optional[Checkpoint], settings: RunSettings,
                model: Any) -> tuple[_Course, Optional[Checkpoint]]:
    """Returns the checkpoint too, because it may have to be rearranged for the model."""
    if checkpoint:
        wanted = settings.plan_after(checkpoint.plan, model)
        checkpoint = rearranged(checkpoint, wanted, model)
    else:
        wanted = settings.new_plan(model, _default_mode(settings.invite))
    with _naming(settings.folder or settings.checkpoints):
        return _decide(wanted, settings.steps, settings.invite, checkpoint), checkpoint


def arrive(settings: RunSettings, model: Any,
           folder: Optional[OwnFolder]) -> tuple[Peer, Optional[Checkpoint]]:
    """For a run without a shared folder. Returns the checkpoint to pass to Trainer."""
    course, checkpoint = course_from(folder.load() if folder else None, settings, model)
    if checkpoint or course.action == "join":
        (logger.warning if course.has_changes else logger.info)("%s", course.reason)
    peer = _open(course, settings, model)
    if folder and checkpoint:
        with contextlib.ExitStack() as undo, _naming(folder.path):
            undo.callback(peer.leave)
            _fit_checkpoint(checkpoint, peer, settings.steps, folder.path)
            undo.pop_all()
    if folder and checkpoint and peer.started_the_run:
        logger.info("Resumed the run from the checkpoint in %s.", folder.path)
    elif course.action == "meet":
        logger.info("%s the run.", "Started" if peer.started_the_run else "Joined")
    return peer, checkpoint


def _open(course: _Course, settings: RunSettings, model: Any) -> Peer:
    invite, options = settings.invite or "", settings.peer_options
    if course.action == "finished":
        return Peer.start_run(course.plan, course.step)
    if course.action == "start":
        return _start(course.plan, course.step, options)
    if course.action == "meet":
        return _meet(invite, settings, model, course)
    return interruptibly(
        lambda: Peer.meet(invite, model=settings.model_name, on_wait=_tell, **options))


@contextlib.contextmanager
def _naming(folder: Union[Path, str, None]) -> Iterator[None]:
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


def _default_mode(invite: Optional[str]) -> str:
    """An unmarked invite may have a run of release 0.2.0, stored on machines that come later.

    A run cannot change its mode when they do, and until then only the invite tells of them.
    """
    is_old = invite and invite.startswith(_PREMADE) and not _run_id(invite).startswith(_AUTO_MARK)
    return "moshpit-sgd" if is_old else "auto"


def _run_id(invite: str) -> bytes:
    """Of a valid pre-made invite, as docs/reference/formats.md defines it."""
    secret = base64.urlsafe_b64decode(invite.removeprefix(_PREMADE) + "==")[:_SECRET_SIZE]
    fields = (len(field).to_bytes(8, "little") + field for field in (b"pre-made invite", secret))
    return hashlib.sha256(b"".join(fields)).digest()


def _meet(invite: str, settings: RunSettings, model: Any, course: _Course) -> Peer:
    """A script that leaves the mode open joins a run with the default of either release."""
    try:
        return Peer.meet(invite, course.plan, course.step, on_wait=_tell,
                         overtakes=course.overtakes, **settings.peer_options)
    except Error as error:
        if error.code == "incompatible" and settings.leaves_mode_open and course.step == 0:
            other = "moshpit-sgd" if course.plan.mode == "auto" else "auto"
            with contextlib.suppress(Error):
                return Peer.meet(invite, settings.new_plan(model, other), on_wait=_tell,
                                 **settings.peer_options)
        raise


def _tell(news: str) -> None:
    logger.info("%s", news)


def _start(plan: RunPlan, step: int, options: dict[str, Any]) -> Peer:
    if options.get("outbound_only"):
        raise Error("invalid_argument", "A peer with outbound_only=True cannot start a run, "
                                        "because nobody could join: pass an invite as `run`, "
                                        "or set MOSHPIT_INVITE.")
    if "advertise" not in options:
        options = {"listen": "0.0.0.0:0", **options}
    return Peer.start_run(plan, step, **options)
