"""Fixtures for the samples that earlier releases wrote."""

import shutil
import sys
from collections.abc import Iterator, Sequence
from functools import cache
from pathlib import Path

import pytest

from scenarios import loader
from scenarios.schema import Scenario
from tests.stored.releases import RELEASES, STORED
from tests.unit.cli.conftest import chainsim

__all__ = ["chainsim"]


@pytest.fixture(params=RELEASES)
def release(request) -> Path:
    """The folder with the samples of one release."""
    return STORED / request.param


@pytest.fixture(scope="module")
def equal_scenarios_load_once() -> Iterator[None]:
    """All folders of a deployment contain the same scenario, and many tests open each sample."""
    load_text = cache(loader.load_text)

    def load_text_once(text: str, overrides: Sequence[str], *, stored: bool) -> Scenario:
        return load_text(text, overrides=tuple(overrides), stored=stored)

    def load_once(path: str, overrides: Sequence[str] = (), *, stored: bool = False) -> Scenario:
        return load_text_once(Path(path).read_text("utf-8"), overrides, stored=stored)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(loader, "load", load_once)
        patch.setattr(loader, "load_text", load_text_once)
        yield


@pytest.fixture
def own_code(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Puts users' modules in the working folder: ``limits.py`` with the checks and the attack of a
    user of 0.11.0, and ``deposit.py`` with the contract of a user of 0.20.0."""
    modules = {"limits": "c971011", "deposit": "3b53c6d"}
    for module, commit in modules.items():
        shutil.copy(STORED / commit / f"{module}.py.txt", tmp_path / f"{module}.py")
        monkeypatch.delitem(sys.modules, module, raising=False)
    monkeypatch.syspath_prepend(tmp_path)
    yield
    for module in modules:
        sys.modules.pop(module, None)
