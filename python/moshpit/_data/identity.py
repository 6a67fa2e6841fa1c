"""Keys by which peers recognize that they have the same data."""

import contextlib
import hashlib
import multiprocessing
import os
import pickle
import signal
from collections.abc import Iterator, Mapping
from typing import Any, Callable, Optional

import torch
from torch import Tensor
from torch.utils.data import TensorDataset

from moshpit._state.randomness import seed_on_cpu
from moshpit._state.tensors import bytes_of

KEY_SIZE = 8
_EXAMPLES_READ = 3
_READING_TIMEOUT = 20  # seconds


def key_of(value: object) -> Optional[bytes]:
    try:
        return hashlib.sha256(b"".join(_pieces_of(value))).digest()[:KEY_SIZE]
    except Exception:  # such data count as a peer's own
        return None


def key_of_data_set(data: Any) -> Optional[bytes]:
    """Returns None if its examples cannot be read here, or differ from one reading to the next."""
    if type(data) in (list, tuple, range, Tensor, TensorDataset):
        return _key_of_examples(data) if len(data) else None

    def key_if_repeatable() -> Optional[bytes]:
        keys = set()
        for _ in range(2):
            seed_on_cpu(0)  # for random augmentations
            keys.add(_key_of_examples(data))
        return keys.pop() if len(keys) == 1 else None

    return key_from_child(key_if_repeatable)


def length_of(data: Any) -> Optional[int]:
    try:
        return len(data)
    except (TypeError, NotImplementedError, OverflowError):
        return None


def key_from_child(find: Callable[[], Optional[bytes]]) -> Optional[bytes]:
    """A forked process leaves no trace: a sampler keeps its state, and a loader's workers do not
    inherit a file that the data set opens on first use."""
    with contextlib.suppress(OSError, EOFError):
        return _in_child(find)
    return None


def _in_child(find: Callable[[], Optional[bytes]]) -> Optional[bytes]:
    receiver, sender = multiprocessing.Pipe(duplex=False)
    if (child := os.fork()) == 0:
        try:
            torch.set_num_threads(1)
            sender.send(find())
        finally:
            os._exit(0)
    sender.close()
    try:
        return receiver.recv() if receiver.poll(_READING_TIMEOUT) else None
    finally:
        os.kill(child, signal.SIGKILL)
        os.waitpid(child, 0)


def _key_of_examples(data: Any) -> Optional[bytes]:
    last = len(data) - 1
    return key_of([last, *(data[last * i // (_EXAMPLES_READ - 1)] for i in range(_EXAMPLES_READ))])


def _pieces_of(value: object) -> Iterator[bytes]:
    if isinstance(value, Tensor):
        yield bytes_of(value).numpy().tobytes()
    elif isinstance(value, (Mapping, tuple, list)):
        for item in value.values() if isinstance(value, Mapping) else value:
            yield from _pieces_of(item)
    else:
        yield value.tobytes() if hasattr(value, "tobytes") else pickle.dumps(value, protocol=4)
