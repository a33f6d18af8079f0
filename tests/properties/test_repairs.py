"""A repaired network resumes at once, or the run blames the doubled time-outs."""

import pytest

from consensus.types import max_faulty
from scenarios.support.rng import Stream
from tests.cases import sized
from tests.properties.repairs import Repair

ORDINARY_S = 120
"""Four of the longest configured time-outs. Waits may differ by this much without having grown,
as the phase of each timer and the next leader depend on the moment of the repair."""

pytestmark = [
    pytest.mark.slow,
    pytest.mark.parametrize("protocol", ["pbft", "qbft"]),
    pytest.mark.parametrize("seed", sized([9, 22], range(200))),
    pytest.mark.diagonal,
]


def test_only_reported_doubling_lets_the_wait_after_a_repair_grow_with_the_outage(seed, protocol):
    brief = Repair(seed, protocol, 60)
    long = Repair(seed, protocol, Stream(seed, "repairs/length").between(3600, 7200))
    assert brief.alarms == long.alarms == []
    excused_s = 0 if long.was_full else long.doubled_s
    assert long.wait_s - excused_s <= brief.wait_s + ORDINARY_S


def test_a_cap_of_a_minute_limits_the_wait_after_a_repair_to_f_plus_3_minutes(seed, protocol):
    # Later views only repeat those of the first minutes, in which time-outs reach the cap.
    length_s = Stream(seed, "repairs/length").between(600, 1500)
    run = Repair(seed, protocol, length_s, max_view_timeout="1m")
    assert run.alarms == []
    assert run.wait_s <= 60 * (max_faulty(len(run.scenario.validators)) + 3)
