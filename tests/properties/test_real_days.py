"""Generated scenarios in real days keep their figures and money under the metamorphic relations."""

import pytest
from msgspec.structs import replace

from chainsim.users_protocols.external import commands
from scenarios.faults.process import Crash
from tests.cases import sized
from tests.properties.figure_relations import FIGURE_RELATIONS
from tests.properties.generated import alarms, run
from tests.properties.outage_relations import breaches
from tests.properties.real_days import in_real_days
from tests.properties.relations import ALL_RELATIONS, violation
from tools.acceptance.generated import OF_REAL_DAYS

pytestmark = pytest.mark.slow

SEEDS = (3, 14, 4, 9)


@pytest.fixture(autouse=True, scope="module")
def _child_process():
    with commands.temporary_permissions():
        yield


@pytest.mark.parametrize("seed", sized(SEEDS[:1], SEEDS))
def test_figures_and_money_are_unchanged_under_all_relations(seed):
    scenario = in_real_days(seed)
    before = run(scenario)
    assert (alarms(scenario, before), before.live) == ([], True)
    assert before.money.count("due") > 0
    assert all(change(scenario) != scenario for change in FIGURE_RELATIONS.values())
    found = [violation(relation, scenario, before) for relation in FIGURE_RELATIONS]
    assert [it for it in found if it is not None] == ["", "", ""]
    assert violation("equivalent", scenario, before) == ""
    assert not violation("worse", scenario, before)


def test_seeds_cover_opening_hours_a_baseline_raft_and_a_child_process():
    scenarios = list(map(in_real_days, SEEDS))
    assert [name for name, has in OF_REAL_DAYS.items() if not any(map(has, scenarios))] == []


def test_faults_that_stop_no_node_are_drawn_too():
    scenarios = [in_real_days(seed) for seed in (2, 4, 8, 33)]
    kinds = {fault.kind for each in scenarios for fault in each.faults if not fault.is_outage()}
    assert kinds == {"drift", "mangle", "priorities", "byzantine"}


def test_relations_report_the_figures_and_money_that_a_real_outage_changes(monkeypatch):
    calm = replace(in_real_days(3), faults=())
    outage = Crash(nodes=("v0", "v1"), at=1, for_=20 * 3600 * 10**6)
    stopped = replace(calm, faults=(outage,))
    good, bad = run(calm), run(stopped)
    monkeypatch.setitem(ALL_RELATIONS, "idle-period", lambda _: stopped)
    report = violation("idle-period", calm, good)
    assert "uptime_ppm 1000000 becomes" in report
    assert "totals" in report
    assert any("totals" in phrase for phrase in breaches("equivalent", stopped, good, bad))
    assert breaches("worse", stopped, good, bad) == []
    slower = bad._replace(figures=bad.figures | {"beside_throughput_ppm": "999999"})
    improved = breaches("worse", stopped, slower, good)
    assert [phrase.split()[0] for phrase in improved] == [
        "time_down",
        "uptime_ppm",
        "beside_throughput_ppm",
    ]
