"""When a payment is due, and what counts in ``final by value date``."""

from datetime import date

import pytest

import chainsim
from tests.simulation.settlements.offer_market import DAYS, HOURS, OFFER, market

HOUR_US = 3_600_000_000
MONDAY = {"start": date(2027, 3, 1)}
FRIDAY = {"start": date(2027, 3, 5)}
ON_TIME = {"metric": ["final by value date >= 100%"]}
PAY = {"pay": "1 USD", "from": "north", "to": "south"}
CENTS = {"smallest": "0.01 USD", "largest": "0.01 USD", "between": ["ann/cash", "bob/cash"]}
OPENINGS = pytest.mark.parametrize("days", [[], [DAYS | {"count": 1}], [DAYS]])


def run(*outage, **tables):
    faults = ["crash nodes=v0,v1 at={} until={}".format(*outage)] if outage else []
    tables = {"duration": "5d", "faults": faults, "expect": ON_TIME} | tables
    return chainsim.run(chainsim.load(market(**tables)))


def counts(result):
    counted = result.summary.value_date
    return counted.on_time, counted.late, counted.refused + counted.unsettled


@pytest.mark.diagonal
@OPENINGS
@pytest.mark.filterwarnings("ignore:.*when the market is closed")
@pytest.mark.parametrize(
    ("calendar", "planned", "back", "due_hour", "is_late"),
    [
        (MONDAY, "34h", "47h", 48, False),
        (MONDAY, "34h", "81h", 48, True),
        (FRIDAY, "10h", "30h", 24, True),
        (FRIDAY, "34h", "81h", 96, False),  # Saturday's payment belongs to Monday.
        (FRIDAY, "34h", "97h", 96, True),
        (HOURS, "34h", "42h", 41, True),
    ],
)
def test_payment_is_due_on_its_planned_day(days, calendar, planned, back, due_hour, is_late):
    steps = [PAY | {"at": planned}]
    result = run("9h", back, calendar=calendar, steps=steps, workload=days)
    assert result.settlements["due_us"] == [due_hour * HOUR_US]
    assert counts(result) == ((0, 1, 0) if is_late else (1, 0, 0))
    assert result.exit_code == int(is_late)


@OPENINGS
def test_healthy_load_across_midnight_is_on_time(days):
    load = {"kind": "transfers", "rate": "100/s", "start": "86399s", "stop": "86401s"}
    result = run(workload=[*days, load | CENTS], duration="25h")
    rows = zip(result.settlements["planned_us"], result.settlements["settled_us"], strict=True)
    assert any(planned_us < 24 * HOUR_US < settled_us for planned_us, settled_us in rows)
    assert counts(result) == (200, 0, 0)


def test_healthy_chain_of_verbs_across_midnight_is_on_time():
    steps = [PAY | {"at": "86399s"}, *[PAY] * 40]
    assert counts(run(steps=steps, duration="25h")) == (41, 0, 0)


def test_outage_makes_the_last_payment_before_midnight_late():
    assert counts(run("23h", "1441m", steps=[PAY | {"at": "86399990ms"}])) == (0, 1, 0)


@pytest.mark.parametrize(("back", "expected"), [("23h", (1, 0, 0)), ("25h", (0, 1, 0))])
def test_trade_is_due_on_its_planned_day_although_no_day_is_opened(back, expected):
    sale = {"sell": "10 USD BOND", "from": "north", "to": "south", "for": "9 USD", "at": "10h"}
    assert counts(run("9h", back, steps=[sale])) == expected


def test_compressed_days_that_nothing_opens_set_no_deadline():
    tables = {"calendar": MONDAY | {"day": "20s"}, "duration": "5m"}
    result = run("1s", "70s", steps=[PAY | {"at": "2s"}], **tables)
    assert (result.settlements["due_us"], counts(result)) == ([None], (1, 0, 0))


def test_timely_refunds_count_neither_as_due_nor_as_on_time():
    result = run(workload=[DAYS, OFFER])
    assert result.settlements["kind"].count("refund") == 2
    assert counts(result) == (2, 0, 0)  # the two allotments
