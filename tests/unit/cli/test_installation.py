"""Start-up checks reject a broken installation and disabled assertions."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

from chainsim.cli import installation

ROOT = Path(__file__).parents[3]


def test_this_checkout_passes_the_startup_checks() -> None:
    assert installation.problem() == ""


def test_startup_check_names_a_shadowed_or_missing_package() -> None:
    here, elsewhere = Path("/here"), Path("/elsewhere")
    folders: dict[str, Path | None] = {name: here / name for name in installation.PACKAGES}
    assert installation.misplaced(folders) == ""
    wrong = installation.misplaced({**folders, "nodes": elsewhere / "nodes"})
    assert "'nodes' comes from /elsewhere/nodes, not from beside /here/chainsim" in wrong
    assert "package 'scenarios' is missing" in installation.misplaced(
        {**folders, "scenarios": None}
    )


def test_python_without_assertions_is_refused() -> None:
    done = subprocess.run(
        [sys.executable, "-O", "-m", "chainsim", "--version"],
        cwd=ROOT,
        capture_output=True,
        text=True,
        check=False,
    )
    assert (done.returncode, done.stdout) == (2, "")
    assert "assertions" in done.stderr
    assert "Traceback" not in done.stderr
