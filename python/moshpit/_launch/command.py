"""The command line of `moshpit launch`."""

import argparse
import json
import os
import socket
import sys
import tempfile
from pathlib import Path
from typing import Any, Callable

from moshpit._base import environment, system
from moshpit._base.environment import OPTIONS, Launch, positive_integer
from moshpit._launch.processes import Job, say, supervise

_MOST_PEERS = 64  # on one computer
_EXAMPLES = """examples:
  moshpit launch --peers 3 -- python train.py        try it on this computer
  moshpit launch --run /mnt/shared/run -- trl sft --config sft.yaml
  moshpit launch --run INVITE --epochs 90 -- torchrun --nproc-per-node 4 main.py

Most options can also come from the environment, such as MOSHPIT_MIN_PEERS=4."""


def main(arguments: list[str]) -> int:
    parser = _parser()
    given = parser.parse_args(arguments)
    command = given.command[given.command[:1] == ["--"]:]
    if not command:
        parser.error("name the command that trains, as in: moshpit launch -- python train.py")
    if given.peers > _MOST_PEERS:
        parser.error(f"--peers can be at most {_MOST_PEERS}")
    if given.peers > 1 and (given.listen or given.advertise or given.page):
        parser.error("with --peers, leave out --listen, --advertise and --page: they name one port")
    if os.environ.get(environment.LAUNCH):
        parser.error("this command is already running under moshpit launch: leave out one of them")
    with tempfile.TemporaryDirectory(prefix="moshpit-launch-") as folder:
        return supervise([_job(command, given, Path(folder), index)
                          for index in range(given.peers)])


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        "moshpit launch", "moshpit launch [OPTIONS] -- COMMAND...",
        "Run an unchanged PyTorch script as one machine of a run. Start it on every machine.",
        _EXAMPLES, formatter_class=argparse.RawDescriptionHelpFormatter, allow_abbrev=False)
    add, count = parser.add_argument, _checked(positive_integer)
    add("--epochs", type=count, metavar="N",
        help="The epochs of the script's own loop. A Trainer knows its length")
    add("--peers", type=count, default=1, metavar="N",
        help="Run the command N times on this computer, to try it")
    add("--no-keep-batch", action="store_true",
        help="Give each machine the script's whole batch, as DDP does, instead of dividing it")
    for name, option in OPTIONS.items():
        kind: dict[str, Any] = ({"metavar": option.value, "type": _checked(option.parse)}
                                if option.value else {"action": "store_true"})
        add(f"--{option.flag}", dest=name, help=option.help, **kind)
    add("command", nargs=argparse.REMAINDER, help=argparse.SUPPRESS)
    return parser


def _checked(parse: Callable[[str], Any]) -> Callable[[str], Any]:
    def parsed(text: str) -> Any:
        try:
            return parse(text)
        except ValueError as error:
            raise argparse.ArgumentTypeError(f"must be {error}, not {text!r}") from None

    return parsed


def _job(command: list[str], given: argparse.Namespace, folder: Path, index: int) -> Job:
    options = {name: value for name in OPTIONS if (value := getattr(given, name))}
    for name in options.keys() & {"run", "checkpoints"}:  # a script may change its folder
        is_folder = name != "run" or environment.is_folder(options[name])
        if is_folder and not environment.URL.match(options[name]):
            options[name] = os.path.abspath(os.path.expanduser(options[name]))
    variables = dict(os.environ)
    if given.peers > 1:
        _share_computer(options, variables, folder, index, given.peers)
    marker = folder / f"joined-{index}"
    launch = Launch(options, given.epochs, not given.no_keep_batch, str(marker))
    variables[environment.LAUNCH] = json.dumps(launch._asdict())
    variables["PYTHONPATH"] = os.pathsep.join(
        filter(None, [str(Path(__file__).parent / "site"), variables.get("PYTHONPATH")]))
    is_script = command[0].endswith(".py") and not system.is_executable(command[0])
    return Job([sys.executable, *command] if is_script else command, variables, marker)


def _share_computer(options: dict[str, Any], variables: dict[str, str], folder: Path, index: int,
                    peers: int) -> None:
    has_run = any(map(variables.get, ("MOSHPIT_RUN", "MOSHPIT_INVITE", "MOSHPIT_INVITE_FILE")))
    if not (has_run or "run" in options):
        if index == 0 and "checkpoints" not in options:
            say("the peers meet in a temporary folder. To keep checkpoints, pass --run FOLDER.")
        options.update(run=options.pop("checkpoints", str(folder / "run")), listen="127.0.0.1:0")
    if "checkpoints" in options and not environment.URL.match(options["checkpoints"]):
        options["checkpoints"] = os.path.join(options["checkpoints"], f"peer-{index + 1}")
    if "name" in options:
        options["name"] += f"-{index + 1}"
    options.setdefault("min_peers", peers)
    variables.setdefault("OMP_NUM_THREADS", str(max(1, system.usable_cores() // peers)))
    # Python would buffer its output for a pipe, and on Windows encode it in the ANSI code page.
    variables.setdefault("PYTHONUNBUFFERED", "1")
    if sys.stdout:
        variables.setdefault("PYTHONIOENCODING", f"{sys.stdout.encoding}:{sys.stdout.errors}")
    with socket.socket() as probe:  # torchrun and Lightning would all take the same port
        probe.bind(("127.0.0.1", 0))
        variables["MASTER_PORT"] = variables["PET_MASTER_PORT"] = str(probe.getsockname()[1])
