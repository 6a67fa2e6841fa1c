"""Imports the modules that the arguments name, in that order, and averages with a second process.

The first process prints an invite, and the second gets it in MOSHPIT_INVITE. Each prints the mean,
and stays in the run until its standard input closes.
"""

import importlib
import os
import sys
import time

modules = {name: importlib.import_module(name) for name in sys.argv[1:]}
moshpit = modules["moshpit"]

if "MOSHPIT_INVITE" in os.environ:
    peer = moshpit.Peer.join_run(os.environ["MOSHPIT_INVITE"])
    values = [3.0, 6.0]
else:
    peer = moshpit.Peer.start_run(moshpit.RunPlan(elements=2, grid="2"))
    values = [1.0, 2.0]
    print(peer.invite(), flush=True)
peer.publish_progress(1, 0.5)
while len(peer.members()) < 2:
    time.sleep(0.1)  # or this peer could average alone
mean = peer.average(values).wait().values
if "torch" in modules:
    mean = modules["torch"].tensor(mean)
if "ssl" in modules:
    modules["ssl"].create_default_context()
print("mean:", mean.tolist(), flush=True)
sys.stdin.read()
