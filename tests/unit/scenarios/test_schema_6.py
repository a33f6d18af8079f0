"""The defaults of schema 6, and what older files and their variants keep."""

from datetime import date

import pytest
from msgspec.structs import replace

from nodes.ledger.transactions import PartyRegister, decode
from nodes.ledger.versions import LATEST_RULES
from scenarios.loader import ScenarioErrors, brief_toml, load, load_text, resolved_toml, shipped
from scenarios.market.genesis import make_genesis
from scenarios.plan.submissions import plan_of
from scenarios.support.keys import Keys
from scenarios.tables.genesis_spec import PartySpec
from tests.unit.scenarios.brief_market import DAY, SECOND, market, text

ISSUE = 'steps = [{ issue = "1000 USD BOND", to = "ash" }]'
REQUESTS = 'workload = [{ kind = "requests", rate = "1/s", stop = "2s" }]'
HOURS = 'calendar.hours = "00:00-17:00"'
CRASH = 'faults = [{ kind = "crash", node = "v0", at = 2027-03-01T09:55:00, for = "1s" }]'


def register(row):
    return (
        f'genesis.balances = {{ file = "r.csv", text = "Holder,Custodian,Asset,Amount\\n{row}" }}'
    )


def clock(scenario):
    """The length of a day, and the first day's start in each workload that has one."""
    daily = (load for load in scenario.workload if type(load).__name__ in ("Days", "Coupons"))
    return scenario.calendar.day, [load.start for load in daily]


def warnings(*lines, schema):
    reported = []
    load_text(text(*lines, schema=schema, duration="2027-03-02 00:00"), report=reported.append)
    return reported


def genesis_of(scenario):
    return make_genesis(scenario, Keys(1, "fast"))


def accounts(scenario):
    return {account.id for account in genesis_of(scenario).accounts}


# Old version: the tests compare schema 5 with what schema 6 changed.
@pytest.mark.parametrize(
    ("line", "older_day"), [("", DAY), (REQUESTS, 20 * SECOND), (HOURS, 20 * SECOND)]
)
def test_a_day_has_24_hours_from_zero_where_older_schemas_guess(line, older_day):
    assert clock(market(ISSUE, line)) == (DAY, [0])
    assert clock(market(ISSUE, line, schema=5)) == (older_day, [500_000])


def test_a_chain_starts_with_the_latest_rules():
    versions = [genesis_of(market(schema=schema)).rules_version for schema in (5, 6)]
    assert versions == [8, LATEST_RULES]


def test_an_error_does_not_make_the_loader_try_short_days():
    with pytest.raises(ScenarioErrors, match="after the end of the run"):
        market('steps = [{ at = "2027-03-02 10:00", issue = "1000 USD BOND", to = "ash" }]')


@pytest.mark.parametrize("write", [brief_toml, resolved_toml])
@pytest.mark.parametrize(
    "lines",
    [
        (ISSUE,),
        ('calendar.day = "20s"', 'workload = [{ kind = "days", start = "500ms" }]'),
        (HOURS, ISSUE, register("fund,ash,USD,7.00")),
    ],
)
def test_a_saved_file_reloads_equal(write, lines):
    scenario = market(*lines, f"genesis.rules_version = {LATEST_RULES}")  # as a brief copy has it
    assert load_text(write(scenario)) == scenario


@pytest.mark.parametrize("write", [brief_toml, resolved_toml])
def test_a_generated_holder_without_an_account_reloads_without_one(write):
    scenario = market(f"genesis.rules_version = {LATEST_RULES}")
    parties = (*scenario.genesis.parties, PartySpec(id="applicant", role="exchange"))
    scenario = replace(scenario, genesis=replace(scenario.genesis, parties=parties))
    assert load_text(write(scenario)) == scenario


def test_a_saved_file_without_assets_keeps_its_short_days():
    lines = 'schema = 6\nname = "n"\nvalidators = 4\nduration = "9s"\ncalendar.day = "20s"\n'
    assert load_text(brief_toml(load_text(lines + REQUESTS))).calendar.day == 20 * SECOND


@pytest.fixture
def variant(tmp_path):
    def load_variant(base, *lines, schema=6, report=None):
        (tmp_path / "base.toml").write_text(base)
        own = "\n".join((f"schema = {schema}", 'extends = "base.toml"', *lines))
        return load_text(own, "variant.toml", folder=tmp_path, report=report)

    return load_variant


