"""Small markets in US dollars whose results are computed by hand. A day lasts 10 s from Monday,
2 March 2026; bond B pays 3 % on 4 March to the holders of 3 March."""

from scenarios.loader import load_text
from scenarios.schema import Scenario

BOND = "issue_date = 2025-09-04, maturity_date = 2028-03-04, coupon = 6"
FLOATER = (
    "issue_date = 2026-01-04, maturity_date = 2027-01-04, coupon = 1, terms = { coupon_type = "
    '"floating", frequency = 12, day_count = "ACT/360", fixings = [{ number = 1, rate = 3.5 }] }'
)
COUPONS = '[[workload]]\nkind = "coupons"\nstart = "500ms"\n'
MARKET = """
schema = 6
name = "story"
duration = "45s"
validators = 4
calendar = { start = 2026-03-02, day = "10s" }
consensus = { signatures = "fast" }

[genesis]
include = "none"
currencies = ["USD", "EUR"]
parties = [
  { id = "mof", role = "ministry" },
  { id = "sbp", role = "central-bank" },
  { id = "pvara", role = "licensor" },
  { id = "ex", role = "exchange", licence = "LICENSED" },
  { id = "ann", role = "investor", custodian = "ex" },
  { id = "bank-a", role = "dealer" },
  { id = "bank-b", role = "dealer" },
]
accounts = [
  { id = "mof/cash", owner = "mof", balance = ["50000.00 USD"] },
  { id = "sbp/tax", owner = "sbp" },
  { id = "ann/a", owner = "ann", custodian = "ex", balance = ["11000.00 USD"] },
  { id = "bank-a/a", owner = "bank-a", balance = ["10000000.00 USD", "10000.00 USD B"] },
  { id = "bank-b/a", owner = "bank-b", balance = ["5000000.00 USD", "900.00 EUR"] },
]
series = [
  { id = "B", instrument = "bond", denomination = "100.00 USD", issuer_account = "mof/cash", %s },
]

[[workload]]
kind = "days"
start = "500ms"
count = 4
"""


def story(*parts: str, series: str = BOND, settings: tuple[str, ...] = ()) -> Scenario:
    """The market with further workloads."""
    return load_text(MARKET % series + "".join(parts), "story", settings)


def step(at: int, sender: str, tx: str, body: str) -> str:
    """A script of one step that must succeed; a co-signer follows ``+`` in ``sender``."""
    party, *cosigners = sender.split("+")
    return (
        f'[[workload]]\nkind = "script"\nsteps = [{{ at = "{at}s", from = "{party}", tx = "{tx}", '
        f'cosigners = {cosigners}, expect_code = "OK", body = {{ {body} }} }}]\n'
    )


def auction(bids: str, settles: int, target: int = 10_000) -> str:
    """An auction of B that is allotted on 2 March, and due on the next day."""
    return (
        f'[[workload]]\nkind = "auction"\nid = "auc"\nseries = "B"\ntarget = "{target}.00 USD"\n'
        f'bids = [{bids}]\ncash = "a"\nsecurities = "a"\nopens = "2s"\nfirst_bid = "3s"\n'
        f'closes = "6s"\nallots = "7s"\nsettles = "{settles}s"\n'
    )


def bid(dealer: str, dollars: int, quote: str = "price = 100") -> str:
    return f'{{ dealer = "{dealer}", amount = "{dollars}.00 USD", {quote} }},'


def offer(settles: int | None, *, buyback: bool = False) -> str:
    """A sale of USD 10,000 of B at par to Ann, or a buy-back from bank A, due on 3 March."""
    party, order = ("bank-a", "TENDER") if buyback else ("ann", "SUBSCRIBE")
    terms = f"price = 100, settlement_date = 2026-03-03, buyback = {str(buyback).lower()}"
    accounts = f'cash_account = "{party}/a", securities_account = "{party}/a"'
    return (
        step(2, "mof+sbp", "OFFER_OPEN", f'id = "o", amount = "10000.00 USD B", {terms}')
        + step(3, party, order, f'offer = "o", amount = "10000.00 USD B", {accounts}')
        + step(5, "sbp", "OFFER_CLOSE", 'offer = "o"')
        + (step(settles, "sbp", "OFFER_SETTLE", 'offer = "o"') if settles else "")
    )


def trade(delivery: str, payment: str, accepted: int, settles: int | None) -> str:
    """Bank A sells to bank B, without a settlement date."""
    legs = (
        f'delivery = {{ source = "bank-a/a", target = "bank-b/a", amount = "{delivery}" }}, '
        f'payment = {{ source = "bank-b/a", target = "bank-a/a", amount = "{payment}" }}'
    )
    terms = f'id = "t", counterparty = "bank-b", deadline = "60s", {legs}'
    return (
        step(2, "bank-a", "DVP_PROPOSE", terms)
        + step(accepted, "bank-b", "DVP_ACCEPT", 'id = "t"')
        + (step(settles, "bank-b", "DVP_SETTLE", 'id = "t"') if settles else "")
    )
