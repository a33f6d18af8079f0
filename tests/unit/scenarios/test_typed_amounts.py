"""Values as people type them, and the spellings that schema 5 refuses."""

import re

import pytest

from chainsim.support.text.amounts import scenario_units
from scenarios.files.quantities.typed_amounts import TypedAmounts
from scenarios.loader import ScenarioErrors, brief_toml, load_text, resolved_toml
from scenarios.values.money import Amount, parse_amount
from scenarios.values.units import UNITS, UnitError, parse_moment

MARKET = """
schema = %d
name = "typed"
duration = "24 hours"
calendar = { start = 2027-03-15, day = "24h" }
validators = 4
[genesis]
include = "none"
currencies = ["PKR", "USD", "EUR", "KWD", "ZMW", "IDR", "USDC"]
decimals = { USDC = 6 }
parties = [
  { id = "a", role = "bank" }, { id = "b", role = "bank" }, { id = "m", role = "ministry" },
]
accounts = [{ id = "a/x", owner = "a" }, { id = "b/x", owner = "b" }, { id = "m/x", owner = "m" }]
[[genesis.series]]
id = "TB"
instrument = "bill"
issue_date = 2027-03-01
maturity_date = 2027-08-30
denomination = "$0.01"
issuer_account = "m/x"
[[genesis.series]]
id = "GOLD"
instrument = "commodity"
metal = "gold"
issue_date = 2027-03-01
denomination = "0.001 GOLD"
issuer_account = "m/x"
[[expect.balance]]
account = "a/x"
amount = "%s"
"""
LOG = '[[workload]]\nkind = "log"\nrows = %s'


def loaded(text, **options):
    """A scenario's expected balance, and its warnings about amounts and prices."""
    said = []
    scenario = load_text(text, report=said.append, **options)
    warnings = [it for it in map(str, said) if "for that, or" in it or "did you mean" in it]
    return scenario.expect.balance[0].amount, warnings


@pytest.mark.parametrize(
    ("typed", "amount"),
    [
        ("1,000 PKR", "1000.00 PKR"),
        ("1,000,000 PKR", "1000000.00 PKR"),
        ("2bn USD", "2000000000.00 USD"),
        ("Rs 5 crore", "50000000.00 PKR"),
        ("Rs. 2 lakh crore", "2000000000000.00 PKR"),
        ("107.22 million PKR", "107220000.00 PKR"),
        ("5 USD million", "5000000.00 USD"),
        ("1.234,50 €", "1234.50 EUR"),
        ("K5", "5.00 ZMW"),
        ("5k ZMW", "5000.00 ZMW"),
        ("1.500 KWD", "1.500 KWD"),
        ("1.500 GOLD", "1500 GOLD"),
        ("$10m TB", "1000000000 TB"),
        ("1,000.00 TB", "100000 TB"),
    ],
)
def test_typed_amount_has_one_value_in_every_schema(typed, amount):
    assert loaded(MARKET % (1, typed)) == loaded(MARKET % (5, typed)) == (amount, [])


@pytest.mark.parametrize(
    ("typed", "message"),
    [
        ("1,000 KWD", "thousands or decimals"),
        ("1000,000 PKR", "thousands or decimals"),
        ("€500.000", "thousands or decimals"),
        ("1,000,000 TB", "minor units"),
        ("5 million billion USD", "two scales"),
        ("€5 USD", "one currency"),
        ("Rp 5 M", "two meanings"),
        ("($5)", "negative"),
        ("€5m TB", "TB is in USD"),
    ],
)
def test_typed_amount_without_one_meaning_is_refused(typed, message):
    with pytest.raises(ScenarioErrors, match=message):
        load_text(MARKET % (4, typed))


