"""Market infrastructure metrics, which count business days in virtual time, not ledger dates."""

from datetime import date

import pytest
from msgspec.structs import replace

from chainsim.checks.base import CheckResult, Finding
from chainsim.checks.money.dvp import STRANDED
from chainsim.results.figures.measures import Measures
from chainsim.results.figures.money.value_date import value_date
from chainsim.results.figures.money.worst_rows import late_coupon_days, summarise
from chainsim.results.tables.settlements.deadlines import Deadlines
from chainsim.results.tables.settlements.movement import Due, Lateness, Movement
from chainsim.results.values.money.clock import BusinessClock, starts_of
from chainsim.results.values.money.ending import Ending
from chainsim.results.values.money.obligations import ValueDate
from chainsim.support.text.quantities import format_ppm_percent
from tests.unit.results.traces import measured

DAY_US = 20_000_000
FRIDAY, SATURDAY, MONDAY, TUESDAY = (date(2021, 3, day) for day in (5, 6, 8, 9))


def page(late_us: int, amounts: dict[str, int | None] | None = None) -> Movement:
    return Movement(
        kind="coupon",
        series="s",
        reference="1",
        debtor="issuer",
        amounts=amounts or {"holder": 1},
        currency="EUR",
        outcome="late" if late_us else "on-time",
        lateness=Lateness(late_us, late_us),
    )


@pytest.mark.parametrize(("late_us", "days"), [(0, 0), (1, 1), (DAY_US, 1), (DAY_US + 1, 2)])
def test_coupon_lateness_is_that_of_its_last_page_rounded_up_to_whole_days(
    late_us: int, days: int
) -> None:
    assert late_coupon_days([page(0), page(late_us // 2), page(late_us)], DAY_US) == days


def test_summary_of_many_holders_has_one_total_and_the_largest_amounts() -> None:
    owed = summarise([page(DAY_US // 2, {f"h{n}": n for n in range(1, 20_001)})], DAY_US)
    [total] = owed.totals
    assert (total.count, total.amount, total.late_minutes) == (20_000, 200_010_000, 12 * 60)
    assert [row.amount for row in owed.worst] == list(range(20_000, 19_980, -1))


def test_business_day_ends_at_the_planned_opening_of_the_next_even_if_that_is_late() -> None:
    planned = [(30, FRIDAY), (35, TUESDAY), (40, SATURDAY), (50, MONDAY)]
    clock = BusinessClock(starts_of(planned, {FRIDAY: 31, MONDAY: 90}, FRIDAY, set()), 15)
    assert [clock.end_of(day) for day in (FRIDAY, SATURDAY, MONDAY, TUESDAY)] == [50, 65, 65, None]
    assert [clock.today(at_us) for at_us in (29, 30, 500)] == [None, FRIDAY, MONDAY]


def test_last_business_day_has_no_known_end_if_no_openings_are_planned() -> None:
    clock = BusinessClock({FRIDAY: 31, MONDAY: 90}, 15, timed=False)
    assert (clock.end_of(FRIDAY), clock.end_of(MONDAY)) == (90, None)


def market(**tables) -> dict[str, int]:
    return Measures(replace(measured().tables, **tables)).market


def share(spans: list[tuple[int, int | None]], end_us: int, days=(FRIDAY, MONDAY)) -> int | None:
    clock = BusinessClock({day: number * DAY_US for number, day in enumerate(days)}, DAY_US)
    payments = [
        replace(page(0), due=Due(requested_us=start), ending=end and Ending("settled", at_us=end))
        for start, end in spans
    ]
    judge = Deadlines(clock, None, frozenset(), end_us, end_us).judge
    found = value_date(map(judge, payments), clock, end_us)
    return market(value_date=found).get("final_by_value_date_ppm")


def test_the_value_date_is_the_business_day_of_the_submission() -> None:
    spans: list[tuple[int, int | None]] = [
        (DAY_US - 2, DAY_US - 1),
        (DAY_US - 1, DAY_US + 1),
        (DAY_US, 2 * DAY_US - 1),
        (DAY_US, None),
    ]
    assert share(spans, 2 * DAY_US) == 500_000


def test_value_date_share_is_a_lower_bound_while_payments_wait() -> None:
    """Otherwise a network that halts after its first payment would score 100 %."""
    spans: list[tuple[int, int | None]] = [(1, DAY_US + 1), (DAY_US, DAY_US + 2), (DAY_US, None)]
    assert share(spans, DAY_US + 5) == 333_333
    tables = replace(measured().tables, value_date=ValueDate(on_time=1, waiting=3, day_us=DAY_US))
    assert str(Measures(tables).figures["final_by_value_date_ppm"]) == "at least 25.00 %"


@pytest.mark.parametrize(("days", "ppm"), [((), 1_000_000), ((FRIDAY,), 500_000)])
def test_a_payment_outside_the_days_that_are_opened_has_no_value_date_to_miss(days, ppm):
    across_midnight = [(DAY_US - 1, DAY_US + 1), (2 * DAY_US - 1, 2 * DAY_US + 1)]
    assert share(across_midnight, 3 * DAY_US, days) == ppm


def test_stranded_reservations_are_counted_from_check_findings() -> None:
    stranded = Finding(1, "v0", 1, "5 of PKR reserved in x: stranded", STRANDED)
    checks = [CheckResult("delivery-versus-payment", "money", False, "", (stranded,))]
    found = market(checks=checks)
    assert (found["stranded_reservations"], found["half_settled_dvps"]) == (1, 0)


@pytest.mark.parametrize(("ppm", "shown"), [(1_000_000, "100.00 %"), (999_590, "99.95 %")])
def test_ppm_percent_truncates_to_two_decimals(ppm: int, shown: str) -> None:
    assert format_ppm_percent(ppm) == shown
