"""Small models, loops and processes for the tests of moshpit.Optimizer."""

import atexit
import gc
import multiprocessing
import os
import pathlib
import tempfile
import traceback

import moshpit
import torch
import torch._dynamo  # which every optimizer imports; once, before the processes are forked
from averaging_test import Test
from devices import DEVICE

BATCH = 6
TIMEOUT = 180
MODES = {"moshpit-sgd": {"period": 4}, "outer": {"period": 4, "codec": "fp32"},
         "collective": {"target_batch": BATCH}}

torch.set_num_threads(1)
os.environ.pop("MOSHPIT_INVITE", None)
os.environ.pop("MOSHPIT_INVITE_FILE", None)
forking = multiprocessing.get_context("fork")  # saves importing PyTorch again
gc.freeze()  # or each forked process would scan, and so copy, all that has been imported
atexit.register(gc.unfreeze)  # Triton reports its frozen objects as leaks


def small_model():
    torch.manual_seed(0)
    layers = torch.nn.Linear(4, 7), torch.nn.Tanh(), torch.nn.Linear(7, 1)
    return torch.nn.Sequential(*layers).to(DEVICE)


def batch_of(*key):
    return torch.randn(BATCH, 4, generator=torch.Generator().manual_seed(hash(key) % 2**31))


def loss_of(model, x):
    x = x.to(next(model.parameters()).device, non_blocking=True)
    return (model(x).squeeze(1) - 5 * x[:, 0].sin()).square().mean()


def step(model, optimizer, x):
    optimizer.zero_grad()
    loss = loss_of(model, x)
    loss.backward()
    optimizer.step(loss=loss)


def wrap(model, inner=None, mode="moshpit-sgd", **options):
    inner = inner or torch.optim.AdamW(model.parameters(), lr=0.01)
    options = {"steps": 10, "batch_size": BATCH, "listen": "127.0.0.1:0", **MODES[mode], **options}
    return moshpit.Optimizer(model, inner, mode=mode, **options)


def weights(model):
    return torch.cat([parameter.detach().flatten() for parameter in model.parameters()])


class Process:
    """Runs a function in a forked process. Its result must be plain data."""

    def __init__(self, function, *arguments):
        self._results, sender = forking.Pipe(duplex=False)
        self.process = forking.Process(target=self._main, args=(sender, function, arguments))
        self.process.start()
        sender.close()

    @staticmethod
    def _main(sender, function, arguments):
        try:
            sender.send((True, function(*arguments)))
        except Exception:
            sender.send((False, traceback.format_exc()))

    def result(self):
        assert self._results.poll(TIMEOUT), "the process does not end"
        has_returned, value = self._results.recv()
        assert has_returned, value
        return value

    def exit_code(self):
        self.process.join(TIMEOUT)
        return self.process.exitcode


class OptimizerRuns(Test):
    parent_leaves_device_alone = False

    def folder(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        return pathlib.Path(folder.name)

    def wrap(self, *arguments, **options):
        optimizer = wrap(*arguments, **options)
        self.addCleanup(optimizer.close)
        return optimizer

    def fork(self, function, *arguments):
        if DEVICE.type != "cpu" and not self.parent_leaves_device_alone:
            self.skipTest("a forked process cannot use the device")
        process = Process(function, *arguments)
        self.addCleanup(process.process.kill)
        return process

    def assert_close(self, ours, theirs, tolerance=1e-6):
        torch.testing.assert_close(torch.as_tensor(ours).cpu(), torch.as_tensor(theirs).cpu(),
                                   rtol=0, atol=tolerance)
