"""Who is in a city: spellings, inheritance, defaults, and the column of a register."""

import pickle
import re

import pytest

import chainsim
from chainsim.studies.stress.outages.variants import Variants
from scenarios.loader import ScenarioErrors, brief_toml, load_text, resolved_toml
from scenarios.loading.converting.moved_outages import with_moved_outages
from scenarios.loading.cross_field_rules.rules import selectable_cities
from scenarios.places.cities import client_cities, stated_cities
from scenarios.syntax.similar_names import similar_pairs
from tests.cases import sized
from tests.points import point_of

KENYA = """
schema = 6
name = "kenya"
duration = 2027-03-15T20:00:00
calendar = { start = 2027-03-15, day = "24h", hours = "09:00-16:00" }
validators = 4
cities = ["kisumu", "mombasa", "nakuru", "nairobi"]
consensus.signatures = "fast"
network.latency = { kind = "constant", value = "5ms" }
faults = [{ kind = "crash", node = "city:nairobi", at = 2027-03-15T15:00:00, for = "90m" }]

[genesis]
include = "none"
currencies = ["KES"]
parties = [{ id = "cb", role = "central-bank" }, { id = "east", role = "bank" }]
balances = { file = "b.csv", text = "Holder,Amount\\neast,900\\nwest,800", defaults.role = "bank" }

[[workload]]
kind = "log"
rows = [
  { time = "15:10", from = "east", to = "west", amount = "100.00 KES" },
  { time = "15:20", from = "west", to = "east", amount = "30.00 KES" },
]
"""
REGISTER = 'genesis.balances.text="Holder,City,Amount\\neast,Nairobi,900\\nwest,NAIROBI,800"'
DECLARED = "genesis.parties[1].city=Nairobi", "genesis.balances.defaults.city=Eldoret"
CASH = 'schema = 6\nname = "cash"\nduration = "9s"\nvalidators = 4\ngenesis.include = "cash"'


def load(*settings, text=KENYA):
    return load_text(text, overrides=settings)


def warnings(*settings):
    read = []
    load_text(KENYA, overrides=settings, report=read.append)
    return "\n".join(item for item in read if isinstance(item, str))


# Old version: up to schema 3 a city was a default, and several tests are about that migration.
def migrated_cities(*settings):
    """The cities that loading states for a file of schema 3, by a party's id or a node's index."""
    stated = {}
    load_text(KENYA, overrides=["schema=3", *settings], on_migration=stated.update)
    places = (re.search(r"\[(.+)\]\.city$", path) for path in stated)
    return {place[1]: stated[place.string] for place in places if place}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("settings", "late"),
    [
        (DECLARED, 100_00),
        ((REGISTER, "schema=3"), 130_00),
        *sized([], [((*DECLARED, "schema=3"), 100_00)]),
    ],
)
def test_outage_of_a_city_delays_the_payments_of_its_banks(settings, late):
    (row,) = chainsim.vary(load(*settings), {"expect.beside": ["undisturbed"]}, jobs=1).rows
    assert row.money.impact("KES").figure("value_failed_or_late") == late


def test_every_field_that_names_a_city_ignores_letter_case():
    scenario = load(
        'cities=["Karachi", "DUBAI", "karachi"]',
        'faults=[{kind="partition", groups=[["city:Dubai"], ["city:KARACHI"]], at="1s"}]',
        'reliability.cities={Dubai={mtbf="1y", mttr="1h"}}',
        text=CASH,
    )
    assert stated_cities(scenario) == ["karachi", "dubai"]
    assert scenario.faults[0].selectors() == ("city:dubai", "city:karachi")
    assert list(scenario.reliability.cities) == ["dubai"]


