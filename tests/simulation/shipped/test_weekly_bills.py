"""The final balances of ``weekly-bills-egypt``, recomputed without the product's code."""

from collections import Counter
from datetime import date, timedelta
from fractions import Fraction

import pytest

import chainsim
from tests.simulation.markets.rounding import half_up

pytestmark = pytest.mark.slow

M = 1_000_000
END = date(2024, 4, 30)
MOVED = {date(2024, 4, 9): date(2024, 4, 14)}
"""Eid al-Fitr lasts from Tuesday to Thursday, and the next week begins on Sunday."""


def calculated_balances():
    held = Counter()
    for cash, securities, opening, face, percent, tax_rate in (
        ("ibis/cash", "ibis/bonds", 2400 * M, 600 * M, "26.5", "0.2"),
        ("papyrus/cash", "papyrus/bonds", 1600 * M, 400 * M, "27.25", "0.2"),
        ("fund/main", "fund/main", 200 * M, 50 * M, "26.8", "0"),  # the weighted average
    ):
        held[cash, "EGP"] = opening
        for week in range(13):
            tuesdays = (date(2024, 2, 6) + timedelta(weeks=it) for it in (week, week + 4))
            issue, maturity = (MOVED.get(it, it) for it in tuesdays)
            price = 1 / (1 + Fraction(percent) / 100 * (maturity - issue).days / 365)
            cost = half_up(face * (round(price, 6) if cash == "fund/main" else price))
            repaid = face if maturity <= END else 0
            tax = half_up((face - cost) * Fraction(tax_rate)) if repaid else 0
            held[cash, "EGP"] += repaid - cost - tax
            held["treasury/cash", "EGP"] += cost - repaid
            held["treasury/tax", "EGP"] += tax
            held[securities, f"BILL-{week + 1:02d}"] = face - repaid
    return +held


@pytest.mark.runs_shipped("weekly-bills-egypt")
def test_final_balances_follow_from_the_yields_dates_and_tax_rates(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    run = chainsim.run("weekly-bills-egypt")
    rows = zip(*(run.balances[it] for it in ("account", "asset", "amount_major")), strict=True)
    found = {(account, asset): Fraction(amount) for account, asset, amount in rows if amount}
    assert found == calculated_balances()
    assert run.exit_code == 0
