"""Each piece of business ends with the balances that a calculation by hand gives.

Every market has an outage, and days of 10 s from Monday, 1 March 2027.
"""

from collections import Counter
from fractions import Fraction
from pathlib import Path

import pytest

import chainsim

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("without_summary_runs")]

MARKETS = Path(__file__).with_name("markets")
CENT = Fraction(1, 100)


def down(amount, unit=CENT):
    return amount // unit * unit


def nearest(amount):
    return down(amount + CENT / 2)


def percent(number):
    return Fraction(number) / 100


def paid(payer, **amounts):
    """Moves, each with its giver, taker, asset and amount."""
    return [(payer, payee, "USD", amount) for payee, amount in amounts.items()]


def held(asset, **amounts):
    return [(None, holder, asset, Fraction(amount)) for holder, amount in amounts.items()]


def scaled(rate, rounding, **faces):
    return {holder: rounding(rate * face) for holder, face in faces.items()}


BONDS = held("BOND", dealer=4000, ann=3000, bob=2000, cat=1000)


def callable_bond():
    # 178 days of 30/360 have accrued on 1 March, and 2 on 5 March. The coupon is paid on 3 March.
    day = percent("7.2") / 360
    return [
        *paid("ann", dealer=down(5000 * (1 + 178 * day))),
        *paid("bob", dealer=down(1001 * (1 + 178 * day))),
        *paid("dealer", **scaled(180 * day, nearest, ann=4500, bob=1001, cat=500)),
        *paid("dealer", **scaled(percent(101) + 2 * day, down, ann=1800, bob=400, cat=200)),
        *held("NOTE", ann=2700, bob=601, cat=300),
    ]


def floater():
    growth = 1
    for overnight in ("5.31", "5.35", "5.40"):
        growth *= 1 + percent(overnight) / 360
    rate = growth - 1 + 3 * percent("1.5") / 360
    moves = held("FRN", ann=10**6, bob=2 * 10**6, cat=2 * 10**6)
    for holder, face, tax in ("ann", 2 * 10**6, 15), ("bob", 2 * 10**6, 10), ("cat", 10**6, 15):
        gross = nearest(face * rate)
        moves += paid("dealer", **{holder: gross})
        moves += paid(holder, ministry=nearest(gross * percent(tax)))
    return moves


def country_cap():
    return held("BOND", ann=50, bob=1650, cat=200, dealer=3100) + paid("cat", bob=198)


def fund():
    # The fund pays for 177 days of interest, and is valued with 178 and, after the coupon, with 1.
    day = 4000 * percent("7.2") / 360
    cost = down(4000 + 177 * day)
    bobs = down(2000 / ((6000 - cost + 4120 + 178 * day) / 60), Fraction(1, 1000))
    proceeds = down(10 * (8000 - cost + 144 + 4120 + day) / (60 + bobs))
    return [
        *paid("ann", pool=6000),
        *paid("bob", pool=2000),
        *paid("ministry", pool=144),
        *paid("pool", dealer=cost, ann=proceeds),
        *held("BOND", pool=4000),
        *held("FUND", ann=50, bob=bobs - 5, cat=5),
    ]


def amortising():
    price = 1 + percent(3) * Fraction(178, 181)
    return [
        *paid("ann", ministry=nearest(6000 * price)),
        *paid("bob", ministry=nearest(4000 * price)),
        *paid("ministry", ann=3000, bob=2000),
        *paid("ministry", **scaled(percent(3), nearest, ann=4500, bob=3000)),
        *held("AMORT", ann=3000, bob=2000),
    ]


def linker():
    return paid("ministry", **scaled(Fraction("1.206") * percent(101), nearest, ann=3000, bob=2000))


def auction():
    allotted = {"ann": 1000, "bob": 1333, "cat": 666}
    moves = held("BOND", **allotted)
    for bidder, cost in scaled(percent("99.5"), down, **allotted).items():
        moves += paid(bidder, ministry=cost)
    return moves


def green():
    return BONDS + held("CO2", dealer="13.334", ann="6.001", bob="6.667", cat="3.333")


def meeting():
    return [*BONDS, ("ann", "agent", "BOND", 3000), *paid("dealer", ann=Fraction("7.5"), bob=5)]


def netting():
    moves = list(BONDS)
    for seller, buyer, face, price in (
        ("ann", "bob", 20_000, 19_900),
        ("bob", "cat", 19_000, 18_950),
        ("cat", "ann", 18_500, 18_400),
    ):
        moves += [(seller, buyer, "BOND", face), (buyer, seller, "USD", price)]
    return moves


def lending():
    coupons = scaled(percent(3), nearest, ann=1000, bob=2000, cat=1000, dealer=6000)
    return BONDS + paid("ministry", **coupons) + paid("dealer", ann=60)


def balances_after(moves):
    balances = Counter({(id_, "USD"): 10_000 for id_ in ("agent", "dealer", "ann", "bob", "cat")})
    balances["ministry", "USD"] = 100_000
    for giver, taker, asset, amount in moves:
        if giver:
            balances[giver, asset] -= amount
        balances[taker, asset] += amount
    return {key: amount for key, amount in balances.items() if amount}


@pytest.mark.diagonal
@pytest.mark.parametrize("protocol", ["pbft", "qbft", "raft"])
@pytest.mark.parametrize(
    "business",
    [
        *(callable_bond, floater, country_cap, fund, amortising, linker),
        *(auction, green, meeting, netting, lending),
    ],
)
def test_a_pilot_ends_with_the_balances_that_are_calculated_by_hand(business, protocol):
    run = chainsim.run(MARKETS / f"{business.__name__}.toml", protocol=protocol)
    balances = Counter()
    for row in run.balances.rows():
        minor_units = 1000 if row["asset"] in ("FUND", "CO2") else 100
        owner = row["account"].partition("/")[0]
        balances[owner, row["asset"]] += Fraction(row["amount_minor"], minor_units)
    assert dict(balances) == balances_after(business())
    assert run.ok, run.verdict
