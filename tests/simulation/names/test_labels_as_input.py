"""The names of figures and checks in the summary and the dashboard are accepted as input."""

import json
import re

import pytest

import chainsim as api
from chainsim.dashboard.app import App
from chainsim.report.wording.summary.figure_texts import GAP, figure_rows
from chainsim.support.exit_codes import Refused
from chainsim.testing import CheckFailed, NotReached, WrongUse, cluster
from scenarios.loader import load, load_text, resolved_toml
from scenarios.loading.converting.limits import read_limit
from scenarios.tables.metric_text import figure_named
from scenarios.tables.metrics import METRICS
from tests.unit.cli.conftest import chainsim
from tests.unit.dashboard.support import TEXT, finish, in_view, live, screen

__all__ = ["chainsim"]  # a fixture

OUTAGE = TEXT.replace('node = "v0"', 'nodes = ["v0", "v1"]').replace('for = "1s"', 'for = "12s"')
WITHOUT_ASSETS = """
schema = 6
name = "requests"
duration = "2s"
validators = 4
workload = [{ kind = "requests", rate = "5/s", start = "0s", stop = "1s" }]
"""
"""Only without a market does the dashboard name the checks that pass."""
FIGURE = re.compile(r"([a-z][a-z0-9 ]*?) ([0-9][0-9.,]*(?: ?(?:ms|s|%|/s|/h))?)(?=,| ·| *$|  | of)")
ROWS = "|".join({metric.row for metric in METRICS.values() if metric.row})


def figures_on(text):
    """The label and the value of each figure in the rows of a summary or a dashboard."""
    found = []
    for line in text.splitlines():
        if row := re.match(rf" +({ROWS}|{ROWS.upper()}) (.*)", line):
            found += FIGURE.findall(row[2])
    return found


@pytest.fixture
def screens(chainsim, tmp_path):
    """The full summary and the last frame of the dashboard, for a run with an outage."""
    (tmp_path / "outage.toml").write_text(OUTAGE)
    summary = chainsim("run", str(tmp_path / "outage.toml"), "--verbose").stdout
    return summary, last_frame(OUTAGE)


def last_frame(scenario):
    app = in_view(App(live(load_text(scenario)), 1_000), "consensus")
    finish(app.run)
    return screen(app, 200, 70)


def test_each_label_belongs_to_one_figure():
    for name, metric in METRICS.items():
        assert figure_named(name) == figure_named(metric.label) == name
        assert read_limit(f"{metric.label} <= 1s")["name"] == name


@pytest.mark.slow
def test_figures_and_checks_on_the_screens_work_as_input(screens, chainsim):
    summary, dashboard = screens
    run, network = api.run(OUTAGE), cluster(scenario=OUTAGE)
    network.run()
    shown = figures_on(summary.partition("\nTraffic")[2])
    assert len(shown) == sum(len(it.split(GAP)) for it in figure_rows(run.summary).values())
    assert set(figures_on(dashboard)) == set(shown)
    assert summary.count("longest wait") == 1
    for label, value in shown:
        assert str(run.summary.measured[figure_named(label)]) == value

    # Screens round, so either limit may be the one that holds.
    limits = [f"{label} {sign} {value}" for label, value in shown for sign in ("<=", ">")]
    done = chainsim("run", "outage.toml", "--json", *(f"--limit={it}" for it in limits))
    lines = [it for it in json.loads(done.stdout)["expectations"] if it["subject"] == "metric"]
    assert [it["ok"] for it in lines[::2]] == [not it["ok"] for it in lines[1::2]]
    for limit, line in zip(limits, lines, strict=True):
        assert holds(run, limit) == holds(network, limit) == line["ok"], limit

    section = summary.partition("\nChecks")[2].partition("\nExpectations")[0]
    checks = re.findall(r"^  [✓○] +(\S+)", section, re.MULTILINE)
    on_dashboard = re.findall(r"[✓○] ([a-z-]+) {2,}", last_frame(WITHOUT_ASSETS))
    assert {"agreement", "liveness"} <= set(checks)
    assert "agreement" in on_dashboard
    for judge in (run, network):
        with pytest.raises(AssertionError, match="has no verdict"):
            judge.check(*checks, *on_dashboard)


