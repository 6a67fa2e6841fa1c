"""moshpit.Optimizer with a pre-made invite, and with a checkpoint folder of its own."""

import base64
import hashlib
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import time
import unittest
from typing import Any
from unittest import mock

import moshpit
from auto_test import by_default
from moshpit._run.monitor import Monitor
from optimizer_runs import TIMEOUT, OptimizerRuns, batch_of, small_model, step, weights, wrap
from page_test import get


def free_address() -> str:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return f"127.0.0.1:{probe.getsockname()[1]}"


def invite_of_0_2_0() -> str:
    """Has the secret of test/compat/0.2.0/files/premade-invite, and a free port."""
    address = free_address().encode()
    payload = base64.b64decode("llTPeuHSqI8GUgYDGAOlEQ==") + bytes([len(address)]) + address
    text = base64.urlsafe_b64encode(payload + hashlib.sha256(payload).digest()[:4])
    return "moshpit2:" + text.decode().rstrip("=")


def new_invite():
    command = [sys.executable, "-m", "moshpit", "invite", "new", free_address()]
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout


def train(optimizer, model):
    while not optimizer.finished:
        step(model, optimizer, batch_of(optimizer.seed, optimizer.steps_done))
    return weights(model).tolist()


def machine(folder, steps):
    """Returns the step and the weights that it began with, and the final weights."""
    model = small_model()
    with wrap(model, steps=steps, checkpoints=folder, listen="", min_peers=3) as optimizer:
        return optimizer.steps_done, weights(model).tolist(), train(optimizer, model)


