"""Installs the wheel that lies beside this file, and uses it as a user would.

test/wheel/run starts this in a minimal Debian, with a Python that has NumPy and PyTorch.
"""

import json
import os
import re
import shutil
import signal
import subprocess
import sys
import time
import unittest
import urllib.request
import zipfile
from pathlib import Path

HERE = Path(__file__).parent
(WHEEL,) = HERE.glob("*.whl")
VENV = HERE / "venv"
PYTHON = VENV / "bin" / "python"
MOSHPIT = VENV / "bin" / "moshpit"
# Only ends a test that hangs.
TIMEOUT_SECONDS = 600

# Runs a script, and holds it before its first forward pass until its standard input closes.
HELD_SCRIPT = """
import runpy, sys
from torch.nn.modules.module import register_module_forward_pre_hook
def hold(*_):
    sys.stdin.read()
register_module_forward_pre_hook(hold)
sys.argv.pop(0)
runpy.run_path(sys.argv[0], run_name="__main__")
"""


def run(*words, status=0):
    """Returns the command's standard output and error."""
    result = subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                            timeout=TIMEOUT_SECONDS, check=False)
    assert result.returncode == status, f"{words} ended with {result.returncode}:\n{result.stdout}"
    return result.stdout


def pip_install(wheel, venv=VENV):
    run(sys.executable, "-m", "venv", "--system-site-packages", "--without-pip", venv)
    run(venv / "bin" / "python", "-m", "pip", "install", "--no-index", wheel)


def read_until(process, pattern):
    seen = ""
    for line in process.stdout:
        seen += line
        if match := re.search(pattern, line):
            return match.group()
    raise AssertionError(f"{process.args} ended without printing {pattern}:\n{seen}")


def setUpModule():
    pip_install(WHEEL)


class Test(unittest.TestCase):
    def setUp(self):
        signal.signal(signal.SIGALRM, lambda *_: self.fail("the test hangs"))
        signal.alarm(TIMEOUT_SECONDS)
        self.addCleanup(signal.alarm, 0)

    def start(self, *words, **environment):
        process = subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                   stderr=subprocess.STDOUT, text=True,
                                   env={**os.environ, **environment})
        self.addCleanup(process.__exit__, None, None, None)
        self.addCleanup(process.kill)
        return process

    def start_pair(self, first_words, second_words):
        first = self.start(*first_words)
        invite = read_until(first, r"moshpit1:[\w-]+")
        return invite, [first, self.start(*second_words, MOSHPIT_INVITE=invite)]

    def average(self, first_imports, second_imports, python=PYTHON):
        words = [python, HERE / "numpy_peer.py"]
        invite, peers = self.start_pair(words + first_imports, words + second_imports)
        for peer in peers:
            self.assertEqual(read_until(peer, "mean: .*"), "mean: [2.0, 4.0]")
        return invite, peers

    def finish(self, peers):
        """Lets the peers end, and returns the rest of their output."""
        for peer in peers:
            peer.stdin.close()
        outputs = [peer.stdout.read() for peer in peers]
        self.assertEqual([peer.wait() for peer in peers], [0, 0], outputs)
        return outputs


