"""Registers and bid books: their units, assets and names, and the remedies of refusals."""

from __future__ import annotations

from pathlib import Path

import pytest

from scenarios.loader import ScenarioErrors, load_text, resolved_toml
from tests.unit.scenarios.registers import (
    BILL,
    BOND,
    ISIN,
    MARKET,
    bid_book,
    holdings,
    imported,
    remedy,
)

M = 100_000_000
"""A million in minor units."""
X, Y = "bank-a/x", "bank-b/y"


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        (f'Account,ISIN,Face Value\n{X},{BOND},"500,000,000"', {(X, BOND): 500 * M}),
        (f"Account,Security,ISIN,Ccy,Nominal (Rs m)\n{X},8% 2024,{ISIN},PKR,5", {(X, BOND): 5 * M}),
        (f"Amounts in EUR million\nAccount,Balance\n{X},500", {(X, "EUR"): 500 * M}),
        (f"Millions of euros, 31 March 2021\nAccount,Balance\n{X},5", {(X, "EUR"): 5 * M}),
        (f"in 1,000 EUR;\nAccount;Balance\n{X};5", {(X, "EUR"): 500_000}),
        (f"Currency,EUR\nAccount,Balance\n{X},5", {(X, "EUR"): 500}),
        (f"Account,Balance (€m)\n{X},5", {(X, "EUR"): 5 * M}),
        (f"Account,Balance EURm\n{X},5", {(X, "EUR"): 5 * M}),
        (f"Account,Balance (paisa)\n{X},5\n{Y},-", {(X, "PKR"): 5}),
        (f"Account,Balance,Unit\n{X},5,EUR million", {(X, "EUR"): 5 * M}),
        (f"Account,Balance\nEUR\n{X},5\nPKR\n{Y},6", {(X, "EUR"): 500, (Y, "PKR"): 600}),
        (f"Holders of {ISIN}\nHolder,Nominal (m)\nBank A,5", {("bank-a/bonds", BOND): 5 * M}),
        (f"Account,Holding (m)\n{BOND}\n{X},5\nTotal,5\n{BILL}\n{X},6\nSubtotal,6",
         {(X, BOND): 5 * M, (X, BILL): 6 * M}),
        (f"No,Account,Balance\n1,{X},5\n2,{Y},6\n,,11", {(X, "PKR"): 500, (Y, "PKR"): 600}),
    ],
)  # fmt: skip
def test_balance_file_is_read_in_the_asset_and_unit_that_it_states(
    tmp_path: Path, text: str, expected: dict[tuple[str, str], int]
) -> None:
    assert holdings(imported(tmp_path, "balances", text)[0]) == expected


