"""Ready-made workloads with series that a script defines, and the fields of rules version 3."""

import pytest

from chainsim.runs.build import build
from nodes.ledger.transactions import decode
from nodes.ledger.versions import LATEST_RULES
from scenarios.errors import ScenarioErrors
from scenarios.loader import load_text
from scenarios.market.genesis import make_genesis
from scenarios.plan.submissions import submissions
from scenarios.support.keys import Keys

HEAD = """
schema = 6
name = "placements"
duration = "45s"
validators = 1
calendar = { start = 2026-03-02, day = "10s" }
consensus.signatures = "fast"
[genesis]
include = "none"
currencies = ["USD"]
parties = [
  { id = "mof", role = "mof" }, { id = "sbp", role = "sbp" }, { id = "vault", role = "vault" },
  { id = "bank", role = "dealer" }, { id = "ann", role = "investor", custodian = "bank" },
]
accounts = [
  { id = "mof/cash", owner = "mof", balance = ["1000.00 USD"] },
  { id = "ann/a", owner = "ann", custodian = "bank", balance = ["5000.00 USD"] },
  { id = "bank/cash", owner = "bank", balance = ["5000.00 USD"] },
  { id = "bank/bonds", owner = "bank" },
]
crowds = [{ id = "c", investors = true, custodian = "bank", count = 40 }]
"""
UNIT = 'denomination="100.00 USD", issuer_account="mof/cash"'
BILL = f'instrument="bill", issue_date=2026-03-03, maturity_date=2026-03-05, {UNIT}'
BOND = f'instrument="bond", coupon=6, issue_date=2025-09-04, maturity_date=2028-03-04, {UNIT}'
GOLD = 'instrument="commodity", metal="gold", currency="USD", issue_date=2026-03-02, '
GOLD += 'denomination="0.001 N", issuer_account="mof/cash"'
OFFER = 'kind="offer", series="N", accounts=["ann/a", "bank/cash"], start="3s", close="8s"'
SALE = f'{OFFER}, amount="2000.00 USD"'
AUCTION = 'kind="auction", id="a", series="N", target="1000.00 USD", opens="2s", first_bid="3s", '
AUCTION += 'closes="5s", allots="6s", bids=[{amount="1000.00 USD", price=99}]'


def define(terms: str, at: str = "1s", more: str = "") -> str:
    step = f'at="{at}", from="mof", cosigners=["sbp"], tx="SERIES_DEFINE", body={{id="N", {terms}}}'
    return f'kind="script", steps=[{{{step}{more}}}]'


def scenario(*workloads: str, version: int = LATEST_RULES, **balances: str):
    tables = ", ".join(f"{{{it}}}" for it in ('kind="days"', *workloads))
    rows = (f'{{account="{k.replace("_", "/")}", amount="{v}"}}' for k, v in balances.items())
    expect = f'[expect]\nrefusals="named"\nobligations="on-time"\nbalance=[{", ".join(rows)}]'
    return load_text(f"workload=[{tables}]{HEAD}rules_version={version}\n{expect}")


def unmet(loaded) -> list:
    result = build(loaded).run()
    return [it for it in (*result.checks, *result.expectations) if not it.ok]


def bodies(loaded, *types: str) -> list:
    keys = Keys(0, "fast")
    plan = submissions(loaded, make_genesis(loaded, keys), keys)
    return [decode(it.operation).body for it in plan if it.type in types]


def errors(*workloads: str, version: int = LATEST_RULES) -> list[str]:
    with pytest.raises(ScenarioErrors) as refused:
        scenario(*workloads, version=version)
    return [f"{it.path.rpartition('.')[2]}: {it.message}" for it in refused.value.errors]


@pytest.mark.slow
@pytest.mark.parametrize("coupons", ['kind="coupons"', 'kind="coupons", series=["N"]'])
def test_defined_bill_is_sold_to_a_bank_and_its_client_and_redeemed(coupons: str) -> None:
    sale = f'{SALE}, price=99, min_order="1000.00 USD", sent_by="custodian"'
    cash = {"ann_a": "5010.00 USD", "bank_cash": "5010.00 USD", "mof_cash": "980.00 USD"}
    assert not unmet(scenario(coupons, sale, define(BILL), **cash))


@pytest.mark.slow
def test_defined_series_without_holders_is_serviced_without_a_refusal() -> None:
    maturing = BOND.replace("2028-03-04", "2026-03-04")
    assert not unmet(scenario('kind="coupons"', define(maturing), mof_cash="1000.00 USD"))


@pytest.mark.slow
def test_defined_bill_is_auctioned_for_settlement_two_days_later() -> None:
    auction = f'{AUCTION}, settlement_days=2, settles="22s"'
    loaded = scenario(define(BILL), auction, 'kind="coupons"', mof_cash="990.00 USD")
    assert [it.settlement_days for it in bodies(loaded, "AUCTION_OPEN")] == [2]
    assert not unmet(loaded)


