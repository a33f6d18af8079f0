"""The shipped scenarios: their names and outcomes, and that no expectation is vacuous.

An expectation must fail against one of two synthetic results: an empty run, or one with every
figure at the maximum that the scenario allows.
"""

from collections import Counter
from collections.abc import Sequence
from functools import cache
from typing import Final

import pytest
from msgspec.structs import replace

from chainsim.checks.base import CheckResult, Kind
from chainsim.results.judging.expectations import Facts, evaluate
from chainsim.results.values.measured import Measured
from chainsim.results.values.money.obligations import Obligations
from chainsim.runs.build import build
from chainsim.support.exit_codes import ExitCode
from nodes.ledger.issuance.auction_report import auction_reports
from nodes.ledger.values.receipts import Receipt
from scenarios.faults.byzantine import ByzantineFault
from scenarios.loader import load, load_text, resolved_toml, shipped
from scenarios.market.genesis import make_genesis
from scenarios.plan.submissions import submissions
from scenarios.schema import Scenario
from scenarios.support.keys import Keys
from scenarios.tables.expect_spec import Expect, ExpectMetric, ExpectReceipts
from scenarios.tables.metrics import METRICS
from scenarios.workload import Submission
from tests.unit.scenarios.bare_market import blocks_of, number

KINDS: Final[tuple[Kind, ...]] = ("safety", "liveness", "money", "coverage")
MANY: Final = 10**9
UNPLANNED: Final = 1_000
"""The number of synthetic receipts for a type that no workload plans."""
CERTAIN: Final = frozenset({"block"})
"""Events that occur in every run that makes progress."""
BASES: Final = ("explore-base", "explore-money", "explore-protocol", "explore-twins")
"""Base scenarios of ``chainsim explore``, whose coverage is judged per sweep."""

BY_CHANCE: Final = ("twins",)
"""Scenarios in which provable misbehaviour depends on the seed."""
PROMISED: Final = """
    quick sovereign-day coupon-day-partition revoked-mid-settlement equivocator-redeems-itself
    colluders-fork central-bank-down-at-maturity ministry-censors-bids primary-reorders-bids
    cap-race wrong-allotment freeze-races-transfer crash-while-paying-10000 deciding-seat-revoked
    stale-vault-attestation primary-crash cascading-primary-crashes partition-heal asymmetric-cut
    spike slow-primary lossy-wan all-restart amnesia-beyond-f late-joiner add-and-remove-validator
    key-rotation chaotic-start only-the-primary-committed lone-prepared-is-discarded
    missed-two-view-changes checkpoint-lag-state-transfer state-transfer-source-lies
    equivocating-primary twins future-flood lossy-100-validators
"""
"""Released scenario names, which must remain available."""


def plan(scenario: Scenario) -> list[tuple[Submission, int]]:
    keys = Keys(scenario.seed, "fast")
    return list(number(submissions(scenario, make_genesis(scenario, keys), keys)))


def nothing(scenario: Scenario) -> Facts:
    """Synthetic results of a run with zero metrics, no receipts and failed checks."""
    return facts(scenario, ok=False, metrics=dict.fromkeys(METRICS, 0), receipts=[], planned=[])


def everything(scenario: Scenario, planned: list[tuple[Submission, int]]) -> Facts:
    """Synthetic results with every figure at the maximum that the scenario allows."""
    views = scenario.duration // scenario.consensus.view_change_timeout
    maxima = {
        name: scenario.duration if metric.unit == "duration" else MANY
        for name, metric in METRICS.items()
    } | {"view": views, "view_changes": views, "beside_throughput_ppm": 1_000_000}
    receipts = [receipt for row in scenario.expect.receipts for receipt in all_of(row, planned)]
    return facts(scenario, ok=True, metrics=maxima, receipts=receipts, planned=planned)


