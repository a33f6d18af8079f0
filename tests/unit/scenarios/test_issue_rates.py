"""The warning about an issue without a recent fixing, compared with what the ledger answers."""

import pytest

import chainsim
from scenarios.loader import load, load_text, shipped
from scenarios.loading.warning.issue_rates import rate_warnings
from scenarios.plan.context import cheap_context
from scenarios.schema import Scenario

MARKET = """
schema = 6
name = "domestic"
duration = "40s"
validators = 1
consensus.signatures = "fast"
calendar = { start = 2027-03-30, day = "10s" }

[genesis]
include = "none"
currencies = ["KES", "EUR", "USD"]
policies.programme_cap = "2bn USD"  # Without a cap, an issue needs no exchange rate.
parties = [
  { id = "issuer", role = "ministry" },
  { id = "agent", role = "central-bank" },
  { id = "vault", role = "vault" },
  { id = "east", role = "bank" },
]
accounts = [
  { id = "issuer/cash", owner = "issuer" },
  { id = "east/cash", owner = "east", balance = ["9000.00 KES", "9000.00 EUR", "9000.00 USD"] },
  { id = "east/bonds", owner = "east" },
]

[[genesis.series]]
id = "BILL"
instrument = "bill"
issue_date = 2027-03-30
maturity_date = 2027-06-30
denomination = "500.00 CURRENCY"
issuer_account = "issuer/cash"

[[genesis.series]]
id = "GOLD"
instrument = "commodity"
metal = "gold"
issue_date = 2027-03-30
denomination = "0.001 GOLD"
issuer_account = "issuer/cash"
"""
DAYS = '{kind="days"}'
KES = '{kind="days", per_usd={KES=129}}'
EUR = '{kind="days", per_usd={EUR=0.9}}'
AUCTION = (
    '{kind="auction", id="a", series="BILL", target="500.00 CURRENCY", opens="12s", closes="14s", '
    'first_bid="13s", allots="15s", settles="25s", bids=[{amount="500.00 CURRENCY", price=98}]}'
)
"""Settles on the third day, Thursday 1 April, as do the offers."""
ORDERS = 'accounts=["east/cash"], start="12s", close="18s"'
OFFER = f'{{kind="offer", series="BILL", amount="500.00 CURRENCY", price=98, {ORDERS}}}'
SALE = f'{{kind="offer", series="GOLD", amount="0.001 GOLD", price=1000, {ORDERS}}}'
PRICES = '{kind="commodity", series="GOLD", price=1000}'
MINTS = '{kind="commodity", series="GOLD", price=1000, account="east/bonds", mint="0.001 GOLD"}'


def script(*steps: str) -> str:
    return f'{{kind="script", steps=[{", ".join(f"{{{step}}}" for step in steps)}]}}'


def fixing(at: str, date: str) -> str:
    return script(f'at="{at}", from="agent", tx="FX_FIX", body={{date={date}, rate=129}}')


MINT = (
    'at="25s", from="issuer", cosigners=["agent"], tx="COMMODITY_MINT", '
    'body={series="GOLD", account="east/bonds", amount="0.001 GOLD"}'
)
ATTEST = (
    'at="23s", from="vault", tx="VAULT_ATTEST", '
    'body={series="GOLD", bars=[{serial="1", fine_units="0.009 GOLD"}]}'
)
CANCEL = 'at="19s", from="agent", tx="OFFER_CLOSE", body={offer="offer-1", cancel=true}'
CASES = {
    "auction": ("KES", [DAYS, AUCTION], "rate of KES"),
    "auction with rates": ("KES", [KES, AUCTION], ""),
    "auction in dollars": ("USD", [DAYS, AUCTION], ""),
    "foreign auction with home rates": ("EUR", [KES, AUCTION], "rate of EUR"),
    "foreign auction with its rates": ("EUR", [EUR, AUCTION], ""),
    "rate of the day before": ("KES", [DAYS, AUCTION, fixing("11s", "2027-03-31")], ""),
    "stale rate": ("KES", [DAYS, AUCTION, fixing("2s", "2027-03-30")], "rate of KES"),
    "rate after the issue": ("KES", [DAYS, AUCTION, fixing("27s", "2027-04-01")], "rate of KES"),
    "offer": ("KES", [DAYS, OFFER], "rate of KES"),
    "offer with rates": ("KES", [KES, OFFER], ""),
    "cancelled offer": ("KES", [DAYS, OFFER, script(CANCEL)], ""),
    "sale of gold": ("KES", [DAYS, PRICES, SALE], "rate of KES"),
    "sale of gold with rates": ("KES", [KES, PRICES, SALE], ""),
    "daily mints": ("KES", [DAYS, MINTS], "rate of KES"),
    "scripted mint without a price": ("KES", [KES, script(ATTEST, MINT)], "price of gold"),
    "prices without an issue": ("KES", [DAYS, PRICES], ""),
}


def scenario(currency: str, workloads: list[str], *overrides: str):
    workload = f"workload=[{', '.join(workloads)}]".replace("CURRENCY", currency)
    return load_text(MARKET.replace("CURRENCY", currency), overrides=[workload, *overrides])


def warnings_of(loaded: Scenario) -> list[str]:
    return list(rate_warnings(loaded, cheap_context(loaded)))


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:workload")
@pytest.mark.parametrize("case", CASES)
def test_issuance_gets_a_warning_exactly_if_the_ledger_lacks_an_exchange_rate(case: str) -> None:
    currency, workloads, lacking = CASES[case]
    loaded = scenario(currency, workloads)
    warnings = warnings_of(loaded)
    assert [f"no {lacking}" in it for it in warnings] == ([True] if lacking else [])
    codes = chainsim.run(loaded).summary.transactions.by_code
    assert set(codes) == ({"OK", "E_FX_STALE"} if lacking else {"OK"})


def test_the_warning_names_the_issue_the_reason_and_the_remedy() -> None:
    read: list[object] = []
    text, workload = (it.replace("CURRENCY", "KES") for it in (MARKET, f"[{DAYS}, {AUCTION}]"))
    load_text(text, overrides=[f"workload={workload}"], report=read.append)
    (warning,) = read
    assert warning == (
        "workload[1] issues BILL on 2027-04-01, but no rate of KES per USD is fixed between "
        "2027-03-31 and that step. The ledger needs it to count the issue against the programme "
        "cap in USD, and will answer E_FX_STALE. Supply it in time, with per_usd = "
        "{ KES = RATE } in the days workload"
    )


@pytest.mark.parametrize(
    ("overrides", "warns"),
    [
        (["genesis.fx=[{date=2027-03-29, per_usd={KES=129}}]"], True),
        (
            [
                "genesis.fx=[{date=2027-03-29, per_usd={KES=129}}]",
                "genesis.policies.fx_max_age_business_days=3",
            ],
            False,
        ),
        (['expect.receipts=[{tx="AUCTION_SETTLE", code="E_FX_STALE", count=1}]'], False),
    ],
)
def test_exchange_rate_warning_considers_opening_rates_their_age_and_expected_refusals(
    overrides: list[str], warns: bool
) -> None:
    assert len(warnings_of(scenario("KES", [DAYS, AUCTION], *overrides))) == warns


def test_a_step_that_expects_the_refusal_gets_no_warning() -> None:
    mint = script(ATTEST, f'{MINT}, expect_code="E_FX_STALE"')
    assert not warnings_of(scenario("KES", [DAYS, mint]))


@pytest.mark.slow
def test_no_shipped_scenario_lacks_an_exchange_rate() -> None:
    assert [name for name in shipped() if warnings_of(load(name))] == []
