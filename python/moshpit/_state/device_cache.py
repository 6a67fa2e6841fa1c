"""DeviceCache: decides whether a device keeps the anchors and the drift between two passes.

No pass needs that. Without it they lie in main memory, and cross the bus one slab at a time.
"""

from typing import Any, Callable

import torch

from moshpit._base.log import logger

_STEPS_WATCHED = 32  # a longer batch, a validation or the optimizer's state may raise the peak
_MOST_COPIES = 2  # the anchors and the drift
_FREE_TO_FILL = 2.0  # times its size, beside the peak
_FREE_TO_KEEP = 0.5  # likewise; the peak then includes it


class DeviceCache:
    def __init__(self, device: torch.device, size: int, switch: str) -> None:
        """`size`: see cache_bytes(). `switch`: "on", "off" or "auto"."""
        self._device, self._size, self._switch = device, size, switch
        self._peak = 0  # a script may reset PyTorch's own
        self._copies = 0  # of that size, for which there is room

    @property
    def keeps_anchors(self) -> bool:
        return self._copies >= 1

    @property
    def keeps_drift(self) -> bool:
        return self._copies >= 2

    def look(self, steps: int, has_drift: bool, least_of_ranks: Callable[[int], int]) -> None:
        """Call it before each pass, on all ranks."""
        copies = least_of_ranks(min(self._copies_that_fit(steps), 1 + has_drift))
        if self._switch == "auto" and copies and not self._copies:
            logger.info("The GPU has room for a copy of the shared weights (%.2g GB with its "
                        'working memory). If a later batch needs that, pass gpu_cache="off".',
                        self._size / 1e9)
        self._copies = copies

    def turn_off(self) -> None:
        logger.info("The GPU has no room for a copy of the shared weights, so averages get slower.")
        self._switch, self._copies = "off", 0

    def _copies_that_fit(self, steps: int) -> int:
        if self._switch != "auto":
            return _MOST_COPIES if self._switch == "on" else 0
        backend: Any = getattr(torch, self._device.type, None)
        try:
            room = backend.mem_get_info(self._device)[0] + backend.memory_reserved(self._device)
            self._peak = max(self._peak, backend.max_memory_allocated(self._device))
        except (AttributeError, RuntimeError):  # it tells of no limit
            return _MOST_COPIES
        free = (room - self._peak) / self._size
        if steps < _STEPS_WATCHED or free < _FREE_TO_KEEP:
            return 0
        return self._copies + int(free >= _FREE_TO_FILL)
