"""The ledger judges a contract's payment as a transfer, and its trade as a sale.

Each test plays the same business on two equal ledgers, once with the parties' own transactions and
once through a contract, and compares the codes and the balances.
"""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from msgspec.structs import replace

from chainsim.contracts import Money
from nodes.ledger.genesis import OpeningBalance, Policies
from nodes.ledger.values.records import Account
from tests.cases import sized
from tests.reach import must_reach, reached
from tests.unit.ledger.contracts.market import BOND, Market, market_genesis
from tests.unit.ledger.support import MILLION, money

pytestmark = pytest.mark.slow

ACCOUNTS = {
    **{id_: f"{id_}/main" for id_ in ("ali", "ann", "sara", "exchange-a", "exchange-b")},
    **{id_: f"{id_}/main" for id_ in ("exchange-n", "dealer-1", "sbp", "vault", "pvara")},
    "mof": "mof/proceeds",
}
PARTIES = st.sampled_from([*ACCOUNTS, "ali", "ann", "ann", "dealer-1", "mof"])
ASSETS = ("PKR", "USD", BOND)
RULES = [
    {"countries": ("PK",)},
    {"topics": ("accredited",)},
    {"max_balance": 55 * MILLION},
    {"max_abroad_e4": 100_000},
    {"max_share_e4": 100_000},
    {"window_days": 7, "window_limit": 6 * MILLION},
    {"approval": True},
]
RESTRAINTS = {
    "frozen": lambda market, id_: market.do("sbp", "FREEZE", party=id_, order="writ"),
    "barred": lambda market, id_: market.do("pvara", "PARTY_BAR", party=id_, order="writ"),
    "suspended": lambda market, id_: market.do(
        "pvara", "LICENCE_SET", party="exchange-a" if id_ == "ali" else id_, state="SUSPENDED"
    ),
    "halted": lambda market, _: market.do("sbp", "SERIES_HALT", "mof", series=BOND),
    "paused": lambda market, _: market.do("sbp", "PAUSE", "mof"),
}
AMOUNTS = st.sampled_from([MILLION, 4 * MILLION, 10 * MILLION, 10 * MILLION, 60 * MILLION, 12_345])
"""Each party has 50 million of each asset, the travel rule begins at 5 million, and the last amount
is no multiple of the bond's denomination."""


@st.composite
def twin_markets(draw, sides):
    """Two equal ledgers with drawn rules, and with drawn restraints on the ``sides``."""
    policies = Policies(
        travel_rule_threshold=5 * MILLION,
        suspended_settlement=draw(st.sampled_from(["settle", "cancel"])),
    )
    genesis = market_genesis(policies, **draw(st.just({}) | st.sampled_from(RULES)))
    balances = (
        OpeningBalance(account=id_, asset=asset, amount=50 * MILLION, fx_rate_e4=1_600_000)
        for id_ in ACCOUNTS.values()
        for asset in ASSETS
    )
    genesis = replace(
        genesis,
        currencies=("PKR", "USD"),
        accounts=(*genesis.accounts, Account(id="pvara/main", owner="pvara")),
        balances=tuple(balances),
    )
    restraints = st.tuples(st.sampled_from(list(RESTRAINTS)), st.sampled_from(sides))
    orders = draw(st.just([]) | st.lists(restraints, max_size=2))
    markets = Market(genesis=genesis), Market(genesis=genesis)
    for market in markets:
        for name, party in orders:
            RESTRAINTS[name](market, party)
    return markets


def totals(market: Market) -> dict[tuple[str, str], int]:
    """The balances, whether they are free or still reserved."""
    return {
        (id_, asset): sum(market.ledger.balance(id_, asset, part) for part in ("free", "reserved"))
        for id_ in ACCOUNTS.values()
        for asset in ASSETS
    }


def major(minor: int, asset: str) -> Money:
    return Money(minor, asset) / 100


def leg(source: str, target: str, minor: int, asset: str) -> dict:
    return {"source": ACCOUNTS[source], "target": ACCOUNTS[target], "amount": money(minor, asset)}


def assert_same_outcome(direct: Market, code: str, contract: Market, outcome: str | None) -> None:
    """``outcome`` is None if the contract could not even reserve. That refusal comes first, so with
    two obstacles its code may name the other one."""
    if outcome is None:
        assert code != "OK"
    else:
        reached("made" if outcome == "OK" else "blocked")
        assert outcome == code
    assert totals(contract) == totals(direct)
    assert contract.alarms() == {}


@must_reach(made=5, blocked=3)
@settings(max_examples=sized(50, 1500))
@given(st.data(), PARTIES, PARTIES, AMOUNTS, st.sampled_from(ASSETS), st.booleans())
def test_a_payment_has_the_outcome_of_a_transfer(data, payer, payee, amount, asset, travels):
    direct, contract = data.draw(twin_markets((payer, payee)))
    details = {"travel_hash": bytes(32)} if travels else {}
    for _ in range(2):  # The second payment meets the limits that the first has used.
        code = direct.do(payer, "TRANSFER", **leg(payer, payee, amount, asset), **details).code
        hold = contract.try_to_keep(payer, major(amount, asset), **details)
        outcome = contract.pay(hold, major(amount, asset), payee)[0] if hold else None
        assert_same_outcome(direct, code, contract, outcome)
        if code != "OK":
            break


def sell(market: Market, id_: str, seller: str, buyer: str, **terms) -> str:
    """Propose, accept and settle a sale. Returns the first code that isn't OK, if any."""
    deadline_us = market.time_us + 10**9
    for sender, type_name, fields in (
        (seller, "DVP_PROPOSE", {"counterparty": buyer, "deadline_us": deadline_us, **terms}),
        (buyer, "DVP_ACCEPT", {}),
        (seller, "DVP_SETTLE", {}),
    ):
        if (code := market.do(sender, type_name, id=id_, **fields).code) != "OK":
            return code
    return "OK"


@must_reach(made=3, blocked=3)
@settings(max_examples=sized(50, 1500))
@given(st.data(), PARTIES, PARTIES, AMOUNTS, AMOUNTS, st.sampled_from([BOND, BOND, "USD"]))
def test_a_trade_has_the_outcome_of_a_sale(data, seller, buyer, quantity, price, asset):
    direct, contract = data.draw(twin_markets((seller, buyer)))
    legs = {
        "delivery": leg(seller, buyer, quantity, asset),
        "payment": leg(buyer, seller, price, "PKR"),
    }
    for id_ in ("first", "second"):
        code = sell(direct, id_, seller, buyer, **legs)
        goods = contract.try_to_keep(seller, major(quantity, asset))
        funds = contract.try_to_keep(buyer, major(price, "PKR"))
        outcome = None
        if goods and funds:
            outcome = contract.trade(goods, major(quantity, asset), funds, major(price, "PKR"))[0]
        assert_same_outcome(direct, code, contract, outcome)
        if code != "OK":
            break
