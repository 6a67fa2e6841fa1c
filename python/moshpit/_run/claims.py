"""A new Optimizer closes the earlier ones in its way, as when a notebook cell runs again."""

import os
import weakref
from typing import Any

from moshpit._base.environment import URL
from moshpit._run.settings import RunSettings

_held: "weakref.WeakKeyDictionary[Any, set[object]]" = weakref.WeakKeyDictionary()


def take_over(optimizer: Any, objects: list[object], settings: RunSettings) -> None:
    """Two peers of one process may train in one run, but not with one model, port or folder."""
    listen = str(settings.peer_options.get("listen", ""))
    claims: set[object] = set(map(id, objects))
    if (port := listen.rpartition(":")[2]).isdigit() and int(port) > 0:
        claims.add(listen)
    if settings.checkpoints and not URL.match(settings.checkpoints):
        claims.add(os.path.realpath(settings.checkpoints))
    run = ("run", settings.folder or settings.invite or object())
    for earlier, held in list(_held.items()):
        if held & claims or (run in held and earlier.finished):
            earlier.close()
    _held[optimizer] = claims | {run}
