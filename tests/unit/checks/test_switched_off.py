"""Each listed check is necessary: it detects a mutant that survives all other checks."""

from collections.abc import Callable, Iterable
from contextlib import AbstractContextManager
from typing import Any

import pytest

from chainsim.checks.context import CheckContext
from chainsim.checks.suite import CHECKS, CheckSuite
from chainsim.explore.mutants import Planted, planted
from chainsim.explore.sweep.outcome import run_scenario
from chainsim.runs.assembly import checked_setup
from chainsim.simulation.patching import swapped
from consensus.causes import Cause
from consensus.common.state_transfer import StateTransfer
from consensus.events import Installed
from consensus.messages import Batch
from consensus.pbft.timeouts import Timeouts
from nodes.ledger.context import TxContext
from nodes.ledger.settlement import dvp
from scenarios.loader import load, load_text
from scenarios.schema import Scenario
from tests.mutants import by_hand
from tests.mutants.edits import table

pytestmark = pytest.mark.slow

Bug = Callable[[], AbstractContextManager[None]]

DOUBLED = """
[[faults]]
kind = "mangle"
type = ["prepare", "commit"]
duplicate = 1
at = "10ms"
for = "2s"
"""
"""Duplicates all votes."""

FORGOTTEN = """
[[faults]]
kind = "mangle"
type = "commit"
to = ["v2", "v3"]
drop = true
at = "10ms"
for = "1s"

[[faults]]
kind = "isolate"
node = "v0"
when = { event = "executed" }
for = "2s"
"""
"""Two validators execute a block, and one of them is isolated during the view change."""

FLOOD = """
[[faults]]
kind = "byzantine"
node = "v3"
behaviour = "future-flood"
"""


AWAY = """
[[faults]]
kind = "crash"
node = "v3"
at = "150ms"
for = "1s"
"""
"""v3 is down for more than a window of blocks, and needs a state transfer."""
WHILE_AWAY = tuple(f"{at}ms" for at in range(100, 1200, 70))
AFTERWARDS = tuple(f"{at}ms" for at in range(1500, 5500, 400))


def number(of: int) -> Bug:
    """The mutant with this number."""
    return lambda: planted(Planted("tests.mutants", of))


def edited(*edit: Any) -> Bug:
    return table(1, [("edited", "money", (edit,))])[1].apply


UNPOSTED_PAISA = edited(TxContext, "post", "old.free + delta,", "old.free + delta + 1,")
UNDELIVERED_BONDS = edited(dvp, "exchange", "for lot in legs:", "for lot in legs[1:]:")


def mute_after_transfer() -> AbstractContextManager[None]:
    """A validator never votes again after a state transfer."""

    def installed(self: StateTransfer, event: Installed) -> None:
        original(self, event)
        self.core.votes = False

    original = StateTransfer.on_installed
    return swapped((StateTransfer, "on_installed", installed))


def leaves_a_working_view() -> AbstractContextManager[None]:
    """The first block ends its view, as if a request had timed out."""

    def executed(self: Timeouts, batch: Batch, fresh: bool) -> None:
        original(self, batch, fresh)
        if self.core.executed == 1:
            first = batch.requests[0]
            self.give_up(Cause.REQUEST_TIMEOUT.text(number=first.number, client=first.sender))

    original = Timeouts.executed
    return swapped((Timeouts, "executed", executed))


def by(faults: str, *, seed: int = 1, at: tuple[str, ...] = ("100ms",)) -> Callable[[], Scenario]:
    return lambda: load_text(by_hand.written(faults, seed=seed, at=at))


ALONE: dict[str, tuple[Bug, Callable[[], Scenario]]] = {
    "chain-integrity": (number(3), by(DOUBLED, seed=3)),
    "one-prepared-digest": (number(5), by(by_hand.EQUIVOCATION)),
    "remembered-commits": (number(16), by(FORGOTTEN, at=("100ms", "110ms"))),
    "bounded-memory": (number(29), by(FLOOD, at=("100ms", "1s", "3s"))),
    "liveness": (number(21), by(by_hand.SILENT)),
    "participation": (mute_after_transfer, by(AWAY, at=WHILE_AWAY + AFTERWARDS)),
    "no-needless-view-change": (leaves_a_working_view, by("", at=("100ms", "500ms"))),
    "delivery-versus-payment": (
        UNDELIVERED_BONDS,
        lambda: load("revoked-mid-settlement", ["consensus.signatures=fast"]),
    ),
    "conservation": (UNPOSTED_PAISA, by("")),
}
"""Check -> (a mutant that only this check detects, scenario)."""


def without(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """Takes a property out of every suite that is built from now on."""
    assert name in CHECKS

    def fewer(context: CheckContext, names: Iterable[str]) -> CheckSuite:
        # The reconciliation reports any wrong posting that no other money check explains.
        return CheckSuite(context, [each for each in names if each not in (name, "settlements")])

    monkeypatch.setattr(checked_setup, "CheckSuite", fewer)


@pytest.mark.parametrize("name", sorted(ALONE))
def test_a_mutant_survives_when_the_only_check_that_detects_it_is_disabled(
    name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    bug, make = ALONE[name]
    scenario = make()
    assert run_scenario(scenario).found == (), "the scenario holds without the bug"
    with bug():
        assert [found.check for found in run_scenario(scenario).found] == [name]
        without(name, monkeypatch)
        assert run_scenario(scenario).found == ()


def test_a_mutant_is_still_detected_when_an_unrelated_check_is_disabled(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    bug, make = ALONE["conservation"]
    without("agreement", monkeypatch)
    with bug():
        assert [found.check for found in run_scenario(make()).found] == ["conservation"]
