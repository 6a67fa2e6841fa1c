#!/usr/bin/env python3
"""Models of LibTorch by the same commands: images and plain text, nobody told what is trained but
who starts the run.

  torch_test.py PATH_OF_MOSHPIT [unittest arguments]
"""

import os
import pathlib
import random
import shutil
import struct
import tempfile
import time
import unittest
import zlib

from program_test import PATIENCE, ProgramTest, events, run, write_images

NOUNS = ["peer", "group", "grid", "step", "vector", "mean", "key", "link", "round", "donor"]
VERBS = ["meets", "leaves", "finds", "averages", "loses", "sends", "keeps", "asks", "follows"]
PLACES = ["in the morning", "behind a wall", "on the way", "for a while", "without a word"]
# The loss is 5.0 untrained, and about 4.1 after 40 steps.
LEARNT_SOMETHING = 4.7


def sentence(draw):
    return "The %s %s the %s %s %s." % (draw.choice(NOUNS), draw.choice(VERBS), draw.choice(NOUNS),
                                        draw.choice(PLACES), draw.choice(PLACES))


def write_text(file, seed=1):
    draw = random.Random(seed)
    for _ in range(400):
        file.write(" ".join(sentence(draw) for _ in range(6)) + "\n\n")
    file.flush()


def png(width, height, pixels):
    def part(name, content):
        return (struct.pack(">I", len(content)) + name + content +
                struct.pack(">I", zlib.crc32(name + content)))
    rows = b"".join(b"\0" + pixels[3 * width * y:3 * width * (y + 1)] for y in range(height))
    header = struct.pack(">2I5B", width, height, 8, 2, 0, 0, 0)
    return (b"\x89PNG\r\n\x1a\n" + part(b"IHDR", header) + part(b"IDAT", zlib.compress(rows)) +
            part(b"IEND", b""))


def write_pictures(folder, train=60):
    """As ImageNet lies: noise in two colours, of many sizes."""
    draw = random.Random(1)
    for part, count in (("train", train), ("val", 20)):
        for name, colour in (("blue", 2), ("red", 0)):
            os.makedirs(os.path.join(folder, part, name))
            for i in range(count):
                width, height = draw.randrange(20, 90), draw.randrange(20, 90)
                pixels = bytearray(draw.randbytes(3 * width * height))
                pixels[colour::3] = b"\xff" * (width * height)
                with open(os.path.join(folder, part, name, "%d.png" % i), "wb") as file:
                    file.write(png(width, height, bytes(pixels)))


