"""Errors in a custom protocol are attributed to that protocol and not to chainsim."""

import sys
from pathlib import Path
from unittest.mock import Mock

import pytest

from chainsim.cli import entry
from chainsim.explore.sweep.outcome import NothingFails
from tests.unit.cli.conftest import Chainsim

MODULE = """
from chainsim.examples.two_phase import TwoPhase


class Raises(TwoPhase):
    def handle(self, event):
        raise ValueError("not today")


class Mute(TwoPhase):
    def handle(self, event):
        return [3]


def nothing(environment):
    return None
"""


@pytest.fixture(autouse=True)
def module(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Writes an importable module ``third_party`` with faulty protocols."""
    file = tmp_path / "third_party.py"
    file.write_text(MODULE, encoding="utf-8")
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.delitem(sys.modules, "third_party", raising=False)  # from an earlier test
    return file


@pytest.mark.slow
def test_exception_in_a_custom_protocol_is_reported_with_its_location(
    chainsim: Chainsim, module: Path
) -> None:
    done = chainsim("run", "quick", "--set", "consensus.protocol=third_party:Raises")
    assert done.returncode == 70
    head, place, traceback = done.stderr.splitlines()
    assert head == "The protocol third_party:Raises raised ValueError: not today"
    assert place == f"  in handle ({module}, line 7)"
    assert traceback.startswith("The traceback is in runs/quick-1-")
    again = chainsim("replay", "@last")
    assert (again.returncode, again.stderr.splitlines()[:2]) == (70, [head, place])


@pytest.mark.slow
def test_invalid_effect_names_the_custom_protocol_as_a_possible_cause(chainsim: Chainsim) -> None:
    done = chainsim("run", "quick", "--set", "consensus.protocol=third_party:Mute")
    assert done.returncode == 70
    assert done.stderr.startswith("A run of the protocol third_party:Mute ended in KeyError")
    assert "Either it violates ConsensusProtocol" in done.stderr


@pytest.mark.parametrize(
    ("name", "why"),
    [
        ("os:system", "it cannot be called with an Environment"),
        ("third_party:nothing", "the object it returns has no handle()"),
    ],
)
def test_scenario_naming_a_non_protocol_is_rejected(
    chainsim: Chainsim, name: str, why: str
) -> None:
    done = chainsim("run", "quick", "--set", f"consensus.protocol={name}")
    assert done.returncode == 2
    assert f'consensus.protocol: "{name}" is not a protocol: {why}' in done.stderr


def test_error_in_a_later_command_is_not_blamed_on_the_custom_protocol(
    chainsim: Chainsim, monkeypatch: pytest.MonkeyPatch
) -> None:
    done = chainsim("run", "quick", "--set", "consensus.protocol=third_party:Raises")
    assert "The protocol third_party:Raises raised" in done.stderr

    def broken(_arguments: list[str]) -> int:
        raise ZeroDivisionError("ours")

    monkeypatch.setattr(entry, "_run", broken)
    assert "a bug in chainsim: ZeroDivisionError: ours" in chainsim("list").stderr


def test_custom_protocol_is_imported_from_the_current_folder(
    chainsim: Chainsim, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """An installed script doesn't have the current folder on ``sys.path``."""
    monkeypatch.setattr(sys, "path", [place for place in sys.path if place])
    text = "from chainsim.examples.two_phase import TwoPhase as Mine\n"
    (tmp_path / "mine_of_this_folder.py").write_text(text, encoding="utf-8")
    done = chainsim("show", "quick", "--set", "consensus.protocol=mine_of_this_folder:Mine")
    assert done.returncode == 0, done.stderr


@pytest.mark.slow
def test_a_find_that_does_not_repeat_points_to_the_test_of_determinism(chainsim, monkeypatch):
    monkeypatch.setattr("chainsim.api.findings.shrink", Mock(side_effect=NothingFails))
    paxos = "consensus.protocol=chainsim.examples.paxos:Paxos"
    done = chainsim(
        "explore", "explore-protocol", "--set", paxos, "--stop-on-failure", "--jobs", "1"
    )
    assert done.returncode == 3
    assert "did not repeat" in done.stderr
    assert "--twice" in done.stderr
