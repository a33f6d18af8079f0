"""An admission delays no payment, even while as many validators are down as the set tolerates.

With ``-s``, the test prints how often the admission made a crashed validator lead.
"""

import itertools
import tomllib
from typing import NamedTuple

import pytest

import chainsim
from chainsim.runs.build import build
from chainsim.trace.records import Final
from scenarios.support.rng import Stream
from tests.cases import sized
from tests.simulation.membership.governed_market import MARKET

pytestmark = pytest.mark.slow

SECOND = 1_000_000
PAYMENTS_US = range(38 * SECOND, 55 * SECOND, SECOND // 4)
"""The times of the measured payments. By then, any crashed leaders of PBFT have been replaced."""
LINKS = {
    10_000: {"latency": "10ms"},
    150_000: {"latency": "150ms", "bandwidth": "256kbit/s"},
    400_000: {"latency": "400ms"},
}
"""The newcomer's links, by their delay in each direction."""


class Case(NamedTuple):
    protocol: str
    size: int
    down: list[str]
    earlier_payments: int
    delay_us: int
    is_reachable: bool
    seed: int


def draw_case(protocol, size, is_reachable, seed):
    draw = Stream(seed, f"admission/{protocol}/{size}")
    running = [f"v{index}" for index in range(size)]
    down = [running.pop(draw.between(0, len(running) - 1)) for _ in range((size - 1) // 3)]
    earlier = draw.pick((0, 30, sized(150, 1_500)))
    return Case(protocol, size, down, earlier, draw.pick(list(LINKS)), is_reachable, seed)


def scenario_of(case, *, admits):
    payment = {"pay": "1.00 USD", "from": "north", "to": "south", "wait": False}
    steps = [payment | {"at": f"{at_us}us"} for at_us in PAYMENTS_US]
    faults = [{"kind": "crash", "nodes": case.down, "at": "1s"}]
    if admits:
        steps.append({"at": "40100ms", "admit": "east", "expect_code": "any"})
        link = {"kind": "link", "at": "1s"} | LINKS[case.delay_us]
        faults += link | {"to": ["east"]}, link | {"from": ["east"]}
        if not case.is_reachable:
            faults.append({"kind": "isolate", "node": "east", "at": "1s"})
    # The bank's payments lengthen the chain, and the first of them finds a working leader.
    earlier = payment | {"pay": "0.01 USD", "from": "bank"}
    for index in range(case.earlier_payments + 1):
        at_us = 2 * SECOND + index * 30 * SECOND // (case.earlier_payments + 1)
        steps.append(earlier | {"at": f"{at_us}us"})
    return chainsim.load(
        tomllib.loads(MARKET)
        | {
            "seed": case.seed,
            "validators": case.size,
            "consensus": {"protocol": case.protocol, "signatures": "fast"},
            "steps": sorted(steps, key=lambda step: "admit" in step),
            "faults": faults,
        }
    )


def simulate(case, *, admits):
    """The time at which each measured payment became final, and the history of the run."""
    simulation = build(scenario_of(case, admits=admits), memoise=True)
    results = []
    simulation.recorder.subscribe(Final, results.append)
    assert simulation.run().ok
    own = sorted((it.number, it.at_us) for it in results if it.node.startswith("north"))
    assert len(own) == len(PAYMENTS_US), "a payment never became final"
    return [at_us for _, at_us in own], simulation.measurement.log.history


def led_us(history, nodes, from_us, until_us):
    """The time of a period for which one of ``nodes`` was the leader."""
    total = 0
    for lead, successor in itertools.pairwise(history.leads):
        if lead.node in nodes:
            total += max(0, min(successor.at_us, until_us) - max(lead.at_us, from_us))
    return total


CASES = sized(
    [("pbft", 4, True, 1), ("pbft", 4, False, 2), ("qbft", 4, True, 4)],
    list(itertools.product(("pbft", "qbft"), range(4, 11), (True, False), (1, 2))),
)


@pytest.mark.parametrize(("protocol", "size", "is_reachable", "seed"), CASES)
def test_admission_delays_no_payment_while_validators_are_down(protocol, size, is_reachable, seed):
    case = draw_case(protocol, size, is_reachable, seed)
    baseline, _ = simulate(case, admits=False)
    finals, history = simulate(case, admits=True)
    assert ("east" in history.committee) is is_reachable
    allowed_us = SECOND + 2 * 2 * case.delay_us
    excused = 0
    for due_us, baseline_us, final_us in zip(PAYMENTS_US, baseline, finals, strict=True):
        delay_us = final_us - baseline_us
        assert delay_us <= allowed_us + led_us(history, case.down, due_us, final_us), (case, due_us)
        if delay_us > allowed_us:
            excused += 1
    print(f"\n{case}: {excused} payments waited for the time-out of a crashed leader")
