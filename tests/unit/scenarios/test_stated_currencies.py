"""An amount's currency is checked wherever a scenario or an operator states one."""

import pytest
from msgspec.structs import replace

from chainsim.processes.deployed.folder import Unusable
from chainsim.processes.deployed.submit import operation_of
from nodes.ledger.transactions import Transaction
from nodes.ledger.versions import LATEST_RULES
from scenarios.errors import ScenarioErrors
from scenarios.loader import load_text
from scenarios.workload.bodies import stated_units, write_body
from tests.unit.checks.ledger_story import TracedDesk
from tests.unit.ledger import samples
from tests.unit.ledger.support import money, with_policies
from tests.unit.scenarios.bare_market import receipts_of

HEAD = """
schema = 6
name = "own"
duration = "10s"
validators = 4
calendar.start = 2021-03-03
genesis.include = "market"
"""
BID = """
[[workload]]
kind = "script"
steps = [
  {at="1s", from="sbp", tx="DAY_OPEN", body={date=2021-03-03}},
  {at="2s", from="sbp", tx="AUCTION_OPEN", body={id="a", series="PIB-5Y-05MAR2024", target="9000000.00 PKR"}},
  {at="3s", from="bank-a", tx="BID", body={auction="a", reference=1, amount="AMOUNT", price=99, cash_account="bank-a/cash", securities_account="bank-a/bonds"}},
]
"""  # noqa: E501
AMOUNTS = ("amount", "target", "denomination", "fine_units")


# Old version: rules 1 have another code for a wrong currency.
@pytest.mark.parametrize(
    ("version", "amount", "code"),
    [
        (LATEST_RULES, "2000000.00 PKR", "OK"),
        (LATEST_RULES, "2000000.00 PIB-5Y-05MAR2024", "OK"),
        (LATEST_RULES, "2000000.00 USD", "E_CURRENCY"),
        (LATEST_RULES, "200000000 OTHER", "E_CURRENCY"),
        (1, "2000000.00 PKR", "OK"),
        (1, "2000000.00 USD", "E_SCHEMA"),
    ],
)
def test_bid_amount_is_accepted_only_in_its_series_or_the_currency_of_that_series(
    version, amount, code
):
    text = f"{HEAD}genesis.rules_version = {version}{BID.replace('AMOUNT', amount)}"
    assert [receipt.code for receipt in receipts_of(load_text(text))] == ["OK", "OK", code]


def in_dollars(name: str, value: object) -> object:
    if isinstance(value, dict):
        return value if "asset" in value else {k: in_dollars(k, v) for k, v in value.items()}
    if isinstance(value, list):
        return [in_dollars(name, item) for item in value]
    return "1.00 USD" if name in AMOUNTS and isinstance(value, int) else value


@pytest.mark.parametrize(("type_name", "make"), samples.ALL)
def test_every_amount_field_without_an_asset_is_refused_if_stated_in_another_currency(
    type_name, make
):
    desk = TracedDesk()
    sender, body, cosigners = make(desk)
    fields = write_body(body)
    if (changed := in_dollars("", fields)) != fields:
        assert stated_units(type_name, changed, 2) == ("USD",)
        operation = Transaction(body, units=("USD",)).encode()
        assert desk.send(sender, operation, *cosigners).code == "E_CURRENCY"
        assert desk.violations() == {}


@pytest.mark.parametrize(
    "field", ['currency = "PKR", denomination = "100000.00 USD"', 'rules.max_balance = "5.00 USD"']
)
def test_genesis_series_with_an_amount_in_another_currency_does_not_load(field: str):
    with pytest.raises(ScenarioErrors, match="expected an amount in PKR or PIB-5Y-05MAR2024"):
        load_text(f'{HEAD}genesis.series = [{{id = "PIB-5Y-05MAR2024", {field}}}]')


@pytest.mark.parametrize(
    ("type_name", "body"),
    [
        ("REDEEM", 'series = "s", limit = "5.00 USD"'),
        ("CASH_MINT", 'account = "a", amount = {asset = "PKR", amount = "5.00 USD"}'),
    ],
)
def test_currency_that_a_field_cannot_hold_is_reported(type_name: str, body: str):
    with pytest.raises(Unusable, match=r"expected|differs"):
        operation_of(type_name, body)


@pytest.mark.parametrize(
    ("cash", "code"),
    [
        (money(99_999, "USD"), "OK"),
        (money(100_000, "USD"), "E_TRAVEL"),
        (money(1, "EUR"), "E_TRAVEL"),
    ],
)
def test_travel_rule_threshold_is_converted_and_is_zero_without_a_rate(cash, code):
    genesis = with_policies(travel_rule_threshold=15_700_000)  # USD 1,000 at 157
    desk = TracedDesk(replace(genesis, currencies=("PKR", "USD", "EUR")))
    desk.ok("sbp", "CASH_MINT", account="exchange-a/main", amount=cash)
    accounts = {"source": "exchange-a/main", "target": "exchange-b/main"}
    assert desk.do("exchange-a", "TRANSFER", **accounts, amount=cash).code == code
    assert desk.violations() == {}
