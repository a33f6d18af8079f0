"""Backing off STATUS makes idle time cheap, and a validator left behind catches up no later."""

import pytest

from chainsim.runs.build import build
from chainsim.simulation.patching import swapped
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Executed, Reached, Record
from consensus.common.back_off import BackOff
from scenarios.loader import load_text
from tests.cases import sized

pytestmark = pytest.mark.slow

SCENARIO = """
schema = 6
name = "idle"
calendar.day = "20s"
duration = "1h"
ends_with_work = true
validators = 4
consensus = {{ protocol = "{protocol}", signatures = "fast", checkpoint_interval = 2 }}
network.latency = {{ kind = "uniform", low = "5ms", high = "25ms" }}
workload = [{{ kind = "transfers", arrivals = "even", rate = "6/m", start = "2s", stop = "13s" }}]
faults = [{faults}]
"""
"""Blocks at 2 s and 12 s; the second is a checkpoint. STATUS has backed off before it."""

MAX_LATENCY_US = 25_000
REPAIRS_MS = sized((50, 717), (50, 383, 717))
"""Times of repair within a status interval; the first is the worst case without back-off."""


def fault(kind: str, fields: str, at_s: int = 11, *, ends: bool = True) -> str:
    until = ', until = "END"' if ends else ""
    return f'{{ kind = "{kind}", {fields}, at = "{at_s}s"{until} }}'


def lost(*types: str) -> tuple[str, ...]:
    return tuple(fault("mangle", f'to = ["v3"], type = "{it}", drop = true') for it in types)


V3 = 'node = "v3"'
ISOLATED = fault("isolate", V3)
DEAF = fault("link", 'to = "v3", loss = 1.0')
CASES = {
    "lost-commits": (15, lost("commit", "certified-batch")),
    "lost-checkpoint": (15, lost("checkpoint", "state-proof")),
    "short-cut": (15, (ISOLATED,)),
    "cut-until-confirmations-expire": (41, (ISOLATED,)),
    "long-cut": (60, (ISOLATED,)),
    "deaf": (20, (DEAF,)),
    "mute-then-deaf": (66, (fault("link", 'from = "v3", loss = 1.0', 3), DEAF)),
    "one-link-repaired": (
        20,
        (ISOLATED, fault("link", 'from = ["v0", "v1"], to = "v3", loss = 1.0', ends=False)),
    ),
    "pause": (20, (fault("pause", V3),)),
    "long-pause-with-loss": (60, (DEAF, fault("pause", V3))),
    "crash": (20, (fault("crash", V3),)),
    "missed-view-change": (
        25,
        (ISOLATED, fault("mangle", 'type = "PROPOSAL", view = 0, drop = true', ends=False)),
    ),
    "replaying-peer": (
        60,
        (
            fault("byzantine", 'node = "v2", behaviour = "stale-replay"', 0, ends=False),
            fault("link", 'from = ["v0", "v1"], to = "v3", loss = 1.0'),
            *lost("certified-batch"),
        ),
    ),
}
"""The second in which the faults end, and the faults, by which v3 misses the second block."""


def catch_up_us(protocol: str, faults: tuple[str, ...], end_ms: int) -> int:
    """The time from the end of the faults until v3 has the state of the others."""
    text = ", ".join(faults).replace("END", f"{end_ms}ms")
    text = text.replace("PROPOSAL", "pre-prepare" if protocol == "pbft" else "proposal")
    recorder = Recorder()
    steps: list[Record] = []
    for kind in (Executed, Reached):
        recorder.subscribe(kind, steps.append)
    world = build(load_text(SCENARIO.format(protocol=protocol, faults=text)), recorder).world
    world.run(end_ms * 1000 + 4_000_000)
    assert world.node("v3").status() == world.node("v1").status()
    assert world.node("v3").status()[1:] == (True, 2, 2)
    return max(step.at_us for step in steps if step.node == "v3") - end_ms * 1000


@pytest.mark.parametrize("protocol", sized(["pbft"], ["pbft", "qbft"]))
@pytest.mark.parametrize("case", CASES)
def test_back_off_does_not_slow_catching_up(protocol: str, case: str) -> None:
    end_s, faults = CASES[case]
    ends_ms = [1000 * end_s + it for it in REPAIRS_MS]
    after = [catch_up_us(protocol, faults, end_ms) for end_ms in ends_ms]
    with swapped((BackOff, "tick", lambda _self: None)):
        worst_before = catch_up_us(protocol, faults, ends_ms[0])
    assert worst_before > 0
    assert max(after) <= worst_before + 2 * MAX_LATENCY_US


@pytest.mark.diagonal
@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
@pytest.mark.parametrize("faults", ["", fault("crash", V3, ends=False)], ids=["all-up", "one-down"])
def test_an_idle_hour_takes_few_events(protocol: str, faults: str) -> None:
    """Without back-off there would be 40,000 STATUS, and 72,000 checks whether to stop."""
    world = build(load_text(SCENARIO.format(protocol=protocol, faults=faults))).world
    world.run(3_600_000_000, stop=lambda: False)
    assert world.messages().sent["status"] < 1_600
    assert world.scheduler.events < 6_000
