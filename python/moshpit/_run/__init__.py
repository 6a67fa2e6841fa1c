"""This machine's part in a run: its settings, arrival, membership, monitor and termination."""