@pytest.mark.parametrize(
    ("text", "cause", "expected"),
    [
        (f"Account,Face Value\n{X},1000000", "amount of securities", {(X, BOND): M}),
        (f"Account,Maturity,Amount\n{X},2024,1000000", "describes securities", {(X, BOND): M}),
        (f"Account,Paper,Amount\n{X},{ISIN},1000000", "may be the asset", {(X, BOND): M}),
        (f"Account,Amount,Paper\n{X},5,EUR", "may be the currency", {(X, "EUR"): 500}),
        (f"Account,Amount,Basis\n{X},5,millions", "may be the unit", {(X, "PKR"): 5 * M}),
        (f"Account,ISIN,Nominal (m)\n{X},XS0000000009,1", "unknown asset", {(X, BOND): M}),
        (f"Konto;Betrag (Mio. EUR)\n{X};1,5", "no column for", {(X, "EUR"): 3 * M // 2}),
        (f"Account,Balance,Amount\n{X},5,6", "may both be", {(X, "PKR"): 500}),
        (f"The EUR market\nAccount,Amount\n{X},5", "may give the currency", {(X, "EUR"): 500}),
        (f"Stocks, millions\nAccount,Amount\n{X},5", "may give the unit", {(X, "PKR"): 5 * M}),
        (f"Account,Amount\n{X},5\nTotal banks,9", "may be a total", {(X, "PKR"): 500}),
        (f'Account,Amount\n{X},"40,000"', "thousands or decimals", {(X, "PKR"): 4_000_000}),
        (f"Account,Amount,Blocked\n{X},5,2", "nothing accounts for", {(X, "PKR"): 500}),
        ("Account,Inhaber,Amount\n70,Bank A,5", "nothing accounts for", {("70", "PKR"): 500}),
        ("Holder,Amount\nA Fund,5", "needs a custodian", {("a-fund/cash", "PKR"): 500}),
        (f"account,asset,partition,amount\n{X},PKR,reserved,5", "free or frozen", {(X, "PKR"): 5}),
    ],
)
def test_ambiguous_balance_file_is_refused_with_a_column_mapping_that_works(
    tmp_path: Path, text: str, cause: str, expected: dict[tuple[str, str], int]
) -> None:
    with pytest.raises(ScenarioErrors, match=cause) as refusal:
        imported(tmp_path, "balances", text)
    assert holdings(imported(tmp_path, "balances", text, str(remedy(refusal.value)))[0]) == expected


@pytest.mark.parametrize(
    ("text", "mapping", "cause"),
    [
        (f"Account,Balance (USD)\n{X},5", "", r'genesis.currencies = \["PKR", "EUR", "USD"\]'),
        (f"Account,ISIN,Nominal (EUR m)\n{X},{ISIN},5", "", "row's currency is PKR"),
        (f"in EUR m\nAccount,ISIN,Nominal\n{X},{ISIN},5", "", "the title says EUR"),
        (f"Account,ISIN,Series,Nominal\n{X},{ISIN},{BILL},5", "", "names both"),
        (f"Account,ISIN,Nominal (m)\n{X},{ISIN},5\n{Y},,5", "", "line 3: .* names none"),
        (f"in 100 million rupees\nAccount,Balance\n{X},5", "", "may give the unit"),
        (f"Amounts in Swiss francs\nAccount,Balance\n{X},5", "", "unknown unit"),
        (f"In millions of pesos\nAccount,Balance\n{X},5", "", "unknown unit"),
        (f"In units of 100 EUR\nAccount,Balance\n{X},5", "", "may give the unit"),
        (f"Account,One,Two\n{X},5,6", "", "no column for amount"),
        (f"Account,Amount,Status\n{X},5,Blocked", "", "nothing accounts for"),
        (f"Account,Balance (m)\n{X},5", ', units.amount = "k"', "contradicts"),
        (f"Account,Balance\n{X},5", ', columns.amout = "Balance"', 'did you mean "amount"'),
        (
            f"{X},5\n{Y},6",
            ", columns = { account = 1, amount = 2 }",
            "if the file has no header",
        ),
    ],
)
def test_contradictory_register_is_refused(
    tmp_path: Path, text: str, mapping: str, cause: str
) -> None:
    with pytest.raises(ScenarioErrors, match=cause):
        imported(tmp_path, "balances", text, f'{{ file = "t.csv"{mapping} }}')


def test_new_holders_are_created_under_their_names_and_listed(tmp_path: Path) -> None:
    text = (
        "Account,Holder,Custodian,Balance,Remark\nIPS-0001,Société Générale,bank-a,5,x\n"
        "帳 1,Фонд 1,Habib Bank,6,\n帳 2,Банк 1,HABIB BANK,7,\nIPS-4,Habib Bank,Habib Bank,8,"
    )
    scenario, summary = imported(tmp_path, "balances", text)
    parties = {it.name: it for it in scenario.genesis.parties}
    assert list(parties) == ["Société Générale", "Habib Bank", "Фонд 1", "Банк 1"]
    assert parties["Банк 1"].custodian == "habib-bank"
    assert len(holdings(scenario)) == 4
    assert holdings(scenario)["IPS-0001", "PKR"] == 500
    assert load_text(resolved_toml(scenario)) == scenario
    assert (
        't.csv (genesis.balances): 4 rows; total 26.00 PKR\n  ignored columns: "Remark"' in summary
    )
    assert "default: amounts without a currency are in PKR" in summary
    assert "new holders: Société Générale (societe-generale)" in summary


def test_balance_of_a_crowd_account_replaces_only_that_one(tmp_path: Path) -> None:
    (tmp_path / "t.csv").write_text("account,amount\nc/00002,7", encoding="utf-8")
    crowd = '[{ id = "c", owner = "bank-a", count = 3, balance = ["1.00 PKR"] }]'
    settings = [f"genesis.crowds={crowd}", "genesis.balances=t.csv"]
    assert holdings(load_text(MARKET, "", settings, folder=tmp_path)) == {("c/00002", "PKR"): 700}


@pytest.mark.parametrize(
    ("text", "cause", "expected"),
    [
        ("Tenor,Amount (m),Price\n3-Month,1,98\n6-Month,2,96", "3-Month, 6-Month", [(M, 980_000)]),
        ("Tenor,Amount (m),Price\n3M,1,98\n,1,97\n6M,2,96", "3M, 6M", [(M, 980_000), (M, 970_000)]),
        ("Amount (m),Price\n3-Month\n1,98\n6-Month\n2,96", '"section"', [(M, 980_000)]),
        ("3 Years\nAmount (m),Price\n1,98\n5 Years\nAmount (m),Price\n2,96", "5 Y", [(M, 980_000)]),
        (f"ISIN,Amount (m),Price\n{ISIN},1,98\n{BILL},2,96", "one security", [(M, 980_000)]),
        (f"Security,Amount (m),Price\n{BILL},1,98", "the auction sells", [(M, 980_000)]),
        ("Bid Amount Face Value,Bid Price Per Rs. 100\n1.000,98", "no unit", [(M, 980_000)]),
        ("Kurs in %;Betrag in Mio. PKR\n98,25;1", "no column for", [(M, 982_500)]),
        ("Amount (m),Price\n1,8.38%", "look like yields", [(M, -83_800)]),
        ("Bieter,Amount (m),Price\nBank B,1,98", "nothing accounts for", [(M, 980_000)]),
        ("Amount (m),Yield\n1,0.0838", "8.38", [(M, -83_800)]),
        ("Amount (m),Price\n1,983.8", "per 1,000", [(M, 983_800)]),
        ("Dealer,Amount (m),Price\nbank-c,1,98", "did you mean", [(M, 980_000)]),
    ],
)
def test_unclear_bid_book_is_refused_with_a_mapping_that_works(
    tmp_path: Path, text: str, cause: str, expected: list[tuple[int, int]]
) -> None:
    with pytest.raises(ScenarioErrors, match=cause) as refusal:
        imported(tmp_path, "bids", text)
    assert bid_book(imported(tmp_path, "bids", text, str(remedy(refusal.value)))[0]) == expected


def test_price_is_read_and_yield_reported_if_a_book_has_both(tmp_path: Path) -> None:
    scenario, summary = imported(tmp_path, "bids", "Amount (m),Price,Yield p.a.\n1,98,8.1%")
    assert bid_book(scenario) == [(M, 980_000)]
    assert 'ignored columns: "Yield p.a."' in summary


def test_non_competitive_bid_above_the_ceiling_is_refused_with_its_line(tmp_path: Path) -> None:
    with pytest.raises(ScenarioErrors, match=r"line 3, column 1: .* at most 25,000,000.00 PKR"):
        imported(tmp_path, "bids", "Amount (m),Price\n100,98\n30,NC")


def test_capitalised_cities_of_a_matrix_match_the_default_city(tmp_path: Path) -> None:
    (tmp_path / "t.csv").write_text("from,to,RTT (ms)\nIslamabad,Karachi,24", encoding="utf-8")
    scenario = load_text(MARKET, overrides=["network.latency=t.csv"], folder=tmp_path)
    assert 'from = "islamabad"' in resolved_toml(scenario)


def test_ambiguous_point_in_a_number_is_read_as_a_decimal_mark_and_reported(tmp_path: Path) -> None:
    scenario, summary = imported(tmp_path, "balances", f"Account,Amount\n{X},5.500")
    assert holdings(scenario) == {(X, "PKR"): 550}
    assert 'default: the point in "5.500" is a decimal mark' in summary