class Torch(ProgramTest):
    def train(self, *words, data=()):
        first = self.member("run", "--grid", "2", "--wait-for", "2", "--batch", "8", *words, *data)
        invite = first.next("member")["invite"]
        second = self.member("join", invite, "--batch", "8", *data)
        reports = [member.next("finished") for member in (first, second)]
        self.assertAlmostEqual(reports[0]["loss"], reports[1]["loss"], delta=0.02)
        return reports[0]

    def test_images_in_every_mode(self):
        with tempfile.TemporaryDirectory() as folder:
            write_images(folder)
            for mode in ("moshpit-sgd", "collective", "outer"):
                report = self.train("--model", "resnet-small", "--steps", "80", "--warm-up", "4",
                                    "--rate", "0.05", "--mode", mode, "--target-batch", "32",
                                    "--period", "8", data=("--data", folder))
                self.assertGreater(report["accuracy"], 0.8, mode)  # by guessing: 0.25

    def test_pictures_are_read_while_it_trains(self):
        with tempfile.TemporaryDirectory() as folder:
            write_pictures(folder)
            # In Latin-1, as old archives have it.
            broken = os.path.join(os.fsencode(folder), b"train", b"red", b"br\xfcchig.jpg")
            with open(broken, "wb") as file:
                file.write(b"no picture")
            words = ("run", "--model", "resnet-small", "--batch", "8", "--data", folder)
            # 24 batches: more than once through all pictures, whatever their order.
            member = self.member(*words, "--steps", "24", "--period", "8", "--warm-up", "4")
            self.assertIn("chig.jpg", member.next("left_out")["problem"])
            self.assertGreater(member.next("finished")["accuracy"], 0.9)
            # It is the whole of what is computed at a time, and no disk that is gone.
            member = self.member(*words, "--micro-batch", "1", "--steps", "24", "--period", "8",
                                 "--warm-up", "4")
            member.next("left_out")
            member.next("finished")
            # As when a disk is away for a moment, and then for good.
            train, away, model = (os.path.join(folder, name) for name in ("train", "away", "model"))
            member = self.member(*words, "--steps", "100000", "--save", model)
            member.next("progress")
            os.rename(train, away)
            for _ in range(3):
                while "cannot be read" not in member.next("left_out")["problem"]:
                    pass
            os.rename(away, train)
            member.next("step")
            shutil.rmtree(train)
            self.assertIn("cannot be read", member.next("error")["message"])
            self.assertTrue(os.path.exists(model + ".unfinished"))

    def test_no_test_picture_can_be_read(self):
        with tempfile.TemporaryDirectory() as folder:
            write_pictures(folder)
            val, away = (os.path.join(folder, name) for name in ("val", "away"))
            shutil.copytree(val, away)
            for picture in pathlib.Path(val).rglob("*.*"):
                picture.write_bytes(b"no picture")
            words = ("run", "--model", "resnet-small", "--batch", "8", "--data", folder, "--steps",
                     "2", "--period", "1")
            self.assertIn("neither JPEG nor PNG", self.member(*words).next("error")["message"])
            member = self.member(*words)
            member.next("left_out")
            shutil.copytree(away, val, dirs_exist_ok=True)  # the disk is back
            member.next("finished")

    def test_whoever_comes_back_waits_once(self):
        """And not first in one program and then again in that with LibTorch."""
        with tempfile.TemporaryDirectory() as folder:
            key = os.path.join(folder, "key")
            command = ("run", "--model", "resnet-small", "--steps", "1000000000", "--identity", key)
            first = self.member(*command)
            other = self.member("join", first.next("member")["invite"])
            time_limit = time.monotonic() + PATIENCE
            while not os.path.exists(key + ".peers"):
                first.next("progress", time_limit)
            for member in (first, other):
                member.leave()
            program = "/proc/%d/exe" % self.member(*command).process.pid
            time_limit = time.monotonic() + 45  # half of what it waits
            while not os.readlink(program).endswith("-torch"):
                self.assertLess(time.monotonic(), time_limit)
                time.sleep(0.05)

    def test_text(self):
        with tempfile.NamedTemporaryFile("w", suffix=".txt") as file:
            write_text(file)
            report = self.train("--model", "albert-tiny", "--optimizer", "lamb", "--rate", "0.01",
                                "--mode", "collective", "--target-batch", "32", "--steps", "40",
                                "--warm-up", "4", "--sequence", "32", "--vocabulary", "100",
                                data=("--data", file.name))
        self.assertLess(report["loss"], LEARNT_SOMETHING)

    def test_texts_of_their_own(self):
        with tempfile.TemporaryDirectory() as folder:
            texts = [os.path.join(folder, name) for name in ("mine.txt", "yours.txt")]
            for seed, text in enumerate(texts):
                with open(text, "w", encoding="utf-8") as file:
                    write_text(file, seed + 1)
            shared = ("--pieces", os.path.join(folder, "pieces"), "--batch", "8")
            first = self.member("run", "--model", "albert-tiny", "--sequence", "32",
                                "--vocabulary", "100", "--steps", "8", "--wait-for", "2",
                                "--data", texts[0], *shared)
            invite = first.next("member")["invite"]
            self.refused(run("join", invite, "--data", texts[1]), "your data gives")
            second = self.member("join", invite, "--data", texts[1], *shared)
            for member in (first, second):
                self.assertLess(member.next("finished")["loss"], 7)

    def test_who_goes_on_may_have_another_text(self):
        with tempfile.TemporaryDirectory() as folder:
            text, kept, model = (os.path.join(folder, name) for name in ("text", "kept", "model"))
            pieces = os.path.join(folder, "pieces")
            words = ("--data", text, "--batch", "8", "--save", model, "--pieces", pieces)
            with open(text, "w", encoding="utf-8") as file:
                write_text(file)
            self.member("run", "--model", "albert-tiny", "--sequence", "32", "--vocabulary", "100",
                        "--steps", "4", "--period", "2", "--checkpoints", kept, *words).ends()
            with open(text, "w", encoding="utf-8") as file:
                write_text(file, seed=2)
            os.remove(pieces)
            self.member("run", "--resume", kept, "--steps", "8", *words).ends()
            self.assertEqual(pathlib.Path(model + ".pieces").read_bytes(),
                             pathlib.Path(kept, "pieces").read_bytes())

    def test_text_while_processes_are_killed(self):
        with tempfile.NamedTemporaryFile("w", suffix=".txt") as file, \
                tempfile.TemporaryDirectory() as results:
            write_text(file)
            result = run("experiment", "preemption", "--data", file.name, "--sequence", "32",
                         "--vocabulary", "100", "--peers", "3", "--steps", "40",
                         "--target-batch", "32", "--warm-up", "4", "--kill-every", "4",
                         "--away", "0.5", "--results", results, "--json", patience=300)
        self.assertEqual(result.returncode, 0, result.stderr)
        report = events(result.stdout)[-1]
        self.assertEqual(report["event"], "report")
        self.assertTrue(report["founder_killed"])
        self.assertGreater(report["finished"], 0)
        self.assertLess(report["loss_swarm"], LEARNT_SOMETHING)
        self.assertLess(report["loss_one_process"], LEARNT_SOMETHING)

    def test_wrong_words(self):
        self.refused(run("experiment", "resnet", "--methods", "best"), "ad-psgd")
        self.refused(run("run", "--model", "resnet"), "resnet18")
        self.refused(run("run", "--model", "albert-tiny"), "--data")
        self.refused(run("run", "--model", "resnet-small", "--optimizer", "best"), "lamb")
        with tempfile.TemporaryDirectory() as folder:
            nowhere = os.path.join(folder, "nowhere")
            self.refused(run("run", "--model", "albert-tiny", "--data", nowhere), nowhere)


if __name__ == "__main__":
    unittest.main()
