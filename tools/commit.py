"""Finds the git commit of this checkout, to label saved measurements."""

from __future__ import annotations

import subprocess

from chainsim.cli.selftest import ROOT


def commit() -> str:
    """Returns the short hash of HEAD, plus ``+`` if tracked files changed; empty without git.

    Saved measurements don't count as changes, so that one can follow another.
    """
    name = _git("rev-parse", "--short=10", "HEAD")
    changes = _git("status", "--porcelain", "--untracked-files=no", "--", ":!tests/measured")
    return name + "+" if name and changes else name


def _git(*arguments: str) -> str:
    try:
        done = subprocess.run(
            ["git", "-C", str(ROOT), *arguments],
            capture_output=True,
            text=True,
            timeout=20,
            check=False,
        )
    except (OSError, subprocess.SubprocessError):
        return ""
    return done.stdout.strip() if done.returncode == 0 else ""
