"""In drawn schedules, the outages of separate causes add up, and one stop counts once."""

import json

import pytest

from chainsim.results.values.service.periods import OUTAGE_STATES
from chainsim.runs.build import build
from scenarios.loader import load_text
from scenarios.support.rng import Stream
from tests.cases import sized

pytestmark = pytest.mark.slow

SECOND = 1_000_000
PROTOCOLS = ("pbft", "qbft", "raft")
FAULTS = (
    "crash node=leader",
    "crash node=v2",
    "crash nodes=v1,v2",
    "pause node=leader",
    "isolate node=leader",
    "isolate nodes=v0,v3",
)
MARKET = """
schema = 6
name = "drawn"
duration = "240s"
parties = ["ash", "elm"]
consensus = {{ protocol = "{protocol}", signatures = "fast" }}
cpu.execute = "100ms"
steps = [{{ issue = "1m USD", to = "ash" }}, {{ issue = "1m USD", to = "elm" }}, {step}]
workload = [{workload}]
faults = {faults}
"""
JITTER_S = 0.5
"""How much the timing of requests may change a stop. The shortest stop lasts over a second."""
SLOTS_S = (10, 90, 170)
"""When an overload or a fault may begin. The network has recovered from each before the next."""


class Schedule:
    """One or two faults and an overload, each in a slot of its own."""

    def __init__(self, seed):
        rng = Stream(seed, "added-outages")
        self.protocol = PROTOCOLS[seed % len(PROTOCOLS)]
        load_s, *starts_s = rng.sample(SLOTS_S, rng.between(2, 3))
        self.load_s, self.faults = load_s, []
        for slot_s in starts_s:
            at_s, for_s = slot_s + rng.below(5), rng.between(5, 15)
            self.faults.append(f"{rng.pick(FAULTS)} at={at_s}s for={for_s}s")
        # The payment comes late in the last drawn fault, or just after it.
        paid_ms = 1000 * (at_s + for_s) + rng.between(-4000, 500)
        self.payment = f'{{ at = "{paid_ms}ms", pay = "1 USD", from = "ash", to = "elm" }}'
        self.overload = (
            f'{{ kind = "transfers", rate = "{rng.between(40, 70)}/s", largest = "10 USD", '
            f'start = "{load_s}s", stop = "{load_s + rng.between(2, 3)}s" }}'
        )

    def run(self, *, workload="", step=""):
        """Runs the faults, with any business."""
        text = MARKET.format(
            protocol=self.protocol, faults=json.dumps(self.faults), workload=workload, step=step
        )
        return build(load_text(text), memoise=True, needs=frozenset({"service"})).run()


def down_s(result):
    return result.metrics["time_down"] / SECOND


@pytest.mark.parametrize("seed", sized([0], range(40)))
def test_an_overload_and_separate_faults_add_up(seed):
    case = Schedule(seed)
    both = case.run(workload=case.overload)
    # An earlier fault changes the leader and the timers, and so what the overload costs. Its part
    # is therefore taken from the same run.
    load_us = case.load_s * SECOND
    overload_us = both.service.spans(*OUTAGE_STATES).within(load_us, load_us + 70 * SECOND)
    assert down_s(both) == pytest.approx(overload_us / SECOND + down_s(case.run()), abs=JITTER_S)


@pytest.mark.parametrize("seed", sized([0], range(20)))
def test_a_late_payment_does_not_count_a_fault_again(seed):
    case = Schedule(seed)
    assert down_s(case.run(step=case.payment)) == pytest.approx(down_s(case.run()), abs=JITTER_S)
