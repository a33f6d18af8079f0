"""Under ``consensus.leaders``, the lack of a leader is a state of its own in every output."""

from pathlib import Path

import pytest

from chainsim import seats, vary
from chainsim.dashboard.app import App
from chainsim.dashboard.model.margin import quorum_margin
from chainsim.report.replay.observed import recorded_requests
from chainsim.report.wording.outcome.recovery import recovery_of
from chainsim.report.wording.summary.validator_rows import leader_rows, outage_rows
from chainsim.runs.folder_writing.recorded import run_recorded
from chainsim.studies.stress.screening.refusals import screening_obstacle
from chainsim.support.exit_codes import Refused
from consensus.pbft.replica import Replica
from scenarios.loader import ScenarioErrors, load_text
from scenarios.loading.warning.few_leaders import few_leaders_warnings
from tests.cases import sized
from tests.simulation.consensus.leader_orders import backwards, two_views_each, variant
from tests.simulation.runs import BASE, Run
from tests.simulation.studies.screened_day import DAY
from tests.unit.dashboard.support import cause, live, screen, tile, until
from tests.unit.trace.reaches import reach_of

PROTOCOLS = pytest.mark.parametrize("protocol", ["pbft", "qbft"])
CRASH = 'kind = "crash"; node = "v1"'
REMOVAL = 'kind = "remove-validator"; node = "v1"; at = "1s"'
CHEAT = 'kind = "byzantine"; node = "v1"; behaviour = '


def faults(*tables: str) -> str:
    return "".join(f"[[faults]]\n{table}\n".replace("; ", "\n") for table in tables)


def settings(protocol: str, *leaders: str) -> tuple[str, ...]:
    return f"consensus.protocol={protocol}", f"consensus.leaders={list(leaders)}", "duration=8s"


def scenario_of(*tables: str, leaders: tuple[str, ...] = ("v1",), n: int = 4):
    return load_text(BASE.format(n=n) + faults(*tables), overrides=settings("pbft", *leaders))


def liveness(run: Run):
    return next(check for check in run.result.checks if check.name == "liveness")


@pytest.mark.diagonal
@PROTOCOLS
@pytest.mark.parametrize(
    ("fault", "state"),
    [
        (CRASH, "down"),
        ('kind = "isolate"; node = "v1"', "cut off"),
        (CHEAT + '"silent"', "silent"),
    ],
)
def test_an_unable_sole_leader_is_told_as_no_leader_and_never_as_no_quorum(protocol, fault, state):
    run = Run(faults(fault + '; at = "1s"'), settings=settings(protocol, "v1"))
    serving, halted = run.result.service.periods
    assert (serving.state, halted.from_us) == ("serving", 1_000_000)
    assert str(halted) == f"no leader: v1 is {state}; no other validator may lead"
    check = liveness(run)
    assert {finding.category for finding in check.findings} == {"no-leader"}
    assert "no other validator could lead; see consensus.leaders" in repr(check)
    assert "without a quorum" not in repr(check)


@PROTOCOLS
def test_the_lack_of_a_leader_lasts_from_the_last_failure_to_the_first_return(protocol):
    crashes = CRASH + '; at = "600ms"', 'kind = "crash"; node = "v2"; at = "2s"; for = "2s"'
    run = Run(faults(*crashes), n=7, settings=(*settings(protocol, "v1", "v2"), "duration=30s"))
    assert list(run.result.service.spans("no-leader")) == [(2_000_000, 4_000_000)]
    assert liveness(run).ok


def test_a_sole_leader_that_hears_nothing_is_no_leader_while_requests_wait():
    deaf = 'kind = "mangle"; to = "v1"; drop = true; at = "1s"; for = "3s"'
    outage = Run(faults(deaf), settings=settings("pbft", "v1")).result.service.longest_outage()
    assert outage.origin.state == "no-leader"


def test_a_lost_quorum_outranks_the_lack_of_a_leader():
    run = Run(
        faults('kind = "crash"; nodes = ["v1", "v2"]; at = "1s"'), settings=settings("pbft", "v1")
    )
    assert run.result.service.periods[-1].state == "no-quorum"
    assert {finding.category for finding in liveness(run).findings} == {"no-quorum"}


@pytest.mark.slow
@PROTOCOLS
def test_a_sole_leader_that_censors_one_party_is_blamed_and_serves_the_others(protocol):
    censor = CHEAT + '"censor"; clients = ["dealer-a"]; at = "0s"'
    run = Run(faults(censor), settings=settings(protocol, "v1"))
    assert "v1 kept the request out, and no other validator could lead" in repr(liveness(run))
    assert run.result.service.availability_ppm > 900_000


def test_the_margin_counts_the_leaders_that_are_left():
    reach = reach_of("abcdefg", "pbft", leaders="ab")
    whole = quorum_margin(reach)
    assert (whole.more, whole.anyone) == (2, False)
    assert quorum_margin(reach.without("a")).critical == ("b",)
    assert quorum_margin(reach.without("ab")).lacks_leader


