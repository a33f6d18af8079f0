"""The ``coupons`` workload: timing of declarations, payments and redemptions."""

from __future__ import annotations

from typing import Any

import pytest

from nodes.ledger.transactions import CouponDeclare, CouponPay, Redeem, decode
from scenarios.errors import ScenarioErrors
from scenarios.genesis import make_genesis
from scenarios.keys import Keys
from scenarios.loader import load_text
from scenarios.plan.submissions import submissions

TEXT = """
name = "c"
duration = "100s"
validators = 4
[calendar]
start = 2021-03-03
day = "20s"
[genesis]
include = "market"
[[workload]]
kind = "coupons"
"""
SECOND = 1_000_000
PIB, BILL = "PIB-5Y-05MAR2024", "MTB-84D-05MAR2021"


def plan(*overrides: str) -> list[tuple[int, Any]]:
    scenario = load_text(TEXT, overrides=list(overrides))
    keys = Keys(1, "fast")
    found = []
    for submission in submissions(scenario, make_genesis(scenario, keys), keys):
        transaction = decode(submission.operation)
        assert transaction is not None
        assert (submission.party, transaction.type) == ("sbp", submission.type)
        found.append((submission.at_us, transaction.body))
    return found


def test_coupon_workload_declares_pays_and_redeems_on_the_due_day() -> None:
    day = 40 * SECOND + SECOND // 2
    assert plan() == [
        (day + 2 * SECOND, CouponDeclare(series=PIB, number=4)),
        (day + 4 * SECOND, CouponPay(series=PIB, number=4)),
        (day + 8 * SECOND, Redeem(series=BILL)),
    ]


def test_coupon_workload_repeats_all_pages_on_each_attempt() -> None:
    found = plan(
        f'workload[0].series=["{PIB}"]',
        "workload[0].page=3",
        "workload[0].pages=2",
        "workload[0].attempts=2",
    )
    day = 40 * SECOND + SECOND // 2
    page = CouponPay(series=PIB, number=4, limit=3)
    once = [
        (day + 2 * SECOND, CouponDeclare(series=PIB, number=4)),
        (day + 4 * SECOND, page),
        (day + 4 * SECOND + SECOND // 5, page),
    ]
    assert found == [*once, *((at_us + 20 * SECOND, body) for at_us, body in once)]


def test_default_page_count_covers_the_known_holders_and_the_last_page_is_unlimited() -> None:
    crowd = f'id="c", owner="client-3", custodian="bank-a", count=25, balance=["10000000 {PIB}"]'
    settings = (f"genesis.crowds=[{{{crowd}}}]", f'workload[0].series=["{PIB}"]')
    found = plan(*settings, "workload[0].page=20")
    assert [body.limit for _, body in found[1:]] == [20, None]
    with pytest.raises(ScenarioErrors, match=r"the holders need \d+ pages"):
        plan(*settings, "workload[0].page=1")
