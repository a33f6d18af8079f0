"""A file of an older schema loads as the latest, with its old defaults as ordinary settings."""

from decimal import Decimal

import pytest

from chainsim import run
from nodes.ledger.versions import LATEST_RULES
from scenarios.loader import ScenarioErrors, brief_toml, load_text, resolved_toml
from scenarios.loading.reading.saved_by import with_release_header
from scenarios.market.genesis import cheap_genesis, rules_version

HEAD = 'name = "m"\nduration = "60s"\nvalidators = 4\n'
MARKET = """
[genesis]
include = "none"
currencies = ["EUR"]
parties = [{ id = "a", role = "bank" }, { id = "b", role = "bank" }]
accounts = [{ id = "a/cash", owner = "a", balance = ["%s"] }]
"""
TRANSFERS = 'workload = [{ kind = "transfers", rate = "1/s", stop = "5s" }]\n'
REAL_DAYS = 'calendar.day = "24h"\n'
REGISTRATION = """
[[workload]]
kind = "script"
[[workload.steps]]
at = "1s"
from = "dealer-a"
tx = "PARTY_REGISTER"
body = { id = "ann", role = "investor" }
"""
ISSUE = """
steps = [{ issue = "100.00 EUR B", to = "a" }]
[genesis]
include = "none"
currencies = ["EUR"]
series = [{ id = "B", instrument = "bond", coupon = "5%", maturity_date = 2030-03-01 }]
parties = [
  { id = "m", role = "ministry" },
  { id = "cb", role = "central-bank" },
  { id = "a", role = "bank", balance = ["200.00 EUR"] },
]
"""
CITY_FAULT = 'faults = ["crash node=city:islamabad at=1s for=1s"]\n'
# Old version: the migration of earlier schemas is the subject of this file.
PAIRED = """
[genesis]
rules_version = 5
accounts = [{ id = "dealer-a/bonds", owner = "dealer-a" }]
"""


def migrate(schema, body, **options):
    """The loaded scenario, and the settings that its migration stated."""
    settings = {}
    text = f"schema = {schema}\n{HEAD}{body}"
    return load_text(text, on_migration=settings.update, **options), settings


OLD_DEFAULTS = [
    (5, "", "ends_with_work", True),
    (5, "", "calendar.day", "20s"),
    (5, "", "genesis.rules_version", 8),
    (4, "", "genesis.rules_version", 5),
    (2, "", "genesis.rules_version", 4),
    (5, 'workload = [{ kind = "days" }]', "workload[0].start", "500ms"),
    (5, ISSUE, "one more workload", {"kind": "days", "start": "500ms"}),
    (5, REGISTRATION, "workload[0].steps[0].body.country", "PK"),
    (5, REGISTRATION, "expect.refusals", "report"),
    (5, MARKET % "5.00 EUR", "genesis.parties[b].balance", "none"),
    (5, TRANSFERS, "workload[0].arrivals", "even"),
    (3, REAL_DAYS + TRANSFERS, "workload[0].ordered", False),
    (3, CITY_FAULT + TRANSFERS, "validators[0].city", "islamabad"),
    (2, REAL_DAYS, "calendar.skip_closed_days", True),
    (2, PAIRED, "genesis.accounts[dealer-a/bonds].cash_account", "dealer-a/bonds"),
    (2, MARKET % "5.00 EUR" + "rules_version = 9", "genesis.country", "PK"),
]


@pytest.mark.parametrize(("schema", "body", "path", "value"), OLD_DEFAULTS)
def test_an_old_default_is_stated_up_to_its_last_schema(schema, body, path, value):
    scenario, settings = migrate(schema, body)
    assert (scenario.schema, settings[path]) == (6, value)
    if body.startswith(CITY_FAULT):
        with pytest.raises(ScenarioErrors, match="have no city"):
            migrate(schema + 1, body)
    else:
        assert migrate(schema + 1, body)[1].get(path) != value


@pytest.mark.parametrize("write", [brief_toml, resolved_toml])
@pytest.mark.parametrize(("schema", "body"), sorted({case[:2] for case in OLD_DEFAULTS}))
def test_a_migrated_scenario_is_saved_as_the_latest_schema_and_loads_equal(schema, body, write):
    scenario, _ = migrate(schema, body)
    stated = {}
    assert load_text(write(scenario), on_migration=stated.update) == scenario
    assert stated == {}


@pytest.mark.parametrize("stored", [False, True])
@pytest.mark.parametrize("schema", [1, 2, 3])
def test_crowds_get_no_city_where_the_other_default_cities_are_stated(schema, stored):
    crowds = """genesis.crowds = [
      { id = "branch", owner = "dealer-a", count = 2 },
      { id = "kept", investors = true, custodian = "dealer-b", count = 2 },
    ]"""
    scenario, _ = migrate(schema, CITY_FAULT + crowds, stored=stored)
    assert [crowd.city for crowd in scenario.genesis.crowds] == [None, None]


