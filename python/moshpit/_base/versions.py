"""The oldest versions of the libraries that moshpit works with."""

import re
import sys

from moshpit import Error

# For each use: the module, its name, and the version. script/requirements/oldest.txt tests them.
_OLDEST = {
    "torch": ("torch", "PyTorch", (1, 13)),
    "launch": ("torch", "PyTorch", (2, 4)),
    "transformers": ("transformers", "Transformers", (4, 46)),
    "lightning.pytorch": ("lightning", "Lightning", (2, 1)),
    "pytorch_lightning": ("pytorch_lightning", "Lightning", (2, 1)),
}


def require(use: str) -> None:
    module, name, oldest = _OLDEST[use]
    version = str(getattr(sys.modules.get(module), "__version__", ""))
    numbers = re.match(r"(\d+)\.(\d+)", version)
    if numbers and tuple(map(int, numbers.groups())) < oldest:
        needed, who = ".".join(map(str, oldest)), "moshpit" + " launch" * (use == "launch")
        raise Error("incompatible", f"{who} needs {name} {needed} or newer, but this is {version}: "
                                    f"pip install --upgrade '{module}>={needed}'")