@pytest.mark.slow
@pytest.mark.parametrize("asset", ["PKR", "KWD", "USDC", "TB", "GOLD"])
def test_printed_amount_can_be_typed_back(asset):
    units = scenario_units(load_text(MARKET % (5, "1 PKR")))
    for minor in (0, 1500, 500_000, 123_456_789_012_345):
        amount, _ = loaded(MARKET % (5, units.text(minor, asset)))
        assert parse_amount(amount) == Amount(minor, asset)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("typed", "factor"), [("7 TB", 100), ("7 GOLD", 1000), ("5.000 EUR", 1000)]
)
def test_misleading_amount_is_refused_only_in_a_file_of_schema_5(tmp_path, typed, factor):
    amount, (warning,) = loaded(MARKET % (4, typed))
    with pytest.raises(ScenarioErrors, match=re.escape(warning)):
        load_text(MARKET % (5, typed))
    same, other = (loaded(MARKET % (5, it))[0] for it in re.findall('"(.*?)"', warning)[1:])
    assert (same, parse_amount(other).minor) == (amount, factor * parse_amount(amount).minor)

    (tmp_path / "base.toml").write_text(MARKET % (4, typed), encoding="utf-8")
    for schema in (4, 5):
        variant = f'schema = {schema}\nextends = "base.toml"'
        assert loaded(variant, folder=tmp_path) == (amount, [warning])
        scenario = load_text(variant, folder=tmp_path)
        for saved in (resolved_toml(scenario), brief_toml(scenario)):
            assert loaded(saved) == loaded(saved, stored=True) == (amount, [])
    with pytest.raises(ScenarioErrors, match="for that, or"):
        loaded(variant, folder=tmp_path, overrides=[f"expect.balance[0].amount={typed}"])


def test_cell_is_refused_for_its_notation_but_not_for_what_it_is_converted_to():
    text = MARKET % (5, "1 PKR") + '[genesis.balances]\nfile = "t.csv"\n'
    text += 'text = "Account,Amount\\na/x,%s"'
    assert load_text(text % "7.00 USD TB").genesis.balances[0].amount == "700 TB"
    euros = load_text(text % "5.000 EUR\\nb/x,1.500.000 EUR").genesis.balances
    assert euros[0].amount == "5000.00 EUR"
    with pytest.raises(ScenarioErrors, match=r"line 2: .* counts minor units"):
        load_text(text % "7 TB")


@pytest.mark.parametrize(("price", "meant"), [(985, ["98.5"]), (97.6, [])])
def test_price_far_above_100_gets_a_warning(price, meant):
    row = f'time = "9:30", from = "a/x", to = "b/x", quantity = "$5 TB", clean_price = {price}'
    _, warnings = loaded(MARKET % (5, "1 PKR") + LOG % f"[{{ {row} }}]")
    assert [warning.split()[-1] for warning in warnings] == meant


def test_times_rates_and_bandwidths_take_their_usual_spellings():
    assert UNITS["duration"].parse("2 hours 1 min") == UNITS["duration"].parse("121m")
    assert UNITS["rate"].parse("2/minute") == 120
    assert UNITS["bandwidth"].parse("100Mbps") == 10**8
    assert parse_moment("2027-03-15 9:30") == parse_moment("2027-03-15T09:30:00")


def balances_file(schema, table, option=""):
    market = (MARKET % (schema, "1 PKR")).replace('"IDR"', '"BRL"')
    return f"{market}[genesis.balances]\nfile = 't.csv'\ntext = '''{table}'''\n{option}"


@pytest.mark.slow
@pytest.mark.parametrize(
    "table",
    [
        "Amounts in K\nAccount,Amount\na/x,25",
        "Account,Amount (K)\na/x,25",
        "Account,Amount\na/x,25 K",
    ],
)
def test_a_letter_that_is_both_scale_and_sign_is_a_question_under_schema_5(table):
    said = []
    load_text(balances_file(4, table), report=said.append)
    assert "is also the sign of ZMW" in " ".join(map(str, said))
    with pytest.raises(ScenarioErrors, match="is also the sign of ZMW"):
        load_text(balances_file(5, table))
    for unit, amount in (("ones", "25.00 ZMW"), ("thousand", "25000.00 ZMW")):
        scenario = load_text(balances_file(5, table, f'units.amount = "ZMW {unit}"'))
        assert scenario.genesis.balances[0].amount == amount


def test_the_question_about_a_brazilian_title_suggests_thousands_for_mil():
    with pytest.raises(ScenarioErrors, match='amount = "thousand"'):
        load_text(balances_file(5, "Valores em R$ mil\nAccount,Amount\na/x,25"))


@pytest.mark.parametrize(
    ("typed", "rupees"),
    [("Rs 3,000 crore", 3 * 10**10), ("1.500 lakh PKR", 150_000), ("Rs 1,20,000 lacs", 12 * 10**9)],
)
def test_beside_lakh_or_crore_only_a_point_marks_decimals(typed, rupees):
    amounts = TypedAmounts(["PKR"], {}, {})
    assert amounts.plain(typed) == f"{rupees} PKR"
    with pytest.raises(UnitError):
        amounts.plain("Rs 1,5 crore")
