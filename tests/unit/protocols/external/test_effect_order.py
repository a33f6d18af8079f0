"""The effects of a child happen in the order in which it gave them, also across events."""

import shlex
import sys
from pathlib import Path

import pytest

from chainsim.explore.sweep.outcome import run_scenario
from chainsim.trace.records import MessageMoved
from chainsim.users_protocols.external import commands, setting
from consensus.declaring.external import Packet
from scenarios.loader import load

pytestmark = pytest.mark.slow

# The first peer decides each token on a timer, and numbers all that it sends.
CHILD = """
import itertools, json, sys
numbers, tokens, decided = itertools.count(), [], 0
for event in map(json.loads, sys.stdin):
    send = lambda: {"type": "send", "to": "n2", "data": next(numbers)}
    answer = []
    if event["type"] == "hello":
        answer = dict(version=1, fault_model="crash", links="ordered", features=["leader"])
    elif event["type"] == "boot":
        answer = [{"type": "leader", "term": 1, "id": "n1"}]
    elif event["type"] == "submit" and event["instance"] == 1:
        tokens.append(event["token"])
        answer = [send(), {"type": "timer", "name": "decide", "after_us": 80_000}]
    elif event["type"] == "timer":
        decided += 1
        answer = [{"type": "decide", "index": decided, "token": tokens.pop(0)}, send()]
    print(json.dumps(answer), flush=True)
"""


def test_packets_keep_their_order_when_a_decision_triggers_a_new_submission(
    tmp_path: Path,
) -> None:
    (tmp_path / "child.py").write_text(CHILD, "utf-8")
    overrides = [
        setting(shlex.join([sys.executable, "-S", str(tmp_path / "child.py")])),
        'workload=[{ kind = "requests", rate = "100/s", start = "200ms", stop = "260ms" }]',
        *(
            "consensus.window=2",
            "consensus.checkpoint_interval=1",
            "consensus.block_max_txs=1",
            "duration=1s",
        ),
    ]
    moved: list[MessageMoved] = []
    try:
        scenario = load("explore-protocol", overrides=overrides)
        run_scenario(scenario, listen=lambda it: it.subscribe(MessageMoved, moved.append))
    finally:
        commands.revoke()
    packets = [it.message for it in moved if it.what == "sent"]
    numbers = [int(it.data) for it in packets if isinstance(it, Packet)]
    assert len(numbers) >= 4
    assert numbers == sorted(numbers)
