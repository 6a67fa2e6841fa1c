"""The commands of examples/deploy, with a local S3 server and an unchanged Trainer script."""

import json
import os
import pathlib
import re
import shlex
import subprocess
import sys
import unittest

import moshpit
import yaml
from optimizer_invite_test import free_address
from optimizer_runs import TIMEOUT, OptimizerRuns
from s3_server import BUCKET, WEED, S3Server

DEPLOY = pathlib.Path(__file__).resolve().parents[2] / "examples/deploy"
SCRIPT = """
import pathlib, torch, transformers

class Model(torch.nn.Linear):
    def forward(self, labels):
        return {"loss": super().forward(labels).square().mean()}

model = Model(1, 1)
args = transformers.TrainingArguments("output", save_strategy="no", use_cpu=True)
transformers.Trainer(model, args, train_dataset=[{"labels": [1.0]}] * 80).train()
pathlib.Path("bias").write_text(repr(model.bias.item()))
"""


def pod():
    lines = re.findall(r"^(?:ENTRYPOINT|CMD) (.*)", (DEPLOY / "Dockerfile").read_text(), re.M)
    command = shlex.join(word for line in lines for word in json.loads(line))
    job = yaml.safe_load((DEPLOY / "job.yaml").read_text())
    (container,) = job["spec"]["template"]["spec"]["containers"]
    return command.replace("4000", free_address()), {
        one["name"]: one["value"] for one in container["env"]}


def sky_task():
    task, address = yaml.safe_load((DEPLOY / "sky.yaml").read_text()), free_address()
    return task["run"].replace("4000", address.split(":")[1]), {
        **task["envs"], "MOSHPIT_LISTEN": address}


class Deploy(OptimizerRuns):
    def start(self, command, variables):
        """The machine has stand-ins for its environment, and for the lookup of its address."""
        home = self.folder()
        programs = home / "training/bin"
        programs.mkdir(parents=True)
        for name, text in (("activate", ""), ("curl", "echo 127.0.0.1"),
                           ("python", f'exec "{sys.executable}" "$@"'),
                           ("moshpit", 'exec python -m moshpit "$@"')):
            (programs / name).write_text(f"#!/bin/sh\n{text}\n")
            (programs / name).chmod(0o755)
        (home / "train.py").write_text(SCRIPT)
        variables = {name: value.replace("my-bucket", BUCKET) for name, value in variables.items()}
        process = subprocess.Popen(["sh", "-ec", command], cwd=home, env={
            **os.environ, **variables, "HOME": str(home), "MOSHPIT_MIN_PEERS": "2",
            "PATH": f"{programs}:{os.environ['PATH']}"})
        self.addCleanup(process.kill)
        return process, home

    def test_a_pod_and_a_sky_task_leave_one_model_in_the_bucket(self):
        machines = [self.start(*pod()), self.start(*sky_task())]
        self.assertEqual([process.wait(TIMEOUT) for process, _ in machines], [0, 0])
        final = moshpit.load_state_dict(f"s3://{BUCKET}/run-1")["bias"].item()
        self.assertEqual([float((home / "bias").read_text()) for _, home in machines], [final] * 2)


if __name__ == "__main__":
    if not WEED.exists():
        print("There is no S3 server: run script/setup --pytorch, with micromamba installed.")
        sys.exit(77)
    with S3Server():
        unittest.main()
