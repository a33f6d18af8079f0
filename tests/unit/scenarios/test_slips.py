"""A value that was probably not meant is refused, with an edit that confirms it."""

import re
from decimal import Decimal

import pytest

from scenarios.loader import ScenarioErrors, brief_toml, load, load_text, resolved_toml, shipped
from scenarios.loading.reading.saved_by import COPY_HEADER, with_release_header
from scenarios.loading.user_notation.verb_amounts import require_clear_price
from scenarios.syntax.similar_names import similar_pairs
from scenarios.verbs.spec import VerbError

MARKET = """
schema = 6
duration = "1m"
network.latency = "5ms"
calendar = { start = 2027-03-01, day = "24h" }
validators = [
  { id = "w", owner = "Delta Bank", city = "frankfurt" },
  { id = "x", owner = "Bank A", city = "dc1" },
  { id = "y", owner = "Bank B", city = "dc2" },
  { id = "z", city = "paris" },
]
workload = [
  { kind = "days" },
  { kind = "verbs", steps = [{ issue = "100 USD BOND", to = "north", price = 98.5 }] },
  { kind = "script", steps = [
    { at = "9s", from = "vault", tx = "VAULT_ATTEST", body = { series = "GOLD", bars = [
      { serial = "1", fine_units = "400 oz" },
    ] } },
  ] },
]
[genesis]
include = "none"
currencies = ["USD"]
parties = [
  { id = "cb", role = "central-bank" },
  { id = "ministry", role = "ministry" },
  { id = "vault", role = "vault" },
  { id = "north", role = "bank", balance = ["1m USD"], country = "DE" },
]
series = [
  { id = "BOND", instrument = "bond", coupon = 5, maturity_date = 2030-01-05 },
  { id = "GOLD", instrument = "commodity", metal = "gold", price = 4000 },
]
"""
UNEQUAL = 'coupon = 5, terms = { day_count = "ACT/365", frequency = 2 }'
SLIPS = [  # the right text, the slip, the refused field, and the text that confirms the slip
    ("98.5", "985", "workload[1].steps[0].price", '"985%"'),
    ("coupon = 5", "coupon = 0.05", "genesis.series[0].coupon", 'coupon = "0.05%"'),
    ('"400 oz"', "400", "workload[2].steps[0].body.bars[0].fine_units", '"0.400 GOLD"'),
    ('"5ms"', '"5ms"\nnetwork.loss = 0.5', "network.loss", '"5ms"\nnetwork.loss = "50%"'),
    (
        "coupon = 5",
        UNEQUAL,
        "genesis.series[0].terms.day_count",
        UNEQUAL.replace(" }", ", equal_coupons = false }"),
    ),
]
NAME_SLIPS = [
    ("paris", "frankfurth", "validators[3].city"),
    ("paris", "Frank-furt", "validators[3].city"),
    ("Bank B", "Delta Bnak", "validators[2].owner"),
    ("Bank B", "x", "validators[2].owner"),
    ('"DE"', '"EL"', "genesis.parties[3].country"),
]


def refusal(text, *overrides, **options):
    with pytest.raises(ScenarioErrors) as refused:
        load_text(text, overrides=overrides, **options)
    (error,) = refused.value.errors
    return error


def warnings_of(text, **options):
    reported = []
    load_text(text, report=reported.append, **options)
    return reported


def confirming_line(error):
    return re.search(r"confirmed = \[.*\]", error.message)[0] + "\n"


@pytest.mark.parametrize(("right", "slip", "path", "confirmed"), SLIPS)
def test_doubtful_number_is_refused_until_it_is_confirmed(right, slip, path, confirmed):
    error = refusal(MARKET.replace(right, slip))
    assert error.path == path
    assert error.line
    assert warnings_of(MARKET.replace(right, confirmed)) == []


@pytest.mark.parametrize(("right", "slip", "path"), NAME_SLIPS)
def test_doubtful_name_is_refused_with_the_line_that_confirms_it(right, slip, path):
    text = MARKET.replace(right, slip)
    error = refusal(text)
    assert error.path == path
    assert warnings_of(confirming_line(error) + text) == []


