"""The balances that ``overseas-investors`` expects, recomputed without the product's code.

``test_library.py`` runs the scenario against these expectations.
"""

import tomllib
from datetime import date
from fractions import Fraction
from math import floor
from pathlib import Path

from tests.simulation.markets.rounding import half_up

STORY = Path(__file__).parents[3] / "scenarios" / "library" / "overseas-investors.toml"
TAX_RATES = {"investor-ae/main": Fraction(10, 100), "investor-gb/main": Fraction(15, 100)}


def test_expected_balances_follow_from_the_prices_and_tax_rates() -> None:
    tokens, bond, bill, ounces = 50_000, 6_000_000, 4_000_000, Fraction("2.5")
    rupees = tokens * Fraction("279.50")
    coupon = bond * Fraction(12, 100) / 2
    issued, settled, paid = date(2025, 7, 21), date(2026, 1, 6), date(2026, 1, 21)
    accrued = coupon * (settled - issued).days / (paid - issued).days
    bond_cost = half_up(bond * Fraction("99.25") / 100 + accrued)
    bill_cost = half_up(bill * Fraction("99.1834") / 100)
    to_ministry = bond_cost + bill_cost + ounces * 1_256_250 - coupon - bill - ounces * 1_243_750

    wanted = {
        ("mof/cash", "PKR"): 2 * to_ministry,
        ("mof/tax", "PKR"): 0,
        ("bank-a/cash", "PKR"): 50_000_000 - 2 * rupees,
        ("bank-a/cash", "USDC"): 2 * tokens,
    }
    for account, rate in TAX_RATES.items():
        tax = half_up(coupon * rate) + half_up((bill - bill_cost) * rate)
        proceeds = rupees - to_ministry - tax
        bought = Fraction(floor(proceeds / Fraction("280.50") * 100), 100)
        wanted["mof/tax", "PKR"] += tax
        wanted["bank-a/cash", "PKR"] += proceeds
        wanted["bank-a/cash", "USDC"] -= bought
        held = {"USDC": bought, "PKR": 0, "BOND-2028": bond, "BILL-28D": 0, "GOLD": 0}
        wanted |= {(account, asset): amount for asset, amount in held.items()}

    rows = tomllib.loads(STORY.read_text())["expect"]["balance"]
    stated = [(row["account"], row["amount"].replace(",", "").split()) for row in rows]
    assert {(account, words[-1]): Fraction(words[0]) for account, words in stated} == wanted