class Contents(Test):
    def test_this_system_has_no_compiler_and_none_of_the_libraries(self):
        self.assertEqual([name for name in ("cc", "g++", "cmake") if shutil.which(name)], [])
        packages = run("dpkg-query", "--show", "--showformat", "${Package}\n")
        self.assertNotRegex(packages, r"-dev\n|protobuf|libfmt|libhwy|libpng|jpeg|httplib")

    def test_the_wheel_is_small_and_has_the_licenses(self):
        self.assertLess(WHEEL.stat().st_size, 15_000_000)
        with zipfile.ZipFile(WHEEL) as wheel:
            names = "\n".join(wheel.namelist())
        self.assertIn("dist-info/licenses/LICENSE", names)
        self.assertIn("dist-info/licenses/web/uplot/LICENSE", names)
        for name in ("libopenssl-static", "libprotobuf", "eigen", "pybind11", "highway"):
            self.assertRegex(names, rf"dist-info/licenses/bundled/{name}/\w")
        packages = {"libpng16": "libpng", "libprotobuf": "libprotobuf", "libfmt": "fmt",
                    "libturbojpeg": "libjpeg-turbo"}
        for library in re.findall(r"\.libs/(\w+)", names):
            self.assertRegex(names, rf"licenses/bundled/{packages[library]}/\w")

    def test_installing_over_the_distribution_called_moshpit_gives_a_warning(self):
        old = HERE / "moshpit-0.1.0-py3-none-any.zip"
        with zipfile.ZipFile(old, "w") as wheel:
            wheel.writestr("moshpit/__init__.py", "")
            for name, text in (("METADATA", "Metadata-Version: 2.1\nName: moshpit\nVersion: 0.1.0"),
                               ("WHEEL", "Wheel-Version: 1.0"), ("RECORD", "")):
                wheel.writestr(f"moshpit-0.1.0.dist-info/{name}", text)
        venv = HERE / "upgraded"
        pip_install(old.rename(old.with_suffix(".whl")), venv)
        pip_install(WHEEL, venv)
        python = venv / "bin" / "python"
        script = "from moshpit import Peer"
        self.assertIn("pip uninstall moshpit moshpit-sgd", run(python, "-c", script))
        run(python, "-m", "pip", "uninstall", "--yes", "moshpit", "moshpit-sgd")
        pip_install(WHEEL, venv)
        self.assertEqual(run(python, "-c", script), "")


class Library(Test):
    def test_two_peers_average_after_pip_install(self):
        began = time.monotonic()
        pip_install(WHEEL, HERE / "fresh")
        _, peers = self.average(["moshpit"], ["moshpit"], HERE / "fresh" / "bin" / "python")
        print(f"\n{WHEEL.stat().st_size / 1e6:.1f} MB; from pip install to the first average: "
              f"{time.monotonic() - began:.1f} s", flush=True)
        self.finish(peers)

    def test_pytorch_and_ssl_can_be_imported_before_or_after(self):
        _, peers = self.average(["torch", "ssl", "moshpit"], ["moshpit", "ssl", "torch"])
        self.finish(peers)

    def test_the_quickstart_trains_on_two_peers_and_status_shows_them(self):
        words = [PYTHON, "-c", HELD_SCRIPT, HERE / "quickstart.py"]
        invite, peers = self.start_pair(words, words)
        while len(json.loads(run(MOSHPIT, "status", invite, "--json"))["members"]) < 2:
            for peer in peers:
                if peer.poll() is not None:
                    self.fail(peer.stdout.read())
        self.assertRegex(run(MOSHPIT, "status", invite), r"(?m)^\w.*, auto mode, 2 peers")
        first, second = (re.findall(r"^done: loss \S+ checksum (\S+)$", output, re.MULTILINE)
                         for output in self.finish(peers))
        self.assertEqual(len(first), 1)
        self.assertEqual(first, second)


class Command(Test):
    def test_python_m_moshpit_is_the_command(self):
        self.assertIn("moshpit status INVITE", run(MOSHPIT, "--help"))
        self.assertEqual(run(PYTHON, "-m", "moshpit", "--help"), run(MOSHPIT, "--help"))

    def test_the_demo_trains(self):
        lines = run(MOSHPIT, "demo", "--peers", "2", "--grid", "2", "--steps", "400",
                    "--kill-after", "0", "--json").splitlines()
        self.assertGreater(json.loads(lines[-1])["accuracy"], 0.5)

    def test_watch_serves_its_page_until_it_is_interrupted(self):
        invite, peers = self.average(["moshpit"], ["moshpit"])
        watch = self.start(MOSHPIT, "watch", invite)
        url = read_until(watch, r"http://\S+")

        def get(path):
            with urllib.request.urlopen(url + path) as response:
                return response.read().decode()

        self.assertIn("page.js", get(""))
        while len(json.loads(get("run.json"))["members"]) < 2:
            time.sleep(0.2)  # the page looks at the run once a second
        watch.send_signal(signal.SIGINT)
        self.assertEqual(watch.wait(), 130)
        self.finish(peers)

    def test_what_the_wheel_lacks_is_explained(self):
        self.assertRegex(run(MOSHPIT, "bench", status=1), "moshpit-lab.*pip does not.*script/setup")
        self.assertRegex(run(MOSHPIT, "run", "--model", "resnet-small", status=2),
                         "LibTorch.*script/setup --torch' in a clone")


if __name__ == "__main__":
    unittest.main(verbosity=2)
