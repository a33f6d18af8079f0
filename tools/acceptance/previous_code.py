"""Runs programs with the code of an earlier release, or with the code that is compared."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from functools import cache
from pathlib import Path
from typing import Any

from tools.acceptance.command import ROOT
from tools.commit import sources_of
from tools.journal import source_digest


def code_of(commit: str) -> Path:
    """The folder with the sources of a commit."""
    return sources_of(commit, ROOT / "build/releases")


@cache
def compared_code() -> Path:
    """The folder with today's code, or with the commit ``CHAINSIM_COMPARED``."""
    commit = os.environ.get("CHAINSIM_COMPARED")
    return code_of(commit) if commit else ROOT


@cache
def first_seed() -> int:
    """A seed that changes with the compared code."""
    return int(source_digest(compared_code(), suffixes=(".py", ".toml", ".csv"))[:7], 16)


def run_python(code: Path, folder: Path, *arguments: str, stdin: str = "") -> Any:
    """Run a program in ``folder`` with the packages in ``code``, and return its JSON."""
    done = subprocess.run(
        [sys.executable, "-P", *arguments],
        cwd=folder,
        env={**os.environ, "PYTHONPATH": f"{code}{os.pathsep}{folder}"},
        input=stdin,
        capture_output=True,
        text=True,
        check=False,  # A sweep with a find exits with 3.
    )
    if not done.stdout:
        raise RuntimeError(f"the code in {code} gave no result:\n{done.stderr}")
    return json.loads(done.stdout)
