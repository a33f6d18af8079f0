"""A full request window is named as the limit, also beside a slow validator that isn't needed."""

import pytest

from chainsim.report.wording.outcome.remarks import full_window_notes, lag
from chainsim.results.values.summary import FaultLine, NodeLine, Term
from chainsim.runs.build import build
from chainsim.runs.follow_ups.loads.bottleneck import by_trial
from scenarios.loader import load_text

SLOW_MEMBER = """
schema = 6
name = "case"
calendar.day = "20s"
duration = "40s"
validators = 4
workload = [{ kind = "transfers", arrivals = "even", rate = "12/s", start = "1s", stop = "21s" }]
clients.payload_bytes = 700
genesis.policies.request_window = 4

[consensus]
protocol = "besu"
signatures = "fast"
block_interval = "3s"
request_timeout = "6s"
"""


@pytest.mark.slow
def test_request_window_is_the_bottleneck_despite_one_saturated_validator_downlink():
    simulation = build(load_text(SLOW_MEMBER, overrides=["validators[3].downlink=280kbit"]))
    result = simulation.run()
    found = by_trial(simulation.scenario, result.measures.tables.loads[0], None)
    assert (found.busiest.node, found.busiest.resource) == ("v3", "downlink")
    assert found.busiest.busy_ppm > 500_000
    assert found.settings[0] == "genesis.policies.request_window"
    assert "request_window" in next(full_window_notes(result.service))


def node(name, height, *, up=True, terms=()):
    return NodeLine(id=name, role="", city="", up=up, height=height, view=0, terms=terms)


def test_closing_line_names_only_running_members_that_are_far_behind():
    left = (Term(from_height=1, until_height=2),)
    others = [node("a", 47), node("b", 46), node("c", 1, up=False), node("e", 2, terms=left)]
    assert not list(lag(others))
    assert list(lag([*others, node("d1", 19)])) == ["d1 ends 28 blocks behind"]


def test_closing_line_does_not_name_a_byzantine_validator_as_behind():
    lies = FaultLine(kind="byzantine", nodes=("b",), from_us=0, behaviour="equivocate")
    assert not list(lag([node("a", 10), node("b", 0)], [lies]))
    assert list(lag([node("a", 10), node("b", 20)], [lies])) == ["a ends 10 blocks behind"]
    forgets = FaultLine(kind="crash", nodes=("b",), from_us=0, hostile=True)
    assert list(lag([node("a", 10), node("b", 0)], [forgets])) == ["b ends 10 blocks behind"]
