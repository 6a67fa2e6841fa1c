#!/usr/bin/env python3
"""Two machines fine-tune a pretrained model, as examples/05_fine_tune.py has it.

  PYTHONPATH=build/release/python build/pytorch/bin/python3 python/test/fine_tuning_test.py
"""

import os
import pathlib
import re
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
DOWNLOAD = """
import transformers
for kind in transformers.AutoTokenizer, transformers.AutoModelForCausalLM:
    kind.from_pretrained("distilbert/distilgpt2")
"""
# The run waits for its second peer, however long that takes to start.
WITH_TWO_PEERS = """
import functools, moshpit, runpy, sys
moshpit.plan_for = functools.partial(moshpit.plan_for, min_peers=2)
sys.argv.pop(0)
runpy.run_path(sys.argv[0], run_name="__main__")
"""
DOWNLOAD_TAKES = 300
PATIENCE = 300
SKIPPED = 77


def fine_tune(folder, *options):
    folder.mkdir()
    command = [sys.executable, "-c", WITH_TWO_PEERS, ROOT / "examples" / "05_fine_tune.py",
               ROOT / "README.md", *options]
    offline = {**os.environ, "HF_HUB_OFFLINE": "1"}  # what it needs is here by now
    return subprocess.Popen(command, cwd=folder, env=offline, stdout=subprocess.PIPE, text=True)


def main():
    try:
        subprocess.run([sys.executable, "-c", DOWNLOAD], timeout=DOWNLOAD_TAKES, check=True)
    except (subprocess.TimeoutExpired, subprocess.CalledProcessError):
        print("Hugging Face gives no model here: nothing was tested.")
        return SKIPPED
    with tempfile.TemporaryDirectory() as folder:
        folders = [pathlib.Path(folder, name) for name in ("first", "second")]
        first = fine_tune(folders[0], "--minutes", "0.4")
        second = fine_tune(folders[1], "--join", first.stdout.readline().strip())
        outputs = [process.communicate(timeout=PATIENCE)[0] for process in (first, second)]
        print(*outputs)
        assert first.returncode == second.returncode == 0
        losses = re.findall(r"2 peers, loss (.*)", outputs[1])
        assert 0 < float(losses[-1]) < 8, "they trained together, and not from nothing"
        first, second = (one / "fine-tuned" / "adapter_model.safetensors" for one in folders)
        assert first.read_bytes() == second.read_bytes(), "both end with the same"
    return 0


if __name__ == "__main__":
    sys.exit(main())