# Old version: files of schema 5 must still load with a slip.
@pytest.mark.parametrize(("right", "slip"), [row[:2] for row in (*SLIPS, *NAME_SLIPS)])
def test_slip_loads_under_an_older_schema_and_from_the_files_that_chainsim_saves(right, slip):
    text = MARKET.replace(right, slip)
    old = text.replace("schema = 6", "schema = 5")
    assert len(warnings_of(old)) == (slip != "400")
    scenario = load_text(old)
    for saved in (resolved_toml(scenario), brief_toml(scenario)):
        assert load_text(saved).validators == scenario.validators
    assert warnings_of(text, stored=True) == []


@pytest.mark.parametrize(("delay", "is_late"), [("T+1", False), ("T+2", True), ("T+3", True)])
def test_sale_that_settles_on_or_after_the_maturity_is_refused(delay, is_late):
    sale = f'sell = "100 USD BOND", from = "north", to = "ministry", settle_at = "{delay}"'
    text = MARKET.replace("98.5 }", f"98.5 }}, {{ {sale} }}").replace('"1m"', '"120h"')
    text = text.replace('"bond", coupon = 5', '"bill"').replace("2030-01-05", "2027-03-03")
    if is_late:
        assert refusal(text).path == "workload[1].steps[1].settle_at"
        load_text(text.replace("schema = 6", "schema = 5"))
        text = text.replace(sale, f'{sale}, expect_code = "any"')
    load_text(text)


@pytest.mark.parametrize(
    ("series", "number", "remedies"),
    [("BOND", 5, ('"+5%"', "5")), ("GOLD", 5, ('"+5%"', "5")), ("BOND", 1, ('"+1%"', '"-99%"'))],
)
def test_fix_refuses_a_percentage_without_a_sign(series, number, remedies):
    def with_price(price):
        return MARKET.replace("98.5 }", f'98.5 }}, {{ fix = "{series}", price = {price} }}')

    error = refusal(with_price(f'"{number}%"'))
    assert error.path == "workload[1].steps[1].price"
    with pytest.raises(VerbError) as typed:
        require_clear_price({"fix": series, "price": f"{number}%"}, {"BOND"})
    for remedy in remedies:
        assert f" {remedy}" in error.message
        assert f" {remedy}" in str(typed.value)
        load_text(resolved_toml(load_text(with_price(remedy))))


def test_slip_in_an_override_of_a_saved_file_is_refused():
    saved = resolved_toml(load_text(MARKET))
    path = "genesis.series[0].coupon"
    assert refusal(saved, f"{path}=0.05").path == path
    # The later of the two spellings is the saved one.
    assert refusal(saved, "validators[0].city=pariss").path == "validators[0].city"


def test_integer_is_refused_as_a_quantity_of_a_workload_and_as_an_amount_of_debt():
    mint = '{ kind = "commodity", series = "GOLD", price = 4000, bar = 400 }'
    assert refusal(MARKET, f"workload=[{mint}]").path == "workload[0].bar"
    accounts = 'cash_account = "north/cash", securities_account = "north/cash"'
    body = f'{{ series = "BOND", {accounts}, face = 1000 }}'
    draw = f'{{ at = "9s", from = "north", tx = "CREDIT_DRAW", body = {body} }}'
    error = refusal(MARKET, f"workload[2].steps=[{draw}]")
    assert error.path == "workload[2].steps[0].body.face"


def test_several_doubted_names_are_confirmed_by_one_line():
    text = MARKET.replace("paris", "frankfurth").replace("Bank A", "Delta Banc")
    with pytest.raises(ScenarioErrors) as refused:
        load_text(text)
    assert len(refused.value.errors) == 2
    [line] = {re.search(r"confirmed = \[.*\]", error.message)[0] for error in refused.value.errors}
    assert len(load_text(f"{line}\n{text}").confirmed) == 2


