"""An error names the user's mistake, and nothing that the user's file doesn't contain."""

import re

import pytest

from scenarios.errors import ScenarioError
from scenarios.loader import ScenarioErrors, load_text

PLAIN = 'duration = "1m"\n'
VARIANT = 'extends = "programme"\nreplace = ["workload", "expect"]\n'
EMPTY = PLAIN + 'genesis.include = "none"\n'
BANKS = 'genesis.parties = [{ id = "a", role = "bank" }, { id = "cb", role = "central-bank" }]\n'


def errors_of(text: str) -> tuple[ScenarioError, ...]:
    with pytest.raises(ScenarioErrors) as refusal:
        load_text(text)
    return refusal.value.errors


@pytest.mark.parametrize(
    ("text", "meant"),
    [
        (VARIANT + "step = []", "steps"),
        (VARIANT + '[[setps]]\nfreeze = "bank-a"', "steps"),
        ('extend = "programme"\nsteps = [{ freeze = "bank-a" }]', "extends"),
        ('extends = "programme"\nreplaces = ["expect"]', "replace"),
    ],
)
def test_a_misspelt_field_that_the_loader_consumes_is_suggested(text: str, meant: str) -> None:
    [error] = errors_of(text)
    assert error.message == f'unknown field; did you mean "{meant}"?'


@pytest.mark.parametrize(
    ("base", "field"),
    [
        *((PLAIN, f"genesis.{key}") for key in ("parties", "accounts", "series", "fx")),
        (PLAIN, "observers"),
        (VARIANT, "genesis.parties"),
    ],
)
def test_names_in_place_of_tables_are_no_duplicates(base: str, field: str) -> None:
    errors = errors_of(f'{base}{field} = ["a", "b"]')
    assert [error.path for error in errors] == [f"{field}[0]", f"{field}[1]"]
    assert all("expected a table" in error.message for error in errors)


@pytest.mark.parametrize(
    ("amount", "meant"),
    [
        ("4 oz GLOD", "GOLD"),
        ("4 oz gold", "GOLD"),
        ("4.5 GLOD", "GOLD"),
        ("4,000 kg of WHAET", "WHEAT"),
        ("4m USD BNOD", "BOND"),
        ("4m UDS", "USD"),
    ],
)
@pytest.mark.parametrize(
    "place",
    [
        'steps = [{ issue = "?", to = "bank-a" }]',
        'genesis.parties = [{ id = "mallory", balance = ["?"] }]',
    ],
)
def test_a_misspelt_asset_is_blamed_and_not_its_unit(place: str, amount: str, meant: str) -> None:
    [error] = errors_of(VARIANT + place.replace("?", amount))
    assert error.message.startswith(f'unknown currency or series "{amount.rsplit(maxsplit=1)[-1]}"')
    assert f'did you mean "{meant}"?' in error.message


@pytest.mark.parametrize(
    ("amount", "words"),
    [("4 ozz GOLD", 'unknown unit "ozz"'), ("4 oz BOND", "BOND is no commodity")],
)
def test_a_wrong_unit_of_a_known_series_is_blamed(amount: str, words: str) -> None:
    [error] = errors_of(f'{VARIANT}steps = [{{ issue = "{amount}", to = "bank-a" }}]')
    assert words in error.message


@pytest.mark.parametrize("include", ["", 'genesis.include = "market"'])
def test_currencies_that_lack_the_included_one_give_one_error(include: str) -> None:
    [error] = errors_of(f'{PLAIN}genesis.currencies = ["USD"]\n{include}')
    assert error.path == "genesis.currencies"
    assert 'include = "none"' in error.message


@pytest.mark.parametrize(
    ("text", "remedy"),
    [
        (BANKS + 'steps = [{ issue = "1 EUR", to = "a" }]', "genesis.currencies"),
        (BANKS + 'steps = [{ issue = "1 oz GOLD", to = "a" }]', "genesis.series"),
        (BANKS + 'steps = [{ issue = "1", to = "a" }]', "with its currency"),
        (BANKS + 'expect.balance = [{ account = "a", amount = "1 EUR" }]', "genesis.currencies"),
        (BANKS + 'workload = [{ kind = "transfers", rate = "1/s", stop = "5s" }]', "two accounts"),
        ('genesis.parties = [{ id = "a", role = "bank", balance = ["1 EUR"] }]', "genesis.curr"),
        ('genesis.parties = [{ id = "a", role = "boss" }]', "central-bank"),
    ],
)
def test_errors_about_an_empty_genesis_name_nothing_of_pakistan(text: str, remedy: str) -> None:
    [error] = errors_of(EMPTY + text)
    assert remedy in error.message
    assert not re.search("PKR|sbp|mof|pvara|secp|dealer", error.message)


def test_a_pib_is_paid_from_the_ministrys_only_account() -> None:
    series = 'id = "P", instrument = "pib", coupon = "7%", denomination = "100000 PKR"'
    dates = "issue_date = 2025-08-20, maturity_date = 2028-08-20"
    text = f"{EMPTY}genesis.series = [{{ {series}, {dates} }}]\n"
    [error] = errors_of(text)
    assert 'role = "ministry"' in error.message
    scenario = load_text(text + 'genesis.parties = [{ id = "m", role = "ministry" }]')
    assert scenario.genesis.series[0].issuer_account == "m/cash"
