"""The opening keeps a stop beside a shortfall, and a lane draws only what all its nodes share."""

import pytest
from msgspec.structs import replace

import chainsim
from chainsim.report.wording.summary import lanes
from chainsim.report.wording.summary.overview import overview_of
from chainsim.results.values.service.voters import Exclusion
from chainsim.trace.inability import Inability

pytestmark = pytest.mark.slow

HOUR = 3_600_000_000
DAY = """
schema = 6
name = "day"
duration = 2027-03-01T20:00:00
calendar = { start = 2027-03-01, hours = "09:00-17:00" }
validators = 4
consensus.signatures = "fast"
steps = [
  { at = 2027-03-01T09:30:00, issue = "100 oz GOLD", to = "north" },
  { at = 2027-03-01T10:00:00, issue = "1 oz GOLD", to = "north" },
  { at = 2027-03-01T13:30:00, attest = "60 oz GOLD" },
]
faults = [
  { kind = "crash", node = "v0", at = 2027-03-01T09:59:00, for = "3m" },
  { kind = "crash", node = "v1", at = 2027-03-01T09:59:00, for = "3m" },
  { kind = "isolate", node = "vault", at = 2027-03-01T13:00:00, for = "1h" },
]
[genesis]
include = "none"
currencies = ["PLN"]
parties = [
  { id = "treasury", role = "ministry" },
  { id = "central-bank", role = "central-bank" },
  { id = "vault", role = "vault" },
  { id = "north", role = "bank" },
]
series = [{ id = "GOLD", instrument = "commodity", unit = "oz" }]
"""


@pytest.fixture(scope="module")
def summary():
    return chainsim.run(DAY).summary


def test_shortfall_does_not_push_a_stop_out_of_the_opening(summary):
    opening = overview_of(summary).opening
    assert "were missing" in opening
    assert "service stopped" in opening


@pytest.mark.parametrize(
    ("hours", "down", "words"),
    [
        ({"v1": (12, 20)}, [], "then v1 waited alone"),
        ({"v0": (12, 14), "v1": (15, 20)}, [], "then waited alone"),
        ({"v0": (12, 16), "v1": (14, 20)}, [14, 15], "then waited alone"),
        (
            {"v0": (12, 14), "v1": (15, None)},
            [],
            "v1 stopped voting for the rest of the run, leaving no spare vote until a change of",
        ),
    ],
)
def test_shared_lane_is_down_only_while_all_its_validators_are(
    summary, monkeypatch, hours, down, words
):
    voters = lanes.voters_of(summary)
    waits = [
        Exclusion(node, Inability.ALONE, start * HOUR, end and end * HOUR)
        for node, (start, end) in hours.items()
    ]
    monkeypatch.setattr(lanes, "voters_of", lambda _: replace(voters, lone_waits=tuple(waits)))
    timeline = overview_of(summary).timeline
    [lane] = (lane for lane in timeline.faults if lane.name == "v0, v1")
    states = timeline.states(summary, lane, 20)
    assert [hour for hour in range(11, 20) if states[hour] == "absent"] == down
    assert words in lane.remark
