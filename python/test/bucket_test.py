"""Runs and checkpoints in a bucket, on a real S3 server. Only forked processes train.

BUCKET_ROUNDS=20 repeats the simultaneous start so often.
"""

import datetime
import logging
import os
import pathlib
import shutil
import socket
import sys
import threading
import time
import unittest
import warnings
from unittest import mock

import moshpit
import torch
from averaging_test import Line
from moshpit._folder import bucket, bucket_client
from moshpit._folder.files import place_of
from moshpit._moshpit import _sections
from optimizer_invite_test import free_address
from optimizer_runs import (
    TIMEOUT,
    OptimizerRuns,
    Process,
    batch_of,
    forking,
    small_model,
    step,
    weights,
)
from peer_threads import join
from s3_server import BUCKET, KEY, SECRET, WEED, S3Server

SERVER = S3Server()
logging.getLogger("moshpit").setLevel(logging.ERROR)


def url(folder):
    return f"s3://{BUCKET}/{folder}"


def steps_in(folder):
    return [int(key[5:25]) for key in SERVER.keys(folder) if key.startswith("step-")]


def wait_until(condition):
    deadline = time.monotonic() + TIMEOUT
    while not condition():
        assert time.monotonic() < deadline, "it does not happen"
        time.sleep(0.1)


def start(ballast=0, **options):
    """With a heartbeat a second, the others' death is known after five."""
    moshpit.SharedFolder.__init__.__defaults__ = (1.0,)
    model = small_model()
    if ballast:
        model.register_parameter("ballast", torch.nn.Parameter(torch.ones(ballast)))
    return model, join(model, torch.optim.AdamW(model.parameters(), lr=0.01), **options)


def train(options, most=None):
    """Returns the first step, whether it started the run, and the last weights."""
    model, optimizer = start(**options)
    with optimizer:
        first, done = optimizer.steps_done, 0
        while not optimizer.finished and done != most:
            step(model, optimizer, batch_of(os.getpid(), done := done + 1))
            time.sleep(0.02)
        return first, optimizer._membership.peer.started_the_run, weights(model)[-99:].tolist()


def bias_in(place):
    return moshpit.load_state_dict(place)["2.bias"].item()


def error_of(function, *arguments, **options):
    try:
        function(*arguments, **options)
    except moshpit.Error as error:
        return str(error)
    return "no error"


