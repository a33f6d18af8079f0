"""Runs with probes: what they draw, what they find, and how a failure is repeated."""

from datetime import date

import pytest
from msgspec.structs import replace

from chainsim.explore.generate.market.candidates import Candidates
from chainsim.explore.generate.market.ledger import ledger, seeded
from chainsim.explore.generate.market.small_market import small_market
from chainsim.explore.generate.market.trials import DryRun, Preview
from chainsim.explore.sweep import ledger_run
from chainsim.explore.sweep.ledger_run import run_on_ledger, run_probed
from chainsim.explore.sweep.outcome import Found
from chainsim.simulation.patching import swapped
from nodes.ledger import transactions as tx
from nodes.ledger.execution import Ledger
from nodes.ledger.settlement import restraint
from nodes.ledger.store import kinds
from scenarios.loader import load, load_text
from scenarios.market.genesis import make_genesis
from scenarios.support.keys import Keys
from scenarios.support.rng import Stream
from scenarios.workload.base import Submission
from tests.cases import sized

BASE = load("explore-money")
GENESIS = make_genesis(BASE, Keys(1, "fast"))
HOLDING = (kinds.BALANCE, "exchange-a/main", "BOND")


def opening_preview():
    preview = Preview(GENESIS)
    preview.begin_block(Ledger(GENESIS), 5)
    return preview


def drafts(preview, type_, count):
    candidates = Candidates(preview, Stream(1, type_), [5, 9])
    candidates.aim_at([HOLDING])
    return list(filter(None, (candidates.draw(type_, HOLDING, None) for _ in range(count))))


@pytest.mark.slow
def test_generic_generator_produces_a_well_formed_transaction_of_every_type():
    preview = opening_preview()
    for type_, cls in tx.BODIES.items():
        bodies = [tx.decode(tx.Transaction(it.body).encode()) for it in drafts(preview, type_, 20)]
        assert any(it and type(it.body) is cls for it in bodies), type_


@pytest.mark.parametrize("type_", ["TRANSFER", "FREEZE", "FORCED_TRANSFER"])
def test_many_generated_probe_transactions_succeed_and_change_the_targeted_holding(type_):
    preview = opening_preview()
    steps = (
        Submission.of(5, it.sender, it.body, *it.cosigners) for it in drafts(preview, type_, 50)
    )
    assert sum(HOLDING in DryRun(preview.block, step).written for step in steps) >= 10
    assert preview.block.changes == {}


@pytest.mark.parametrize("seed", range(3))
def test_small_market_has_fewer_accounts_and_at_most_two_series(seed):
    small = make_genesis(small_market(seeded(BASE, seed)), Keys(seed, "fast"))
    assert small.problems() == []
    assert len(small.accounts) < len(GENESIS.accounts)
    assert 1 <= len(small.series) <= 2


@pytest.mark.slow
@pytest.mark.parametrize(
    "seed", sized([0, 110], [0, 1, 110])
)  # seed 110 recovers the original key of a party
def test_saved_script_reproduces_the_blocks_of_a_run_with_probe_transactions(seed):
    first = run_probed(BASE, seed)
    assert (first.found, first.scenario) == ((), "")
    with swapped((ledger_run, "unexpected_violations", lambda *_: (Found("any", "money", ""),))):
        saved = load_text(run_probed(BASE, seed).scenario)
    assert run_on_ledger(ledger(saved, seed)).digest == first.digest


@pytest.mark.slow
def test_probing_detects_a_freeze_that_fails_to_release_one_currency_from_a_trade():
    def release(ctx, account, asset, wanted):
        real(ctx, account, "" if asset == "USD" else asset, wanted)

    real = restraint.release_for_order
    base = replace(BASE, workload=(replace(BASE.workload[0], features=("exchanges",)),))
    with swapped((restraint, "release_for_order", release)):
        failure = next(it for seed in range(20) if (it := run_probed(base, seed)).found)
        assert failure.found[0].check == "no-wrongful-refusal"
        assert run_on_ledger(load_text(failure.scenario)).found == failure.found
    assert run_on_ledger(load_text(failure.scenario)).found == ()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "wrong"),
    [
        (kinds.DVP, {"deadline_us": 1}),
        (kinds.PAYMENT, {"deadline_us": 1}),
        (kinds.UPCOMING, {"record_date": date(2025, 1, 1)}),
    ],
)
def test_probing_stops_early_at_a_wrongly_stored_deadline_or_record_date(kind, wrong):
    def entries(self):
        return {
            key: replace(it, **wrong) if key[0] == kind else it for key, it in real(self).items()
        }

    real, features = Ledger.entries, ("trades", "queues")
    base = replace(BASE, workload=(replace(BASE.workload[0], features=features),))
    with swapped((Ledger, "entries", entries)):
        failure = next(it for seed in range(9) if (it := run_probed(base, seed)).found)
    assert [it.check for it in failure.found] == ["registers"]
    assert f" as {kind} " in failure.found[0].detail
    assert failure.height < run_probed(base, failure.seed).height
