"""RunSettings: checks the arguments of an Optimizer, and turns them into a plan and a peer."""

import os
from typing import Any, Optional, Union

from moshpit import Error
from moshpit._base import log
from moshpit._base.environment import ADDRESS, INVITE, URL, on_off_or_auto
from moshpit._folder.files import place_of
from moshpit._moshpit import (
    PeerOptions,
    RunPlan,
    _find_invite,
    _for_slow_links,
    _invite_in,
    _owners_terms,
    plan_for,
)
from moshpit._run.length import Length, length_in_words

RunArgument = Union[str, "os.PathLike[str]", None]

# A script that sets any other field of the plan has chosen how to average, and gets no auto mode.
_FIELDS_OF_ANY_MODE = {"min_peers", "members_to_begin", "model", "settings", "seed", "frozen",
                       "grid", "largest_group", "outlier_factor", "weight_limit"}
_AVERAGING = ("rounds", "period", "period_time", "fragments", "merge", "codec", "state_codec",
              "state_every", "target_batch", "slow_momentum", "outer_lr", "outer_momentum")


class RunSettings:
    def __init__(self, length: Length, keywords: dict[str, Any]) -> None:
        keywords = dict(keywords)
        run, checkpoints, page = (keywords.pop(one, None) for one in ("run", "checkpoints", "page"))
        if isinstance(page, bool) or not isinstance(page, (int, str, type(None))):
            raise Error("invalid_argument", f"`page` must be a port or 'HOST:PORT', not {page!r}.")
        self.page = None if page == "" else page
        self.gpu_cache = _gpu_cache_from(keywords.pop("gpu_cache", "auto"))
        self.keeps_older = bool(keywords.pop("keep_older", False))
        keeps_length = keywords.pop("_keeps_length", False)
        self.invite, self.folder = _invite_or_folder(run)
        self.checkpoints = os.fspath(checkpoints) if checkpoints else None
        if self.folder and self.checkpoints:
            raise Error("invalid_argument", f"run='{self.folder}' is a shared folder, which gets "
                                            "the checkpoints: leave out `checkpoints`.")
        if not self.invite and URL.match(self.checkpoints or ""):  # or each would start a run there
            self.folder, self.checkpoints = self.checkpoints, None
        self.peer_options = {key: value for key, value in keywords.items()
                             if _is_field(PeerOptions, key) and key != "orders_folder"}
        self._fields = {key: value for key, value in keywords.items() if _is_field(RunPlan, key)}
        for key in sorted(keywords.keys() - self.peer_options.keys() - self._fields.keys()):
            raise TypeError(f"Optimizer() got an unknown argument '{key}': help(moshpit.Optimizer) "
                            "lists its own, help(moshpit.RunPlan) the plan's fields and "
                            "help(moshpit.Peer.start_run) the peer's options.")
        self._given = RunPlan(**self._fields)
        self.model_name = self._given.model
        self.leaves_mode_open = self._fields.keys() <= _FIELDS_OF_ANY_MODE
        steps, samples, self.is_guest = self._owners_terms()
        self.length = length if keeps_length else length.as_ordered(steps, samples)
        if self.length.is_owners:
            log.logger.warning("The owner has set %s in place of this script's %s. Schedulers are "
                               "stretched to it.", self.length.argument(), length.argument())

    def _owners_terms(self) -> tuple[int, int, bool]:
        folder = str(place_of(self.checkpoints)) if self.checkpoints else ""
        return _owners_terms(self.invite, folder) if self.invite else (0, 0, False)

    def new_plan(self, model: Any, mode_of_run: Optional[str] = None) -> RunPlan:
        """A run in moshpit-sgd mode stays in it: that is the default of release 0.2.0."""
        fields = dict(self._fields)
        is_auto = self.leaves_mode_open and mode_of_run != "moshpit-sgd"
        is_auto = is_auto and not model._selection.aliases.overlap  # which rules out fragments
        mode = fields.pop("mode", "auto" if is_auto else "moshpit-sgd")
        if mode == "outer":
            preset = _for_slow_links(RunPlan(**{"changes": model.parameters.size, **self._fields}))
            for name in ("fragments", "codec", "outer_momentum"):
                fields.setdefault(name, getattr(preset, name))
        return self.length.applied_to(plan_for(model, mode, **fields))

    def plan_after(self, saved: RunPlan, model: Any) -> RunPlan:
        """A script that says nothing about averaging goes on as the checkpoint's run did."""
        inherits = "mode" not in self._fields and saved.mode != "auto" and (
            self.leaves_mode_open or saved.mode != "moshpit-sgd")
        if not inherits:
            return self.new_plan(model)
        kept = {name: getattr(saved, name) for name in _AVERAGING}
        if not self._fields.keys() & {"period", "fragments"}:
            kept["overlap"] = saved.overlap
        if "outer_rate" in self._fields:
            del kept["outer_lr"]
        return self.length.applied_to(plan_for(model, saved.mode, **{**kept, **self._fields}))

    def check(self, plan: RunPlan) -> None:
        """Compares the arguments with the plan of the run, which its first peer has chosen."""
        if plan.mode != self._fields.get("mode", plan.mode):
            raise Error("incompatible", f"The run has mode='{plan.mode}', but this script has "
                                        f"mode='{self._given.mode}': {self._how_to_agree()}")
        if not self.length.is_that_of(plan):
            raise Error("incompatible", f"The run has {length_in_words(plan)}, but this script has "
                                        f"{self.length.argument()}: {self._how_to_agree()}")
        if differing := [key for key in self._fields
                         if getattr(plan, key) != getattr(self._given, key)]:
            theirs = ", ".join(f"{key}={getattr(plan, key)!r}" for key in differing)
            log.warn(f"The run keeps its own {theirs}, which this script sets differently: "
                     f"{self._how_to_agree()}")
        if plan.period_time and plan.mode != "collective" and not plan.samples:
            log.logger.warning("With period_time, steps=%d counts periods of %g s, and so does "
                               "the scheduler.", self.length.steps, plan.period_time)

    def _how_to_agree(self) -> str:
        new_run = "use a new folder" if self.folder else "leave out the invite"
        return f"use the same arguments on all machines, or {new_run} to start another run."


def copy_of(plan: RunPlan, **changes: Any) -> RunPlan:
    copy = RunPlan()
    for name in vars(RunPlan):
        if _is_field(RunPlan, name):
            setattr(copy, name, changes.get(name, getattr(plan, name)))
    return copy


def _is_field(kind: type, name: str) -> bool:
    return isinstance(getattr(kind, name, None), property)


def _gpu_cache_from(value: object) -> str:
    try:
        return on_off_or_auto(str(value))
    except ValueError as error:
        raise Error("invalid_argument", f"`gpu_cache` must be {error}, not {value!r}.") from None


def _invite_or_folder(run: RunArgument) -> tuple[Optional[str], Optional[str]]:
    if run is None or run == "":
        return _find_invite(), None
    text = os.fspath(run)
    if INVITE.search(text):  # also a damaged one: a password must not become a folder's name
        return _invite_in(os.fsencode(text)), None
    if ADDRESS.match(text):
        raise Error("invalid_argument", f"run='{text}' is neither an invite nor a folder: pass the "
                                        "invite that the first machine printed (moshpit1:...), or "
                                        "a folder that all machines have mounted, or a bucket's "
                                        "URL (s3://, gs:// or az://).")
    if os.environ.get("MOSHPIT_INVITE"):
        log.warn(f"MOSHPIT_INVITE is ignored, because run='{text}' names a folder. Mount that "
                 "folder on all machines, or leave out `run` to join by the invite.")
    return None, text
