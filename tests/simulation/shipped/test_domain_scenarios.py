"""Market scenarios fail when the fault, policy or rule that they demonstrate is removed."""

from collections.abc import Callable
from typing import Any

import pytest
from msgspec.structs import replace

from chainsim.checks.suite import CHECKS
from chainsim.results.figures.run_result import RunResult
from chainsim.runs.build import build
from scenarios.loader import load
from tests.cases import sized
from tests.simulation.shipped.broken_guards import GUARDS, SLOW, Patch, forgetful_pages
from tools.acceptance.ledger import SCENARIOS

pytestmark = pytest.mark.slow

FAST = "consensus.signatures=fast"


def failures(result: RunResult) -> list[Any]:
    checks = [(c.name, c.detail) for c in result.checks if not c.ok]
    return checks + [(e.name, e.wanted, e.got) for e in result.expectations if not e.ok]


@pytest.mark.acceptance
def test_ten_thousand_holders_are_paid_through_a_crash() -> None:
    result = build(load("crash-while-paying-10000", [FAST]), memoise=True).run()
    assert result.exit_code == 0, failures(result)


@pytest.mark.acceptance
def test_coupon_day_partition_scenario_has_no_late_coupon_if_its_faults_are_removed() -> None:
    scenario = replace(load("coupon-day-partition", [FAST]), faults=())
    failing = [name for name, *_ in failures(build(scenario).run())]
    assert failing == ["sometimes", "sometimes", "metric late_coupon_days"]


@pytest.mark.acceptance
@pytest.mark.parametrize(
    ("name", "setting", "fails"),
    [
        (
            "revoked-mid-settlement",
            'genesis.policies.suspended_settlement="cancel"',
            "receipts DVP_SETTLE OK",
        ),
        ("cap-race", "genesis.policies.programme_cap=3000000000.00 USD", "AUCTION_SETTLE E_CAP"),
        (
            "stale-vault-attestation",
            "genesis.policies.attestation_max_age_business_days=9",
            "COMMODITY_MINT E_STALE_ATTEST",
        ),
        ("central-bank-down-at-maturity", "faults[0].for=1s", "metric late_coupon_days"),
        (
            "orders-reach-everything",
            'genesis.policies.deadlines_while_paused="run"',
            "DVP_ACCEPT of bank-b",
        ),
    ],
)
def test_a_market_scenario_fails_under_a_different_policy_or_fault(
    name: str, setting: str, fails: str
) -> None:
    result = build(load(name, [FAST, setting]), memoise=True).run()
    assert any(fails in str(complaint) for complaint in failures(result))


def test_every_market_scenario_has_a_rule_breaking_patch() -> None:
    assert list(GUARDS) == list(SCENARIOS)


@pytest.mark.parametrize(
    ("name", "guard", "notices"),
    [
        (name, *entry)
        for name, entries in GUARDS.items()
        for entry in entries
        if entry[0] not in SLOW and sized(entry[1] in CHECKS, True)
    ],
)
def test_a_market_scenario_fails_when_its_ledger_rule_is_disabled(
    name: str, guard: Callable[[], Patch], notices: str
) -> None:
    """Only acceptance runs the rules that an expectation notices, and no check."""
    with guard():
        result = build(load(name, [FAST]), memoise=True).run(until_failed=notices)
    # The name of a verb's result ends in its line, which any edit of the file would change.
    names = [what.partition(f" ({name}, line ")[0] for what, *_ in failures(result)]
    assert notices in names, failures(result)


def test_the_coupon_check_detects_pages_that_pay_holders_again() -> None:
    settings = [FAST, "workload[0].page=3", "workload[0].pages=3"]
    with forgetful_pages():
        result = build(load("coupon-day-partition", settings)).run(until_failed="coupons")
    [check] = [check for check in result.checks if check.name == "coupons"]
    assert not check.ok
    assert "again" in check.detail
