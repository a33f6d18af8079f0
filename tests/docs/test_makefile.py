"""The output of ``make help`` and ``make run``."""

import subprocess

import pytest

from tests.docs.pages import ROOT

pytestmark = pytest.mark.slow


def make(*arguments: str) -> list[str]:
    """The lines that make prints; it installs nothing."""
    command = ["make", "--no-print-directory", "INSTALL=true", *arguments]
    return subprocess.check_output(command, cwd=ROOT, text=True).splitlines()


def test_make_help_fits_100_columns() -> None:
    assert len(max(make("help"), key=len)) <= 100
