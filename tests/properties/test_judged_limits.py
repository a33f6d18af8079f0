"""A limit decides the exit code however its fault is given, and fails if nothing tested it."""

from pathlib import Path

import pytest

import chainsim as api
from chainsim.runs.build import build
from chainsim.testing import CheckFailed, cluster
from chainsim.trace.records import Final, Submitted
from scenarios.support.rng import Stream
from tests.cases import sized
from tests.options import load_text
from tests.own_checks import NoViewChange, setting
from tests.unit.cli.conftest import chainsim  # noqa: F401

pytestmark = pytest.mark.slow

SECOND_US = 1_000_000
NETWORK = """
schema = 6
name = "limits"
duration = "60s"
validators = 4
consensus.signatures = "fast"
"""
LOAD = 'workload = [{ kind = "requests", rate = "1/s", start = "1s", stop = "20s" }]\n'
IDLE_FAULT = 'faults = ["link latency=10m at=30s for=6s"]\n'


def longest_silence_us(text):
    """The longest time in which a request was open and none became final, from the trace alone."""
    run, records = build(load_text(text)), []
    for kind in (Submitted, Final):
        run.recorder.subscribe(kind, records.append)
    run.run()
    waiting = longest_us = since_us = 0
    for record in records:
        if type(record) is Final:
            longest_us = max(longest_us, record.at_us - since_us)
        if type(record) is Final or not waiting:
            since_us = record.at_us
        waiting += 1 if type(record) is Submitted else -1
    return longest_us


@pytest.mark.parametrize("code", [0, 1])
@pytest.mark.parametrize("seed", range(sized(1, 30)))
def test_a_limit_decides_the_exit_code_wherever_the_fault_comes_from(chainsim, seed, code):  # noqa: F811
    draw = Stream(seed, "judged limits")
    nodes = ",".join(draw.sample(["v0", "v1", "v2", "v3"], 2))
    kind, at_s, for_s = draw.pick(("crash", "pause")), draw.between(2, 8), draw.between(6, 10)
    fault = f"{kind} nodes={nodes} at={at_s}s for={for_s}s"
    faults = f'faults = ["{fault}"]\n'
    silence_s = longest_silence_us(NETWORK + LOAD + faults) // SECOND_US
    assert silence_s >= 4
    # The margins cover the moments between the fault's start and the first request that meets it.
    bound_s = silence_s - 2 if code else silence_s + 5
    uptime = f"uptime >= {100 - 100 * bound_s // 60}%"
    limit = draw.pick((f"longest outage <= {bound_s}s", f"time down <= {bound_s}s", uptime))
    text = f'{NETWORK}{LOAD}expect.metric = ["{limit}"]\n'
    Path("plain.toml").write_text(text)
    Path("faulty.toml").write_text(text + faults)
    codes = {
        "file": chainsim("run", "faulty.toml").returncode,
        "--set": chainsim("run", "plain.toml", "--set", f'faults=["{fault}"]').returncode,
        "--fault": chainsim("run", "plain.toml", "--fault", fault).returncode,
        "--vary": chainsim(
            "run", "faulty.toml", "--vary", f"faults[0].for=100ms,{for_s}s", "--jobs", "1"
        ).returncode,
        "Python": api.run("plain.toml", {"faults": [fault]}).exit_code,
    }
    assert codes == dict.fromkeys(codes, code), (fault, limit)


@pytest.mark.parametrize(
    ("limit", "code"),
    [
        ("uptime >= 91%", 1),
        ("uptime >= 70%", 0),
        ("availability_ppm >= 91%", 1),
        ("longest outage <= 5s", 1),
        ("longest outage <= 18s", 0),
        ("time down < 5s", 1),
        ("time down < 18s", 0),
        ("time without a quorum <= 0s", 0),
    ],
)
def test_a_limit_covers_the_outage_of_a_fault_without_requests(limit, code):
    run = api.run(load_text(NETWORK + LOAD + IDLE_FAULT, overrides=[f"--limit={limit}"]))
    assert run.exit_code == code
    assert not any(line.untested for line in run.summary.expectations)
    if code:
        with pytest.raises(AssertionError, match="wanted"):
            run.check(limit)


@pytest.mark.parametrize(
    ("stated", "load", "subject"),
    [(setting(NoViewChange), LOAD, "checks"), ("expect.within=5s", "", "liveness")],
)
def test_a_stated_check_with_nothing_to_judge_fails(stated, load, subject):
    run = api.run(load_text(NETWORK + load, overrides=[stated]))
    assert run.exit_code == 1
    assert [line.subject for line in run.summary.expectations if line.untested] == [subject]
    assert len(run.failures) == 1


def test_a_check_that_a_later_step_may_test_does_not_fail_half_way():
    net = cluster(scenario=load_text(NETWORK + LOAD), checks=[NoViewChange])
    net.run_for("5s")
    assert net.result().exit_code == 0
    net.run_for("30s")
    with pytest.raises(CheckFailed, match="add a fault that stops the leader"):
        net.check()