class PremadeInvite(OptimizerRuns):
    def test_three_machines_make_one_run(self):
        file = self.folder() / "invite"
        file.write_text(new_invite())
        folders = [self.folder() for _ in range(3)]
        with mock.patch.dict(os.environ, MOSHPIT_INVITE_FILE=str(file)):
            machines = [self.fork(machine, folder, 16) for folder in folders]
            finals = [one.result()[2] for one in machines]
            self.assertEqual(finals, [finals[0]] * 3)
            # Nobody else is there, and a machine whose run is complete does not wait for them.
            for _ in range(2):
                self.assertEqual(machine(folders[1], 16), (16, finals[0], finals[0]))

    def test_the_page_shows_the_name_and_the_checkpoint(self):
        model = small_model()
        with self.assertLogs("moshpit") as logs:
            optimizer = self.wrap(model, steps=10**6, page=0, name="spot-1", checkpoint_every=0.1,
                                  checkpoints=self.folder())
        url = next(line.split()[-1] for line in logs.output if "Live page" in line)
        deadline = time.monotonic() + TIMEOUT
        while not (run := json.loads(get(url + "run.json")))["checkpoint"]:
            self.assertLess(time.monotonic(), deadline, run)
            step(model, optimizer, batch_of(0))
        self.assertEqual(run["members"][0]["name"], "spot-1")
        self.assert_error("invalid_argument", "`page`", wrap, model, page=True)

    def test_the_run_resumes_from_the_newest_checkpoint(self):
        older, newer = self.folder(), self.folder()
        saved, invite = {}, new_invite()

        def train_alone(folder, steps):
            model = small_model()
            with wrap(model, steps=steps, checkpoints=folder, run=invite, listen="") as optimizer:
                return train(optimizer, model)

        for folder, steps in ((older, 4), (newer, 12)):
            process = self.fork(train_alone, folder, steps)
            saved[folder] = process.result()
            process.exit_code()  # frees the meeting point's port
        other = {"run": new_invite(), "steps": 100, "listen": ""}
        copy = shutil.copytree(older, self.folder() / "copy")
        self.assertEqual(self.wrap(small_model(), checkpoints=copy, **other).steps_done, 4)
        with self.assertRaisesRegex(moshpit.Error, "another invite"):
            self.wrap(small_model(), checkpoints=newer, **other)
        options = {"run": invite, "steps": 100, "listen": ""}

        def stay(folder):
            with wrap(small_model(), checkpoints=folder, **options):
                signal.pause()

        self.fork(stay, older)
        self.fork(stay, newer)
        model = small_model()
        optimizer = self.wrap(model, **options)
        self.assertEqual(weights(model).tolist(), saved[newer])
        self.assertGreaterEqual(optimizer.steps_done, 12)
        with self.assertRaisesRegex(moshpit.Error, "period is 4 and not 2"):
            self.wrap(small_model(), period=2, **options)

    def test_a_stored_run_resumes_after_a_machine_without_a_checkpoint_has_started(self) -> None:
        def store(**options: Any) -> list[float]:
            model = small_model()
            with by_default(model, 1000, **options) as optimizer:
                for done in range(40):
                    step(model, optimizer, batch_of(done))
            return weights(model).tolist()

        def resume(invite: str, mode: str) -> None:
            options, folder = {"run": invite, "listen": ""}, folders[mode]
            storing = self.fork(lambda: store(mode=mode, checkpoints=folder, **options))
            saved = storing.result()
            storing.exit_code()  # frees the meeting point's port
            model = small_model()
            with by_default(small_model(), 1000, **options) as first:
                with by_default(model, 1000, checkpoints=folder, **options) as late:
                    self.assertEqual(first._membership.peer.plan.mode, mode)
                    self.assertEqual((late.steps_done, weights(model).tolist()), (40, saved))

        invites = {"moshpit-sgd": invite_of_0_2_0(), "auto": new_invite()}
        folders = {mode: self.folder() for mode in invites}
        for process in [self.fork(resume, invite, mode) for mode, invite in invites.items()]:
            process.result()

    def test_a_script_without_a_mode_joins_a_run_with_the_other_default(self) -> None:
        def join(invite: str, mode: str) -> None:
            with by_default(small_model(), 100, run=invite, listen="", mode=mode):
                with by_default(small_model(), 100, run=invite) as joined:
                    self.assertEqual(joined._membership.peer.plan.mode, mode)
                with self.assertRaisesRegex(moshpit.Error, "another plan.*seed is"):
                    by_default(small_model(), 100, run=invite, seed=77)

        cases = ((new_invite(), "moshpit-sgd"), (invite_of_0_2_0(), "auto"))
        for process in [self.fork(join, *case) for case in cases]:
            process.result()

    def test_a_watch_only_invite_admits_only_an_observer(self):
        peer = moshpit.Peer.start_run(moshpit.RunPlan(elements=2))
        command = [sys.executable, "-m", "moshpit", "invite", "watch-only", peer.invite()]
        invite = subprocess.run(command, capture_output=True, text=True, check=True).stdout
        self.assert_error("invalid_argument", "watch-only", wrap, small_model(), run=invite)
        self.assert_error("invalid_argument", "watch-only", moshpit.Peer.join_run, invite)
        watcher = moshpit.Peer.join_run(invite, observer=True)
        self.assertEqual((watcher.plan.elements, watcher.invite()), (2, invite.strip()))
        self.assertEqual(peer.snapshot().connected, [])

    def test_a_partition_and_its_healing_are_logged_once(self):
        peer = mock.Mock(**{"has_left.return_value": False, "members.return_value": []})
        peer.snapshot().helper_trouble = ""
        with mock.patch("threading.Thread"):
            monitor = Monitor(peer)
        monitor.waits_since = None
        with self.assertLogs("moshpit") as logs:
            for message in ("", "split", "split", "healed", "healed"):
                peer.snapshot().partition = message
                monitor._tick()
        self.assertEqual([record.getMessage() for record in logs.records], ["split", "healed"])

    def test_a_wait_is_logged_and_can_be_interrupted(self):
        with mock.patch("moshpit._run.arrival.logger.info") as info:
            info.side_effect = lambda *_: os.kill(os.getpid(), signal.SIGINT)
            with self.assertRaises(KeyboardInterrupt):
                self.wrap(small_model(), run=new_invite(), listen="", outbound_only=True)
        self.assertIn("Waiting for a meeting point", info.call_args.args[1])

    def test_an_invite_file_and_folders_as_people_write_them(self):
        home = self.folder()
        pasted = f"export MOSHPIT_INVITE='{new_invite().strip()}'\r\n"
        (home / "invite").write_text(pasted, encoding="utf-16")
        with mock.patch.dict(os.environ, HOME=str(home), MOSHPIT_INVITE_FILE='"~/invite"'):
            model = small_model()
            optimizer = self.wrap(model, checkpoints="$HOME/own", listen="")
            self.assertIn(optimizer.invite, pasted)
            train(optimizer, model)
            moshpit.save_checkpoint("~/copy", moshpit.load_newest_checkpoint("~/own"))
            self.assertEqual(moshpit.load_state_dict("~/copy").keys(), model.state_dict().keys())
            self.assertEqual({path.name for path in home.iterdir()}, {"invite", "own", "copy"})
            (home / "invite").write_text(pasted[:-12])
            with self.assertRaisesRegex(moshpit.Error, "/invite: The invite is incomplete"):
                self.wrap(small_model())

    def test_a_folder_belongs_to_one_peer_and_one_mode(self):
        folder = self.folder()
        model = small_model()
        optimizer = self.wrap(model, checkpoints=folder)
        with self.assertRaisesRegex(AssertionError, "its own folder"):
            self.fork(lambda: wrap(small_model(), checkpoints=folder).steps).result()
        for index in range(5):
            step(model, optimizer, batch_of(index))
        optimizer.close()
        with self.assertRaisesRegex(moshpit.Error, f"moshpit-sgd and not outer.*{folder}"):
            self.wrap(small_model(), checkpoints=folder, mode="outer")
        self.assertEqual(self.wrap(small_model(), checkpoints=folder).steps_done, 5)
        with self.assertRaisesRegex(moshpit.Error, "leave out `checkpoints`"):
            self.wrap(small_model(), run=self.folder(), checkpoints=folder)


if __name__ == "__main__":
    unittest.main()
