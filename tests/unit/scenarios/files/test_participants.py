"""A list of participants declares parties and accounts, after one round of questions."""

from pathlib import Path

import pytest

from scenarios.files.summary import FileSummary
from scenarios.loader import ScenarioErrors, load_text, resolved_toml
from scenarios.schema import Scenario
from scenarios.syntax.toml_writer import to_inline_toml
from tests.unit.scenarios.registers import holdings
from tests.unit.scenarios.workbook import write_workbook

MARKET = """
schema = 6
name = "list"
duration = "24h"
calendar = { start = 2027-03-15, day = "24h" }
network.latency = { kind = "uniform", low = "3ms", high = "8ms" }
validators = [
  { id = "cb", name = "Reserve Bank", role = "central-bank", city = "nairobi" },
  { id = "mof", name = "Trésor", role = "ministry", city = "kisumu" },
]
[genesis]
include = "none"
currencies = ["KES", "USD"]
accounts = [{ id = "mof/cash", owner = "mof" }]
[[genesis.series]]
id = "B-10-M"
instrument = "bond"
issue_date = 2022-03-15
maturity_date = 2032-03-15
coupon = 13.5
denomination = "50000.00 KES"
issuer_account = "mof/cash"
"""
ROWS = "Ash,Nairobi,2500000,4000000\nCrédit Elm,Kisumu,700000,\nOak,Nairobi,,1000000"
LIST = f"Name,City,Opening Balance (KES),Bonds (KES)\n{ROWS}"
BONDS = {"Bonds (KES)": "B-10-M"}
BANKS = {"role": "bank"}
HELD = {
    ("ash/cash", "KES"): 2_500_000_00,
    ("credit-elm/cash", "KES"): 700_000_00,
    ("ash/bonds", "B-10-M"): 4_000_000_00,
    ("oak/bonds", "B-10-M"): 1_000_000_00,
}
LOG = "Time,From,To,Amount,urgent,Desk\n09:00,Ash,Oak,5,true,x\n09:01,Oak,Crédit Elm,4,false,y"


def market(text: str, *more: str, field: str = "parties", **options: object) -> Scenario:
    table = to_inline_toml({"file": "list.csv", "text": text, **options})
    return load_text(MARKET, overrides=[f"genesis.{field}={table}", *more])


def log(text: str, **options: object) -> str:
    rows = {"file": "log.csv", "text": text, **options}
    return f"workload={to_inline_toml([{'kind': 'log', 'queue': True, 'rows': rows}])}"


@pytest.mark.parametrize("field", ["parties", "balances"])
@pytest.mark.parametrize(
    ("text", "meanings"),
    [
        (LIST, BONDS),
        (f"Participants\n\n{LIST}\nTotal,,3200000,5000000", BONDS),
        (f"Bank,Seat,KES,B-10-M\n{ROWS}", {}),
        (f"Банк,Город,Деньги,Облигации\n{ROWS}", {"Деньги": "KES", "Облигации": "B-10-M"}),
        (
            (
                "Banque;Ville;Solde (KES m);B-10-M (000)\n"
                "Ash;Nairobi;2,5;4000\nCrédit Elm;Kisumu;0,7;-\nOak;Nairobi;;1000"
            ),
            {},
        ),
    ],
)
def test_forms_of_a_list_give_the_same_market(
    text: str, meanings: dict[str, str], field: str
) -> None:
    scenario = market(text, field=field, meanings=meanings, defaults=BANKS)
    assert holdings(scenario) == HELD
    cities = {party.id: party.city for party in scenario.genesis.parties if party.role == "bank"}
    assert cities == {"ash": "nairobi", "credit-elm": "kisumu", "oak": "nairobi"}
    assert {"oak/cash", "credit-elm/bonds"} <= {account.id for account in scenario.genesis.accounts}
    assert load_text(resolved_toml(scenario)).genesis == scenario.genesis


def test_workbook_with_roles_and_two_currencies_needs_no_option(tmp_path: Path) -> None:
    rows = [["Bank", "Kind", "Cash (KES)", "Cash (USD)"], ["Ash", "Bank", 5, 7]]
    write_workbook(tmp_path / "list.xlsx", Banks=rows)
    scenario = load_text(MARKET, overrides=["genesis.parties=list.xlsx"], folder=tmp_path)
    assert holdings(scenario) == {("ash/cash", "KES"): 500, ("ash/cash", "USD"): 700}


def test_listed_validators_keep_their_ids_and_roles() -> None:
    parties = market("Name\nTresor\nReserve Bank\nAsh", defaults=BANKS).genesis.parties
    roles = {party.id: party.role for party in parties}
    assert roles == {"mof": "ministry", "cb": "central-bank", "ash": "bank"}


