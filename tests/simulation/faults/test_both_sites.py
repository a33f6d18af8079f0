"""A fault with ``sites = "both"`` follows its nodes to their standby sites, as a bug does."""

import pytest

import chainsim
from chainsim.dashboard.app import App
from chainsim.report.wording.summary.overview import overview_of
from chainsim.runs.build import build
from chainsim.studies.stress.findings.verdicts import verdict_on
from chainsim.studies.stress.outages.targets import target_selectors
from scenarios.loader import ScenarioErrors, load_text, resolved_toml
from tests.simulation.faults.two_sites import SECOND, failed_checks, fault, run, scenario
from tests.unit.cli.printed import told
from tests.unit.dashboard.support import finish, live

STANDBY = 'validators[0].standby={ city = "london", after = "6s" }'
HINT = 'hint if the standby sites would fail too, give the fault sites = "both" |'
BOTH = ', sites = "both"'
HOUR = 3600 * SECOND
SITE = '{ city = "singapore", after = "10m" }'
MARKET = f"""
schema = 6
name = "halt"
consensus.signatures = "fast"
duration = "16h"
ends_with_work = true
calendar = {{ start = 2027-03-01, day = "24h", hours = "09:00-10:00" }}
workload = [{{ kind = "transfers", arrivals = "even", rate = "4/h" }}]
validators = [
  {{ id = "v0", city = "karachi", owner = "Lake", standby = {SITE} }},
  {{ id = "v1", city = "karachi", owner = "Lake", standby = {SITE} }},
  {{ id = "v2", city = "dubai", standby = {SITE} }},
  {{ id = "v3", city = "london" }},
]
faults = [{{ kind = "crash", node = "all:validators", at = "9h", for = "4h", sites = "both" }}]
genesis.include = "none"
genesis.parties = [
  {{ id = "a", role = "bank", city = "dubai" }},
  {{ id = "b", role = "bank", city = "london" }},
]
genesis.accounts = [
  {{ id = "a/cash", owner = "a", balance = ["900000.00 PKR"] }},
  {{ id = "b/cash", owner = "b", balance = ["900000.00 PKR"] }},
]
"""
LONG_DAY = "calendar.hours=09:00-15:00"


@pytest.mark.slow
@pytest.mark.parametrize(
    "outage",
    [
        *(fault(kind, "v0", more=BOTH) for kind in ("crash", "pause", "isolate", "full")),
        fault("power-loss", "city:islamabad", more=BOTH),
        fault("restart", "primary", until=None, more=BOTH + ', downtime = "20s"'),
        f'{{ kind = "clog", from = "v0", at = "5s", until = "25s"{BOTH} }}',
    ],
)
def test_a_node_cannot_escape_from_an_outage_of_both_sites(outage):
    summary = run(STANDBY, faults=[outage])
    assert not summary.highlights.moves
    assert summary.faults[0].standbys == ("v0",)
    assert "(standby site included)" in told(summary)
    assert not failed_checks(summary)


@pytest.mark.slow
def test_a_fault_of_both_sites_follows_a_node_that_another_fault_moves():
    silent = fault("byzantine", "v0", 1, None, BOTH + ', behaviour = "silent"')
    slow = fault("slow", "v0", 1, None, BOTH + ", factor = 3.0")
    simulation = build(scenario(STANDBY, faults=[silent, slow, fault("crash", "v0")]))
    simulation.run_before(12 * SECOND)
    host = simulation.world.network.hosts["v0"]
    assert (host.up, host.city, host.factor_ppm) == (True, "london", 3_000_000)
    assert simulation.world.faults.is_hostile(host)


@pytest.mark.parametrize(
    "table",
    ['kind = "partition", groups = [["v0"]]', 'kind = "rotate-key", node = "v0"'],
)
def test_a_fault_without_sites_of_its_own_refuses_the_field(table):
    with pytest.raises(ScenarioErrors, match="remove the field `sites`"):
        scenario(faults=[f'{{ {table}, at = "1s"{BOTH} }}'])


def test_a_resolved_scenario_has_the_field_only_if_it_is_stated():
    assert "sites =" not in resolved_toml(scenario(faults=[fault("crash", "v0")]))
    assert 'sites = "both"' in resolved_toml(scenario(faults=[fault("crash", "v0", more=BOTH)]))


@pytest.mark.slow
def test_a_halt_of_four_hours_at_both_sites_misses_the_objective_also_on_the_dashboard():
    market = load_text(MARKET, overrides=[LONG_DAY])
    summary = chainsim.run(market).summary
    overview = overview_of(summary, market)
    assert summary.service.time_us("no-quorum") == 4 * HOUR
    assert (overview.story.recovery.resumed_in_time, overview.timeline.standbys) == (False, [])
    assert HINT not in told(summary, market)
    app = App(live(market), 1_000)
    finish(app.run)
    shown = {it.name: it.value for row in app.scene().figures.values() for it in row if it}
    assert shown["time_down"] == summary.measured["time_down"].value >= 4 * HOUR


@pytest.mark.slow
@pytest.mark.parametrize(
    ("target", "more", "has_hint"),
    [
        ("owner:Lake", "", True),
        ("owner:Lake", ', sites = "one"', False),
        ("city:karachi", "", False),
    ],
)
def test_the_summary_hints_at_sites_if_standbys_replace_an_owner(target, more, has_hint):
    crash = f'faults=[{{ kind = "crash", node = "{target}", at = "9h", for = "2h"{more} }}]'
    market = load_text(MARKET, overrides=[crash])
    summary = chainsim.run(market).summary
    assert summary.service.time_us("no-quorum") == 600 * SECOND
    assert (HINT in told(summary, market)) == has_hint


@pytest.mark.slow
def test_stress_hits_the_standbys_of_an_owner_and_the_software_but_not_of_a_city(tmp_path):
    path = tmp_path / "halt.toml"
    path.write_text(MARKET, encoding="utf-8")
    test = chainsim.stress(
        path,
        for_="4h",
        targets="city:karachi,owner:Lake,software",
        vary={"validators[0].standby": ["none", SITE], "validators[1].standby": ["none"]},
        out=tmp_path,
    )
    findings = test.findings
    assert (findings.scope.institutions, findings.scope.has_software) == (1, True)
    before, after = (remedy.setting for remedy in findings.remedies)
    _, reasons = verdict_on(after, before, test.rows[0].money, results="less is held up")
    assert reasons.endswith(
        "Less is held up. Standby sites and more validators don't help if the software fails."
    )
    halts = {}
    for row, command in zip(test.rows, test.table["command"], strict=True):
        target = row.point[0].partition("=")[2]
        assert ("faults[0].sites=both" in command) == (target != "city:karachi")
        if "validators[0].standby=none" not in row.point:
            halts[target] = max(halts.get(target, 0), row.halt_us // (60 * SECOND))
    assert halts == {"city:karachi": 10, "owner:Lake": 240, "all:validators": 240}


def test_a_node_named_software_keeps_its_meaning_as_a_target():
    assert target_selectors(load_text(MARKET), ["software"]) == ["all:validators"]
    renamed = load_text(MARKET.replace('"v3"', '"software"'))
    assert target_selectors(renamed, ["software"]) == ["software"]
