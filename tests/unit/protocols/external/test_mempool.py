"""A protocol that keeps its tokens, under leaders that change faster than it decides."""

import shlex
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from chainsim.results.figures.run_result import RunResult
from chainsim.runs.build import build
from chainsim.users_protocols.external import commands, setting
from scenarios.loader import load_text

pytestmark = pytest.mark.slow

# The leader changes every 100 ms. All nodes share one queue, and decide a token every 500 ms.
CHILD = """
import json, sys
queue, log = [], []
for event in map(json.loads, sys.stdin):
    answer = []
    if event["type"] == "hello":
        answer = dict(version=1, fault_model="crash", links="datagram", features=sys.argv[1:])
        answer["progress_us"] = 1_000_000
    elif event["type"] == "submit" and event["token"] not in queue:
        queue.append(event["token"])
    elif event["type"] in ("boot", "timer"):
        term = event["now_us"] // 100_000
        if len(log) < min(len(queue), term // 5):
            log.append(queue[len(log)])
        answer = [{"type": "decide", "index": len(log), "token": log[-1]}] if log else []
        answer += [{"type": "leader", "term": term, "id": f"v{term % 3}"}]
        answer += [{"type": "timer", "name": "tick", "after_us": 100_000}]
    print(json.dumps(answer), flush=True)
"""
SCENARIO = """
schema = 6
name = "mempool"
duration = "4s"
validators = 3
consensus = { block_max_txs = 1, request_timeout = "300ms", signatures = "fast" }
workload = [{ kind = "requests", rate = "2/s", arrivals = "even", start = "10ms", stop = "2500ms" }]
expect = { within = "3s" }
"""


@pytest.fixture(autouse=True)
def _no_permission() -> Iterator[None]:
    yield
    commands.revoke()


def run(folder: Path, *features: str) -> RunResult:
    (folder / "child.py").write_text(CHILD, "utf-8")
    command = shlex.join([sys.executable, "-S", str(folder / "child.py"), *features])
    return build(load_text(SCENARIO, overrides=[setting(command)])).run()


def test_with_the_mempool_feature_each_request_is_decided_once(tmp_path: Path) -> None:
    checks = {it.name: it for it in run(tmp_path, "leader", "mempool").checks}
    assert checks["liveness"].ok
    assert checks["exactly-once"].detail == "5 requests took effect once; 0 repeats did nothing"


def test_stall_finding_suggests_the_mempool_feature_if_it_is_disabled(tmp_path: Path) -> None:
    [liveness] = (it for it in run(tmp_path, "leader").checks if not it.ok)
    stall = liveness.findings[0].stall
    assert stall is not None
    advice = stall.observations[-1].lines[-1]
    assert 'copies of earlier requests; see the feature "mempool"' in advice
