"""`moshpit launch`: the command, and the hooks that it puts into a script's processes."""