def test_variant_keeps_what_its_base_confirmed_or_stated_under_an_older_schema(tmp_path):
    base = MARKET.replace("paris", "frankfurth")
    (tmp_path / "new.toml").write_text(f'confirmed = ["frankfurth"]\n{base}')
    (tmp_path / "old.toml").write_text(MARKET.replace("= 6", "= 5").replace("n = 5", "n = 0.05"))
    added = 'genesis.parties = [{ id = "minstry", role = "bank" }]\n'
    text = f'extends = "new.toml"\n{added}'
    error = refusal(text, folder=tmp_path)
    assert (error.path, error.line) == ("genesis.parties[4].id", 2)
    assert warnings_of(confirming_line(error) + text, folder=tmp_path) == []
    variant = load_text('extends = "old.toml"\nschema = 6', folder=tmp_path)
    assert variant.genesis.series[0].coupon == Decimal("0.05")


def test_owners_that_differ_in_letter_case_are_one_also_for_faults():
    text = MARKET.replace("Bank A", "delta bank").replace("Bank B", "Z")
    scenario = load_text(text, overrides=['faults=["crash node=owner:DELTA-BANK at=1s"]'])
    assert [node.owner for node in scenario.validators[:3]] == ["Delta Bank", "Delta Bank", "z"]
    assert scenario.faults[0].nodes == ("w", "x")
    assert load_text(text, stored=True).validators[1].owner == "delta bank"


def test_similar_cities_of_a_latency_matrix_are_not_doubted():
    pairs = '[{ from = "hamburg", to = "homburg", ms = 9 }]'
    load_text(
        'duration = "1s"\ncities = ["hamburg", "homburg"]\ngenesis.include = "none"\n'
        f'network.latency = {{ kind = "matrix", measured = "round-trip", pairs = {pairs} }}'
    )


@pytest.mark.parametrize(
    "names",
    [
        "Bank A,Bank B",
        "BankA,BankB",
        "Bank,Bank B",
        "bank,bank-b",
        "dc1,dc2",
        "dc1-12,dc11-2",
        "zonea,zoneb",
        "ICBC,OCBC",
        "Fund VIII,Fund XIII",
        "BOND,BOND2",
        "eu-west,eu-east",
    ],
)
def test_names_that_differ_by_a_label_are_not_similar(names):
    assert not any(similar_pairs(names.split(",")))


@pytest.mark.parametrize("typo", ["frankfurth", "frankfurd", "FRANKFRUT", "Frankfürt", "frankfur"])
def test_name_with_one_mistake_is_similar(typo):
    assert any(similar_pairs(["Frankfurt", typo]))


@pytest.mark.parametrize(
    "override", ["network.loss=0.5", 'network={ loss = 0.5, latency = "5ms" }']
)
def test_override_of_a_high_loss_is_refused_as_in_a_file(override):
    with pytest.raises(ScenarioErrors) as refusal:
        load_text(MARKET, overrides=[override])
    assert [error.path for error in refusal.value.errors] == ["network.loss"]
    assert load_text(MARKET, overrides=["network.loss=50%"]).network.loss == 500_000


@pytest.mark.parametrize(
    ("field", "value"),
    [
        ("genesis.series[0].price", "0.985"),
        ("workload", '[{ kind = "days", count = 1, pkr_per_usd = 280 }]'),
    ],
)
def test_override_of_a_saved_find_is_judged_as_new_input(field, value):
    market = 'schema = 6\nparties = ["ann"]\n[[genesis.series]]\nid = "B"\ninstrument = "bill"\n'
    market += 'price = "98%"\nmaturity_date = 2030-01-02\n'
    saved = with_release_header(resolved_toml(load_text(market)), "0.20.0")
    load_text(saved)
    with pytest.raises(ScenarioErrors) as refusal:
        load_text(saved, overrides=[f"{field}={value}"])
    assert [error.path[: len(field)] for error in refusal.value.errors] == [field]


@pytest.mark.slow
def test_copy_of_each_shipped_scenario_has_no_slip():
    for name in shipped():
        load_text(COPY_HEADER + resolved_toml(load(name)))
