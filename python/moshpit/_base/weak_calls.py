"""Callbacks that do not keep their object alive."""

import weakref
from typing import Any, Callable


def calling(known: "weakref.ref[Any]", method: Callable[..., None],
            *arguments: object) -> Callable[..., None]:
    def call(*_: object) -> None:
        if (owner := known()) is not None:
            method(owner, *arguments)

    return call