class Buckets(OptimizerRuns):
    def test_machines_that_start_at_once_form_one_run(self):
        def machine(folder, together):
            together.wait(TIMEOUT)
            return train({"run": url(folder), "steps": 5, "min_peers": 3})

        for number in range(int(os.environ.get("BUCKET_ROUNDS", 2))):
            folder, together = f"at once/ü%20 {number}", forking.Barrier(3)
            ends = [one.result() for one in [self.fork(machine, folder, together) for _ in "abc"]]
            self.assertEqual(sum(started for _, started, _ in ends), 1)
            self.assertEqual([ends[0][2]] * 3, [final for *_, final in ends])
            self.assertEqual([key for key in SERVER.keys(folder) if "run-" in key], ["peers/run-1"])
        self.assertEqual(self.fork(bias_in, pathlib.Path(url(folder))).result(), ends[0][2][-1])

    def test_new_machines_resume_from_the_last_whole_upload(self):
        def doomed():
            upload = bucket.BucketPath._upload

            def half_of(content):
                yield from (content.read(bucket._PART) for _ in range(2))
                time.sleep(TIMEOUT)

            def upload_half(path, content, size):
                is_second = any(name.startswith("step-") for name in path.parent.names())
                upload(path, half_of(content) if is_second else content, size)

            with mock.patch.object(bucket.BucketPath, "_upload", upload_half):
                train(options)

        def replacement():
            model, optimizer = start(**options)
            with optimizer:
                first = optimizer.steps_done, model[2].bias.item()
                together.wait(TIMEOUT)
                return optimizer._membership.peer.started_the_run, first

        def is_in_checkpoint(value):
            sections = _sections(moshpit.load_newest_checkpoint(url("copy")))
            return any((values == value).any() for values in sections.values())

        options = {"run": url("killed"), "steps": 10**6, "checkpoint_every": 1, "min_peers": 3,
                   "ballast": 5_000_000}
        machines, together = [self.fork(doomed) for _ in "abc"], forking.Barrier(3)
        wait_until(lambda: steps_in("killed")
                   and SERVER.client.list_multipart_uploads(Bucket=BUCKET).get("Uploads"))
        for machine in machines:
            machine.process.kill()
        (whole,) = steps_in("killed")
        name = f"step-{whole:020}.checkpoint"
        SERVER.client.copy_object(Bucket=BUCKET, Key=f"copy/{name}",
                                  CopySource=f"{BUCKET}/killed/{name}")
        ends = [one.result() for one in [self.fork(replacement) for _ in "abc"]]
        ((done, bias),) = [first for has_started, first in ends if has_started]
        self.assertGreater(done, 0)
        self.assertTrue(self.fork(is_in_checkpoint, bias).result())

    def test_no_step_uses_the_bucket_and_training_outlasts_an_outage(self):
        def machine():
            model, optimizer = start(run=url("outage"), steps=10**6, checkpoint_every=0.2)
            for timeout in ("_BRIEF", "_PATIENT", "_RETRIES"):  # an outage may begin in an upload
                setattr(bucket_client, timeout, datetime.timedelta(seconds=1))
            bucket_client._client_for.cache_clear()
            started.release()
            threads, client = set(), bucket.BucketPath.client
            warnings.showwarning = lambda text, *_: "Cannot save" in str(text) and warned.set()
            with optimizer, mock.patch.object(bucket.BucketPath, "client", lambda *arguments: (
                    threads.add(threading.current_thread()) or client(*arguments))):
                while not is_over.is_set():
                    step(model, optimizer, batch_of(0))
                    time.sleep(0.02)
                return threading.main_thread() in threads, optimizer.finished

        started, warned, is_over = forking.Semaphore(0), forking.Event(), forking.Event()
        machines = [self.fork(machine) for _ in "ab"]
        for _ in machines:  # at a machine's start, an outage is an error
            self.assertTrue(started.acquire(timeout=TIMEOUT))
        wait_until(lambda: steps_in("outage"))
        with SERVER.frozen():
            self.assertTrue(warned.wait(TIMEOUT))
        before = steps_in("outage")[-1]
        wait_until(lambda: steps_in("outage")[0] > before)
        is_over.set()
        self.assertEqual([one.result() for one in machines], [(False, False)] * 2)

    def test_a_run_with_an_owner_resumes_and_rolls_back_in_a_bucket(self):
        def machine(most):
            os.environ["XDG_STATE_HOME"] = str(home)
            return train(options, most)[0]

        def roll_back(name):
            os.environ["XDG_STATE_HOME"] = str(home)
            warnings.simplefilter("ignore")
            owner.rollback(url(f"owned/{name}"))

        home, point = self.folder(), free_address()
        owner = moshpit.Owner.create(home / "owner.key", point)
        options = {"run": owner.own_invite, "checkpoints": url("owned"), "listen": point,
                   "period": 2, "overlap": 0, "checkpoint_every": 0.01, "keep_older": True}
        self.assertEqual(self.fork(machine, 60).result(), 0)
        before = steps_in("owned")
        self.assertGreater(len(before), 2)
        self.assertEqual(self.fork(machine, 0).result(), 60)
        self.fork(roll_back, f"step-{before[1]:020}.checkpoint").result()
        self.assertEqual(self.fork(machine, 0).result() // 2, before[1])  # periods
        self.assertLessEqual(set(before[1:]), set(steps_in("owned/before-rollback-1")))

    def test_a_damaged_checkpoint_gives_way_to_the_one_before(self):
        options = {"checkpoints": url("damaged"), "period": 2}
        for _ in range(2):
            self.fork(train, options, 4).result()
        key = f"damaged/step-{steps_in('damaged')[-1]:020}.checkpoint"
        data = SERVER.client.get_object(Bucket=BUCKET, Key=key)["Body"].read()
        SERVER.client.put_object(Bucket=BUCKET, Key=key, Body=data[:-1] + bytes([data[-1] ^ 1]))
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")
            self.assertEqual(self.fork(train, options, 0).result()[0], 4)

    def test_a_loop_of_ones_own_uploads_in_the_background(self):
        def machine():
            folder, line = moshpit.SharedFolder(url("own")), Line()
            peer, _ = folder.take_part(moshpit.plan_for(line), listen="127.0.0.1:0")
            trainer, go_on = moshpit.Trainer(peer, line), threading.Event()
            upload = bucket.BucketPath._upload
            with mock.patch.object(bucket.BucketPath, "_upload",
                                   lambda *arguments: go_on.wait(TIMEOUT) and upload(*arguments)):
                folder.keep(trainer, every=0)
                before = place_of(url("own")).names()
                go_on.set()
                folder._checkpoints._uploading.join()
            return before

        self.assertEqual(self.fork(machine).result(), ["invite"])
        self.assertEqual(steps_in("own"), [0])

    def test_credentials_can_come_from_a_profile(self):
        def machine():
            endpoint = os.environ.pop("AWS_ENDPOINT_URL")
            del os.environ["AWS_ACCESS_KEY_ID"], os.environ["AWS_SECRET_ACCESS_KEY"]
            file.write_text(f"[profile lab]\naws_access_key_id={KEY}\n"
                            f"aws_secret_access_key={SECRET}\nendpoint_url={endpoint}\n")
            os.environ.update(AWS_CONFIG_FILE=str(file), AWS_PROFILE="lab")
            return place_of(url("ready")).exists()

        file = self.folder() / "config"
        self.assertTrue(self.fork(machine).result())

    def test_a_bucket_that_cannot_be_used_is_an_error_at_the_start(self):
        def attempt(place, variables):
            os.chdir(folder)
            os.environ.update(variables)
            bucket_client._RETRIES = datetime.timedelta(seconds=0.1)
            if "MISSING" in variables:
                sys.modules["obstore.store"] = None
            return error_of(start, checkpoints=place)

        folder = self.folder()
        for place, variables, part in (
                (url("a"), {"AWS_ENDPOINT_URL": f"http://{free_address()}"}, "Connection refused"),
                (url("a"), {"AWS_SECRET_ACCESS_KEY": "wrong"}, "SignatureDoesNotMatch"),
                (url("a"), {"AWS_PROFILE": "none"}, "profile (none)"),
                (url("a"), {"MISSING": "1"}, "moshpit-sgd[buckets]"),
                (url("a/../b"), {}, "full path"),
                (f"s3://{KEY}:{SECRET}@{BUCKET}", {}, "without credentials"),
                ("ftp://host/a", {}, "names no bucket")):
            with self.subTest(part):
                message = self.fork(attempt, place, variables).result()
                self.assertIn(part, message)
                self.assertNotIn(SECRET, message)
        self.assertEqual(list(folder.iterdir()), [])
        self.assertIn("no valid checkpoint in s3://runs/none",
                      self.fork(error_of, moshpit.load_state_dict, url("none")).result())

    def test_a_server_that_does_not_answer_is_named_as_the_cause(self):
        def attempt():
            bucket_client._BRIEF = bucket_client._RETRIES = datetime.timedelta(seconds=0.1)
            with socket.create_server(("127.0.0.1", 0)) as silent:
                os.environ["AWS_ENDPOINT_URL"] = f"http://127.0.0.1:{silent.getsockname()[1]}"
                return error_of(start, checkpoints=url("a"))

        self.assertIn("did not answer in time", self.fork(attempt).result())

    def test_a_fork_of_a_process_that_has_used_a_bucket_does_not_hang(self):
        def parent():
            place_of(url("ready")).exists()
            return Process(error_of, place_of(url("ready")).exists).result()

        self.assertIn("'spawn'", self.fork(parent).result())

    def test_a_full_local_disk_costs_no_checkpoint(self):
        def machine():
            os.environ["TMPDIR"] = str(folder)
            shutil.rmtree(folder)
            return error_of(train, options, 4)

        folder, options = self.folder(), {"run": url("full"), "period": 2}
        for _ in range(2):
            self.fork(train, options, 4).result()
        self.assertIn("Set TMPDIR", self.fork(machine).result())
        self.assertEqual(steps_in("full"), [2, 4])


if __name__ == "__main__":
    if not WEED.exists():
        print("There is no S3 server: run script/setup --pytorch, with micromamba installed.")
        sys.exit(77)
    with SERVER:
        unittest.main()