def all_of(row: ExpectReceipts, planned: Sequence[tuple[Submission, int]]) -> list[Receipt]:
    """Synthetic receipts that give every matching transaction the row's code."""
    senders = [s.party for s, _ in planned if s.type == row.tx and row.sender in (None, s.party)]
    wanted = row.sender or "anybody"
    return [
        Receipt(1, 0, sender, 0, row.tx, row.code) for sender in senders or [wanted] * UNPLANNED
    ]


def facts(
    scenario: Scenario,
    *,
    ok: bool,
    metrics: dict[str, int],
    receipts: Sequence[Receipt],
    planned: Sequence[tuple[Submission, int]],
) -> Facts:
    return Facts(
        checks=tuple(CheckResult(kind, kind, ok, "") for kind in KINDS),
        figures={
            name: Measured(name, it) for name, it in ({"transactions_failed": 0} | metrics).items()
        },
        culprits=[validator.id for validator in scenario.validators if ok],
        receipts=receipts,
        submissions=planned,
        committees=(),
        balance=lambda *_: 0 if ok else MANY**2,
        obligations=Obligations(counts={"on-time" if ok else "unpaid": 1}),
    )


@cache
def loaded(name: str) -> Scenario:
    return load(name)


def that_cannot_fail(scenario: Scenario) -> list[str]:
    """The names of expectations that pass against both synthetic results."""
    asked = replace(
        scenario, expect=replace(scenario.expect, halt_alone_never=(), refusals="report")
    )
    planned = plan(scenario)
    rows = zip(
        evaluate(asked, nothing(asked)), evaluate(asked, everything(asked, planned)), strict=False
    )
    return [little.name for little, much in rows if little.asked and little.ok and much.ok]


@pytest.mark.parametrize("name", shipped())
def test_each_expectation_of_a_shipped_scenario_can_fail(name: str) -> None:
    assert that_cannot_fail(loaded(name)) == []


@pytest.mark.parametrize("name", shipped())
def test_shipped_scenario_expects_a_nontrivial_event(name: str) -> None:
    scenario = loaded(name)
    timed = {str(fault.__struct_config__.tag) for fault in scenario.faults if fault.when is None}
    if {"crash", "power-loss", "restart", "late-start", "rotate-key"} & timed:
        timed |= {"crash", "restart"}
    nontrivial = set(scenario.expect.sometimes) - timed - CERTAIN
    assert nontrivial or name in (*BASES, "sandbox")
    assert scenario.title
    assert len(scenario.description) > len(scenario.title)


@pytest.mark.parametrize("name", [name for name in shipped() if name not in (*BASES, *BY_CHANCE)])
def test_shipped_byzantine_scenario_declares_its_expected_culprits(name: str) -> None:
    """The list is empty if the behaviour leaves no signed evidence."""
    scenario = loaded(name)
    faults = [fault for fault in scenario.faults if isinstance(fault, ByzantineFault)]
    byzantine = {name for fault in faults for name in fault.selectors()}
    culprits = scenario.expect.culprits
    assert culprits is not None or not faults
    assert set(culprits or ()) <= byzantine


def test_all_released_scenario_names_are_still_shipped() -> None:
    assert set(PROMISED.split()) <= set(shipped())


BASE = """
schema = 6
name = "vacuous"
duration = "30s"
validators = 4
[consensus]
view_change_timeout = "2s"
[genesis]
include = "cash"
[[workload]]
kind = "transfers"
rate = "10/s"
stop = "3s"
"""


def metric(name: str, op: str, value: int | str) -> Expect:
    return Expect(metric=(ExpectMetric(name=name, op=op, value=value),))  # type: ignore[arg-type]


