"""Rule 29: a light observer follows the chain despite Byzantine and crashed validators."""

from functools import cache
from typing import Any

import msgspec
import pytest

import chainsim
from chainsim.report.wording.summary.network_tables import watcher_table
from chainsim.results.figures.run_result import RunResult
from chainsim.runs.build import Simulation, build
from chainsim.runs.folder_writing import recorded
from chainsim.support.exit_codes import ExitCode
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Executed, MessageMoved, Proven, Reached, Record
from consensus.messages import BalanceProof, Message, ReceiptProof
from nodes import observer_round
from nodes.block import Header
from nodes.byzantine.behaviours import false_proofs
from nodes.ledger.values.records import Balance
from nodes.observer import Observer
from scenarios import loader
from scenarios.tables.expect_spec import MILESTONES

pytestmark = pytest.mark.slow


def run(
    seed: int = 1, *overrides: str, kinds: tuple[type, ...] = ()
) -> tuple[Simulation, RunResult, list[Record]]:
    records: list[Record] = []
    recorder = Recorder()
    for kind in (Proven, Reached, Executed, *kinds):
        recorder.subscribe(kind, records.append)
    simulation = build(loader.load("observer-follows", overrides, seed), recorder, memoise=True)
    return simulation, simulation.run(), records


@cache
def as_shipped() -> tuple[Simulation, RunResult, list[Record]]:
    """The run without overrides, shared by tests that only read it."""
    return run(kinds=(MessageMoved,))


def failures(result: RunResult) -> list[Any]:
    return [line for line in (*result.checks, *result.expectations) if not line.ok]


@pytest.mark.runs_shipped("observer-follows")
def test_rule_29_an_observer_follows_three_reconfigurations_despite_false_proofs() -> None:
    simulation, result, records = as_shipped()
    assert result.ok, failures(result)
    observer = simulation.world.node("auditor")
    assert isinstance(observer, Observer)
    assert observer.committee == simulation.world.committee()
    (line,) = result.watchers
    assert (line.id, line.committee_changes, line.liars) == ("auditor", 3, ("v3",))
    assert line.height == observer.height > result.height - 10
    # It saw every receipt of its accounts up to there, and none of any other.
    watched = {"dealer-a/cash", "dealer-b/cash"}
    expected = {
        receipt.digest
        for block in result.chain[: line.height]
        for receipt in block.receipts
        if watched & {posting.account for posting in receipt.postings}
    }
    believed = {r.digest for r in records if isinstance(r, Proven) and r.what == "receipt"}
    assert believed == expected
    assert line.receipts == len(expected)
    assert line.skipped == 0


def test_rule_29_observer_events_are_milestones_that_scenarios_can_name() -> None:
    _, _, records = as_shipped()
    events = {r.event for r in records if isinstance(r, Reached) and r.node == "auditor"}
    assert events == {"committee-followed", "liar-caught"}
    assert events <= set(MILESTONES)


def test_rule_29_the_summary_counts_proven_receipts_and_balances() -> None:
    simulation, result, _ = as_shipped()
    summary = recorded.summarise(simulation.scenario, result, 0.0)
    (line,) = summary.watchers
    assert line.receipts > 60
    assert line.balances > 20


def test_rule_29_an_observer_that_crashes_starts_again_from_genesis() -> None:
    crash = 'faults[4].node="auditor"'
    _, result, records = run(1, crash, "workload[0].arrivals=even")
    (line,) = result.watchers
    assert result.exit_code == 0, failures(result)
    blocks = [r for r in records if isinstance(r, Proven) and r.what == "blocks"]
    again = next(r for r in blocks if r.at_us > 25_000_000)
    # From genesis in one step: of the blocks before those that validators keep, no receipts.
    assert again.sequence == sum(again.amounts)
    assert line.height >= 140
    # Proofs repeated after the crash count once.
    assert line.committee_changes == 3


def test_rule_29_an_observer_accepts_nothing_while_down_and_catches_up_later() -> None:
    cut = [
        'faults[4].kind="crash"',
        'faults[4].node="auditor"',
        'faults[4].at="5s"',
        'faults[4].for="10s"',
    ]
    _, result, records = run(3, *cut)
    assert [c for c in result.checks if not c.ok] == []
    believed = [r.at_us for r in records if isinstance(r, Proven)]
    assert not [at_us for at_us in believed if 5_000_000 < at_us < 15_000_000]
    assert result.watchers[0].height >= 135


def credulous_balance(header: Header, proof: BalanceProof) -> Balance | None:
    """Accept a balance without verifying its proof."""
    return msgspec.msgpack.decode(proof.value, type=Balance) if proof.value else Balance()


FALSE_BALANCES = ("faults[1].chance=1.0", 'faults[1].types=["balance-proof"]')


def test_rule_29_an_observer_that_skips_balance_proofs_fails_the_safety_check(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    _, result, _ = run(1, *FALSE_BALANCES)
    assert result.ok, failures(result)
    monkeypatch.setattr(observer_round, "proven_balance", credulous_balance)
    monkeypatch.setattr(observer_round.Round, "_adds_up", lambda self, account: True)
    _, result, _ = run(1, *FALSE_BALANCES)
    broken = [check for check in result.checks if not check.ok and check.kind == "safety"]
    assert [check.name for check in broken] == ["light-observers"]
    assert result.exit_code == ExitCode.SAFETY
    assert "accepted that dealer-" in broken[0].detail


@pytest.mark.acceptance
def test_rule_29_an_observer_that_skips_reconciliation_misses_withheld_receipts(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    withholding = ("faults[1].chance=1.0", 'faults[1].types=["receipt-proof"]')
    monkeypatch.setattr(false_proofs.FalseProofs, "_other_receipt", _left_out)
    _, whole, _ = run(1, *withholding)
    assert whole.watchers[0].liars == ("v3",)
    monkeypatch.setattr(observer_round.Round, "_adds_up", lambda self, account: True)
    _, half, _ = run(1, *withholding)
    assert half.watchers[0].liars == ()
    assert half.watchers[0].receipts < whole.watchers[0].receipts


def _left_out(self: false_proofs.FalseProofs, answer: ReceiptProof) -> Message:
    return self._left_out(answer)


def test_rule_29_an_observer_receives_only_headers_and_proofs() -> None:
    moved = [record for record in as_shipped()[2] if isinstance(record, MessageMoved)]
    kinds = {m.type for m in moved if m.node == "auditor" and m.what == "delivered"}
    assert kinds == {"state-proof", "headers", "receipt-proof", "balance-proof"}


@pytest.mark.parametrize(("interval", "height", "outdated"), [(4, 8, True), (1, 9, False)])
def test_a_watched_party_has_its_accounts_proven_and_the_summary_dates_them(
    interval: int, height: int, outdated: bool
) -> None:
    observer = {"id": "auditor", "light": True, "watch": ["bank-a"]}
    settings = {"observers": [observer], "consensus.checkpoint_interval": interval}
    done = chainsim.run("gridlock", settings)
    [watcher] = done.summary.watchers
    assert all(check.ok for check in done.summary.checks)
    assert watcher.outdated == (("bank-a/bonds", "bank-a/cash") if outdated else ())
    ((observer_id, proofs),) = watcher_table(done.summary).rows
    assert (observer_id, done.summary.height) == ("auditor", 9)
    assert f"proven up to height {height} · that block was " in proofs.text
    assert ("out of date: bank-a/bonds and bank-a/cash" in proofs.text) == outdated
