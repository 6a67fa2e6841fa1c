"""Options of an Optimizer that come from the environment, and from `moshpit launch`.

The command's options override the script's arguments, which override the MOSHPIT_* variables.
"""

import json
import os
import re
from pathlib import Path
from typing import Any, Callable, NamedTuple, Optional

from moshpit import Error

LAUNCH = "MOSHPIT_LAUNCH"  # the variable in which the command passes a Launch to its processes
INVITE = re.compile(r"moshpit\d+:", re.IGNORECASE)
BUCKET_SCHEMES = ("s3", "gs", "az")
ADDRESS = re.compile(rf"[\w.-]+:\d+$|(?!({'|'.join(BUCKET_SCHEMES)}):)\w+://")
URL = re.compile(r"[a-z0-9+]{2,}:/")

# Of the latest Optimizer, for a script that has no name for it.
has_joined = False
is_writer = True


def positive_integer(text: str) -> int:
    if not (text.isascii() and text.isdigit() and 0 < int(text) < 2**31):
        raise ValueError("a positive whole number")
    return int(text)


def _truth(text: str) -> bool:
    words = {"1": True, "true": True, "yes": True, "0": False, "false": False, "no": False}
    if text.lower() not in words:
        raise ValueError("true or false")
    return words[text.lower()]


def on_off_or_auto(text: str) -> str:
    if text.lower() in ("on", "off", "auto"):
        return text.lower()
    try:
        return "on" if _truth(text) else "off"
    except ValueError:
        raise ValueError("on, off or auto") from None


class Option(NamedTuple):
    flag: str  # as the program `moshpit` spells it
    value: str
    help: str
    parse: Callable[[str], Any] = str

    @property
    def variable(self) -> str:
        return "MOSHPIT_" + self.flag.upper().replace("-", "_")


OPTIONS = {
    "run": Option("run", "FOLDER|URL|INVITE", "A folder or bucket for all machines, or an invite "
                  "(default: MOSHPIT_INVITE, or else a new run, whose invite is printed)"),
    "checkpoints": Option("checkpoints", "FOLDER|URL", "Where a run with an invite saves and "
                          "resumes: a folder of this machine alone, or a bucket for all machines"),
    "keep_older": Option("keep-older", "", "Also keep older checkpoints, at growing distances",
                         _truth),
    "min_peers": Option("min-peers", "N", "Wait for this many machines before training starts",
                        positive_integer),
    "listen": Option("listen", "[HOST:]PORT", "Address to listen on"),
    "advertise": Option("advertise", "HOST[:PORT]", "Public address of this machine, behind NAT"),
    "outbound_only": Option("outbound-only", "", "Accept no incoming connections", _truth),
    "bandwidth": Option("bandwidth-limit", "UP/DOWN", "Bytes per second, such as 10M/50M"),
    "name": Option("name", "NAME", "This machine's name in `moshpit status`"),
    "site": Option("site", "NAME", "Machines of one site average among themselves first"),
    "page": Option("page", "[HOST:]PORT", "Serve the live page, /metrics and /healthz"),
    "gpu_cache": Option("gpu-cache", "on|off|auto", "Keep a copy of the shared weights on the GPU "
                        "(default: auto, if it has ample free memory)", on_off_or_auto),
}
# A source that gives the first one rules out those of weaker sources.
_EXCLUDES = {"outbound_only": ("listen", "advertise"), "listen": ("outbound_only",),
             "advertise": ("outbound_only",)}


class Launch(NamedTuple):
    options: dict[str, Any]
    epochs: Optional[int]
    keeps_batch: bool
    marker: str  # a file whose existence tells the command that the script has joined a run


def launch() -> Optional[Launch]:
    text = os.environ.get(LAUNCH)
    return Launch(**json.loads(text)) if text else None


def note_joining() -> None:
    global has_joined
    has_joined = True
    if (given := launch()) and Path(given.marker).parent.is_dir():
        Path(given.marker).touch()


def is_temporary(path: str) -> bool:
    """Whether it is in the folder that the command deletes at its end."""
    given = launch()
    return given is not None and Path(given.marker).parent in Path(path).parents


def applied_to(arguments: dict[str, Any]) -> dict[str, Any]:
    given = launch()
    of_script = {name: value for name, value in arguments.items()
                 if value is not None or name not in OPTIONS}
    merged: dict[str, Any] = {}
    for source in (_variables(), of_script, given.options if given else {}):
        for name in filter(source.get, _EXCLUDES):
            merged = {key: one for key, one in merged.items() if key not in _EXCLUDES[name]}
        if is_folder(source.get("run")):
            merged.pop("checkpoints", None)
        merged.update(source)
    return merged


def is_folder(run: Any) -> bool:
    """An address is none either: RunSettings refuses it."""
    return bool(run) and not (INVITE.search(os.fspath(run)) or ADDRESS.match(os.fspath(run)))


def _variables() -> dict[str, Any]:
    found = {}
    for name, option in OPTIONS.items():
        if text := os.environ.get(option.variable, "").strip():
            try:
                found[name] = option.parse(text)
            except ValueError as error:
                raise Error("invalid_argument",
                            f"{option.variable} must be {error}, not {text!r}.") from None
    return found
