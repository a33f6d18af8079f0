"""Registers of holdings: their assets, units, accounts and holders."""

from pathlib import Path

import pytest

from scenarios.loader import ScenarioErrors, load_text, resolved_toml
from scenarios.market.genesis import make_genesis
from scenarios.support.keys import Keys
from tests.unit.scenarios.files.answers import CUSTODIAN, followed_import, refused, total_held
from tests.unit.scenarios.files.samples import M, X, Y
from tests.unit.scenarios.files.sovereign_market import sovereign
from tests.unit.scenarios.imported_tables import loaded
from tests.unit.scenarios.registers import BILL, BOND, ISIN, MARKET, holdings, imported, remedy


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


@pytest.mark.slow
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


def test_balance_file_sets_balances_and_creates_accounts(tmp_path: Path) -> None:
    (tmp_path / "opening.csv").write_text(
        "Account,Currency,Balance\npd-1/cash,PKR,\"1,250,000.50\"\npd-1/new,PKR,7\n"
        "pd-1/new,PIB-3Y-20AUG2023,500000.00\n", encoding="utf-8",
    )  # fmt: skip
    made = sovereign('balances = "opening.csv"', tmp_path)
    genesis = make_genesis(made, Keys(1, "fast"))
    held = {(b.account, b.asset): b.amount for b in genesis.balances if b.account[:4] == "pd-1"}
    assert held == {
        ("pd-1/cash", "PKR"): 125_000_050,
        ("pd-1/new", "PKR"): 700,
        ("pd-1/new", "PIB-3Y-20AUG2023"): 50_000_000,
    }
    assert next(a.owner for a in genesis.accounts if a.id == "pd-1/new") == "pd-1"
    (tmp_path / "opening.csv").write_text("account,amount\nFund 1,5\n", encoding="utf-8")
    with pytest.raises(
        ScenarioErrors, match=r"opening.csv, line 2, column 1: unknown party \WFund 1"
    ):
        sovereign('balances = "opening.csv"', tmp_path)


HOLDERS = "fund_name,holder_address,balance\nAlpha,Ta1,10\nAlpha,Tb2,20\nAlpha,Tc3,40\n"


def test_suggested_column_mapping_does_not_merge_different_holders(tmp_path: Path) -> None:
    scenario, _ = followed_import(tmp_path, "balances", HOLDERS)
    assert sorted(holdings(scenario).values()) == [1000, 2000, 4000]


def test_rows_for_the_same_account_and_asset_are_summed_and_reported(tmp_path: Path) -> None:
    text = "account,amount,note\nbank-a/cash,1,a\nbank-a/cash,2,b\n"
    scenario, summary = imported(tmp_path, "balances", text)
    assert holdings(scenario) == {("bank-a/cash", "PKR"): 300}
    assert "rows added to one balance: bank-a/cash (2 rows)" in summary


def test_amounts_of_different_tokens_are_not_added(tmp_path: Path) -> None:
    text = "account,amount,Symbol\nbank-a/x,100000,AAA\nbank-a/x,200000,BBB\n"
    assert holdings(followed_import(tmp_path, "balances", text)[0]) == {("bank-a/x", BOND): 10**7}


@pytest.mark.parametrize("owner", ["Member BIC", "Member name"])
def test_new_holder_gets_its_id_from_the_bic_column_and_keeps_its_name(
    tmp_path: Path, owner: str
) -> None:
    text = "Member BIC,Member name,Balance\nNORDFRPP,Crédit Nord,1\nSUEDDEFFXXX,Südbank,2\n"
    mapping = f'{{ file = "t.csv", columns.owner = "{owner}", defaults.role = "dealer" }}'
    parties = imported(tmp_path, "balances", text, mapping)[0].genesis.parties
    assert {it.id: it.name for it in parties} == {
        "nordfrpp": "Crédit Nord",
        "sueddeffxxx": "Südbank",
    }


def test_holders_that_share_a_bic_stay_separate(tmp_path: Path) -> None:
    text = "Holder,BIC,Balance\nAnna,NORDFRPP,1\nBen,NORDFRPP,2\n"
    mapping = '{ file = "t.csv", defaults.role = "dealer", ignore = ["BIC"] }'
    assert len(holdings(imported(tmp_path, "balances", text, mapping)[0])) == 2


def test_holding_below_the_denomination_gets_one_question_about_its_unit() -> None:
    text = f"Holder,Security,Quantity\nAsh,{BOND},40\nElm,{BOND},25"
    [error] = refused("balances", text, CUSTODIAN).errors
    assert f"40.00 PKR is not a multiple of 100,000.00 PKR, the denomination of {BOND}" in str(
        error
    )
    assert total_held(text, 'FILE.units.amount="100000"') == 6_500_000
    assert total_held(text, 'FILE.units.amount="200000"') == 13_000_000


def test_rows_of_one_account_at_two_custodians_are_refused(tmp_path: Path) -> None:
    text = "owner,custodian,amount,asset\nAnn,One Bank,5,PKR\nAnn,Two Bank,7,PKR\n"
    with pytest.raises(ScenarioErrors, match=r'(?s)has the custodian "two-bank".*skip = \[3\]'):
        imported(tmp_path, "balances", text)
    text = "account,owner,custodian,amount,asset\na,Ann,One Bank,5,PKR\nb,Ann,Two Bank,7,PKR\n"
    assert sorted(holdings(imported(tmp_path, "balances", text)[0]).values()) == [500, 700]


def test_addresses_with_a_slash_are_different_holders() -> None:
    rows = "".join(f"UQB/{it * 44},bank-a,1\n" for it in "ab")
    assert len(loaded("balances", f"Account,Custodian,Amount\n{rows}").genesis.parties) == 2
