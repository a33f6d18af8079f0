"""The rare inputs of runs on a ledger alone: they reach their guards, and find a lost one."""

import inspect
from contextlib import contextmanager
from functools import cache

import pytest
from msgspec.structs import replace

from chainsim.explore.generate.market import accusations, extremes
from chainsim.explore.generate.market.ledger import as_script, ledger, seeded
from chainsim.explore.generate.market.small_market import few_deals
from chainsim.explore.generate.market.unusual import SECOND_ISSUER
from chainsim.explore.sweep.ledger_run import run_on_ledger
from chainsim.runs.bare_chain import BareChain
from chainsim.simulation.patching import swapped
from consensus.accountability import evidence
from consensus.pbft import evidence as pbft_evidence
from consensus.qbft import evidence as qbft_evidence
from nodes.ledger import context
from nodes.ledger.instruments.schedule import schedule
from nodes.ledger.versions import LATEST_RULES
from scenarios.loader import brief_toml, load, load_text
from scenarios.market.genesis import make_genesis
from scenarios.support.keys import Keys
from tests.cases import sized

pytestmark = pytest.mark.slow

BASE = load("explore-money")
SMALL = replace(
    BASE,
    genesis=replace(BASE.genesis, rules_version=LATEST_RULES),
    workload=(replace(BASE.workload[0], features=("auctions",), cycles=2),),
)


@contextmanager
def refusals(*odds):
    """Make the draws with the named odds certain, and collect the details of all refusals."""
    details, real = [], BareChain.execute

    def execute(chain, batch, at_us):
        record, results = real(chain, batch, at_us)
        details.extend(receipt.detail for receipt in record.block.receipts)
        return record, results

    certain = [(extremes if hasattr(extremes, name) else accusations, name, 1) for name in odds]
    with swapped((BareChain, "execute", execute), *certain):
        yield details


def assert_refused_without_an_alarm(odds, expected):
    """Run seeds until each expected text was part of a refusal."""
    missing = set(expected)
    for seed in range(40):
        with refusals(odds) as details:
            assert run_on_ledger(ledger(SMALL, seed)).found == ()
        missing -= {text for text in missing if any(text in detail for detail in details)}
        if not missing:
            return
    pytest.fail(f"never refused: {sorted(missing)}")


@pytest.mark.parametrize(
    ("odds", "expected"),
    [
        ("VARIANT_ODDS", ["there is no party", "first_coupon_date: must be after issue_date"]),
        ("VARIANT_ODDS", ["the cut-off may be negative only if bids are yields"]),
        ("BYZANTINE_ODDS", ["is flagged for", "an honest validator may sign both"]),
        ("FLOOD_ODDS", ["than the ledger can count", "holders can have a rate of their own"]),
        (
            "QUEUE_FLOOD_ODDS",
            [
                "1000 payments and trades of payer-0",
                "customers are waiting",
                "only firms may add more",
                "10000 payments and trades are waiting",
            ],
        ),
    ],
)
def test_rare_transactions_reach_the_ledgers_limits_without_an_alarm(odds, expected):
    assert_refused_without_an_alarm(odds, expected)


@pytest.mark.parametrize(
    ("odds", "bug", "detail"),
    [
        ("FLOOD_ODDS", (context, "MAX_SUPPLY", 9 * 10**18), "CASH_MINT"),
        ("BYZANTINE_ODDS", (evidence, "guard_key", lambda _: 0), "which is honest"),
    ],
)
def test_lost_guard_is_found_by_rare_transactions_and_repeats_as_a_script(odds, bug, detail):
    with refusals(odds), swapped(bug):
        drawn = (ledger(SMALL, seed) for seed in range(9))
        scenario = next(each for each in drawn if run_on_ledger(each).found)
        saved = load_text(brief_toml(as_script(scenario)))
        assert detail in run_on_ledger(saved).found[0].detail
    with refusals(odds):
        assert run_on_ledger(saved).found == ()


@cache
def passing_with_accusations(protocol):
    scenario = ledger(replace(SMALL, consensus=replace(SMALL.consensus, protocol=protocol)), 0)
    with refusals("BYZANTINE_ODDS"):
        assert run_on_ledger(scenario).found == ()
    return scenario


@pytest.mark.parametrize(
    ("protocol", "function", "test"),
    [
        ("pbft", pbft_evidence._forgotten_commit, "change.view <= vote.view"),
        ("pbft", pbft_evidence._forgotten_commit, "change.stable >= vote.sequence"),
        ("pbft", pbft_evidence._forgotten_commit, "if refused"),
        ("pbft", pbft_evidence._forgotten_commit, "not isinstance(change, ViewChange)"),
        ("pbft", pbft_evidence._judge_bogus_new_view, "not named"),
        ("qbft", qbft_evidence._forgotten_commit, "keeps(change, vote)"),
        ("qbft", qbft_evidence._forgotten_commit, "if refused"),
        ("qbft", evidence.conflict, "statement(first) == statement(second)"),
    ],
)
def test_one_run_with_accusations_finds_a_verifier_that_lacks_a_test(protocol, function, test):
    scenario = passing_with_accusations(protocol)
    source = inspect.getsource(function)
    assert source.count(test) == 1
    edited = dict(function.__globals__)
    exec(source.replace(test, "if False" if test.startswith("if ") else "False"), edited)
    bug = (function, "__code__", edited[function.__name__].__code__)
    with refusals("BYZANTINE_ODDS"), swapped(bug):
        assert run_on_ledger(scenario).found


def test_script_of_a_run_with_variants_and_proofs_gives_the_same_blocks():
    with refusals("VARIANT_ODDS", "BYZANTINE_ODDS"):
        market = replace(SMALL.workload[0], cycles=sized(1, 2))
        drawn = ledger(replace(SMALL, workload=(market,)), 0)
        saved = load_text(brief_toml(as_script(drawn)))
        assert run_on_ledger(saved).digest == run_on_ledger(drawn).digest


def test_small_markets_have_month_ends_close_coupons_longer_rules_and_a_second_issuer():
    drawn = [make_genesis(few_deals(seeded(BASE, seed)), Keys(seed, "fast")) for seed in range(60)]
    assert {genesis.first_business_day.month for genesis in drawn} >= {2, 7, 12}
    assert any(SECOND_ISSUER in genesis.roles for genesis in drawn)
    assert any(len(series.rules.topics) > 1 for genesis in drawn for series in genesis.series)
    coupons = [schedule(series, genesis.closed) for genesis in drawn for series in genesis.series]
    assert any((it[-1].unadjusted - it[-2].unadjusted).days <= 3 for it in coupons if len(it) > 1)