@pytest.mark.parametrize(
    "lines", [(ISSUE,), (ISSUE, REQUESTS), ('workload = [{ kind = "days" }]',)]
)
@pytest.mark.parametrize(("base_schema", "schema"), [(5, 6), (6, 5), (6, 6)])
def test_a_variant_inherits_the_length_of_day_and_the_starts(variant, lines, base_schema, schema):
    base = text(*lines, schema=base_schema)
    assert clock(variant(base, HOURS, schema=schema)) == clock(load_text(base))


def test_a_variants_own_workloads_and_calendar_get_its_own_defaults(variant):
    base = text('workload = [{ kind = "days" }]', schema=5)
    assert clock(variant(base, 'workload = [{ kind = "days" }]')) == (20 * SECOND, [0])
    assert clock(variant(base, 'replace = ["calendar"]'))[0] == DAY
    assert clock(load_text(base, overrides=["schema=6"])) == (DAY, [0])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("lines", "path"),
    [((HOURS, CRASH), "calendar.hours"), ((CRASH,), "faults[0].at")],
)
def test_an_older_file_with_times_of_day_and_default_short_days_gets_one_warning(lines, path):
    [warning] = warnings(*lines, schema=5)
    assert warning.startswith(f"{path} has a time of day, but a day lasts only 20s")
    assert warnings(*lines, 'calendar.day = "20s"', schema=5) == []
    assert warnings(*lines, schema=6) == []


def test_a_variant_that_inherits_short_days_gets_the_warning(variant):
    reported = []
    variant(text(schema=5), CRASH, report=reported.append)
    assert [line.partition(" has")[0] for line in reported] == ["faults[0].at"]


@pytest.mark.slow
def test_no_shipped_scenario_warns_about_its_schema():
    for name in shipped():
        reported = []
        load(name, report=reported.append)
        lines = [line for line in reported if isinstance(line, str)]
        assert [line for line in lines if "schema" in line or "calendar.day" in line] == [], name


@pytest.mark.parametrize("line", ["", register("fund,ash,USD,7.00"), ISSUE])
def test_every_holder_gets_an_account_whatever_else_the_file_has(line):
    scenario = market(line)
    assert accounts(scenario) >= {"treasury/cash", "ash/cash", "elm/cash", "bourse/cash"}
    assert scenario.genesis.series[0].issuer_account == "treasury/cash"


def test_a_holder_with_another_account_or_with_none_on_purpose_gets_no_default_one():
    own = 'genesis.accounts = [{ id = "bourse/main", owner = "bourse" }]'
    scenario = load_text(text(own), overrides=["genesis.parties[4].balance=none"])
    assert accounts(scenario) == {"treasury/cash", "ash/cash", "bourse/main"}


def test_an_exchange_keeps_its_default_licence_if_a_register_lists_it():
    parties = genesis_of(market(register("bourse,,USD,7.00"))).parties
    assert [party.licence for party in parties if party.id == "bourse"] == ["LICENSED"]


def test_trades_use_the_only_accounts_of_their_parties_beside_a_register():
    trades = 'kind = "dvp", series = "BOND", between = ["ash", "elm"], rate = "1/s", stop = "5s"'
    scenario = market(f"workload = [{{ {trades} }}]", register("fund,ash,USD,7.00"))
    assert scenario.workload[0].securities == "cash"


@pytest.mark.parametrize(
    ("schema", "line", "country"),
    [(5, "", "PK"), (6, "", "ZZ"), (6, 'genesis.country = "KE"', "KE")],
)
def test_a_registration_without_a_country_sends_that_of_the_genesis(schema, line, country):
    step = (
        '{{ at = "1s", from = "ash", tx = "PARTY_REGISTER", body = {{ role = "investor", {} }} }}'
    )
    steps = step.format('id = "plain"'), step.format('id = "stated", country = "AE"')
    onboarding = 'workload = [{ kind = "onboarding", exchanges = ["bourse"], clients = 1 }]'
    settings = [
        'genesis.parties[6].licence="NONE"',
        'genesis.parties[3].role="registrar"',
        "genesis.series=[]",
    ]
    source = text(f"steps = [{', '.join(steps)}]", onboarding, line, schema=schema)
    bodies = (decode(step.operation).body for step in plan_of(load_text(source, "t", settings)))
    sent = {body.id: body.country for body in bodies if isinstance(body, PartyRegister)}
    assert sent == {"plain": country, "stated": "AE", "bourse-client-1": country}


def test_the_country_of_the_genesis_is_that_of_each_party_that_states_none():
    source = text('genesis.country = "KE"')
    parties = genesis_of(load_text(source, "t", ["genesis.parties[4].country=AE"])).parties
    assert {party.id for party in parties if party.country != "KE"} == {"elm"}


