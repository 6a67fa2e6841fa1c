"""TrainedModel: the interface between a model and a Trainer."""

import numpy as np
from numpy.typing import NDArray


class TrainedModel:
    """A model as flat float32 arrays plus an optimizer step. Subclass it for another framework.

    Keep the same array objects for as long as the model is trained. Their lengths must be equal on
    all peers. Only `parameters` and `gradients` are required.

    With fragments, fetch() and store() still copy whole arrays. To avoid that for `parameters` and
    `optimizer_state`, define fetch_range(part, begin, end) and store_range(part, begin, end).

    Attributes:
        parameters: The trainable parameters.
        gradients: The gradients of a batch's mean loss; as long as `parameters`.
        statistics: Buffers to average, such as BatchNorm's running statistics.
        optimizer_state: Optimizer state to average, such as Adam's moments.
        own_memory: Optimizer state that stays local. It is zeroed when this peer restarts from the
            mean.
        divides_by_state: True if the optimizer divides by its state, as Adam does. Such state
            cannot be sent as fp16 or int8.
        frozen: A fingerprint (1 to 2**64 - 1) of what is not sent but must be equal on all peers,
            such as frozen layers. 0 if there is none.
        layout: What the arrays mean: a line for each tensor, with its name and shape. A peer whose
            lines differ from the run's is refused.
        attachments: Data that late and resumed peers receive bit for bit, and that is never
            averaged. The floats may hold any bits.
    """

    parameters: NDArray[np.float32]
    gradients: NDArray[np.float32]
    statistics: NDArray[np.float32] = np.empty(0, np.float32)
    optimizer_state: NDArray[np.float32] = np.empty(0, np.float32)
    own_memory: NDArray[np.float32] = np.empty(0, np.float32)
    attachments: NDArray[np.float32] = np.empty(0, np.float32)
    divides_by_state = False
    frozen = 0
    layout = ""

    def optimizer_step(self) -> None:
        """Updates `parameters` and the optimizer state from `gradients`."""
        raise NotImplementedError

    def optimizer_settings(self) -> str:
        """Returns up to 200 bytes such as "lr=0.001". A collective run warns if peers differ."""
        return ""

    def fetch(self, part: str) -> None:
        """Copies the model's values into the array named `part`, if they live elsewhere (a GPU)."""

    def store(self, part: str) -> None:
        """Copies the array named `part` back into the model; the reverse of fetch()."""

    def gradients_are_finite(self) -> bool:
        """Called for each batch. The batch is dropped if this returns False."""
        self.fetch("gradients")
        return bool(np.isfinite(self.gradients).all())