def test_the_dashboard_names_the_missing_leader():
    app = App(live(scenario_of(CRASH + '; at = "100ms"')), 1_000)
    until(app.run, 90_000)
    assert cause(screen(app, 80, 24)).endswith("only v1 may lead.")
    until(app.run, 900_000)
    shown = screen(app, 80, 24)
    assert cause(shown) == "No leader: v1 is down; no other validator may lead."
    assert tile(shown, "quorum") == "NO LEADER; 3 vote, need 3"


def test_the_summary_tells_the_list_and_a_stop_without_a_leader(tmp_path):
    scenario = scenario_of(CRASH + '; at = "1s"; for = "2s"')
    summary = run_recorded(scenario, tmp_path, "milestones")
    rows = [row[:2] for row in (*leader_rows(summary), *outage_rows(summary, scenario))]
    assert rows[:2] == [
        ("leaders", "only v1 may lead"),
        ("no leader", "v1 was down; no other validator could lead"),
    ]
    leads = recorded_requests(Path(summary.run_dir), summary).history.leads
    assert {lead.node for lead in leads} == {"v1"}


def test_the_summary_says_since_when_all_may_lead(tmp_path):
    summary = run_recorded(scenario_of(REMOVAL, n=5), tmp_path, "milestones")
    (row,) = leader_rows(summary)
    assert row.text.endswith("all could, as the validator set had no listed one")


@pytest.mark.parametrize(
    ("n", "leaders", "tables", "start"),
    [
        (4, ("v1",), (), "only v1 may lead"),
        (4, ("v1", "v2"), (), ""),
        (7, ("v1", "v2"), (), "only v1, v2 may lead"),
        (5, ("v1", "v2"), (REMOVAL,), "after a planned change of the validators, only v2 may"),
    ],
)
def test_loading_warns_if_f_or_fewer_may_lead(n, leaders, tables, start):
    advice = list(few_leaders_warnings(scenario_of(*tables, leaders=leaders, n=n)))
    assert len(advice) == bool(start)
    for path, text in advice:
        assert path == "consensus.leaders"
        assert text.startswith(start)


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:.*consensus.leaders")
@pytest.mark.parametrize("protocol", sized(["pbft"], ["pbft", "qbft"]))
def test_screening_an_outage_of_the_sole_leader_gives_the_amounts_of_full_runs(protocol):
    text = DAY.replace(
        "consensus.",
        f'consensus.leaders = ["v2"]\nconsensus.protocol = "{protocol}"\nconsensus.',
        1,
    )
    outages = {
        "faults[0].node": ["v2", "v3"],
        "faults[0].at": ["2027-03-01T16:30:00"],
    }
    harms = []
    for screen_first in (True, False):
        rows = vary(text, outages, screen=screen_first, rank="value_failed_or_late").rows
        amounts = {
            row.point: (row.estimate or row.money).amount("EUR", "value_failed_or_late")
            for row in rows
        }
        harms.append(amounts)
    assert harms[0] == harms[1]
    assert sorted(harms[0].values()) == [0, 17_100]


def test_a_list_without_a_first_validator_is_told_as_not_in_force(tmp_path):
    text = DAY.replace("consensus.", 'consensus.leaders = ["a"]\nconsensus.', 1)
    scenario = load_text(text)
    ((_, advice),) = few_leaders_warnings(scenario)
    assert "names none of the validators, so all may lead" in advice
    (row,) = leader_rows(run_recorded(scenario, tmp_path, "milestones"))
    assert row.text == "all could lead, as the first validators included none of the list (a)"


@pytest.mark.parametrize(("outage", "is_replaced"), [("4s", False), ("1h", True)])
def test_a_failover_needs_another_leader(tmp_path, outage, is_replaced):
    protocol = variant(Replica, "Twice", leader=two_views_each, follows_leader=True)
    text = BASE.format(n=4) + faults(f'kind = "crash"; node = "v0"; at = "1s"; for = "{outage}"')
    timeouts = ["consensus.request_timeout=2s", "consensus.view_change_timeout=4s", "duration=20s"]
    scenario = load_text(text, overrides=[f"consensus.protocol={protocol}", *timeouts])
    summary = run_recorded(scenario, tmp_path, "milestones")
    recovery = recovery_of(summary, summary.outcome)
    assert (recovery.outages, recovery.state, summary.view_changes) == (1, "changing-leader", 1)
    assert recovery.is_only_failover is is_replaced


def test_models_of_the_usual_rotation_refuse_an_order_of_its_own():
    protocol = variant(Replica, "Reversed", leader=backwards, follows_leader=True)
    chosen = f"consensus.protocol={protocol}"
    assert "follows_leader" in screening_obstacle(load_text(DAY, overrides=[chosen]))
    with pytest.raises(Refused, match="follows_leader"):
        seats(DAY, {"consensus.protocol": protocol})
    limit = ["expect.max_downtime_per_year=1h", 'reliability.validator={mtbf="99h",mttr="1h"}']
    with pytest.raises(ScenarioErrors, match="follows_leader"):
        load_text(DAY, overrides=[chosen, *limit])
