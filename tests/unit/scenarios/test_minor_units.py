"""Amounts in the notation of the first rules, and of series that are named like currencies."""

from pathlib import Path

import pytest

from chainsim.cli.common.scenario_argument import load_recorded
from chainsim.processes.deployed.folder import Unusable
from chainsim.processes.deployed.submit import operation_of
from nodes.ledger.transactions import Money, Transfer, decode
from scenarios.loader import ScenarioErrors, load_text, resolved_toml
from scenarios.market.genesis import make_genesis
from scenarios.schema import Scenario
from scenarios.support.keys import Keys
from tests.unit.scenarios.bare_market import bodies

# Old version: the notation of release 0.2.0 is the subject of this file.
TEXT = """
schema = 1
name = "fx"
title = "Other currencies"
duration = "10s"
validators = 4
[genesis]
include = "none"
currencies = ["PKR", "EUR", "JPY", "KWD", "USDT"]
parties = [{ id = "a", role = "dealer" }, { id = "mof", role = "mof" }]
accounts = [
  { id = "a/cash", owner = "a", balance = ["100 EUR", "5 JPY", "7.00 KWD", "9 USDT", "3 PKR"] },
  { id = "a/file", owner = "a" },
  { id = "mof/cash", owner = "mof" },
]
"""
SERIES = """
[[genesis.series]]
id = "SOS"
instrument = "pib"
issue_date = 2020-08-20
maturity_date = 2023-08-20
denomination = "10000000 SOS"
issuer_account = "mof/cash"
coupon = 7.00
"""
FIRST = ["genesis.rules_version=1"]
RELEASED = {"EUR": 100, "JPY": 5, "KWD": 7, "USDT": 9, "PKR": 300}
"""The opening balances of ``TEXT`` in release 0.2.0."""


def opening(scenario: Scenario, account: str = "a/cash") -> dict[str, int]:
    balances = make_genesis(scenario, Keys(1, "fast")).balances
    return {it.asset: it.amount for it in balances if it.account == account}


def with_file(folder: Path, rows: str, overrides: list[str], rest: str = "") -> Scenario:
    (folder / "b.csv").write_text(f"account,amount,currency\n{rows}", encoding="utf-8")
    return load_text(f'{TEXT}balances = "b.csv"\n{rest}', overrides=overrides, folder=folder)


def test_latest_rules_read_iso_currencies_with_their_decimals() -> None:
    assert opening(load_text(TEXT)) == RELEASED | {"EUR": 10_000, "KWD": 7_000}


def test_rules_version_1_reads_newer_currencies_in_minor_units_and_round_trips_them() -> None:
    scenario = load_text(TEXT, overrides=FIRST)
    assert opening(scenario) == RELEASED
    assert load_text(resolved_toml(scenario)) == scenario


def test_rules_version_1_refuses_a_fraction_of_a_minor_unit_and_names_the_field() -> None:
    with pytest.raises(ScenarioErrors, match=r"accounts\[0\].balance\[0\].*whole minor units"):
        load_text(TEXT.replace("100 EUR", "1.50 EUR"), overrides=FIRST)


def test_run_folder_without_a_rules_version_keeps_its_amounts(tmp_path: Path) -> None:
    (tmp_path / "scenario.toml").write_text(TEXT, encoding="utf-8")
    (tmp_path / "summary.json").write_text("{}", encoding="utf-8")
    assert opening(load_recorded(tmp_path)) == RELEASED


@pytest.mark.parametrize(("version", "minor"), [(1, 100), (2, 10_000)])
def test_submit_reads_amounts_in_the_notation_of_the_chain(version: int, minor: int) -> None:
    body = 'source = "a", target = "b", amount = "100 EUR"'
    transaction = decode(operation_of("TRANSFER", body, version))
    assert transaction is not None
    assert isinstance(transaction.body, Transfer)
    assert transaction.body.amount == Money("EUR", minor)
    with pytest.raises(Unusable, match=r"body\.amount: expected EUR in whole minor units"):
        operation_of("TRANSFER", body.replace("100", "1.50"), 1)


def test_rules_version_1_gives_every_currency_in_a_file_two_decimals(tmp_path: Path) -> None:
    rows = "a/file,1.50,USDT\na/file,2,JPY\na/file,3.25,KWD\na/file,40 EUR,\n"
    found = opening(with_file(tmp_path, rows, FIRST), "a/file")
    assert found == {"USDT": 150, "JPY": 200, "KWD": 325, "EUR": 40}
    with pytest.raises(ScenarioErrors, match="rules_version = 1, files give USDT two decimals"):
        with_file(tmp_path, rows, [])