def test_party_inherits_the_city_of_its_validator_unless_it_states_one():
    settings = "validators[0].id=sbp", 'cities=["london"]'
    cities = client_cities(load(*settings, text=CASH))
    assert (cities["sbp"], cities["v1"], cities["dealer-d"]) == ("london", "london", "dubai")
    own = 'genesis.parties=[{id="sbp", city="dubai"}]'
    assert client_cities(load(*settings, own, text=CASH))["sbp"] == "dubai"
    assert client_cities(load(*settings, "schema=3", text=CASH))["sbp"] == "karachi"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("settings", "who"), [((), "east, west;"), ((REGISTER, "cities=[]"), "v0, v1, v2, v3;")]
)
def test_no_city_can_be_selected_while_a_validator_or_sender_has_none(settings, who):
    with pytest.raises(ScenarioErrors, match=f"no city: {who} give each a city"):
        load(*settings)
    scenario = load(*settings, "faults[0].node=v0")
    assert selectable_cities(scenario) == []
    assert with_moved_outages(scenario, point_of("faults[0].node=city:nairobi")) is None
    with pytest.raises(chainsim.Refused, match=f"every:city: .* no city: {who}"):
        chainsim.vary(scenario, {"faults[0].node": ["every:city"]}, jobs=1)


def test_idle_party_needs_no_city_and_adds_none():
    assert selectable_cities(load(*DECLARED))[3:] == ["nairobi", "Eldoret"]


@pytest.mark.slow
def test_older_schema_states_default_cities_only_if_it_names_a_city():
    assert migrated_cities() == dict.fromkeys(("cb", "east", "west"), "karachi")
    assert migrated_cities(REGISTER) == {"cb": "karachi"}
    mixed = migrated_cities(REGISTER, "cities=[]", "validators[0].city=nairobi")
    assert mixed == {"cb": "karachi"} | dict.fromkeys("123", "islamabad")
    assert migrated_cities("faults[0].node=v0", "cities=[]") == {}


@pytest.mark.parametrize(("schema", "cities"), [(1, ["islamabad", "dubai"]), (4, ["dubai"])])
def test_default_cities_stay_unstated_in_a_copy_unless_an_old_file_names_a_city(schema, cities):
    scenario = load(f"schema={schema}", text=CASH)
    assert stated_cities(scenario) == stated_cities(load_text(resolved_toml(scenario))) == []
    mixed = load(f"schema={schema}", "validators[1].city=dubai", text=CASH)
    assert stated_cities(pickle.loads(pickle.dumps(mixed))) == cities


@pytest.mark.parametrize("write", [resolved_toml, brief_toml])
def test_stated_islamabad_stays_stated_in_a_saved_scenario(write):
    scenario = load("validators[0].city=Islamabad", text=CASH)
    assert stated_cities(load_text(write(scenario))) == ["islamabad"]


@pytest.mark.parametrize("schema", [1, 2, 3, 4])
def test_column_of_a_register_places_new_and_declared_holders(schema):
    scenario = load(REGISTER, f"schema={schema}", 'genesis.balances.meanings={City="city"}')
    cities = client_cities(load_text(resolved_toml(scenario)))
    assert (cities["east"], cities["west"]) == ("nairobi", "nairobi")


@pytest.mark.parametrize(
    "setting",
    ["schema=1", 'genesis.balances.ignore=["City"]', 'genesis.balances.where={City="Nairobi"}'],
)
def test_register_that_loaded_without_its_cities_keeps_its_meaning(setting):
    assert client_cities(load(REGISTER, "schema=3", setting))["east"] == "karachi"


@pytest.mark.parametrize(
    ("setting", "error"),
    [
        ("genesis.parties[1].city=kisumu", 'line 2.*"east" is in "nairobi", but already in'),
        (REGISTER.replace("west,NAIROBI", "east,Kisumu"), "line 3.*give each holder one city"),
        ("network.latency=pakistan-gulf", 'line 2.*lacks the city "nairobi"'),
        (REGISTER.replace("NAIROBI", ""), "no city: west;"),
    ],
)
def test_register_with_a_conflicting_unknown_or_blank_city_is_refused(setting, error):
    with pytest.raises(ScenarioErrors, match=error):
        load(REGISTER, setting)


