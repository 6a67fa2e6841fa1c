"""Opens the peer of an Optimizer that has no shared folder: it joins, resumes or starts a run."""

import base64
import contextlib
import hashlib
from typing import Any, Optional

from moshpit import Error
from moshpit._base.log import logger
from moshpit._folder.own_folder import OwnFolder
from moshpit._moshpit import Checkpoint, Peer, RunPlan, _is_of_invite
from moshpit._run.settings import RunSettings

_PREMADE = "moshpit2:"
_SECRET_SIZE = 16  # Invite::secret_size
_AUTO_MARK = bytes(2)  # `moshpit invite new` makes the run id begin with it


def arrive(settings: RunSettings, model: Any,
           folder: Optional[OwnFolder]) -> tuple[Peer, Optional[Checkpoint]]:
    """Returns the peer, and the checkpoint to pass to Trainer."""
    checkpoint = folder.load() if folder else None
    if settings.invite and not settings.invite.startswith(_PREMADE):
        logger.info("Joining the run of the invite.")
        peer = Peer.meet(settings.invite, model=settings.model_name, on_wait=_tell,
                         **settings.peer_options)
        if folder and checkpoint:
            _check_is_of_the_run(folder, checkpoint, peer)
        return peer, checkpoint
    mode = checkpoint.plan.mode if checkpoint else _default_mode(settings.invite)
    plan = settings.new_plan(model, mode)
    if folder and checkpoint:
        if settings.invite and not _is_of_invite(checkpoint, settings.invite):
            raise Error("invalid_argument", f"{folder.path} holds a checkpoint of a run with "
                        "another invite: pass another folder as `checkpoints`. To start from its "
                        "weights, load them with moshpit.load_state_dict().")
        plan = folder.plan_to_resume(checkpoint, plan)
    step = checkpoint.step if checkpoint else 0
    if step >= plan.steps:  # the other machines have probably finished too
        if folder:
            folder.close(None)  # a new checkpoint would carry the id of this peer's own run
        return Peer.start_run(plan, step), checkpoint
    if settings.invite:
        peer = _meet(settings.invite, settings, model, plan, step)
    else:
        peer = _start(plan, step, settings.peer_options)
    if folder and checkpoint and peer.started_the_run:
        logger.info("Resumed the run from the checkpoint in %s.", folder.path)
    elif settings.invite:
        logger.info("%s the run.", "Started" if peer.started_the_run else "Joined")
    return peer, checkpoint


def _default_mode(invite: Optional[str]) -> str:
    """An unmarked invite may have a run of release 0.2.0, stored on machines that come later.

    A run cannot change its mode when they do, and until then only the invite tells of them.
    """
    return "moshpit-sgd" if invite and not _run_id(invite).startswith(_AUTO_MARK) else "auto"


def _run_id(invite: str) -> bytes:
    """Of a valid pre-made invite, as docs/reference/formats.md defines it."""
    secret = base64.urlsafe_b64decode(invite.removeprefix(_PREMADE) + "==")[:_SECRET_SIZE]
    fields = (len(field).to_bytes(8, "little") + field for field in (b"pre-made invite", secret))
    return hashlib.sha256(b"".join(fields)).digest()


def _meet(invite: str, settings: RunSettings, model: Any, plan: RunPlan, step: int) -> Peer:
    """A script that leaves the mode open joins a run with the default of either release."""
    try:
        return Peer.meet(invite, plan, step, on_wait=_tell, **settings.peer_options)
    except Error as error:
        if error.code == "incompatible" and settings.leaves_mode_open and step == 0:
            other = "moshpit-sgd" if plan.mode == "auto" else "auto"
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


def _check_is_of_the_run(folder: OwnFolder, checkpoint: Checkpoint, peer: Peer) -> None:
    """Otherwise the folder would mix the checkpoints of two runs."""
    try:
        folder.plan_to_resume(checkpoint, peer.plan)
        if checkpoint.step > peer.snapshot().step:
            raise Error("invalid_argument", f"The checkpoint in {folder.path} is ahead of the run: "
                                            "resume from it without an invite, or pass another "
                                            "folder as `checkpoints`.")
    except Error:
        peer.leave()
        raise
