"""Runs moshpit and other systems over the same emulated links: script/compare and script/fleet."""