def test_series_named_like_a_currency_is_counted_in_minor_units(tmp_path: Path) -> None:
    rows = "a/file,200000,SOS\nmof/cash,30000000 SOS,\n"
    scenario = with_file(tmp_path, rows, [], SERIES)
    assert opening(scenario, "a/file") == {"SOS": 20_000_000}
    assert opening(scenario, "mof/cash") == {"SOS": 30_000_000}
    (series,) = make_genesis(scenario, Keys(1, "fast")).series
    assert (series.currency, series.denomination) == ("PKR", 10_000_000)
    assert load_text(resolved_toml(scenario)) == scenario


BOND = """
[[genesis.series]]
id = "{id}"
instrument = "bond"
issue_date = 2020-08-20
maturity_date = 2033-08-20
currency = "{currency}"
denomination = "1 {id}"
issuer_account = "mof/cash"
coupon = 7.00
"""
SCRIPT = """
[[workload]]
kind = "script"
[[workload.steps]]
at = "1s"
from = "mof"
tx = "SERIES_DEFINE"
[workload.steps.body]
id = "GOLD"
instrument = "commodity"
metal = "gold"
issue_date = 2020-08-20
maturity_date = 2033-08-20
denomination = "1 GOLD"
issuer_account = "mof/cash"
[[workload.steps]]
at = "1s"
from = "a"
tx = "TRANSFER"
body = {{ source = "a/cash", target = "a/file", amount = "{amount}" }}
"""


def transferred(scenario: Scenario) -> Money:
    """The amount of the transfer that ``SCRIPT`` plans."""
    [transfer] = bodies(scenario, "TRANSFER")
    return transfer.amount


@pytest.mark.parametrize("series", ["B", "BND"])
@pytest.mark.parametrize(("currency", "minor"), [("EUR", 1200), ("JPY", 12), ("KWD", 12_000)])
def test_series_amount_with_a_decimal_point_is_in_major_units_everywhere(
    tmp_path: Path, series: str, currency: str, minor: int
) -> None:
    amount = f"12.00 {series}"
    rest = BOND.format(id=series, currency=currency) + SCRIPT.format(amount=amount)
    scenario = with_file(
        tmp_path, f"a/file,{amount},\n", [f'genesis.accounts[0].balance=["{amount}"]'], rest
    )
    assert opening(scenario) == opening(scenario, "a/file") == {series: minor}
    assert transferred(scenario) == Money(series, minor)
    assert load_text(resolved_toml(scenario), stored=True) == scenario


@pytest.mark.parametrize(
    ("meaning", "held"), [("B", {"B": 1200}), ("billion", {"PKR": 12 * 10**11})]
)
def test_series_named_like_a_scale_needs_the_option_names(tmp_path: Path, meaning, held) -> None:
    rest, rows = BOND.format(id="B", currency="EUR").replace("1 B", "1.00 B"), "a/file,12.00 B,\n"
    settings = ["schema=6", "genesis.accounts[0].balance=[]"]
    with pytest.raises(ScenarioErrors, match=r'names = \{ B = "B" \}'):
        with_file(tmp_path, rows, settings, rest)
    settings.append(f'genesis.balances={{ file = "b.csv", names.B = "{meaning}" }}')
    assert opening(with_file(tmp_path, rows, settings, rest), "a/file") == held


@pytest.mark.parametrize(("stored", "thousandths"), [(False, 2000), (True, 2)])
def test_metal_with_a_decimal_point_is_in_ounces_except_in_a_stored_scenario(
    stored: bool, thousandths: int
) -> None:
    text = TEXT + SCRIPT.format(amount="2.000 GOLD")
    scenario = load_text(text, stored=stored)
    assert transferred(scenario) == Money("GOLD", thousandths)
    assert load_text(resolved_toml(scenario)) == scenario


def test_log_gives_the_quantity_of_metal_in_ounces(tmp_path: Path) -> None:
    rows = "time,seller,buyer,asset,quantity,amount\n09:00,a/cash,a/file,B,1.5,900\n"
    (tmp_path / "log.csv").write_text(rows, encoding="utf-8")
    metal = BOND.format(id="B", currency="PKR").replace('"bond"', '"commodity"')
    text = TEXT + metal.replace("coupon = 7.00", 'metal = "gold"').replace(
        "2033-08-20", "2200-12-31"
    )
    text += '[calendar]\nday = "5s"\n[[workload]]\nkind = "log"\nrows = "log.csv"\n'
    [row] = load_text(text, folder=tmp_path).workload[0].rows
    assert row.quantity == "1500 B"
