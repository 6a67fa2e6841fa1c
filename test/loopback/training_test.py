#!/usr/bin/env python3
"""Training by real processes: in every mode, on from a checkpoint after all were killed, and with
settings from files, the environment and the run.

  training_test.py PATH_OF_MOSHPIT [unittest arguments]
"""

import json
import os
import pathlib
import re
import signal
import struct
import subprocess
import tempfile
import time
import unittest

import program_test
from page_test import get
from program_test import PATIENCE, LightTest, ProgramTest, events, run, write_blank_images
from shared_machine import reserved_port, wait_until

SLOW = "SLOW_MACHINE" in os.environ
STEPS = "40" if SLOW else "160"
DIVERGING = ("run", "--hidden", "16", "--steps", "32", "--rate", "1e20")


def vector(file):
    with open(file, "rb") as bytes_of:
        data = bytes_of.read()
    return struct.unpack("<%df" % (len(data) // 4), data)


def documented_events():
    """The members of each event of docs/reference/json.md: what its lines name before the colon."""
    page = pathlib.Path(__file__).resolve().parents[2] / "docs" / "reference" / "json.md"
    lines = page.read_text().split("\n## ")[0]  # what follows is of another file
    sections = re.split(r"^### (\w+)$", lines, flags=re.MULTILINE)[1:]
    return {name: {word for line in re.findall(r"^- (.*?):", text, flags=re.MULTILINE)
                   for word in re.findall(r"`(\w+)`", line)}
            for name, text in zip(sections[::2], sections[1::2])}


class Modes(ProgramTest):
    def train(self, mode, *words, steps=STEPS, own=()):
        with tempfile.TemporaryDirectory() as folder:
            files = [os.path.join(folder, str(i)) for i in range(4)]
            everybody = ("--batch", "16", *own)
            members = [self.member("run", "--mode", mode, "--grid", "2x2", "--steps", steps,
                                   "--wait-for", "4", "--shard", "0/4", "--save", files[0],
                                   *everybody, *words)]
            invite = members[0].next("member")["invite"]
            for i in range(1, 4):
                members.append(self.member("join", invite, "--shard", "%d/4" % i, "--save",
                                           files[i], *everybody))
            reports = [member.next("finished") for member in members]
            vectors = [vector(file) for file in files]
        for report in reports:
            self.assertEqual(report["steps_given"], report["local_steps"])
        for other in vectors[1:]:
            distance = max(abs(a - b) for a, b in zip(vectors[0], other))
            self.assertLess(distance, 1e-3)
        learned = all(report["accuracy"] > (0.15 if SLOW else 0.4) for report in reports)
        starved = max(int(steps), *(report["local_steps"] for report in reports)) < int(STEPS)
        if starved and not learned:  # on a busy machine, few batches fit into a timed period
            return self.train(mode, *words, steps=str(2 * int(steps)), own=own)
        self.assertTrue(learned, reports)

    def test_moshpit_sgd(self):
        self.train("moshpit-sgd")

    def test_moshpit_sgd_by_time(self):
        self.train("moshpit-sgd", "--period-seconds", "0.1", "--overlap", "1000", steps="12",
                   own=("--micro-batch", "5"))

    def test_collective(self):
        self.train("collective", "--target-batch", "64", "--state-every", "10")

    def test_a_collective_run_waits_for_no_whole_batch(self):
        member = self.member("run", "--mode", "collective", "--hidden", "4", "--steps",
                             "1000000000", "--target-batch", "16", "--batch", "512",
                             "--micro-batch", "8")
        self.assertLess(member.next("step")["samples"], 512)

    def test_outer(self):
        self.train("outer", "--period", "8", "--state-every", "5", "--codec", "int8")

    def test_outer_in_four_bits(self):
        self.train("outer", "--period", "8", "--codec", "int4")

    def test_outer_with_fragments(self):
        self.train("outer", "--period", "9", "--fragments", "3", "--state-every", "5", "--codec",
                   "int8")


class Neighbours(LightTest):
    def test_a_peer_that_stands_still_is_given_up(self):
        """Although the system takes in for it whatever the others tell it."""
        forever = ("--hidden", "4", "--steps", "1000000000")
        first = self.member("run", *forever)
        second = self.member("join", first.next("member")["invite"])
        wait_until(lambda: first.next("progress")["peers"] == 2, "the second peer")
        second.process.send_signal(signal.SIGSTOP)
        wait_until(lambda: first.next("progress")["peers"] == 1, "its link to close")

    def comes_back(self, command, key, *other):
        """The second life of whoever started a run with this command, and was killed."""
        first = self.member(*command)
        started = first.next("member")
        self.member("join", started["invite"], *other).next("step")
        time_limit = time.monotonic() + PATIENCE
        while not os.path.exists(key + ".peers"):
            first.next("progress", time_limit)
        first.leave()
        again = self.member(*command)
        told = again.next("comeback")
        self.assertEqual(set(told) - {"event"}, documented_events()["comeback"])
        self.assertEqual(again.next("member")["peer"], started["peer"])
        time_limit = time.monotonic() + PATIENCE
        while again.next("progress", time_limit)["peers"] < 2:
            pass
        return again

    def test_whoever_started_the_run_comes_back_with_the_same_command(self):
        with tempfile.TemporaryDirectory() as folder:
            key = os.path.join(folder, "key")
            settings = pathlib.Path(folder, "run.toml")
            settings.write_text("hidden = 4\n")
            command = ("run", settings, "--steps", "1000000000", "--identity", key)
            self.comes_back(command, key).leave()
            settings.write_text("hidden = 8\n")
            anew = self.member(*command)
            self.assertEqual(json.loads(anew.lines.get(timeout=PATIENCE))["event"], "member")

    def test_the_only_one_who_accepts_connections_comes_back(self):
        """Nobody is there whom it could dial: the other one looks for it."""
        with tempfile.TemporaryDirectory() as folder:
            key = os.path.join(folder, "key")
            command = ("run", "--hidden", "4", "--steps", "1000000000", "--identity", key,
                       "--listen", "127.0.0.1:%d" % reserved_port())
            self.comes_back(command, key, "--outbound-only")


class Checkpoints(ProgramTest):
    def said(self, until, *words):
        """All that a person reads who tells the program to go when it says this."""
        with subprocess.Popen([program_test.MOSHPIT, *words], stdout=subprocess.PIPE,
                              stderr=subprocess.DEVNULL, text=True) as process:
            try:
                text = ""
                while until not in text:
                    line = process.stdout.readline()
                    self.assertTrue(line, text)
                    text += line
                process.send_signal(signal.SIGTERM)
                text += process.communicate(timeout=PATIENCE)[0]
                self.assertEqual(process.returncode, 130)
                return text
            finally:
                process.kill()

    def test_a_run_goes_on_after_everybody_was_killed(self):
        with tempfile.TemporaryDirectory() as folder:
            forever = ("--hidden", "16", "--steps", "1000000000")
            first = self.member("run", "--grid", "2", *forever, "--checkpoints", folder,
                                "--checkpoint-seconds", "0.2")
            second = self.member("join", first.next("member")["invite"])
            second.next("step")
            for _ in range(3):
                written = first.next("checkpoint")
                self.assertEqual(written["problem"], "")
            first.leave()
            second.leave()
            again = self.member("run", "--resume", folder)
            told = again.next("member")
            self.assertGreater(told["step"], 0)
            late = self.member("join", told["invite"])
            self.assertGreaterEqual(late.next("step")["step"], told["step"])
            other = run("run", "--resume", folder, "--hidden", "8")
            self.refused(other, "hidden is 16 and not 8")
            self.assertEqual(other.returncode, 2)

    def test_another_run_does_not_take_the_folder(self):
        with tempfile.TemporaryDirectory() as folder:
            short = ("--hidden", "16", "--batch", "8", "--checkpoints", folder)
            self.member("run", "--steps", "64", *short).ends()
            again = run("run", "--steps", "64", *short)
            self.refused(again, "--resume " + folder)
            self.assertNotIn("join", again.stderr)

    def test_parameters_that_cannot_be_saved_are_no_surprise_at_the_end(self):
        self.refused(run("run", "--save", "/nowhere/parameters"), "/nowhere/parameters")

    def test_checkpoints_that_cannot_be_written_are_a_failure(self):
        with tempfile.TemporaryDirectory() as folder:
            os.mkdir(os.path.join(folder, "step-%020d.checkpoint.unfinished" % 0))  # in the way
            short = ("run", "--hidden", "4", "--steps", "16", "--checkpoints")
            self.refused(run(*short, folder), folder)
            self.refused(run(*short, folder + "/lock"), "a writable folder")  # it is a file

    def test_a_run_that_is_over_goes_on_with_more_steps(self):
        with tempfile.TemporaryDirectory() as folder:
            self.member("run", "--hidden", "16", "--steps", "64", "--checkpoints", folder).ends()
            done = run("run", "--resume", folder)
            self.assertEqual((done.returncode, "more than 64 " in done.stdout), (0, True), done)
            fewer = events(run("run", "--resume", folder, "--steps", "16", "--json").stdout)[-1]
            self.assertLess(fewer["steps"], fewer["step"])
            more = self.member("run", "--resume", folder, "--steps", "320").next("finished")
            self.assertGreater(more["local_steps"], 100)
            parameters = os.path.join(folder, "parameters")
            run("run", "--resume", folder, "--save", parameters)
            self.assertEqual(os.path.getsize(parameters), 4 * (784 * 16 + 16 + 16 * 10 + 10))

    def test_nothing_of_another_training_is_pushed_out(self):
        with tempfile.TemporaryDirectory() as folder:
            self.member("run", "--hidden", "16", "--steps", "16", "--checkpoints", folder).ends()
            first = self.member("run", "--hidden", "32", "--steps", "1000000000")
            invite = first.next("member")["invite"]
            while first.next("step")["step"] < 20:
                pass
            self.refused(run("join", invite, "--checkpoints", folder), "different training run")

    def test_who_leaves_early_spoils_no_finished_model(self):
        with tempfile.TemporaryDirectory() as folder:
            file = pathlib.Path(folder, "parameters")
            file.write_text("trained for a week")
            member = self.member("run", "--hidden", "16", "--steps", "1000000000", "--save", file)
            member.next("step")
            member.process.send_signal(signal.SIGTERM)
            member.process.wait(PATIENCE)
            self.assertEqual(file.read_text(), "trained for a week")
            self.assertTrue(os.path.exists(str(file) + ".unfinished"))

    def test_its_work_is_safe_before_it_waits_for_the_others_at_the_end(self):
        with tempfile.TemporaryDirectory() as folder:
            file = os.path.join(folder, "parameters")
            os.mkfifo(file + ".unfinished")  # of a file nothing would be left to look at
            pipe = os.open(file + ".unfinished", os.O_RDONLY | os.O_NONBLOCK)
            self.addCleanup(os.close, pipe)
            self.member("run", "--hidden", "4", "--steps", "16", "--save", file).ends()
            self.assertEqual(len(os.read(pipe, 1 << 16)), os.path.getsize(file))
            self.assertEqual(os.listdir(folder), ["parameters"])

    def test_it_says_that_it_waits_for_the_others_at_the_end(self):
        said = run("run", "--hidden", "4", "--steps", "16").stdout
        self.assertIn("averaging for the last time", said)
        self.assertRegex(said, r"\n\d{4}-\d\d-\d\dT[\d:]{8}Z  local step 16 of 16 ")

    def test_whoever_leaves_the_last_test_out_has_a_finished_training(self):
        with tempfile.TemporaryDirectory() as folder:
            file = os.path.join(folder, "parameters")
            said = self.said("evaluating on the test set", "run", "--hidden", "512", "--batch", "4",
                             "--steps", "16", "--effort", "0.1" if SLOW else "0.01", "--save", file)
            self.assertIn("training is complete", said)
            self.assertIn("saved the parameters to " + file, said)
            self.assertNotIn("left the run after", said)

    def test_after_a_power_cut_it_says_how_to_go_on_at_once(self):
        with tempfile.TemporaryDirectory() as folder:
            key = os.path.join(folder, "key")
            kept = os.path.join(folder, "kept")
            command = ("run", "--hidden", "4", "--steps", "1000000000", "--identity", key,
                       "--checkpoints", kept, "--checkpoint-seconds", "0.1")
            first = self.member(*command)
            other = self.member("join", first.next("member")["invite"])
            time_limit = time.monotonic() + PATIENCE
            while not os.path.exists(key + ".peers"):
                first.next("checkpoint", time_limit)
            first.leave()
            other.leave()
            said = self.said("Checking whether", *command)
            self.assertIn("'moshpit run --resume %s' resumes immediately" % kept, said)

    def test_only_impatience_ends_it_before_its_work_is_safe(self):
        with tempfile.TemporaryDirectory() as folder:
            file = os.path.join(folder, "parameters")
            os.mkfifo(file + ".unfinished")  # whoever writes there waits for somebody who reads
            member = self.member("run", "--hidden", "4", "--steps", "1000000000", "--save", file)
            member.next("step")
            member.process.send_signal(signal.SIGTERM)
            self.assertIn("another signal", member.process.stderr.readline())
            member.process.send_signal(signal.SIGSTOP)
            os.waitpid(member.process.pid, os.WUNTRACED)
            member.process.send_signal(signal.SIGCONT)
            with self.assertRaises(subprocess.TimeoutExpired):
                member.process.wait(0.2)
            with open(file + ".unfinished", "rb") as pipe:
                self.assertGreater(len(pipe.read()), 0)
            self.assertEqual(member.process.wait(PATIENCE), 130)

    def test_who_is_told_to_go_at_the_end_says_what_was_not_saved(self):
        with tempfile.TemporaryDirectory() as folder:
            file = os.path.join(folder, "parameters")
            unfinished = file + ".unfinished"
            os.mkfifo(unfinished)  # it holds less than the parameters have: whoever writes waits
            member = self.member("run", "--hidden", "64", "--steps", "16", "--save", file)
            with open(unfinished, "rb") as pipe:
                member.process.send_signal(signal.SIGTERM)
                self.assertIn("another signal", member.process.stderr.readline())
                os.remove(unfinished)
                os.mkdir(unfinished)
                pipe.read()
            self.assertIn(unfinished, member.next("error")["message"])
            self.assertEqual(member.process.wait(PATIENCE), 130)

    def test_half_an_evaluation_is_no_result(self):
        with tempfile.TemporaryDirectory() as folder:
            file = os.path.join(folder, "parameters")
            member = self.member("run", "--hidden", "512", "--batch", "4", "--steps", "16",
                                 "--effort", "0.1" if SLOW else "0.01", "--save", file,
                                 "--checkpoints", os.path.join(folder, "kept"),
                                 "--checkpoint-seconds", "1000000")
            member.next("member")
            os.mkdir(file)  # so that it cannot be written
            for _ in range(2):  # before it waits for the others at the end, and after
                member.next("checkpoint")
            member.process.send_signal(signal.SIGTERM)
            told = [event["event"] for event in member.remaining()]
            self.assertEqual(told[-1:], ["error"])
            self.assertNotIn("finished", told)

    def test_a_long_batch_is_cut_short(self):
        with tempfile.TemporaryDirectory() as folder:
            member = self.member("run", "--hidden", "512", "--steps", "1000000000", "--batch",
                                 "65536", "--micro-batch", "1", "--save", folder + "/parameters")
            member.next("member")
            computing = member.processor_time() + (2 if SLOW else 0.3)
            wait_until(lambda: member.processor_time() > computing, "the first batch to begin")
            member.process.send_signal(signal.SIGTERM)
            self.assertEqual(member.process.wait(PATIENCE), 130)
            self.assertEqual(os.listdir(folder), [], "it saves only after a whole batch")

    def test_who_is_told_to_go_keeps_its_work(self):
        with tempfile.TemporaryDirectory() as folder:
            member = self.member("run", "--hidden", "16", "--steps", "1000000000",
                                 "--checkpoints", folder)
            member.next("step")
            member.process.send_signal(signal.SIGTERM)
            self.assertEqual(member.next("checkpoint")["problem"], "")
            member.process.wait(PATIENCE)
            again = self.member("run", "--resume", folder)
            self.assertGreater(again.next("member")["step"], 0)
            again.next("step")
            again.process.send_signal(signal.SIGHUP)  # its terminal is gone
            self.assertEqual(again.next("checkpoint")["problem"], "")

    def test_who_is_told_to_go_waits_for_no_slow_round(self):
        with tempfile.TemporaryDirectory() as folder:
            slow = ("--bandwidth-limit", "64K/64K")
            member = self.member("run", "--hidden", "1024", "--steps", "1000000000", "--grid", "2",
                                 "--period", "1", "--overlap", "1", "--page", "0",
                                 "--wait-for", "2", "--checkpoints", folder, *slow)
            self.member("join", member.next("member")["invite"], *slow)
            page = member.next("page")["url"] + "run.json"
            sent = lambda: [one["bytes_sent"] or 0 for one in json.loads(get(page))["members"]]
            wait_until(lambda: sum(sent()) > 200_000, "a round, which takes 50 s or more")
            member.process.send_signal(signal.SIGTERM)
            told = member.remaining()
            self.assertEqual({one["problem"] for one in told if one["event"] == "checkpoint"}, {""})
            self.assertNotIn("averaged", [one.get("outcome") for one in told])

    def test_steps_settled_within_a_batch_are_kept_too(self):
        with tempfile.TemporaryDirectory() as folder:
            member = self.member("run", "--hidden", "64", "--steps", "1000000000", "--batch", "512",
                                 "--micro-batch", "8", "--checkpoints", folder,
                                 "--checkpoint-seconds", "0.1")
            for _ in range(3):
                self.assertEqual(member.next("checkpoint")["problem"], "")

    def test_what_diverges_overwrites_nothing(self):
        with tempfile.TemporaryDirectory() as folder:
            done = run(*DIVERGING, "--checkpoints", folder, "--checkpoint-seconds", "0")
            self.assertIn("has diverged", done.stdout)
            self.assertEqual(os.listdir(folder), ["lock"])

    def test_whoever_leaves_while_it_diverges_is_told_that_nothing_is_saved(self):
        with tempfile.TemporaryDirectory() as folder:
            said = self.said("Training has diverged", "run", "--hidden", "16", "--steps",
                             "1000000000", "--rate", "1e20", "--checkpoints", folder)
            self.assertIn("Nothing was saved", said)

    def test_the_documentation_names_all_that_json_says(self):
        with tempfile.TemporaryDirectory() as folder:
            first = self.member("run", "--hidden", "16", "--steps", "640", "--checkpoints", folder,
                                "--page", "0", "--wait-for", "2")
            told = [first.next("member")]
            told += events(run("status", told[0]["invite"], "--json").stdout)
            self.member("join", told[0]["invite"])
            told += events(run(*DIVERGING, "--json").stdout)
            told += events(run("run", "--resume", "/nowhere", "--json").stdout)
            while told[-1]["event"] != "finished":
                told.append(json.loads(first.lines.get(timeout=PATIENCE)))
            first.process.wait(PATIENCE)
            told += events(run("run", "--resume", folder, "--json").stdout)
            told += events(run("export", folder, f"{folder}/model.safetensors", "--json").stdout)
        documented = documented_events()
        self.assertEqual({event["event"] for event in told} - {"warning"},
                         set(documented) - {"unreachable", "left_out", "comeback", "warning",
                                            "waiting", "invite", "partition", "helper", "finding",
                                            "doctor", "helper_trouble",
                                            # owner_test.py has these
                                            "order", "members", "paused", "rollback"})
        for event in told:
            self.assertEqual(set(event) - {"event"}, documented[event["event"]], event)

    def test_a_run_does_not_go_on_with_other_data(self):
        with tempfile.TemporaryDirectory() as folder, tempfile.TemporaryDirectory() as images:
            write_blank_images(images)
            self.member("run", "--hidden", "16", "--steps", "64", "--checkpoints", folder).ends()
            self.refused(run("run", "--resume", folder, "--steps", "640", "--data", images),
                         "drawn digits", "omit --data")

    def test_no_checkpoint(self):
        with tempfile.TemporaryDirectory() as folder:
            self.refused(run("run", "--resume", folder), folder, "--checkpoints wrote to")


class Settings(ProgramTest):
    def shown(self, *words, **environment):
        result = subprocess.run([program_test.MOSHPIT, "config", "show", *words, "--json"],
                                capture_output=True, text=True, env={**os.environ, **environment},
                                timeout=program_test.PATIENCE)
        self.assertEqual(result.returncode, 0, result.stderr)
        lines = [json.loads(line) for line in result.stdout.splitlines()]
        return {line["name"]: (line["value"], line["source"]) for line in lines}

    def file(self, text):
        file = tempfile.NamedTemporaryFile("w", suffix=".toml")
        self.addCleanup(file.close)
        file.write(text)
        file.flush()
        return file.name

    def test_each_layer_beats_the_next(self):
        file = self.file('rate = 0.2\nbatch = 64\nhidden = 7\nmode = "outer"\n')
        shown = self.shown(file, "--set", "rate=0.3", MOSHPIT_BATCH="16", MOSHPIT_RATE="9")
        self.assertEqual(shown["rate"], ("0.3", "command line"))
        self.assertEqual(shown["batch"], ("16", "MOSHPIT_BATCH"))
        self.assertEqual(shown["hidden"], ("7", file))
        self.assertEqual(shown["mode"], ("outer", file))
        self.assertEqual(shown["seed"], ("1", "default"))
        self.assertEqual(self.shown("--model", "albert-tiny")["optimizer"], ("lamb", "default"))

    def test_a_misspelt_variable(self):
        result = subprocess.run([program_test.MOSHPIT, "config", "show"], capture_output=True,
                                text=True, env={**os.environ, "MOSHPIT_RAET": "1"},
                                timeout=program_test.PATIENCE)
        self.assertIn("MOSHPIT_RAET", result.stderr)

    def test_no_such_model(self):
        self.refused(run("run", "--model", "mpl"), "'mpl'", "resnet18")

    def test_a_value_that_is_none_names_its_place(self):
        result = subprocess.run([program_test.MOSHPIT, "run"], capture_output=True, text=True,
                                env={**os.environ, "MOSHPIT_RATE": "fast"},
                                timeout=program_test.PATIENCE)
        self.refused(result, "MOSHPIT_RATE: ")

    def test_wrong_files(self):
        for text, word in (("colour = 2\n", "colour"), ("rate = [1]\n", "rate"),
                           ("rate = \n", "line 1"), ('mode = "fast"\n', "mode"),
                           ("size = 2\n", "config show"), ("[run]\nlr = 1\n", "top level")):
            self.refused(run("run", self.file(text)), word)
        self.refused(run("run", "nowhere.toml"), "nowhere.toml does not exist")

    def test_one_file_for_all(self):
        file = self.file('hidden = 4\nsteps = 1000000000\nmode = "outer"\nperiod = 8\n')
        invite = self.member("run", file).next("member")["invite"]
        self.member("join", invite, file).next("member")

    def test_a_file_for_another_plan_is_refused(self):
        plan = ('mode = "outer"\nrounds = 2\nseed = 7\ncodec = "bf16"\noverlap = 3\nperiod = 8\n'
                'period-seconds = 0.3\nstate-every = 5\nstate-codec = "bf16"\nouter-rate = 0.3\n'
                'outer-momentum = 0.1\n')
        file = self.file(plan + "hidden = 4\nsteps = 1000000000\n")
        invite = self.member("run", file).next("member")["invite"]
        # An outer run has no use for a batch of all.
        self.member("join", invite, file, "--target-batch", "5").next("member")
        other = self.file(plan.replace("bf16", "fp32").replace("0.3", "0.5"))
        self.refused(run("join", invite, other, MOSHPIT_MODE="collective"),
                     "mode is outer and not collective, codec is bf16 and not fp32, "
                     "period-seconds is 0.3 and not 0.5, state-codec is bf16 and not fp32, "
                     "outer-lr is 0.3 and not 0.5. ")

    def test_wrong_settings(self):
        self.refused(run("run", "--rate", "-1"), "--lr must be above 0", "but is -1.")
        self.refused(run("run", "--optimizer", "sgdd"), "sgd")
        self.refused(run("run", "--mode", "collective", "--target-batch", "0"), "target-batch")

    def test_the_run_says_what_is_trained(self):
        forever = ("--hidden", "4", "--steps", "1000000000")
        invite = self.member("run", *forever).next("member")["invite"]
        self.member("join", invite).next("member")
        self.refused(run("join", invite, "--hidden", "8"), "hidden is 4 and not 8")
        self.refused(run("join", invite, "--mode", "outer"), "mode is moshpit-sgd and not outer")


if __name__ == "__main__":
    unittest.main()