@pytest.mark.slow
def test_metal_is_sold_and_bought_back_at_prices_per_ounce() -> None:
    vault = 'kind="commodity", series="N", price=4000'
    sale = f'{OFFER}, amount="2.000 N", price=4000.5, minimum="0.500 N"'
    back = OFFER.replace('"3s"', '"14s"').replace('"8s"', '"18s"')
    back += ', buyback=true, amount="0.400 N", price=4100, min_order="0.200 N"'
    held = {"ann_a": "3819.75 USD", "bank_cash": "0.300 N"}  # 5,000 - 2,000.25 + 820
    assert not unmet(scenario(define(GOLD, "0.2s"), vault, sale, back, **held))


@pytest.mark.parametrize(
    ("version", "at", "steps", "declared"),
    [
        (3, "19s", "", [1, 1]),
        (3, "21s", "", []),  # on the payment day, so neither then nor on the day of the retry
        (2, "19s", "", []),
        (3, "19s", '{at="23s", from="sbp", tx="REDEEM", body={series="N"}}', []),
    ],
)
def test_coupons_workload_pays_a_new_series_from_the_day_after_it_is_defined(
    version: int, at: str, steps: str, declared: list[int]
) -> None:
    workloads = 'kind="coupons", attempts=2', define(BOND, at), f'kind="script", steps=[{steps}]'
    text = ", ".join(f"{{{it}}}" for it in workloads)
    genesis = f'rules_version={version}\nseries=[{{id="G", {BILL}}}]'
    loaded = load_text(f"workload=[{text}]{HEAD}{genesis}")
    assert [it.number for it in bodies(loaded, "COUPON_DECLARE")] == declared


@pytest.mark.parametrize(
    ("fields", "dollars"),
    [
        ('minimum="500 USD", increment="200 USD"', {500}),
        ('minimum="500 USD", increment="200 USD", max_order="1000 USD"', {500, 700, 900}),
        ('minimum="500 USD", min_order="100 USD", max_order="600 USD"', {500, 600}),
        ('increment="300 USD", min_order="400 USD", max_order="1000 USD"', {600, 900}),
    ],
)
def test_generated_subscriptions_have_sizes_that_the_offer_accepts(
    fields: str, dollars: set[int]
) -> None:
    sale = SALE.replace('"ann/a", "bank/cash"', '"c"')
    loaded = scenario(define(BOND), f'{sale}, {fields}, deposit="1100 USD"')
    assert {it.amount.amount // 100 for it in bodies(loaded, "SUBSCRIBE")} == dollars
    (opening,) = bodies(loaded, "OFFER_OPEN")
    stated = [it.amount // 100 for it in (opening.minimum, opening.increment) if it]
    assert all(f'"{it} USD"' in fields for it in stated)
    assert len(stated) == fields.count("minimum") + fields.count("increment")


@pytest.mark.parametrize(
    ("script", "workload", "error"),
    [
        (define(BILL, "3s"), SALE, "series: N is defined at 3s"),
        (define(BILL, more=', expect_code="E_ROLE"'), SALE, 'series: unknown series "N"'),
        (define(f"{BILL}, coupon=5"), SALE, "series: the ledger would refuse to define N"),
        (define(BILL), f'{SALE}, minimum="150 USD"', "minimum: expected a multiple of the denom"),
        (define(BILL), f'{SALE}, increment="2100 USD"', "increment: expected at most the amount"),
        (
            define(BILL),
            f'{SALE}, minimum="200 USD", min_order="100 USD"',
            "min_order: the limits allow no",
        ),
        (
            define(GOLD),
            f'{OFFER}, amount="0.009 N"',
            "price: N has no price at `start`",
        ),
        (define(GOLD), f"{SALE}, price=100", "amount: expected an amount in N"),
        (
            define(GOLD, "0.2s"),
            'kind="commodity", series="N", price=1, mint="0.001 N"',
            "account: an account is required",
        ),
        (
            define(BILL),
            f'{AUCTION}, settlement_days=2, settles="12s"',
            "settles: expected a time later than 20s (2026-03-04 00:00), when day T+2 opens",
        ),
    ],
)
def test_wrong_placement_is_refused_at_its_field(script: str, workload: str, error: str) -> None:
    (found,) = errors(script, workload)
    assert found.startswith(error)


# Old version: rules 2 must refuse the fields that they lack.
@pytest.mark.parametrize(
    ("terms", "workload", "field"),
    [
        (BILL, f'{SALE}, minimum="200 USD"', "minimum"),
        (BILL, f'{SALE}, increment="200 USD"', "increment"),
        (BILL, f'{AUCTION}, settlement_days=0, settles="7s"', "settlement_days"),
        (GOLD, f'{OFFER}, amount="0.009 N", price=4000', "series"),
    ],
)
def test_field_of_rules_version_3_is_refused_under_version_2(
    terms: str, workload: str, field: str
) -> None:
    (found,) = errors(define(terms), workload, version=2)
    assert found.startswith(field)
    assert found.endswith("needs genesis.rules_version = 3")
