"""Runs moshpit, hivemind and torchft in turns over the same emulated links. See script/compare."""
