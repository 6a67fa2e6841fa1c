"""Makes a DataLoader that a framework iterates yield this machine's part of each pass."""

import functools
import math
from collections.abc import Mapping
from typing import Any

from torch.utils.data import DataLoader

from moshpit._base.patches import Patches
from moshpit._data.continued import Continued
from moshpit._data.feed import Feed
from moshpit._data.reader import Reader


def adopt(loader: Any, feed: Feed, patches: Patches, limit: float = math.inf) -> Reader:
    """Call use_batch() of the result whenever the loop gets a batch."""
    # Accelerate's wrapper fetches one batch ahead, or on rank 0 those of all ranks.
    if getattr(getattr(loader, "state", None), "num_processes", 1) == 1:
        loader = getattr(loader, "base_dataloader", loader)
    reader = feed.reader(loader, limit)
    patches.override(loader, __iter__=lambda _: iter(reader))
    return reader


def continue_passes(loader: Any, feed: Feed, patches: Patches, is_endless: bool) -> None:
    """For a framework that leaves the loader when the fleet ends an epoch."""
    continued = Continued(functools.partial(type(loader).__iter__, loader), feed.board)
    patches.callback(continued.close)
    patches.override(loader, __iter__=lambda _: continued.batches(is_endless))


def loaders_in(loaders: Any) -> list[Any]:
    if isinstance(loaders, (Mapping, tuple, list)):
        parts = loaders.values() if isinstance(loaders, Mapping) else loaders
        return [loader for part in parts for loader in loaders_in(part)]
    return [loaders] if isinstance(loaders, DataLoader) else []