def test_register_replaces_the_listed_amounts_of_its_accounts() -> None:
    register = 'genesis.balances=[{ account = "ash/cash", amount = "1.00 KES" }]'
    scenario = market(LIST, register, meanings=BONDS, defaults=BANKS)
    assert holdings(scenario) == HELD | {("ash/cash", "KES"): 100}


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("Name,Credit limit (KES)\nAsh,5", '"Credit limit (KES)" = "?"'),
        ("Name,Bond value (KES)\nAsh,5", '"Bond value (KES)" = "?"'),
        ("Name,Cash,Balance\nAsh,5,6", 'Cash = "?", Balance = "?"'),
        ("Name,Cash (m),B-10-M\nAsh,5,50000", 'units = { B-10-M = "?" }'),
        ("Name,Cash (EUR)\nAsh,5", "the ledger lacks EUR"),
        ("Name,Role\nAsh,Banque\nElm,Bourse", 'names = { Banque = "?", Bourse = "?" }'),
        ("Name,Cash\nAsh,5\nASH,6", "is also on line 2"),
        ("Name,KES,USD\nAsh,50,10\nElm,60,20\nTotal,110,90", "may be a total"),
        ("Name,KES\nAsh,50\nElm,60\nJumla,110", "equals the sum"),
    ],
)
def test_doubtful_list_is_refused(text: str, message: str) -> None:
    with pytest.raises(ScenarioErrors) as refusal:
        market(text, defaults=BANKS)
    [error] = refusal.value.errors
    assert message in error.message


def test_list_and_log_ask_everything_at_once() -> None:
    with pytest.raises(ScenarioErrors) as refusal:
        market(LIST, log(LOG))
    of_list, of_log = (error.message for error in refusal.value.errors)
    assert of_list.endswith('meanings = { "Bonds (KES)" = "?" }, defaults = { role = "?" } }')
    assert of_log.endswith('meanings = { urgent = "?", Desk = "?" } }')
    answered = log(LOG, meanings={"urgent": "urgent if true", "*": "ignore"})
    rows = market(LIST, answered, meanings=BONDS, defaults=BANKS).workload[0].rows
    assert [row.urgent for row in rows] == [True, None]


@pytest.mark.parametrize("header", ["Time,From,To,Amount,Art", "Zeit,Von,An,Betrag,Art"])
def test_cash_log_is_asked_nothing_about_securities_or_its_known_parties(header: str) -> None:
    rows = "09:00,Ash,Oak,50,x\n09:01,Oak,Crédit Elm,4,y\n09:02,Crédit Elm,Ash,3,x"
    with pytest.raises(ScenarioErrors) as refusal:
        market(LIST, log(f"{header}\n{rows}"), meanings=BONDS, defaults=BANKS)
    for word in ("price", "quantity", "isin", "defaults"):
        assert word not in str(refusal.value)


@pytest.mark.parametrize(
    ("text", "options", "role"),
    [
        ("Owner,Role,Amount\ncb,bank,5.00 KES", {"meanings": {"Role": "role"}}, "bank"),
        ("Owner,Amount\ncb,5.00 KES", {"defaults": BANKS}, "central-bank"),
    ],
)
def test_a_register_gives_its_role_to_a_holder_that_runs_a_validator(text, options, role):
    treasury = 'genesis.parties=[{id="mof",role="ministry"}]'
    scenario = market(text, treasury, field="balances", **options)
    assert {party.id: party.role for party in scenario.genesis.parties}["cb"] == role


def test_the_ministry_of_a_validator_gets_the_account_that_issues_bonds():
    scenario = market(LIST, "genesis.accounts=[]", defaults=BANKS, meanings=BONDS)
    assert {account.id: account.owner for account in scenario.genesis.accounts}["mof/cash"] == "mof"


@pytest.mark.slow
def test_a_warning_about_several_files_is_reported_after_them_and_before_the_next_file() -> None:
    parties = to_inline_toml(
        {"file": "list.csv", "text": LIST, "meanings": BONDS, "defaults": BANKS}
    )
    settings = ['genesis.calendar=["country:KE", "country:SA"]', f"genesis.parties={parties}"]
    reported: list[FileSummary | str] = []
    load_text(MARKET, overrides=settings, report=reported.append)
    first, second, warning, last = reported[:4]
    assert [first.file, second.file, last.file] == ["country:KE", "country:SA", "list.csv"]
    assert "the calendars have different weekends" in warning