def test_a_saved_find_keeps_a_price_that_is_refused_as_new_input():
    text = f"schema = 5\n{HEAD}" + ISSUE.replace("2030-03-01", "2030-03-01, price = 0.985")
    with pytest.raises(ScenarioErrors, match=r"series\[0\]\.price"):
        load_text(text)
    (series,) = load_text(with_release_header(text, "0.18.0")).genesis.series
    assert series.price == Decimal("0.985")


def test_an_empty_genesis_of_schema_2_keeps_the_policies_that_early_rules_imply():
    body = MARKET.replace("EUR", "PKR") % "5.00 PKR"
    early, late = (cheap_genesis(migrate(2, f"{body}rules_version = {n}")[0]) for n in (4, 9))
    assert (late.policies, late.parties) == (early.policies, early.parties)
    assert late.policies.has_cap


def test_a_value_that_the_user_wrote_is_kept_and_not_listed():
    scenario, settings = migrate(2, 'ends_with_work = false\ncalendar.day = "5s"\n')
    assert (scenario.ends_with_work, settings) == (False, {"genesis.rules_version": 4})


@pytest.mark.parametrize(
    ("stated", "version"), [("", LATEST_RULES), ("genesis.rules_version = 7", 7)]
)
def test_a_new_network_gets_the_latest_rules_unless_the_user_wrote_a_version(stated, version):
    assert rules_version(migrate(2, stated, new_network=True)[0]) == version


def test_an_old_file_keeps_its_window_so_idle_time_does_not_raise_its_uptime():
    def uptime(schema):
        fault = 'faults = ["crash nodes=v0,v1 at=2s for=4s"]\nconsensus.signatures = "fast"\n'
        result = run(migrate(schema, fault + TRANSFERS)[0])
        figures = dict(zip(result.figures["name"], result.figures["value"], strict=True))
        return result.summary.service.length_us, figures["uptime_ppm"]

    (old_window_us, old_uptime), (window_us, new_uptime) = uptime(5), uptime(6)
    assert old_window_us < 20_000_000 < window_us == 60_000_000
    assert old_uptime < new_uptime


def test_a_file_without_a_schema_is_read_as_the_latest():
    text = HEAD + MARKET % "5.00 EUR"
    assert load_text(text) == load_text(f"schema = 6\n{text}")
    assert rules_version(load_text(text)) == LATEST_RULES


@pytest.mark.parametrize(("schema", "version"), [(2, 4), (3, 5), (6, LATEST_RULES)])
def test_a_variant_without_a_schema_has_that_of_its_base(schema, version, tmp_path):
    (tmp_path / "base.toml").write_text(f"schema = {schema}\n{HEAD}")
    assert rules_version(load_text('extends = "base.toml"', folder=tmp_path)) == version


def errors_of(text, **options):
    with pytest.raises(ScenarioErrors) as refusal:
        load_text(text, **options)
    return {error.path: error.message for error in refusal.value.errors}


def test_a_refusal_names_the_missing_line_only_if_that_line_would_help(tmp_path):
    ambiguous = HEAD + MARKET % "500.000 EUR"
    assert errors_of(ambiguous)["schema"] == (
        "the file states none, so it is read as schema 6; if it was written for a release before "
        "0.19.0, add schema = 1 as its first line"
    )
    assert "schema" not in errors_of(f"schema = 6\n{ambiguous}")
    assert "schema" not in errors_of(HEAD + MARKET % "5.00 GBP")
    (tmp_path / "base.toml").write_text(ambiguous, "utf-8")
    assert errors_of('extends = "base.toml"', folder=tmp_path)["schema"].startswith("base.toml ")


def test_the_workloads_of_a_base_get_the_defaults_of_its_own_schema(tmp_path):
    (tmp_path / "base.toml").write_text(f"schema = 3\n{HEAD}{REAL_DAYS}{TRANSFERS}", "utf-8")
    variant = 'schema = 6\nextends = "base.toml"\n'
    inherited, own = (load_text(variant + more, folder=tmp_path) for more in ("", TRANSFERS))
    assert (inherited.workload[0].ordered, own.workload[0].ordered) == (False, None)
    assert (rules_version(inherited), inherited.ends_with_work) == (LATEST_RULES, None)


def test_the_data_file_of_a_base_is_read_under_its_own_schema(tmp_path):
    (tmp_path / "held.csv").write_text(
        "Account,Amount,Colour\ndealer-a/cash,5.00 PKR,red\n", "utf-8"
    )
    register = 'genesis.balances = "held.csv"\n'
    (tmp_path / "base.toml").write_text(f"schema = 1\n{HEAD}{register}", "utf-8")
    variant = 'schema = 6\nextends = "base.toml"\n'
    assert len(load_text(variant, folder=tmp_path).genesis.balances) == 1
    assert "genesis.balances" in errors_of(variant + register, folder=tmp_path)


def test_an_older_variant_keeps_the_accounts_that_its_base_implies(tmp_path):
    (tmp_path / "base.toml").write_text(HEAD + MARKET % "5.00 EUR", "utf-8")
    variant = load_text('schema = 2\nextends = "base.toml"', folder=tmp_path)
    assert "b/cash" in {account.id for account in cheap_genesis(variant).accounts}