NAMED = 'validators = ["treasury", "reserve", "bourse", "vault"]'


def test_a_validator_that_is_named_by_its_party_takes_its_role_and_city(variant):
    base = text().replace("validators = 4", NAMED)
    scenario = variant(base, 'genesis.parties = [{ id = "bourse", city = "dubai" }]')
    assert [(node.id, node.role, node.city) for node in scenario.validators] == [
        ("treasury", "ministry", "islamabad"),
        ("reserve", "central-bank", "islamabad"),
        ("bourse", "exchange", "dubai"),
        ("vault", "other", "islamabad"),
    ]
    assert load_text(resolved_toml(scenario)) == scenario


def test_a_validator_that_names_no_party_is_refused():
    with pytest.raises(ScenarioErrors, match=r'validators\[2\]: unknown party "burse".*bourse'):
        load_text(text(), overrides=[NAMED.replace("bourse", "burse")])


@pytest.mark.parametrize("party", ["ash", "elm", "bourse"])
def test_a_variant_changes_an_account_that_a_party_of_its_base_implies(variant, party):
    change = f'genesis.accounts = [{{ id = "{party}/cash", balance = ["5 USD"] }}]'
    base, changed = genesis_of(market()), genesis_of(variant(text(), change))
    assert (changed.accounts, changed.parties) == (base.accounts, base.parties)
    held = [(it.asset, it.amount) for it in changed.balances if it.account == f"{party}/cash"]
    assert held == [("USD", 500)]


def test_one_file_cannot_state_an_account_both_in_its_party_and_in_the_accounts():
    with pytest.raises(ScenarioErrors) as raised:
        market('genesis.accounts = [{ id = "ash/cash", owner = "ash", balance = ["5 USD"] }]')
    assert [error.path for error in raised.value.errors] == ["genesis.parties[2].balance"]


HELD = 'genesis.balances = [{ account = "elm/cash", amount = "1000 USD BOND" }]'


@pytest.mark.parametrize(
    ("holding", "terms", "issued"),
    [
        ("", "2030-03-05", date(2027, 3, 1)),
        (HELD, "2030-03-05", date(2026, 9, 5)),
        (HELD, "2030-03-01", date(2027, 3, 1)),
        (HELD, "2030-06-30, terms = { frequency = 4, month_end = true }", date(2026, 12, 31)),
    ],
)
def test_debt_that_is_held_from_the_start_accrues_from_its_last_coupon_date(holding, terms, issued):
    scenario = load_text(text(holding).replace("2030-03-01", terms))
    assert scenario.genesis.series[0].issue_date == issued


def test_held_debt_with_a_first_coupon_date_must_state_its_issue_date():
    with pytest.raises(ScenarioErrors) as raised:
        load_text(text(HELD).replace("2030-03-01", "2030-03-01, first_coupon_date = 2027-09-01"))
    assert [error.path for error in raised.value.errors] == ["genesis.series[0].issue_date"]


@pytest.mark.parametrize(("redeem_after", "pays_s"), [("16h", 9 * 3600 + 4), ("1m", 4)])
def test_coupons_are_paid_at_the_opening_unless_the_redemption_is_earlier(redeem_after, pays_s):
    coupons = f'workload = [{{ kind = "coupons", redeem_after = "{redeem_after}" }}]'
    scenario = market(coupons, 'calendar.hours = "09:00-17:00"', duration="200d")
    assert scenario.workload[0].pay_after == pays_s * SECOND


@pytest.mark.parametrize("hours", ["", 'calendar.hours = "09:00-17:00"'])
@pytest.mark.parametrize(
    ("stated", "times_s"),
    [
        ('pay_after = "15h"', (54_000, 54_004)),
        ('declare_after = "15h"', (54_002, 54_006)),
        ('declare_after = "1m", redeem_after = "2m"', (62, 120)),
    ],
)
def test_omitted_times_of_coupons_follow_the_stated_ones(hours, stated, times_s):
    scenario = market(f'workload = [{{ kind = "coupons", {stated} }}]', hours, duration="200d")
    coupons = scenario.workload[0]
    assert (coupons.pay_after / SECOND, coupons.redeem_after / SECOND) == times_s


def test_a_sukuk_has_the_defaults_of_a_bond():
    asset = 'genesis.assets = [{ id = "ROAD", value = "400m USD" }]'
    sukuk = ["genesis.series[0].instrument=sukuk", "genesis.series[0].underlying=ROAD"]
    series = load_text(text(asset), overrides=sukuk).genesis.series[0]
    assert series == replace(market().genesis.series[0], instrument="sukuk", underlying="ROAD")
