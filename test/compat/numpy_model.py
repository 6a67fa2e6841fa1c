"""Models without PyTorch. Point is that of files/numpy/ and files/shared-folder/."""

import hashlib

import moshpit
import numpy as np

BATCH = 4


class Point(moshpit.TrainedModel):
    """SGD with momentum moves a point towards a target."""

    def __init__(self):
        self.parameters = np.zeros(5, np.float32)
        self.gradients = np.zeros(5, np.float32)
        self.statistics = np.zeros(2, np.float32)
        self.optimizer_state = np.zeros(5, np.float32)

    def backward(self):
        self.gradients[:] = self.parameters - [1, -2, 3, -4, 5]
        self.statistics += 0.25 * (self.parameters[:2] - self.statistics)

    def optimizer_step(self):
        self.optimizer_state[:] = 0.5 * self.optimizer_state + self.gradients
        self.parameters -= 0.03 * self.optimizer_state

    def values(self):
        return {name: getattr(self, name).tolist()
                for name in ("parameters", "statistics", "optimizer_state")}

    def train(self, trainer, batches):
        for _ in range(batches):
            self.backward()
            trainer.after_batch(BATCH)


class Stored(moshpit.TrainedModel):
    """Receives the state of a PyTorch model. An array is recorded as its length and SHA-256."""

    PARTS = ("parameters", "statistics", "optimizer_state", "attachments")

    def __init__(self, plan, arrays):
        for part in self.PARTS:
            setattr(self, part, np.zeros(arrays[part][0], np.float32))
        self.gradients = np.zeros_like(self.parameters)
        self.layout, self.frozen = plan.layout, plan.frozen

    def arrays(self):
        arrays = {part: getattr(self, part) for part in self.PARTS}
        return {part: [one.size, hashlib.sha256(one).hexdigest()] for part, one in arrays.items()}