def holds(judge, name):
    try:
        judge.check(name)
    except AssertionError:
        return False
    return True


@pytest.mark.slow
def test_group_fails_with_any_of_its_checks():
    network = cluster(6, quorum=3)
    network.partition(["r0", "r1", "r2", "dealer-a"], ["r3", "r4", "r5", "dealer-b"])
    network.submit("one payment", client="dealer-a")
    network.submit("another", client="dealer-b")
    network.run_for("30s")
    with pytest.raises(CheckFailed, match="agreement"):
        network.check("safety")


@pytest.mark.slow
def test_limit_on_money_takes_an_amount_as_people_write_it():
    limit = "unsettled value > 2 million PKR"
    run = api.run(TEXT, {"expect.metric": [limit]})
    assert "2000000" in run.failures[0]
    with pytest.raises(AssertionError, match="unsettled value: wanted > 2000000"):
        run.check(limit)


@pytest.mark.slow
def test_group_without_a_verdict_fails():
    with pytest.raises(NotReached, match="money"):
        cluster(4).check("money")


@pytest.mark.slow
def test_limit_option_outlasts_a_fault_and_fails_the_run_by_its_label(chainsim):
    crash = ("run", "--fault", "crash node=primary at=5s for=10s", "--limit")
    done = chainsim(*crash, "longest outage <= 1s", "--limit", "uptime >= 1%")
    assert done.returncode == 1
    assert "longest outage: wanted <= 1s, got" in done.stdout
    assert chainsim(*crash, "longest outage <= 1m").returncode == 0


@pytest.mark.slow
@pytest.mark.parametrize(
    ("limit", "message"),
    [
        ("uptime >= 99", 'expected a percentage like "99.9%"'),
        ("longest outage <= 3", "expected a duration"),
        ("longest outage = 3s", "expected FIGURE OPERATOR VALUE"),
        ("longest outtage <= 3s", 'did you mean "longest outage"?'),
        ("unsettled value <= 1 XYZ", "XYZ"),
    ],
)
def test_wrong_limit_gets_one_error_everywhere(chainsim, limit, message):
    done = chainsim("run", "quick", "--limit", limit)
    assert done.returncode == 2
    assert "1 error" in done.stderr
    assert "--limit" in done.stderr
    assert message in " ".join(done.stderr.split())
    with pytest.raises(Refused, match=re.escape(message)):
        api.load("quick", {"expect.metric": [limit]})
    with pytest.raises(WrongUse, match=re.escape(message)):
        cluster(scenario="quick").check(limit)


@pytest.mark.slow
def test_limits_as_text_equal_their_tables_and_survive_saving():
    texts = '["transactions final >= 1,000", "round changes == 0", "uptime_ppm > 5"]'
    tables = (
        '[{name="transactions_final", op=">=", value=1000}, {name="view changes", value=0}, '
        '{name="uptime_ppm", op=">", value=5}]'
    )
    scenario = load("quick", [f"expect.metric={texts}"])
    assert scenario == load("quick", [f"expect.metric={tables}"])
    assert load_text(resolved_toml(scenario)) == scenario


@pytest.mark.parametrize(
    ("typed", "meant"),
    [
        ("p99 latency", "finality p99"),
        ("p99 finality", "finality p99"),
        ("latency_p99", "finality p99"),
        ("Median latency", "finality p50"),
        ("max latency", "slowest"),
        ("p99 waits", "p99 wait"),
    ],
)
def test_common_name_of_a_figure_leads_to_its_label_in_the_summary(typed, meant):
    with pytest.raises(ValueError, match=f'(its name here is|did you mean) "{meant}"'):
        figure_named(typed)
