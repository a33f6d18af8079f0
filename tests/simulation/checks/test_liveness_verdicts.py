"""Verdicts and closing lines for overload, long outages and lost quorums."""

import pytest

from chainsim.api.exploring import explore
from chainsim.api.findings import Observer
from chainsim.api.sweep_plan import Plan
from chainsim.explore.sweep.strategies import STRATEGIES, Strategy
from chainsim.explore.sweep.terminal import caveats, headline
from chainsim.report.wording.outcome.verdict import full_verdict
from chainsim.runs import build
from chainsim.runs.assembly import message_cap
from chainsim.runs.folder_writing.recorded import summarise
from scenarios.loader import load_text
from tests.cases import sized
from tests.mutants.further import MUTANTS

pytestmark = pytest.mark.slow

ONE_LEADER = "chainsim.examples.one_leader:OneLeader"


def scenario_of(
    extra="", protocol="pbft", faults="", rate="1/s", stop="7s", duration="2m", status="1s"
):
    text = f"""
    schema = 6
    name = "case"
    calendar.day = "20s"
    duration = "{duration}"
    validators = 4
    consensus = {{ protocol = "{protocol}", signatures = "fast", status_interval = "{status}" }}
    workload = [
      {{ kind = "transfers", arrivals = "even", rate = "{rate}", start = "1s", stop = "{stop}" }},
    ]
    faults = [{faults}]
    {extra}
    """
    return load_text(text, "case")


def run(*extra, **settings):
    """Return (exit code, closing line, categories of liveness findings)."""
    scenario = scenario_of(*extra, **settings)
    summary = summarise(scenario, build.build(scenario, memoise=True).run(), 0)
    categories = {category for check in summary.checks for category in check.categories}
    return summary.exit_code, full_verdict(summary), categories


@pytest.mark.parametrize(
    "fault",
    [
        'kind = "crash", nodes = ["v1", "v2", "v3"]',
        'kind = "isolate", nodes = ["v1", "v2"]',
        'kind = "partition", groups = [["v0", "v1"], ["v2", "v3"]]',
    ],
)
def test_losing_the_quorum_after_the_last_payment_fails_unless_expected(fault):
    permanent = f'{{ {fault}, at = "10.3s" }}'
    code, line, categories = run(faults=permanent)
    assert (code, categories) == (4, {"no-quorum"})
    assert "ends without a quorum" in line
    assert run('expect.liveness = "stalls"', faults=permanent)[0] == 0
    assert run(faults=f'{{ {fault}, at = "10.3s", for = "5s" }}')[0] == 0


OUTAGE = {
    "protocol": "qbft",
    "status": "10s",
    "faults": """{ kind = "crash", node = "v3", at = "5.5s" },
        { kind = "crash", nodes = ["v1", "v2"], at = "5.5s", for = "20m" }""",
}


@pytest.mark.parametrize("duration", sized(["10s"], ["10s", "21m", "2h"]))
def test_recovery_delayed_by_doubled_round_timers_passes_and_is_explained_at_any_run_length(
    duration,
):
    """The returning validators climb through rounds 0 to 10: 2 s x (2^11 - 1) is 1 h 8 minutes."""
    code, line, _ = run(duration=duration, **OUTAGE)
    assert code == 0
    assert "service resumed 1 h 8 min after the repair because round timers had doubled" in line


def test_recovery_delayed_by_doubled_round_timers_fails_an_expect_within_deadline():
    code, _, categories = run('expect.within = "1m"', duration="21m", **OUTAGE)
    assert (code, categories) == (4, {"late"})


def test_liveness_is_not_judged_if_the_message_limit_ends_the_run_before_recovery(monkeypatch):
    monkeypatch.setattr(message_cap, "SETTLING_MESSAGES", 0)
    monkeypatch.setattr(message_cap, "OVERTIME", 0)
    code, line, _ = run(duration="21m", **OUTAGE)
    assert code == 0
    assert "liveness is not judged" in line
    assert "everything holds" not in line


def test_sweep_saves_and_reports_runs_that_have_no_liveness_verdict(monkeypatch, tmp_path):
    monkeypatch.setattr(message_cap, "SETTLING_MESSAGES", 0)
    monkeypatch.setattr(message_cap, "OVERTIME", 0)
    base = scenario_of(duration="21m", **OUTAGE)
    monkeypatch.setitem(STRATEGIES, "random", Strategy(lambda *_: base))
    plan = Plan(first=0, last=1, strategy="random", out=tmp_path)
    [(_, done)] = explore([({}, base)], plan, Observer())
    assert (done.failures, done.undecided_seeds) == (0, (base.seed,))
    [folder] = done.undecided_runs
    assert (tmp_path / folder / "summary.json").exists()
    assert headline(done).endswith("but 1 ended with open requests and no verdict")
    assert list(caveats(done))[-1].endswith(f"saved: {folder}")


def test_a_payment_at_the_very_end_of_a_long_idle_time_is_awaited():
    assert run(rate="1/m", stop="61001ms", duration="61001ms")[0] == 0


def test_many_missed_expect_within_deadlines_do_not_hide_another_liveness_finding():
    faults = """{ kind = "crash", node = "v0", at = "0s" },
        { kind = "mangle", type = "new-view", drop = true, at = "1s", for = "8s" }"""
    with MUTANTS[306].apply():
        _, _, categories = run('expect.within = "1ms"', faults=faults, rate="30/s")
    assert categories >= {"late", "long-timeouts"}


SCARCE = {"CPU": 'cpu.execute = "400ms"', "link": 'network.bandwidth = "48kbit"'}


@pytest.mark.diagonal
@pytest.mark.parametrize("resource", SCARCE)
@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
def test_overload_names_the_saturated_resource_and_passes(protocol, resource):
    code, line, _ = run(SCARCE[resource], protocol, rate="20/s", stop="3s")
    assert code == 0
    assert f"the {resource} of v" in line


@pytest.mark.parametrize("extra", ["", *SCARCE.values()])
def test_a_halted_chain_is_a_deadlock_with_or_without_saturation(extra):
    crash = '{ kind = "crash", node = "v0", at = "2.5s" }'
    code, _, categories = run(extra, ONE_LEADER, crash, rate="20/s", stop="3s")
    assert code == 4
    assert "deadlock" in categories
    assert "starvation" not in categories