@pytest.mark.parametrize("cell", ["", "N/A", "n.a.", "-", "\u2014", "?", "NULL", "0"])
def test_placeholder_for_a_city_is_an_empty_cell(cell):
    register = REGISTER.replace("NAIROBI", cell)
    with pytest.raises(ScenarioErrors, match=r"no city: west;.*fill in its cell") as refusal:
        load(register)
    assert "meanings" not in str(refusal.value)
    assert client_cities(load(register, "genesis.balances.defaults.city=Nan"))["west"] == "Nan"


def test_advice_says_how_to_read_a_column_that_placed_no_party():
    with pytest.raises(ScenarioErrors, match="set meanings"):
        load(REGISTER, 'genesis.balances.where={City="Nairobi"}')


def test_summary_of_a_register_counts_the_holders_in_each_city():
    read = []
    register = REGISTER.replace("800", "800\\nwest,-,1\\nnorth,Nan,20\\nsouth,N/A,5")
    load_text(KENYA, overrides=[register], report=read.append)
    assert "holders by city: nairobi (2), Nan (1)" in read[0].notes
    assert "holders without a city: south (line 6)" in read[0].notes


@pytest.mark.parametrize("schema", ["schema=3", "schema=4"])
def test_similar_cities_get_a_warning_if_a_fault_selects_a_city(schema):
    register = REGISTER.replace("NAIROBI", "Nairbi")
    assert '"nairobi" and "Nairbi"' in warnings(register, schema)
    assert warnings(register, schema, "faults[0].node=v0") == ""


@pytest.mark.parametrize("typo", ["Acra", "Accrra", "Akcra", "Accar", "Accrá", "Ac cra."])
def test_names_with_one_mistake_are_similar(typo):
    assert list(similar_pairs(["Accra", "Kumasi", typo])) == [("Accra", typo)]


def test_numbered_and_labelled_sites_are_not_similar():
    names = [
        "site-1",
        "site-2",
        "site-12",
        "site-a",
        "site-b",
        "dc-east",
        "dc-west",
        "東京",
        "北京",
    ]
    assert list(similar_pairs(names)) == []


@pytest.mark.parametrize("node", ["city:Eldoret", "west"])
@pytest.mark.parametrize(
    "mistake",
    [
        REGISTER.replace("City", "Town"),
        REGISTER.replace("west,NAIROBI", "east,Eldoret"),
        "genesis.balances=absent.csv",
        "genesis.balances.shet=1",
    ],
)
def test_refused_register_causes_no_errors_about_its_contents(mistake, node):
    with pytest.raises(ScenarioErrors) as refusal:
        load(mistake, f"faults[0].node={node}")
    (error,) = refusal.value.errors
    assert error.path.startswith("genesis.balances")


@pytest.mark.slow
def test_screened_stress_test_refuses_similar_cities_after_other_targets():
    register = REGISTER.replace("NAIROBI", "Nairbi")
    with pytest.raises(ScenarioErrors, match='"nairobi" and "Nairbi"'):
        Variants(
            lambda point: load_text(KENYA, overrides=(register, *point)),
            [("faults[0].node", ["every:party", "every:city"])],
            reloads=False,
        )


def test_fault_of_the_default_city_spares_the_parties_that_a_list_implies() -> None:
    run = chainsim.run(
        """
        schema = 6
        parties = ["ann", "ben"]
        cities = ["karachi", "london", "dubai", "islamabad"]
        consensus.signatures = "fast"
        faults = ["crash node=city:karachi at=1s"]
        steps = [
          { issue = "100 USD", to = "ann" },
          { onboard = "cem", by = "bank" },
          { at = "2s", pay = "1 USD", from = "ann", to = "cem" },
        ]
        """
    )
    assert ([fault.nodes for fault in run.summary.faults], run.exit_code) == ([("v0",)], 0)
