"""Service periods and stall causes of a protocol whose leaders take turns."""

import shlex
import sys

import pytest

from chainsim.runs.build import build
from chainsim.runs.folder_writing.recorded import summarise
from chainsim.users_protocols.external import commands, setting
from scenarios.loader import load_text

pytestmark = pytest.mark.slow

# All nodes share one queue, and decide a token 100 ms after its submission, up to index ``last``.
# A term lasts for one block, or for ``turn_us``.
CHILD = """
import json, sys
turn_us, last = map(int, sys.argv[1:])
due, decided = {}, {}
for event in map(json.loads, sys.stdin):
    answer = []
    if event["type"] == "hello":
        answer = dict(version=1, fault_model="crash", links="datagram", progress_us=1_000_000)
        answer["features"] = ["leader", "mempool"]
    elif event["type"] == "submit":
        due.setdefault(event["token"], event["now_us"] + 100_000)
    elif event["type"] in ("boot", "timer"):
        log = [token for token in due if due[token] <= event["now_us"]][:last]
        for index in range(decided.get(event["instance"], 0), len(log)):
            answer.append({"type": "decide", "index": index + 1, "token": log[index]})
        decided[event["instance"]] = len(log)
        term = 1 + (event["now_us"] // turn_us if turn_us else len(log))
        answer.append({"type": "leader", "term": term, "id": f"v{term % 3}"})
        answer.append({"type": "timer", "name": "tick", "after_us": 50_000})
    print(json.dumps(answer), flush=True)
"""
SCENARIO = """
schema = 6
name = "turns"
duration = "20s"
validators = 3
workload = [{ kind = "requests", rate = "2/s", arrivals = "even", start = "420ms", stop = "2s" }]

[consensus]
block_max_txs = 1
block_interval = "10ms"
request_timeout = "300ms"
view_change_timeout = "300ms"
status_interval = "100ms"
signatures = "fast"
"""


@pytest.fixture
def run(tmp_path):
    def run(*settings, turn_us=0, last=99, model="crash"):
        (child := tmp_path / "child.py").write_text(CHILD.replace("crash", model), "utf-8")
        command = shlex.join([sys.executable, "-S", str(child), str(turn_us), str(last)])
        scenario = load_text(SCENARIO, overrides=[setting(command), *settings])
        return summarise(scenario, build(scenario).run(), 0)

    yield run
    commands.revoke()


def states(summary):
    return {it.state for it in summary.service.periods} - {"serving"}


@pytest.mark.parametrize("turn_us", [0, 100_000])
def test_a_planned_rotation_of_leaders_is_no_outage(run, turn_us):
    assert states(run(turn_us=turn_us)) == set()


def test_replacing_a_healthy_leader_after_a_time_out_is_an_outage(run):
    assert states(run(turn_us=500_000)) == {"changing-leader"}


def test_idle_time_before_a_byzantine_protocols_next_turn_is_no_time_out(run):
    assert states(run("validators=4", turn_us=500_000, model="byzantine")) == set()


def test_leaders_that_rotate_without_deciding_are_a_stall(run):
    assert states(run(turn_us=100_000, last=1)) == {"stalled"}


def test_a_stopped_chain_is_not_blamed_on_its_last_full_blocks(run):
    summary = run("workload[0].rate=200/s", "workload[0].stop=440ms", last=2)
    [liveness] = [it for it in summary.checks if it.name == "liveness"]
    assert "suspect the protocol" in liveness.detail
