"""Gives each machine a folder of its own, where several have one output_dir on a shared disk.

Otherwise they would write checkpoints of the same name, and delete each other's.
"""

import errno
import fcntl
import itertools
import os
from pathlib import Path

# push_to_hub() leaves out names that begin with an underscore.
_LOCK = "_moshpit.lock"
_SUBFOLDER = "_machine-{}"


def claim(output_dir: str) -> str:
    """Returns output_dir, or its first subfolder that no other process has. A claim lasts until
    the process ends, so it covers a save_model() after training."""
    subfolders = (os.path.join(output_dir, _SUBFOLDER.format(i)) for i in itertools.count(2))
    return next(one for one in itertools.chain([output_dir], subfolders) if is_claimed(one))


def is_claimed(folder: str) -> bool:
    """Tries to claim it. Without locks or the right to write, nobody can know of the others."""
    try:
        Path(folder).mkdir(parents=True, exist_ok=True)
        file = os.open(os.path.join(folder, _LOCK), os.O_RDWR | os.O_CREAT, 0o666)
    except OSError:
        return True
    try:
        fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError as error:
        os.close(file)
        return error.errno not in (errno.EACCES, errno.EAGAIN)
    return True  # the file stays open
