"""Short runs of TorchModels over loopback, for the tests beside this file."""

import tempfile
import threading

import moshpit
import torch
from averaging_test import Test, pair, together
from devices import DEVICE

BATCH = 8
MODES = {"moshpit-sgd": {"period": 2}, "outer": {"period": 2},
         "collective": {"target_batch": 2 * BATCH}}


def wrap(module, kind=torch.optim.SGD, **options):
    if DEVICE.type != "cpu":
        module.to(DEVICE)
    return moshpit.TorchModel(module, kind(list(module.parameters()), **{"lr": 0.1, **options}))


def backward(trained):
    trained.optimizer.zero_grad()
    like = next(trained.module.parameters())
    trained.module(torch.randn(BATCH, 4).to(like)).float().square().mean().backward()


def train(trainer, trained, batch=backward):
    while not trainer.finished():
        batch(trained)
        trainer.after_batch(BATCH)
    trainer.finish()


class Runs(Test):
    def start(self, trained, mode="moshpit-sgd", **fields):
        """Returns the only peer of a run, and its trainer."""
        fields = {"grid": "2", "overlap": 0, **MODES[mode], **fields}
        peer = moshpit.Peer.start_run(moshpit.plan_for(trained, mode, **fields))
        self.addCleanup(peer.leave)
        return peer, moshpit.Trainer(peer, trained)

    def advance(self, trainer, trained, batch=backward):
        """Trains until an averaging step is applied."""
        batch(trained)
        while not trainer.after_batch(BATCH):
            batch(trained)

    def join(self, peer, trained):
        late = moshpit.Peer.join_run(peer.invite(), place=1)
        try:
            self.assertTrue(moshpit.Trainer(late, trained).has_state())
        finally:
            late.leave()

    def resume(self, trainer, trained):
        with tempfile.TemporaryDirectory() as folder:
            moshpit.save_checkpoint(folder, trainer.checkpoint())
            checkpoint = moshpit.load_newest_checkpoint(folder)
        peer = moshpit.Peer.start_run(checkpoint.plan, steps_begun=checkpoint.step)
        self.addCleanup(peer.leave)
        moshpit.Trainer(peer, trained, checkpoint=checkpoint)

    def train_pair(self, both, mode="moshpit-sgd", batches=(backward, backward), **fields):
        """Trains to the end, where both must have the same parameters."""
        fields = {"grid": "2", "steps": 4, **MODES[mode], **fields}
        peers = pair(moshpit.plan_for(both[0], mode, **fields))
        ready = threading.Barrier(2)

        def work(i):
            try:
                trainer = moshpit.Trainer(peers[i], both[i])
                ready.wait(60)
                train(trainer, both[i], batches[i])
            except BaseException:
                peers[i].leave()
                raise

        together(lambda: work(0), lambda: work(1))
        for peer in peers:
            peer.leave()
        self.assert_same(*(dict(one.module.named_parameters()) for one in both))

    def assert_same(self, ours, theirs):
        self.assertEqual(ours.keys(), theirs.keys())
        for name, tensor in ours.items():
            self.assertEqual(tensor.dtype, theirs[name].dtype, name)
            self.assertEqual(tensor.tolist(), theirs[name].tolist(), name)
