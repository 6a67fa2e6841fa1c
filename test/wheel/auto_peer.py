"""One of two peers that train in auto mode with NumPy. It prints its machine and its final model.

The first process prints an invite, and the second gets it in MOSHPIT_INVITE. Each has a target of
its own, so only averaging makes them agree.
"""

import hashlib
import os
import platform
import time

import moshpit
import numpy as np

INVITE = os.environ.get("MOSHPIT_INVITE")
MIDDLE, OFFSET = np.random.default_rng(0).standard_normal((2, 200_000), np.float32)
TARGET = MIDDLE + (0.1 if INVITE else -0.1) * OFFSET


class Model(moshpit.TrainedModel):
    parameters, gradients = np.zeros((2, MIDDLE.size), np.float32)

    def optimizer_step(self):
        self.parameters -= 0.05 * self.gradients


model = Model()
if INVITE:
    peer = moshpit.Peer.join_run(INVITE)
else:
    plan = moshpit.plan_for(model, mode="auto", min_peers=2)
    plan.steps = moshpit.steps_for(plan, 200)
    peer = moshpit.Peer.start_run(plan)
    print(peer.invite(), flush=True)
trainer = moshpit.Trainer(peer, model)
while not trainer.finished():
    time.sleep(0.05)
    model.gradients[:] = model.parameters - TARGET
    trainer.after_batch(1)
trainer.finish()
error = (model.parameters - MIDDLE).std()
assert error < 0.08, f"a peer that trains alone has an error of 0.1, and this one has {error}"
assert peer.snapshot().model_bytes_received < 2 * model.parameters.nbytes, "replicas were repaired"
print(platform.machine(), hashlib.sha256(model.parameters.tobytes()).hexdigest())
