"""Unpacks the archived samples."""

import tarfile
from pathlib import Path


def unpack(archive: Path, target: Path) -> None:
    with tarfile.open(archive, "r|xz") as opened:
        opened.extractall(target, numeric_owner=True)  # or root would look up each file's owner
