"""Finds the git commit of this checkout, to label saved measurements, and unpacks earlier ones."""

import subprocess
from pathlib import Path

from chainsim._packages import ROOT


def commit() -> str:
    """Returns the short hash of HEAD, plus ``+`` if tracked files changed; empty without git.

    Saved measurements don't count as changes, so that one can follow another.
    """
    name = _git("rev-parse", "--short=10", "HEAD")
    changes = _git("status", "--porcelain", "--untracked-files=no", "--", ":!tests/measured")
    return name + "+" if name and changes else name


def sources_of(commit: str, parent: Path) -> Path:
    """Unpacks a commit into a folder in ``parent``, unless it is there already."""
    sources = parent / commit
    if sources.exists():
        return sources
    archive = subprocess.run(["git", "archive", commit], cwd=ROOT, capture_output=True, check=False)
    if archive.returncode:
        raise SystemExit(f"This clone lacks the commit {commit}; run git fetch --unshallow.")
    unfinished = parent / f"{commit}.part"  # An interrupted run must not leave half a release.
    unfinished.mkdir(parents=True, exist_ok=True)
    subprocess.run(["tar", "-x"], cwd=unfinished, input=archive.stdout, check=True)
    return unfinished.rename(sources)


def _git(*arguments: str) -> str:
    try:
        done = subprocess.run(
            ["git", "-C", str(ROOT), *arguments],
            capture_output=True,
            text=True,
            timeout=20,
            check=False,
        )
    except OSError, subprocess.SubprocessError:
        return ""
    return done.stdout.strip() if done.returncode == 0 else ""
