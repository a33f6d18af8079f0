"""Advice to install a library works in any folder, and for the Python that runs chainsim."""

import shutil
import sys

import pytest

from chainsim.support import install_advice
from scenarios.support import shell


@pytest.mark.parametrize(
    ("pip", "uv", "start"),
    [
        ("pip", "uv", [sys.executable, "-m", "pip", "install"]),
        (None, None, [sys.executable, "-m", "pip", "install"]),
        (None, "uv", ["uv", "pip", "install", "--python", sys.executable]),
    ],
)
def test_the_command_uses_uv_only_in_an_environment_without_pip(
    monkeypatch: pytest.MonkeyPatch, pip: str | None, uv: str | None, start: list[str]
) -> None:
    monkeypatch.setattr(install_advice, "find_spec", lambda _: pip)
    monkeypatch.setattr(shutil, "which", lambda _: uv)
    assert shell.split(install_advice.install_command("bokeh")) == [*start, "bokeh"]