@pytest.mark.parametrize(
    ("expect", "vacuous"),
    [
        (Expect(min_height=0), ["min_height"]),
        (Expect(min_height=1), []),
        (Expect(max_view_changes=15), ["max_view_changes"]),
        (Expect(max_view_changes=14), []),
        (Expect(finality_p99=30_000_000), ["finality_p99"]),
        (Expect(finality_p99=29_000_000), []),
        (metric("view", ">=", 0), ["metric view"]),
        (metric("view", "<=", 15), ["metric view"]),
        (metric("view", ">=", 1), []),
        (metric("finality_max", "<=", "1h"), ["metric finality_max"]),
        (Expect(receipts=(ExpectReceipts(tx="TRANSFER", min=0),)), ["receipts TRANSFER OK"]),
        (Expect(receipts=(ExpectReceipts(tx="TRANSFER", max=20),)), ["receipts TRANSFER OK"]),
        (Expect(receipts=(ExpectReceipts(tx="TRANSFER", max=19),)), []),
        (Expect(receipts=(ExpectReceipts(tx="TRANSFER", min=1),)), []),
    ],
)
def test_vacuous_expectations_are_detected(expect: Expect, vacuous: list[str]) -> None:
    assert that_cannot_fail(replace(load_text(BASE), expect=expect)) == vacuous


@pytest.mark.acceptance
def test_sovereign_day_passes_with_a_tied_cutoff() -> None:
    """Fourteen real bids, licensing, DvP, a crash and a partition; the smaller target's tie."""
    target = "workload[1].target=10130000000.00 PKR"
    result = build(load("sovereign-day", ["consensus.signatures=fast", target]), memoise=True).run()
    assert [row for row in result.expectations if not row.ok] == []
    assert [check for check in result.checks if not check.ok] == []
    (allot,) = [r for b in result.chain for r in b.receipts if r.type == "AUCTION_ALLOT"]
    given = dict(allot.data)
    assert given["unsold"] == str(29 * 100_000_000)
    assert sorted(int(v) for k, v in given.items() if k.startswith("bid."))[-1] == 200_000_000_000
    (report,) = auction_reports([r for b in result.chain for r in b.receipts])
    allotted = {row.bid_no: row.allotted for row in report.rows}
    million = 100_000_000
    assert allotted[13] == 800 * million
    assert allotted[14] == 200 * million
    assert sum(allotted.values()) == (10_130 - 29) * million
    assert result.exit_code == ExitCode.OK


def without_the_crash(scenario: Scenario) -> Scenario:
    return load_text(resolved_toml(scenario), overrides=["faults=[]", "consensus.signatures=fast"])


@pytest.mark.slow
@pytest.mark.parametrize("name", ["primary-crash", "partition-heal", "slow-primary"])
def test_shipped_scenario_fails_its_expectations_without_its_faults(name: str) -> None:
    assert (
        build(without_the_crash(load(name)), memoise=True).run().exit_code == ExitCode.EXPECTATION
    )


@pytest.mark.slow
def test_cash_of_the_national_day_is_scarce_but_settles_everything_without_faults() -> None:
    scenario = load("national-day", ["workload[0].fx_after=1h"])
    blocks = blocks_of(scenario, interval_us=60_000_000)
    receipts = [each for block in blocks for each in (*block.receipts, *block.system_receipts)]
    types = Counter(receipt.type for receipt in receipts)
    assert {receipt.code for receipt in receipts} == {"OK"}
    assert types["PAYMENT_QUEUE"] == types["PAYMENT_SETTLE"] == 15_000
    assert types["AUCTION_SETTLE"] == types["COUPON_PAY"] == 1
    delayed = sum(
        int(dict(receipt.data)["queued_us"]) > 0
        for receipt in receipts
        if receipt.type == "PAYMENT_SETTLE"
    )
    assert 200 < delayed < 2_000


@pytest.mark.parametrize("name", shipped())
def test_shipped_scenario_loads_with_metadata_and_expectations(name: str) -> None:
    scenario = load(name)
    assert scenario.name == name
    assert scenario.title
    assert len(scenario.description) > 40
    assert scenario.tags
    if "explore" not in scenario.tags and name != "sandbox":  # judged by its checks alone
        assert scenario.expect.min_height
        assert scenario.expect.sometimes
