"""One step of the inner optimizer: its schedule, its clipping, and the ranks that make it."""
