"""Checks of a replica's state find bugs that resends, view changes or a second safeguard hide."""

from typing import Any

import pytest

from chainsim.explore.generate.budget import Usage
from chainsim.explore.generate.model import model_of
from chainsim.explore.sweep.outcome import run_scenario
from chainsim.explore.sweep.strategies import drawn
from chainsim.runs.build import build
from chainsim.trace.records import Rebooted
from consensus.pbft import proposing, timeouts
from consensus.pbft.recovery import Recovery
from consensus.qbft import catch_up, recovery, rounds
from scenarios.loader import load, load_text
from tests.mutants import by_hand
from tests.mutants.edits import table

pytestmark = pytest.mark.slow

LOST_COMMITS = """
[[faults]]
kind = "mangle"
type = "commit"
drop = true
at = "10ms"
for = "1s"

[[faults]]
kind = "crash"
node = "v2"
at = "300ms"
for = "50ms"
"""
"""Validators prepare a block and can't decide it; one of them restarts meanwhile."""
LOCK = "self._height(vote.sequence).prepared = Prepared(accepted, prepares)"
LOST, UNDONE = "broken-promise", "broken-invariant"


@pytest.mark.parametrize(
    ("protocol", "edit", "category"),
    [
        ("pbft", (Recovery, "read", "slot.certificate = record.certificate", "pass"), LOST),
        ("qbft", (recovery.Recovery, "read", LOCK, "pass"), LOST),
        ("qbft", (catch_up.CatchUp, "resend", "core.send(now.sender, commit)", "pass"), UNDONE),
        ("qbft", (rounds.Rounds, "enter", "core.pool.release_selected()", "pass"), UNDONE),
        ("pbft", (timeouts.Timeouts, "_arm", "self._armed or not", "True or not"), UNDONE),
    ],
)
def test_replica_bug_that_breaks_a_state_invariant_is_reported(
    protocol: str, edit: Any, category: str
) -> None:
    text = by_hand.written(LOST_COMMITS)
    scenario = load_text(text.replace("[consensus]", f'[consensus]\nprotocol = "{protocol}"'))
    assert run_scenario(scenario).found == ()
    with table(1, [("edited", "liveness", (edit,))])[1].apply():
        assert category in [found.category for found in run_scenario(scenario).found]


@pytest.mark.parametrize(
    ("target", "logged"),
    [("v2", ["v2"]), ("primary", ["v0", "v1", "v2", "v3"]), ("random:1", ["v0", "v1", "v2", "v3"])],
)
def test_state_to_verify_after_a_reboot_is_logged_only_for_validators_that_may_crash(
    target: str, logged: list[str]
) -> None:
    scenario = load_text(by_hand.written(LOST_COMMITS.replace("v2", target)))
    reboots: list[Rebooted] = []
    runs = [build(scenario), build(scenario)]
    for simulation in runs:
        simulation.recorder.subscribe(Rebooted, reboots.append)
    runs[0].run()
    runs[1].world.run(scenario.duration, stop=runs[1].settled)  # logs all promises
    assert [host.id for host in runs[0].world.validators if host.promised.may_crash] == logged
    assert len(reboots) == 2
    assert reboots[0] == reboots[1]


def test_a_timer_loop_without_delay_ends_the_run(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("chainsim.simulation.processor.MAX_FIRINGS", 100)
    edit = (proposing.Proposer, "propose_soon", "if wait <= 0", "if wait < 0")
    scenario = load_text(by_hand.written("", at=("100ms", "130ms", "140ms")))
    with table(1, [("edited", "liveness", (edit,))])[1].apply():
        assert "the timer batch of v0 fires without end" in run_scenario(scenario).found[0].detail


def test_qbft_options_are_randomised_only_for_an_explore_base_that_sets_none() -> None:
    def variants(name: str, *settings: str) -> list[Any]:
        base = load(name, ("consensus.protocol=qbft", *settings))
        scenarios = [drawn(base, "swarm", model_of(base), seed) for seed in range(20)]
        return [it for it in scenarios if it.consensus.qbft != base.consensus.qbft]

    found = variants("explore-base")
    assert found
    for scenario in found:
        # Without remember_round, each validator that restarts counts against f.
        assert Usage(scenario).safety_margin >= 0
    assert not variants("explore-base", "consensus.qbft.gossip=false")
    assert not variants("quick")
