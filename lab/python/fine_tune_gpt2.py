#!/usr/bin/env python3
"""Two peers fine-tune all weights of GPT-2 over 100 Mbit/s and 50 ms, and a third joins late.

It prints each peer's held-out loss and peak memory, and how long the third took to catch up. It
fails unless the third trains, the loss falls, and all end with the same model. It needs root,
Transformers, and up to 8 GB of memory for each peer.
"""

import argparse
import contextlib
import gzip
import os
import re
import sys
import time
from functools import partial
from pathlib import Path
from typing import NamedTuple

import moshpit
import torch
from compare.network import bytes_sent, check_requirements
from compare.processes import Channel, Testbed, cluster
from compare.setting import Failure, Link
from compare.with_moshpit import InviteReader
from torch import Tensor, nn
from transformers import AutoModelForCausalLM, AutoTokenizer

MODEL = "openai-community/gpt2"
CONTEXT = 64
HELD_OUT_WINDOWS = 16
CHARACTERS = 200_000  # of the text; a short run reads fewer
TIMEOUT = 1800.0


class Outcome(NamedTuple):
    seconds_to_join: float
    first_step: int
    own_steps: int
    loss: float
    checksum: float
    peak_bytes: int
    bytes_sent: int


def read_windows(file: Path) -> Tensor:
    data = gzip.decompress(file.read_bytes()) if file.suffix == ".gz" else file.read_bytes()
    text = data.decode(errors="replace")[:CHARACTERS]
    tokens = torch.tensor(AutoTokenizer.from_pretrained(MODEL)(text, verbose=False)["input_ids"])
    if len(tokens) < 10 * HELD_OUT_WINDOWS * CONTEXT:
        raise Failure(f"{file} is too short: use a book.")
    return tokens.unfold(0, CONTEXT, CONTEXT)


def loss_of(model: nn.Module, windows: Tensor) -> Tensor:
    loss: Tensor = model(input_ids=windows, labels=windows).loss
    return loss


@torch.no_grad()
def held_out_loss(model: nn.Module, windows: Tensor) -> float:
    losses = [loss_of(model.eval(), one) for one in windows[-HELD_OUT_WINDOWS:].split(2)]
    return float(torch.stack(losses).mean())


def peak_memory() -> int:
    found = re.search(r"VmHWM:\s*(\d+) kB", Path("/proc/self/status").read_text())
    assert found
    return 1024 * int(found[1])


def train(options: argparse.Namespace, model: nn.Module, windows: Tensor, address: str,
          channel: Channel) -> None:
    invite = channel.recv()
    began = time.monotonic()
    with contextlib.redirect_stderr(InviteReader(channel.send)):
        optimizer = moshpit.Optimizer(
            model.train(), torch.optim.AdamW(model.parameters(), lr=5e-5, fused=True),
            mode="outer", steps=options.steps, period=options.period, batch_size=1, min_peers=2,
            max_grad_norm=1.0, run=invite, listen=f"{address}:0")
    seconds_to_join, first_step, own_steps = time.monotonic() - began, optimizer.steps_done, 0
    torch.manual_seed(optimizer.seed)
    channel.send("training")
    with optimizer:
        while not optimizer.finished:
            ends = time.monotonic() + options.step_seconds
            optimizer.zero_grad()
            loss = loss_of(model, windows[torch.randint(len(windows) - HELD_OUT_WINDOWS, (1,))])
            loss.backward()
            time.sleep(max(0.0, ends - time.monotonic()))
            optimizer.step(loss=loss)
            own_steps += 1
    peak = peak_memory()
    checksum = sum(float(one.detach().sum()) for one in model.parameters())
    channel.send(Outcome(seconds_to_join, first_step, own_steps, held_out_loss(model, windows),
                         checksum, peak, bytes_sent()))


def run(options: argparse.Namespace) -> None:
    check_requirements(options.router)
    # The peers have no route to the model hub, so they inherit the model.
    windows, model = read_windows(options.text), AutoModelForCausalLM.from_pretrained(MODEL)
    before = held_out_loss(model, windows)
    with cluster(Testbed(options.router, options.log, TIMEOUT), [Link()] * 3) as hosts:
        peers = [hosts.start(rank, partial(train, options, model, windows, host.address))
                 for rank, host in enumerate(hosts.hosts)]
        peers[0].channel.send("")
        (invite,) = hosts.one_from_each(peers[:1])
        peers[1].channel.send(invite)
        hosts.one_from_each(peers[:2])
        time.sleep((options.period + 2) * options.step_seconds)  # until the model has changed
        peers[2].channel.send(invite)
        hosts.one_from_each(peers[2:])
        outcomes: list[Outcome] = hosts.one_from_each(peers)
    for rank, one in enumerate(outcomes, 1):
        print(f"peer {rank}: joined in {one.seconds_to_join:.0f} s at step {one.first_step}, made "
              f"{one.own_steps} steps, held-out loss {before:.3f} -> {one.loss:.3f}, peak RSS "
              f"{one.peak_bytes / 1e9:.2f} GB, sent {one.bytes_sent / 1e6:.0f} MB")
    if outcomes[2].own_steps == 0:
        raise Failure("The run was over before the third peer had caught up. Raise --steps.")
    if len({one.checksum for one in outcomes}) > 1:
        raise Failure("The peers ended with different models.")
    if not outcomes[0].loss < before:
        raise Failure("The held-out loss did not fall.")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("text", type=Path, help="a book; it may be gzipped")
    add("--steps", type=int, default=32, help="of each peer; default: %(default)s")
    add("--period", type=int, default=6, help="default: %(default)s")
    add("--step-seconds", type=float, default=8.0,
        help="a step is padded to this time, like one with a larger batch; default: %(default)s")
    add("--router", type=Path, default=Path("build/release/bin/wide_area_router"))
    add("--log", type=Path, default=Path("build/fine_tune_gpt2.log"), help="for the peers' output")
    os.environ["TOKENIZERS_PARALLELISM"] = "false"  # threads do not survive a fork
    torch.set_num_threads(1)
    try:
        run(parser.parse_args())
    except (Failure, OSError) as error:
        sys.exit(f"fine_tune_gpt2.py: {error}")


if __name__ == "__main__":
    main()
