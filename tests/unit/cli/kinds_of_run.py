"""One small run folder of each kind, for ``test_every_kind_of_run.py``."""

import shlex
import shutil
import sys
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

import chainsim
from chainsim.runs.build import build
from chainsim.runs.folder_writing.recorded import Played, record, run_timed
from chainsim.trace.recorder import Recorder
from chainsim.users_protocols.external import ChildFailure
from scenarios.schema import Scenario
from tests.stored.releases import STORED
from tests.unit.cli.conftest import SMALL
from tests.unit.cli.tiny_nodes import Broken, Mute, Selfish

SELFISH_CHILD = """
import json, sys
decided = {}
for line in sys.stdin:
    event, answer = json.loads(line), []
    if event["type"] == "hello":
        answer = {"version": 1, "fault_model": "crash", "links": "datagram"}
    elif event["type"] == "boot":
        decided[event["instance"]] = event["decided"]
    elif event["type"] == "submit":
        decided[event["instance"]] += 1
        answer = [{"type": "decide", "index": decided[event["instance"]], "token": event["token"]}]
    print(json.dumps(answer), flush=True)
"""
COMMAND = shlex.join([sys.executable, "-S", "-c", f"exec({SELFISH_CHILD!r})"])
"""``Selfish`` behind the pipe."""

NETWORK = """
schema = 6
name = "tiny"
duration = "2s"
validators = [{ id = "n1" }, { id = "n2" }, { id = "n3" }]
consensus.signatures = "fast"
"""
FULL = NETWORK + 'workload = [{ kind = "requests", rate = "20/s", start = "0s", stop = "200ms" }]'
STEPS = (
    NETWORK
    + """schedule.steps = [
  { kind = "submit", node = "n1", token = 1 },
  { kind = "deliver", node = "n3", at = "5ms", message = { from = "n1", type = "" } },
  { kind = "submit", node = "n2", at = "10ms", token = 2 },
]"""
)
ONE_SUBMISSION = NETWORK + 'schedule.steps = [{ kind = "submit", node = "n1", token = 1 }]'


def _run(text: str, node: type | None = None, command: str | None = None) -> Callable[[Path], None]:
    def make(out: Path) -> None:
        settings = {"consensus.protocol": f"{node.__module__}:{node.__name__}"} if node else {}
        if node is Broken:
            with suppress(ChildFailure):  # its folder is kept
                chainsim.run(text, settings, out=out)
        else:
            chainsim.run(text, settings, out=out, command=command)

    return make


def _interrupted(out: Path) -> None:
    """Make a run that Ctrl-C ends halfway."""

    def player(scenario: Scenario, new_recorder: Callable[[], Recorder]) -> Played:
        simulation = build(scenario, new_recorder())
        return Played(scenario, simulation, run_timed(simulation, until_us=1_500_000)[0])

    record(chainsim.load(SMALL), out, "milestones", player=player)


def _stored(name: str) -> Callable[[Path], None]:
    return lambda out: shutil.copytree(STORED / name, out / "stored")


KINDS: dict[str, Callable[[Path], None]] = {
    "passed": _run(SMALL),
    "failed": _run(FULL, Selfish),
    "ruled": _run(SMALL + 'checks = ["tests.own_checks:Never"]'),
    "cut": _interrupted,
    "real": _stored("f4a4dff/quick-1-2f32aa6d"),
    "find": _run(STEPS, Selfish),
    "piped": _run(STEPS, command=COMMAND),
    "raised": _run(STEPS, Broken),
    "stuck": _run(ONE_SUBMISSION, Mute),
    "0.9.0": _stored("e9ebb4c/sweep/explore-protocol-3539611746-ca38bef8"),
}
"""For each kind of run, a function that puts one run folder into a directory. The first five are
full runs, and the others are runs of the protocol alone. "ruled" breaks a user's check."""
