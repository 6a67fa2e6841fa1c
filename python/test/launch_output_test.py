#!/usr/bin/env python3
"""What `moshpit launch` prints, and how log lines and progress bars share a terminal."""

import sys
import unittest

from launch_test import LAUNCH, Commands

TWO = [*LAUNCH, "--peers", "2"]
TRAIN = [sys.executable, "-c", """if True:
    import moshpit, torch
    model = torch.nn.Linear(1, 1)
    with moshpit.Optimizer(model, torch.optim.SGD(model.parameters(), 0.1), steps=3,
                           batch_size=1) as optimizer:
        while not optimizer.finished:
            model(torch.ones(1)).backward()
            optimizer.step()"""]


class Checkpoints(Commands):
    def test_only_a_checkpoint_that_stays_is_named(self):
        ended = self.run_in_folder([*TWO, *TRAIN])
        self.assertEqual(ended.returncode, 0, ended.stderr)
        self.assertNotIn(".checkpoint", ended.stderr)
        self.assertEqual(ended.stderr.count("pass --run FOLDER"), 1)
        folder = self.folder()
        ended = self.run_in_folder([*TWO, "--run", folder, *TRAIN])
        self.assertIn(f"Saved the checkpoint {max(folder.glob('*.checkpoint'))}", ended.stderr)
        self.assertNotIn("pass --run FOLDER", ended.stderr)


if __name__ == "__main__":
    unittest.main()
