"""A sweep judges ``expect.within`` only if the user wrote it."""

from pathlib import Path

import pytest

from chainsim.api import exploring, functions
from tests.unit.cli.conftest import Chainsim


class Loaded(BaseException):
    """Ends a sweep before its first run, with the ``within`` of its scenario."""


@pytest.fixture(autouse=True)
def stop_after_loading(monkeypatch: pytest.MonkeyPatch) -> None:
    def explore(bases, *_) -> None:
        raise Loaded(bases[0][1].expect.within)

    monkeypatch.setattr(exploring, "explore", explore)


@pytest.mark.parametrize(
    ("text", "within_us"),
    [('extends = "quick"\n', None), ('extends = "quick"\nexpect.within = "5s"\n', 5_000_000)],
)
def test_a_sweep_drops_only_a_shipped_deadline(text: str, within_us, tmp_path: Path) -> None:
    with pytest.raises(Loaded) as loaded:
        functions.sweep(text, out=tmp_path)
    assert loaded.value.args == (within_us,)


@pytest.mark.parametrize(
    ("options", "within_us"), [((), None), (("--set", "expect.within=5s"), 5_000_000)]
)
def test_the_command_drops_it_unless_it_is_set(chainsim: Chainsim, options, within_us) -> None:
    with pytest.raises(Loaded) as loaded:
        chainsim("explore", "quick", *options)
    assert loaded.value.args == (within_us,)
