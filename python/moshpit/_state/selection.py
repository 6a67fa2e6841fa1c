"""Selection: which tensors a mode averages, and in which order."""

from typing import NamedTuple

import torch
from torch import Tensor

from moshpit._state import layout
from moshpit._state.aliases import aliases_among
from moshpit._state.buffers import survey_buffers
from moshpit._state.layout import Entry
from moshpit._state.names import survey_names
from moshpit._state.optimizer_list import members_of
from moshpit._state.optimizer_state import WrappedOptimizer
from moshpit._state.parameters import Parameters
from moshpit._state.tensors import entry_for


class Order(NamedTuple):
    shared: list[Entry]  # the run's layout
    local: list[Entry]  # optimizer state that only checkpoints hold


class Selection:
    def __init__(self, parameters: Parameters, optimizer: WrappedOptimizer,
                 average_moments: bool) -> None:
        self._parameters, self._optimizer = parameters, optimizer
        trained = parameters.trained()
        self.mode = ""
        self.aliases = aliases_among(trained)
        self.moments = optimizer.survey(trained) if average_moments else []
        self.is_sgd = all(isinstance(one, torch.optim.SGD) for one in members_of(optimizer.inner))
        self.has_moments = self._may_have_moments = average_moments and not optimizer.why_local
        # For a plan without a layout.
        self.by_position = _entries_of(trained) + (self.moments if self.has_moments else [])

    def fit(self, trained: dict[str, Tensor], mode: str, has_fragments: bool, text: str) -> None:
        """`text` is the run's layout. Raises Error if the mode cannot train this model."""
        self.mode, self.aliases = mode, aliases_among(trained)
        if has_fragments:
            self.aliases.refuse_overlap()
        if mode == "collective":
            self._optimizer.check_shareable()
        # Fragments would average Adam's two moments of a weight at different times.
        is_unfit = mode == "moshpit-sgd" and (has_fragments or self._optimizer.has_codes)
        run_has_moments = f"\n{layout.OPTIMIZER} " in text
        self.has_moments = self._may_have_moments and (
            self.is_sgd or run_has_moments or not is_unfit)

    def by_name(self, trained: dict[str, Tensor], text: str) -> Order:
        """Returns the order of the layout `text`, or this model's own if that is empty."""
        module = self._parameters.module
        left_out = {} if self.mode == "collective" else self.aliases.missing_from(text)
        moments = self._optimizer.survey(trained) if self.has_moments else []
        entries = [one for one in _entries_of(trained) + moments if one.name not in left_out]
        kept = layout.OPTIMIZER if self.mode in ("outer", "auto") else None
        local = [one for one in entries if one.kind == kept]
        local.sort(key=lambda one: one.name)  # a peer with another order may load the checkpoint
        ours = [one for one in entries if one.kind != kept]
        ours += survey_buffers(module, self._parameters.also_averaged)
        if not text:
            names = survey_names(module, self._parameters.all(), ours, left_out)
            return Order(ours + names, local)
        of_run = layout.parse(text)
        layout.check_same_tensors(ours, of_run)
        return Order(of_run, local)


def _entries_of(trained: dict[str, Tensor]) -> list[Entry]:
    return [entry_for(layout.PARAMETER, *item) for item in trained.items()]
