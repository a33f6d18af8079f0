"""Rehearsed steps expose lapses in catching up and forwarding that other paths make up for."""

import pytest

from chainsim.explore.sweep.outcome import run_scenario
from consensus.common import catch_up
from consensus.common.back_off import BackOff
from consensus.common.block_feed import BlockFeed
from consensus.common.leases import Leases
from consensus.common.requests import Requests
from consensus.common.self_checks import invariants
from consensus.common.state_transfer import StateTransfer
from consensus.pbft import evidence
from consensus.pbft import invariants as pbft
from scenarios.loader import load
from tests.mutants.edits import Edit, table

pytestmark = pytest.mark.slow

LOSSY = ("network.loss=0.2",)
LAPSES: dict[str, Edit] = {
    "would not send block": (catch_up, "_keeps_progress", "now.stable >=", "now.stable >"),
    "would not prove its stable": (
        catch_up,
        "_keeps_progress",
        "now.executed >=",
        "now.executed <",
    ),
    "is ahead": (catch_up.CatchUp, "_claimed", "max(self._target, sequence)", "0"),
    "repeated at once": (catch_up.CatchUp, "on_status", "core.now_us - heard_us <", "0 >"),
    "would not forward": (Requests, "forward", "digest not in self", "digest in self"),
    "its forward timer": (Requests, "timer_fired", "self._due_us = None", "pass"),
    "intervals, instead of 2": (catch_up.CatchUp, "is_my_turn", "% n <", "% n <="),
    "would not lease": (Leases, "heights", "now_us < until_us", "True"),
    "once while a peer asks": (BlockFeed, "answer", "max(sent, previous.sent)", "sent"),
    "its idle STATUS": (BackOff, "tick", "peer not in heard_us", "peer in heard_us"),
    "older than": (catch_up, "_keeps_progress", "now.executed >= before.executed", "True"),
    "a peer that has it": (catch_up.CatchUp, "has_mine", "in_mask(self.core.position, mask)", "0"),
    "could be convicted": (evidence, "_judge_reproposals", "offered == selected", "False"),
    "cannot supply a state": (StateTransfer, "_authentic", "sender in", "sender not in"),
}


@pytest.mark.parametrize("expected", LAPSES)
def test_broken_replica_invariant_is_reported_even_if_all_requests_become_final(
    expected: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    said: list[str] = []
    violations = pbft.violations
    monkeypatch.setattr(invariants, "REHEARSAL_ODDS", 1)
    monkeypatch.setattr(invariants, "CONVERSATION_ODDS", 1)
    monkeypatch.setattr(pbft, "violations", lambda *it: said.extend(violations(*it)) or said)
    (mutant,) = table(0, [(expected, "liveness", (LAPSES[expected],))]).values()
    assert mutant.apply is not None
    with mutant.apply():
        run_scenario(load("explore-base", LOSSY)).failure("liveness")
    assert any(expected in what for what in said)


def test_invariant_probes_on_correct_code_report_nothing_and_leave_the_run_unchanged(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    outcomes = []
    for odds in (1, 10**12):
        monkeypatch.setattr(invariants, "REHEARSAL_ODDS", odds)
        monkeypatch.setattr(invariants, "CONVERSATION_ODDS", odds)
        outcomes.append(run_scenario(load("explore-base", LOSSY)))
    assert outcomes[0] == outcomes[1]
    assert not outcomes[0].found
