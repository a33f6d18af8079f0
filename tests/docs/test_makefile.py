"""The output of ``make help`` and ``make run``."""

from __future__ import annotations

import json
import shlex
import subprocess
from pathlib import Path

import pytest

from chainsim.cli import main
from tests.docs.pages import ROOT
from tests.unit.cli.conftest import SMALL

pytestmark = pytest.mark.slow


def make(*arguments: str) -> list[str]:
    """The lines that make prints; it installs nothing."""
    command = ["make", "--no-print-directory", "INSTALL=true", *arguments]
    return subprocess.check_output(command, cwd=ROOT, text=True).splitlines()


def test_make_help_fits_100_columns() -> None:
    assert len(max(make("help"), key=len)) <= 100


def test_make_run_is_brief_in_a_pipe_unless_asked_for_more(tmp_path, monkeypatch, capsys) -> None:
    def printed(*options: str) -> str:
        with pytest.raises(SystemExit, match=r"^0$"):
            main(["run", "small.toml", *options])
        return capsys.readouterr().out

    monkeypatch.chdir(tmp_path)
    Path("small.toml").write_text(SMALL)
    assert "Traffic" in printed()
    assignment, *_command = shlex.split(make("--dry-run", "run")[-1])
    monkeypatch.setenv(*assignment.split("="))
    assert "Traffic" not in printed()
    assert "Traffic" in printed("--verbose")
    assert json.loads(printed("--json"))["ok"]
