"""Makes a DataLoader that a framework has built behave like one with sampler() in batches()."""

from collections.abc import Mapping
from typing import Any

import torch
from torch.utils.data import DataLoader, DistributedSampler, RandomSampler, Sampler

from moshpit._base.patches import Patches
from moshpit._data.feed import Feed
from moshpit._data.identity import length_of
from moshpit._data.reader import Reader, sampler_owner


def adopt(loader: Any, feed: Feed, patches: Patches, keeps_length: bool = False) -> list[Reader]:
    """Call use_batch() of each result whenever the loop gets a batch."""
    if isinstance(loader, (Mapping, tuple, list)):
        parts = loader.values() if isinstance(loader, Mapping) else loader
        return [reader for part in parts for reader in adopt(part, feed, patches, keeps_length)]
    if not isinstance(loader, DataLoader):
        return []
    # Accelerate's wrapper fetches one batch ahead, or on rank 0 those of all ranks.
    if getattr(getattr(loader, "state", None), "num_processes", 1) == 1:
        loader = getattr(loader, "base_dataloader", loader)
    _shuffle_by_run(sampler_owner(loader), loader.dataset, feed, patches)
    reader = feed.reader(loader, splits=not (keeps_length and length_of(loader.dataset)))
    patches.override(loader, __iter__=lambda _: iter(reader))
    return [reader]


def _shuffle_by_run(owner: Any, data: Any, feed: Feed, patches: Patches) -> None:
    sampler = getattr(owner, "sampler", None)
    is_plain = type(sampler).__name__ in ("RandomSampler", "SeedableRandomSampler")
    if type(sampler) is DistributedSampler and sampler.shuffle and not sampler.drop_last:
        patches.set(owner, "sampler", feed.sampler(data))
    elif (is_plain and isinstance(sampler, RandomSampler) and not sampler.replacement
          and len(sampler) == len(data)):
        patches.set(owner, "sampler", feed.sampler(data, by_rank=False))
    else:
        for part in (owner, sampler):
            _reseed(part, feed.terms.machine_seed, patches)


def _reseed(sampler: Any, seed: int, patches: Patches) -> None:
    """A sampler with rules of its own keeps them, but not the seed that all machines have."""
    own = vars(sampler) if isinstance(sampler, Sampler) else {}
    for name in own.keys() & {"initial_seed", "seed"}:
        patches.set(sampler, name, seed)
    if "generator" in own:
        patches.set(sampler, "generator", torch.Generator().manual_seed(seed))
