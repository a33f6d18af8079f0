"""Market infrastructure metrics, which count business days in virtual time, not ledger dates."""

from __future__ import annotations

from functools import cache
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from chainsim.checks import CheckResult, Finding
from chainsim.checks.money.dvp import STRANDED
from chainsim.results.market import Obligation, late_coupon_days, market, obligations
from chainsim.text.quantities import ppm_percent
from nodes.ledger.genesis import Genesis
from scenarios.genesis import make_genesis
from scenarios.keys import Keys
from scenarios.loader import load
from scenarios.schema import Scenario

DAY_US = 20_000_000
END_OF_THIRD_US = 3 * DAY_US


def owed(paid_us: int | None) -> Obligation:
    return Obligation(series="s", number=1, due_by_us=END_OF_THIRD_US, paid_us=paid_us)


@pytest.mark.parametrize(
    ("paid_us", "end_us", "days"),
    [
        (END_OF_THIRD_US, 200_000_000, 0),
        (END_OF_THIRD_US + 1, 200_000_000, 1),
        (END_OF_THIRD_US + DAY_US, 200_000_000, 1),
        (END_OF_THIRD_US + DAY_US + 1, 200_000_000, 2),
        (None, END_OF_THIRD_US, 0),
        (None, END_OF_THIRD_US + 1, 1),
        (None, END_OF_THIRD_US + 3 * DAY_US, 3),
    ],
)
def test_coupon_lateness_is_counted_in_started_business_days(
    paid_us: int | None, end_us: int, days: int
) -> None:
    scenario = load("coupon-day-partition")
    assert late_coupon_days(scenario, [owed(paid_us)], end_us) == days


def test_coupon_is_an_obligation_only_if_the_run_reaches_its_payment_day() -> None:
    scenario = load("coupon-day-partition")
    genesis = make_genesis(scenario, Keys(1, "fast"))
    [coupon] = obligations(scenario, genesis, ())
    assert (coupon.number, coupon.due_by_us, coupon.paid_us) == (4, END_OF_THIRD_US, None)
    assert obligations(replace(scenario, workload=()), genesis, ()) == [], (
        "no workload opens business days"
    )
    short = replace(scenario, duration=2 * DAY_US)
    assert obligations(short, genesis, ()) == [], "over before the payment day begins"


@cache
def quiet() -> tuple[Scenario, Genesis]:
    scenario = replace(load("coupon-day-partition"), workload=())
    return scenario, make_genesis(scenario, Keys(1, "fast"))


def measured(spans: list[tuple[int, int | None]], end_us: int) -> dict[str, int]:
    scenario, genesis = quiet()
    return market(scenario, genesis, (), spans, (), end_us)


SECOND = 1_000_000


def test_outage_starts_one_timeout_after_the_last_progress() -> None:
    """Sent at 10 and 12 s, final at 11 and 30 s: an 18 s wait minus the 2 s timeout."""
    spans: list[tuple[int, int | None]] = [
        (10 * SECOND, 11 * SECOND),
        (12 * SECOND, 30 * SECOND),
    ]
    found = measured(spans, 50 * SECOND)
    assert found["longest_recovery_us"] == 16 * SECOND
    assert found["availability_ppm"] == 1_000_000 - 1_000_000 * 16 // 40
    assert found["submit_to_final_p99_us"] == 18 * SECOND


def test_unanswered_request_is_an_outage_until_the_run_ends() -> None:
    found = measured([(10 * SECOND, None)], 20 * SECOND)
    assert found["longest_recovery_us"] == 8 * SECOND
    assert "submit_to_final_p50_us" not in found


def test_idle_time_is_not_an_outage() -> None:
    found = measured([(SECOND, 2 * SECOND), (40 * SECOND, 41 * SECOND)], 60 * SECOND)
    assert (found["longest_recovery_us"], found["availability_ppm"]) == (0, 1_000_000)


def test_the_value_date_is_the_business_day_of_the_submission() -> None:
    spans: list[tuple[int, int | None]] = [
        (DAY_US - 2, DAY_US - 1),
        (DAY_US - 1, DAY_US),
        (DAY_US, 2 * DAY_US - 1),
        (DAY_US, None),
    ]
    assert measured(spans, 2 * DAY_US)["final_by_value_date_ppm"] == 500_000


Drawn = st.lists(
    st.tuples(st.integers(0, 90 * SECOND), st.none() | st.integers(0, 30 * SECOND), st.booleans()),
    max_size=30,
)


@given(Drawn, st.integers(0, 120 * SECOND))
def test_availability_figures_stay_in_range_for_any_request_history(
    drawn: list[Any], end_us: int
) -> None:
    known = sorted((wait for wait in drawn if wait[0] <= end_us), key=lambda wait: wait[0])
    owed = [
        (since, None if took is None or since + took > end_us else since + took, served)
        for since, took, served in known
    ]
    spans = [(since, until if served else None) for since, until, served in owed]
    scenario, genesis = quiet()
    found = market(scenario, genesis, (), spans, (), end_us, owed)
    for name in ("availability_ppm", "final_by_value_date_ppm"):
        assert 0 <= found.get(name, 0) <= 1_000_000
    begun_us = min((since for since, _, _ in owed), default=end_us)
    assert 0 <= found.get("longest_recovery_us", 0) <= end_us - begun_us
    assert ("availability_ppm" in found) == (begun_us < end_us)


def test_value_date_share_ignores_an_unfinished_day_with_pending_requests() -> None:
    """Otherwise a network that halts after its first payment would score 100 %."""
    spans: list[tuple[int, int | None]] = [(1, DAY_US + 1), (DAY_US, DAY_US + 2), (DAY_US, None)]
    assert measured(spans, DAY_US + 5)["final_by_value_date_ppm"] == 0
    spans = [(1, 2), (DAY_US, None)]
    assert measured(spans, DAY_US + 5)["final_by_value_date_ppm"] == 1_000_000
    assert "final_by_value_date_ppm" not in measured(spans[1:], DAY_US + 5)


def test_outage_ends_when_the_only_waiting_client_goes_down() -> None:
    """The timeout is 2 s. One client goes down at 5 s; the other submits at 20 s."""
    owed = [(0, 5 * SECOND, False), (20 * SECOND, 21 * SECOND, True)]
    scenario, genesis = quiet()
    found = market(scenario, genesis, (), [(0, None)], (), 30 * SECOND, owed)
    assert (found["longest_recovery_us"], found["availability_ppm"]) == (3 * SECOND, 900_000)


def test_stranded_reservations_are_counted_from_check_findings() -> None:
    scenario = load("coupon-day-partition")
    genesis = make_genesis(scenario, Keys(1, "fast"))
    stranded = Finding(1, "v0", 1, "5 of PKR reserved in x: stranded", STRANDED)
    checks = [CheckResult("delivery-versus-payment", "money", False, "", (stranded,))]
    found = market(scenario, genesis, (), [], checks, 0)
    assert (found["stranded_reservations"], found["half_settled_dvps"]) == (1, 0)
    assert "availability_ppm" not in found, "there were no requests"


@pytest.mark.parametrize(("ppm", "shown"), [(1_000_000, "100.00 %"), (999_590, "99.95 %")])
def test_ppm_percent_truncates_to_two_decimals(ppm: int, shown: str) -> None:
    assert ppm_percent(ppm) == shown
