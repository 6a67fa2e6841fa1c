"""Detects a second distribution that owns this package's files."""

import warnings
from pathlib import Path


def warn_about_shared_files() -> None:
    """pip lets two distributions write the same files, and deletes them with either one."""
    site_packages = Path(__file__).parents[2]
    if any(site_packages.glob("moshpit-[0-9]*.dist-info")):
        warnings.warn(
            "The distributions 'moshpit' and 'moshpit-sgd' are both installed and share files, so "
            "removing one breaks the other. Run 'pip uninstall moshpit moshpit-sgd', then install "
            "this wheel or clone again.", stacklevel=2)
